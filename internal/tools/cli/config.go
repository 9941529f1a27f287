package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/base/spelling"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

const thingHelp = `THING is topic/NAME, group/NAME, broker/ID, or brokers for the cluster-wide defaults.`

func configCommands() []Command {
	return []Command{
		{Path: "config describe", Args: "THING [KEY]", Min: 1, Max: 2,
			Short: "Show settings with their source and fallback values", Long: thingHelp, Complete: configurables,
			Example: "klamm config describe broker/2 --changed", Run: showConfig,
			Flags: func(f *pflag.FlagSet) { f.Bool("changed", false, "only settings that are not the default") }},
		{Path: "config set", Args: "THING KEY=VALUE...", Min: 2, Max: -1, Short: "Change settings", Long: thingHelp, Complete: configurables,
			Example: "klamm config set topic/orders retention.ms=7d", Changes: true, Flags: purgeFlag,
			Run: func(in *input) (*result, error) {
				set, err := keyValues(in.args[1:])
				if err != nil {
					return nil, err
				}
				return changeConfig(in, set, nil)
			}},
		{Path: "config unset", Args: "THING KEY...", Min: 2, Max: -1, Short: "Remove settings, so that the default applies", Long: thingHelp, Complete: configurables,
			Example: "klamm config unset brokers log.retention.ms", Changes: true, Flags: purgeFlag,
			Run: func(in *input) (*result, error) { return changeConfig(in, nil, in.args[1:]) }},
		{Path: "config diff", Args: "THING THING", Min: 2, Max: 2,
			Short: "Compare the settings of two topics or two brokers", Long: thingHelp,
			Complete: func(in *input) []string { in.args = nil; return configurables(in) },
			Example:  "klamm config diff topic/orders topic/orders-eu", Run: diffConfig},
	}
}

func showConfig(in *input) (*result, error) {
	t, err := ops.ParseConfigurable(in.args[0])
	if err != nil {
		return nil, err
	}
	all, err := in.client.Settings(in, t)
	if err != nil {
		return nil, err
	}
	shown := slices.DeleteFunc(slices.Clone(all), func(s ops.Setting) bool {
		return in.on("changed") && s.Source == "default" || len(in.args) > 1 && s.Key != in.args[1]
	})
	if len(in.args) > 1 && len(shown) == 0 {
		return nil, noSetting(t, in.args[1], all)
	}
	notes := overrideNotes(shown, all, len(in.args) > 1)
	r := &result{data: shown}
	if len(shown) == 0 {
		r.head = []string{"All settings have their default values."}
	}
	if in.Terminal {
		r.tail = notes
		return r, nil
	}
	for _, line := range notes { // a program that reads the table gets no other lines
		in.note("%s", line)
	}
	return r, nil
}

// overrideNotes names the settings that count instead of shown ones. Defaults only get a note with ofDefaults.
func overrideNotes(shown, all []ops.Setting, ofDefaults bool) (notes []string) {
	for _, s := range shown {
		at := slices.IndexFunc(all, func(by ops.Setting) bool { return by.Key == s.OverriddenBy })
		if at >= 0 && (ofDefaults || s.Source != "default") {
			by := all[at]
			notes = append(notes, fmt.Sprintf("%s has no effect: %s overrides it with %s (source: %s).", s.Key, by.Key,
				ops.Readable(by.Key, by.Value), by.Source))
		}
	}
	return notes
}

func noSetting(t ops.Configurable, key string, all []ops.Setting) error {
	if _, exists := config.LookupBroker(key); exists && t == (ops.Configurable{Broker: -1}) {
		return &ops.Error{Kind: ops.NotFound, Text: key + " is not set for all brokers, so each has its own value",
			Next: "See it: " + shell.Command("klamm config describe broker/ID", key)}
	}
	var keys []string
	for _, s := range all {
		keys = append(keys, s.Key)
	}
	e := &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("there is no setting %q", key)}
	if near := spelling.Nearest(key, keys); near != "" {
		e.Next = "Did you mean " + near + "?"
	}
	return e
}

func changeConfig(in *input, set map[string]string, unset []string) (*result, error) {
	t, err := ops.ParseConfigurable(in.args[0])
	if err != nil {
		return nil, err
	}
	return changeSettings(in, t, set, unset)
}

