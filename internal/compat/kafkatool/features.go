package kafkatool

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

var featuresTool = tool{name: "kafka-features.sh", does: "describe and upgrade the features of a cluster", run: runFeatures,
	commands: []string{"describe", "upgrade", "downgrade", "disable"},
	refused:  map[string]string{"version-mapping": kafkasTables, "feature-dependencies": kafkasTables},
	notes: func() string {
		return "klamm sets the levels by itself. An upgrade to the present level or a lower one succeeds, and changes nothing."
	},
	options: []option{
		bootstrapOption, configOption, controllerOption,
		{name: "dry-run", help: "Only check the change."},
		{name: "feature", arg: "name=level", many: true, help: "A feature and its level. With disable, only its name."},
		{name: "metadata", newName: "release-version", arg: "version", help: "The level of metadata.version, such as 4.1."},
		{name: "node-id", arg: "id", bits: 32, help: "With describe: the broker to ask."},
		{name: "unsafe", help: "Allow a downgrade that loses metadata."},
	}}

const kafkasTables = "It prints tables of a Kafka release, so use the tool of that release."

const (
	metadataVersion      = "metadata.version"
	firstMetadataVersion = 7 // the level of metadataVersions[0]
)

var metadataVersions = strings.Fields(`
	3.3-IV3 3.4-IV0 3.5-IV0 3.5-IV1 3.5-IV2 3.6-IV0 3.6-IV1 3.6-IV2 3.7-IV0 3.7-IV1 3.7-IV2 3.7-IV3 3.7-IV4 3.8-IV0
	3.9-IV0 4.0-IV0 4.0-IV1 4.0-IV2 4.0-IV3 4.1-IV0 4.1-IV1 4.2-IV0 4.2-IV1 4.3-IV0 4.4-IV0 4.4-IV1 4.4-IV2`)

func levelText(feature string, level int16) string {
	switch i := int(level) - firstMetadataVersion; {
	case feature != metadataVersion:
		return fmt.Sprint(level)
	case i >= 0 && i < len(metadataVersions):
		return metadataVersions[i]
	}
	return fmt.Sprint("UNKNOWN ", level)
}

// metadataLevel returns the level of a version such as 4.1-IV0, or the last one of a release such as 4.1 or 4.1.2.
func metadataLevel(version string) (int16, error) {
	for i, name := range slices.Backward(metadataVersions) {
		release, _, _ := strings.Cut(name, "-")
		if version == name || strings.HasPrefix(version+".", release+".") {
			return int16(firstMetadataVersion + i), nil
		}
	}
	return 0, says("Unknown metadata.version '%s'. Use one of: %s", version, strings.Join(metadataVersions, ", "))
}

func runFeatures(c *call) error {
	if c.command() == "describe" {
		return describeFeatures(c)
	}
	return updateFeatures(c)
}

func describeFeatures(c *call) error {
	var to kmsg.Requestor = c.client()
	if c.has("node-id") {
		to = c.client().Broker(int(c.number("node-id", 0)))
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kafka-features", "1"
	resp, err := req.RequestWith(c, to)
	if err != nil {
		return err
	}
	epoch, levels := "-", map[string]int16{}
	if resp.FinalizedFeaturesEpoch >= 0 {
		epoch = fmt.Sprint(resp.FinalizedFeaturesEpoch)
	}
	for _, f := range resp.FinalizedFeatures {
		levels[f.Name] = f.MaxVersionLevel
	}
	byName := func(a, b kmsg.ApiVersionsResponseSupportedFeature) int { return cmp.Compare(a.Name, b.Name) }
	for _, f := range slices.SortedFunc(slices.Values(resp.SupportedFeatures), byName) {
		c.printf("Feature: %s\tSupportedMinVersion: %s\tSupportedMaxVersion: %s\tFinalizedVersionLevel: %s\tEpoch: %s\n",
			f.Name, levelText(f.Name, f.MinVersion), levelText(f.Name, f.MaxVersion), levelText(f.Name, levels[f.Name]), epoch)
	}
	return responseError(resp.ErrorCode, nil)
}

// wantedLevels returns the levels of the command line, by feature.
func (a *arguments) wantedLevels() (levels map[string]int16, err error) {
	levels = map[string]int16{}
	if a.has("metadata") {
		if levels[metadataVersion], err = metadataLevel(a.value("metadata")); err != nil {
			return nil, err
		}
	}
	for _, text := range a.all("feature") {
		name, number, _ := strings.Cut(text, "=")
		if a.command() == "disable" {
			name, number = text, "0"
		}
		level, err := strconv.ParseInt(strings.TrimSpace(number), 10, 16)
		if err != nil {
			return nil, says("Can't parse feature=level string %s.", text)
		}
		levels[strings.TrimSpace(name)] = int16(level)
	}
	if len(levels) == 0 {
		return nil, says("You must specify at least one feature to %s", a.command())
	}
	return levels, nil
}

func updateFeatures(c *call) error {
	levels, err := c.wantedLevels()
	if err != nil {
		return err
	}
	const upgrade, safeDowngrade, unsafeDowngrade = 1, 2, 3
	kind := int8(safeDowngrade)
	if c.command() == "upgrade" {
		kind = upgrade
	} else if c.has("unsafe") {
		kind = unsafeDowngrade
	}
	req := kmsg.UpdateFeaturesRequest{TimeoutMillis: c.requestTimeoutMs(), ValidateOnly: c.has("dry-run")}
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{
			Feature: name, MaxVersionLevel: levels[name], UpgradeType: kind})
	}
	if err := c.requireVersion(kmsg.UpdateFeatures, 1, c.command()); err != nil { // version 0 has no dry run
		return err
	}
	resp, err := req.RequestWith(c, c.client())
	if err != nil {
		return err
	}
	failed := 0
	for _, u := range req.FeatureUpdates {
		if !c.printFeatureUpdate(u, resp) {
			failed++
		}
	}
	if failed > 0 {
		return says("%d out of %d operation(s) failed.", failed, len(levels))
	}
	return nil
}

// printFeatureUpdate prints the outcome of an update, and reports whether it has succeeded.
func (c *call) printFeatureUpdate(u kmsg.UpdateFeaturesRequestFeatureUpdate, resp *kmsg.UpdateFeaturesResponse) bool {
	code, message := resp.ErrorCode, resp.ErrorMessage
	for _, r := range resp.Results {
		if r.Feature == u.Feature && code == 0 {
			code, message = r.ErrorCode, r.ErrorMessage
		}
	}
	was, could, to := "was", "Could", fmt.Sprint(" to ", u.MaxVersionLevel)
	if c.has("dry-run") {
		was, could = "can be", "Can"
	}
	if c.command() == "disable" {
		to = ""
	}
	if code != 0 {
		c.printf("%s not %s %s%s. %s\n", could, c.command(), u.Feature, to, *cmp.Or(message, new(cluster.ErrorCode(code).String())))
		return false
	}
	c.printf("%s %s %sd%s.\n", u.Feature, was, c.command(), to)
	return true
}