// changeSettings changes settings. If brokers would delete records because of that, it asks first.
func changeSettings(in *input, t ops.Configurable, set map[string]string, unset []string) (*result, error) {
	name, noun := t.String(), "config"
	if t.Topic != "" {
		name, noun = t.Topic, "topic"
	}
	var outlook ops.Outlook
	var purges bool
	var err error
	if slices.ContainsFunc(slices.AppendSeq(slices.Clone(unset), maps.Keys(set)), config.IsRetentionKey) {
		if outlook, purges, err = in.outlook(t.Topic); err != nil {
			return nil, err
		}
	}
	var changes []ops.Change
	var e *klammapi.UndoEntry
	if in.yes && !in.dryRun && len(in.client.NoRoomFor(in, outlook)) == 0 {
		// A plan counts the records that the change deletes, which takes long with many topics. Nobody would read it.
		if changes, err = in.client.ChangeSettings(in, t, set, unset, false); err == nil {
			e = in.client.EntrySince(in, outlook, "settings", "")
			in.warnIfOverfull(t, changes)
		}
	} else {
		changes, e, err = in.settingsByPlan(change.SettingsChange{Of: t, Set: set, Unset: unset, Purge: in.on("purge")})
	}
	if err != nil {
		return nil, err
	}
	r := changed(in, changes, noun, name, e != nil)
	if e != nil && purges {
		return in.purged(r, klammapi.UndoRequest{ID: e.ID})
	}
	return in.withUndo(r, e), nil
}

// warnIfOverfull warns if the retention that a topic has got does not fit on the disks.
func (in *input) warnIfOverfull(t ops.Configurable, changes []ops.Change) {
	if t.Topic == "" {
		return
	}
	if f := in.client.ForecastSettings(in, t, changes); f != nil && !f.Fits() {
		in.note("%s", f)
	}
}

// settingsByPlan returns the changes, and unless it is a dry run makes them and returns their undo entry, if any.
func (in *input) settingsByPlan(s change.SettingsChange) ([]ops.Change, *klammapi.UndoEntry, error) {
	p, err := change.Settings(in, in.client, s)
	if err != nil {
		return nil, nil, err
	}
	if len(p.NoRoom) > 0 {
		return nil, nil, needsPurge(p.NoRoom)
	}
	changes := p.Data.([]ops.Change)
	if p.Loss != "" && !in.asks() {
		in.note("%s %s", p.Loss, p.Effect)
		p.Loss = ""
	}
	for _, f := range p.Facts {
		if f.Label == change.ForecastLabel && (in.dryRun || in.Terminal) {
			in.note("%s", f.Text)
		}
	}
	if !in.asks() { // a script goes on
		in.noteAll(p.Warnings)
		p.Warnings = nil
	}
	if in.dryRun {
		return changes, nil, nil
	}
	if p.Risk != change.Harmless || len(p.Warnings) > 0 {
		if err := in.agreeTo(p); err != nil {
			return nil, nil, err
		}
	}
	made, err := in.carryOut(p)
	return changes, made.Entry, err
}

// configurables completes the THING of a command, and after it the keys of its settings.
func configurables(in *input) []string {
	if len(in.args) > 0 {
		t, _ := ops.ParseConfigurable(in.args[0])
		return settingKeys(in, t)
	}
	all := []string{"brokers"}
	for _, id := range brokerIDs(in) {
		all = append(all, "broker/"+id)
	}
	for _, name := range topicNames(in) {
		all = append(all, "topic/"+name)
	}
	return all
}

func topicThenKeys(in *input) []string {
	if len(in.args) == 0 {
		return topicNames(in)
	}
	return settingKeys(in, ops.Configurable{Topic: in.args[0]})
}

func settingKeys(in *input, t ops.Configurable) []string {
	if in.client == nil {
		return nil
	}
	if cluster, err := in.client.Conn.Cluster(in); err == nil && t.Broker < 0 {
		t.Broker = cluster.Controller // the list for all brokers only has the keys that are set
	}
	all, _ := in.client.Settings(in, t) // no completion without an answer
	return names(all)
}

type configDiff struct {
	Key   string `json:"key" col:"KEY,name"`
	Left  string `json:"left" col:"FIRST"`
	Right string `json:"right" col:"SECOND"`
}

func diffConfig(in *input) (*result, error) {
	var sides [2]map[string]string
	for i := range sides {
		t, err := ops.ParseConfigurable(in.args[i])
		if err != nil {
			return nil, err
		}
		all, err := in.client.Settings(in, t)
		if err != nil {
			return nil, err
		}
		sides[i] = map[string]string{}
		for _, s := range all {
			sides[i][s.Key] = s.Value
		}
	}
	diffs := []configDiff{}
	for key, left := range sides[0] {
		if right := sides[1][key]; right != left {
			diffs = append(diffs, configDiff{key, ops.Readable(key, left), ops.Readable(key, right)})
		}
	}
	for key, right := range sides[1] {
		if _, ok := sides[0][key]; !ok {
			diffs = append(diffs, configDiff{key, "", ops.Readable(key, right)})
		}
	}
	slices.SortFunc(diffs, func(a, b configDiff) int { return strings.Compare(a.Key, b.Key) })
	r := &result{data: diffs}
	if len(diffs) == 0 {
		r.head = []string{"They have the same settings."}
	}
	return r, nil
}
