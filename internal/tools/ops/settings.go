package ops

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/lazy"
	"klamm/internal/base/shell"
	"klamm/internal/base/spelling"
	"klamm/internal/config"
	"klamm/internal/klammapi"
)

// Setting is a setting of a topic or of a broker, with its value in effect.
type Setting struct {
	Key     string `json:"key" col:"KEY,name"`
	Value   string `json:"value" col:"VALUE"`
	Meaning string `json:"-" col:"READABLE,drop=2"` // the value in readable form; "" if it is the same
	Source  Source `json:"source" col:"SOURCE"`
	Before  string `json:"before,omitempty" col:"OVERRIDES,drop=1"` // the value that would apply without this one
	// OverriddenBy is the broker's setting that counts instead, such as log.retention.ms for log.retention.hours.
	OverriddenBy string `json:"overriddenBy,omitempty"`

	below string // that value in Kafka's units, if it has the same key
}

// HiddenValue stands for a secret. Brokers do not report those.
const HiddenValue = "(hidden)"

// Own reports whether the setting was made for this topic, group or broker, and is not a default.
func (s Setting) Own() bool {
	return s.Source == "topic" || s.Source == "group" || s.Source == "broker"
}

// Source is the origin of a value: topic, group, broker, all brokers, file, default, logger.
type Source string

func sourceOf(s kmsg.ConfigSource) Source {
	switch s {
	case kmsg.ConfigSourceDynamicTopicConfig:
		return "topic"
	case kmsg.ConfigSourceGroupConfig:
		return "group"
	case kmsg.ConfigSourceDynamicBrokerConfig:
		return "broker"
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return "all brokers"
	case kmsg.ConfigSourceStaticBrokerConfig:
		return "file"
	case kmsg.ConfigSourceDynamicBrokerLoggerConfig:
		return "logger"
	}
	return "default"
}

// TopicSettings returns all settings of a topic, by key.
func (c *Client) TopicSettings(ctx context.Context, topic string) ([]Setting, error) {
	resp, err := c.Conn.Admin.DescribeTopicConfigs(ctx, topic)
	return c.settings(resp, err, topic, "topic "+topic)
}

// BrokerSettings returns all settings of a broker, by key, or those for all brokers if broker is -1.
func (c *Client) BrokerSettings(ctx context.Context, broker int32) ([]Setting, error) {
	if broker < 0 {
		resp, err := c.Conn.Admin.DescribeBrokerConfigs(ctx)
		return c.settings(resp, err, "", "the brokers")
	}
	resp, err := c.Conn.Admin.DescribeBrokerConfigs(ctx, broker)
	if err != nil {
		return nil, c.brokerFailed(ctx, broker, fmt.Sprintf("read the settings of broker %d", broker), err)
	}
	return c.settings(resp, err, strconv.Itoa(int(broker)), fmt.Sprintf("broker %d", broker))
}

func (c *Client) settings(resp kadm.ResourceConfigs, err error, name, thing string) ([]Setting, error) {
	if deniedKind(err) != "" {
		return nil, Refused("read the settings of", thing, err, "")
	}
	if err != nil {
		return nil, c.Conn.Failed("read the settings of "+thing, err)
	}
	at := slices.IndexFunc(resp, func(r kadm.ResourceConfig) bool { return r.Name == name })
	if at < 0 {
		return nil, &Error{Kind: NotFound, Text: "no answer about the settings of " + thing}
	}
	r := resp[at]
	if r.Err != nil {
		return nil, Refused("read the settings of", thing, r.Err, r.ErrMessage)
	}
	out := make([]Setting, 0, len(r.Configs))
	for _, s := range r.Configs {
		set := Setting{Key: s.Key, Value: s.MaybeValue(), Source: sourceOf(s.Source)}
		if s.Sensitive {
			set.Value = HiddenValue
		}
		_, _, hasFinerKey := config.InMilliseconds(s.Key, "")
		if hasFinerKey && set.Source == "file" && len(s.Synonyms) > 0 && s.Synonyms[0].Key == s.Key {
			set.Value = strings.TrimSpace(deref(s.Synonyms[0].Value)) // Kafka reports the default if it is overridden
		}
		if len(s.Synonyms) > 1 && s.Synonyms[1].Value != nil {
			next := s.Synonyms[1]
			if set.Before = Readable(next.Key, *next.Value); next.Key == s.Key {
				set.below = *next.Value
			}
		}
		if m := Readable(s.Key, set.Value); m != set.Value {
			set.Meaning = m
		}
		out = append(out, set)
	}
	slices.SortFunc(out, func(a, b Setting) int { return strings.Compare(a.Key, b.Key) })
	markOverridden(out, r.Configs)
	return out, nil
}

// markOverridden names the key that counts for each one in hours or minutes. It is the first synonym of the key in
// milliseconds.
func markOverridden(settings []Setting, configs []kadm.Config) {
	for i, s := range settings {
		msKey, _, ok := config.InMilliseconds(s.Key, "")
		if !ok {
			continue
		}
		at := slices.IndexFunc(configs, func(c kadm.Config) bool { return c.Key == msKey })
		if at >= 0 && len(configs[at].Synonyms) > 0 && s.Value != "" && configs[at].Synonyms[0].Key != s.Key {
			settings[i].OverriddenBy = configs[at].Synonyms[0].Key
		}
	}
}

// Change is one changed setting.
type Change struct {
	Key    string `json:"key"`
	Value  string `json:"value"`  // "" after an unset, when the default applies
	Was    string `json:"was"`    // the value in effect before
	WasOwn bool   `json:"wasOwn"` // it had been set for this topic or broker
}

// ChangeTopicSettings sets the values of set and removes the settings named in unset. With dry it only checks them.
func (c *Client) ChangeTopicSettings(ctx context.Context, topic string, set map[string]string, unset []string, dry bool) ([]Change, error) {
	before, err := c.TopicSettings(ctx, topic)
	if err != nil {
		return nil, err
	}
	changes, alter, err := plan(before, set, unset)
	if err != nil {
		return nil, err
	}
	apply := c.Conn.Admin.AlterTopicConfigs
	if dry {
		apply = c.Conn.Admin.ValidateAlterTopicConfigs
	}
	resp, err := apply(ctx, alter, topic)
	return changes, c.altered(resp, err, "topic "+topic)
}

// ChangeBrokerSettings is ChangeTopicSettings for a broker, or for all brokers with -1.
func (c *Client) ChangeBrokerSettings(ctx context.Context, broker int32, set map[string]string, unset []string, dry bool) ([]Change, error) {
	before, err := c.BrokerSettings(ctx, broker)
	if err != nil {
		return nil, err
	}
	if broker < 0 {
		if err := c.misspelt(ctx, slices.Sorted(maps.Keys(set))); err != nil {
			return nil, err
		}
		before = withUnset(before, slices.Concat(slices.Collect(maps.Keys(set)), unset))
	}
	changes, alter, err := plan(before, set, unset)
	if err != nil {
		return nil, err
	}
	apply := c.Conn.Admin.AlterBrokerConfigs
	if dry {
		apply = c.Conn.Admin.ValidateAlterBrokerConfigs
	}
	var ids []int32
	if broker >= 0 {
		ids = []int32{broker}
	}
	resp, err := apply(ctx, alter, ids...)
	err = c.unlessFatal(ctx, c.altered(resp, err, "the brokers"), changes)
	return changes, inMilliseconds(err, Configurable{Broker: broker}, changes)
}

// unlessFatal replaces the advice to restart with a setting if klamm would not start with it.
func (c *Client) unlessFatal(ctx context.Context, err error, changes []Change) error {
	e, ok := err.(*Error)
	if !ok || e.Next != restartHint {
		return err
	}
	for _, change := range changes {
		problem := config.ProblemOf(change.Key, change.Value)
		if change.Value != "" && problem != "" && !isNotKlamm(c.Conn.Ask(ctx, "/broker", new(klammapi.Release))) {
			e.Text = fmt.Sprintf("no broker would start with this %s: %s", change.Key, strings.TrimSuffix(problem, "."))
			e.Next = "Do not put it into their files."
			break
		}
	}
	return e
}

// inMilliseconds adds a command without a restart to the refusal of keys in hours or minutes.
func inMilliseconds(err error, t Configurable, changes []Change) error {
	e, ok := err.(*Error)
	if !ok || e.Next != restartHint {
		return err
	}
	args := []any{t}
	for _, c := range changes {
		key, value, isCoarse := config.InMilliseconds(c.Key, c.Value)
		if c.Value == "" || !isCoarse && strings.Contains(e.Text, " "+c.Key) {
			return err
		}
		if !isCoarse {
			value = c.Value
		}
		args = append(args, key+"="+Typed(key, value))
	}
	e.Next = "This has the same effect without a restart: " + shell.Command("klamm config set", args...)
	return e
}

// typoEdits is the most edits by which a misspelt key differs from the right one.
const typoEdits = 2

// misspelt returns an error for a key that nearly equals a key of the brokers. Brokers store any key for all brokers.
// Other unknown keys pass, because brokers do not list those of listeners, throttles and plugins.
func (c *Client) misspelt(ctx context.Context, keys []string) error {
	live, err := c.Conn.Cluster(ctx)
	if err != nil || len(live.Brokers) == 0 || len(keys) == 0 {
		return err
	}
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	all, _ := c.BrokerSettings(ctx, live.Brokers[0]) // a broker that does not answer must not prevent the change
	var known []string
	for _, s := range all {
		if s.Value != HiddenValue { // brokers list a stored key that they do not know as a secret
			known = append(known, s.Key)
		}
	}
	for _, key := range keys {
		listed := slices.ContainsFunc(all, func(s Setting) bool { return s.Key == key })
		if near := spelling.Nearest(key, known); !listed && near != "" && spelling.Distance(key, near, typoEdits+1) <= typoEdits {
			return missing("setting", key, []string{near})
		}
	}
	return nil
}

// withUnset prepares the settings for all brokers for plan. A broker lists only those that are set, so withUnset adds
// the other keys without a value.
func withUnset(set []Setting, keys []string) (all []Setting) {
	for _, key := range keys {
		all = append(all, Setting{Key: key})
	}
	for _, s := range set {
		s.Source = "broker" // an undo has to set it again
		all = append(all, s)
	}
	return all
}

func (c *Client) altered(resp kadm.AlterConfigsResponses, err error, thing string) error {
	if err != nil {
		return c.Conn.Failed("change settings", err)
	}
	for _, r := range resp {
		if r.Err != nil {
			return withRestartHint(Refused("change the settings of", thing, r.Err, r.ErrMessage), r.ErrMessage)
		}
	}
	return nil
}

// withRestartHint explains a broker's refusal of read-only settings, whose message is Kafka's.
func withRestartHint(err error, message string) error {
	_, keys, readOnly := strings.Cut(message, "Cannot update these configs dynamically: ")
	e, ok := err.(*Error)
	if !ok || !readOnly {
		return err
	}
	keys = strings.Trim(keys[strings.IndexByte(keys, '(')+1:], "[])")
	e.Text = "brokers only read " + keys + " when they start"
	e.Next = restartHint
	return e
}

const restartHint = "Change the properties file of each broker, or pass --override KEY=VALUE to klamm serve or klamm dev. " +
	"Then check the files and restart the brokers, as in docs/guide/maintenance.md#rolling-restart."

// plan compares the requested with the present settings. The last entry of a key in before counts.
func plan(before []Setting, set map[string]string, unset []string) ([]Change, []kadm.AlterConfig, error) {
	var changes []Change
	var alter []kadm.AlterConfig
	known := map[string]Setting{}
	var keys []string
	for _, s := range before {
		known[s.Key] = s
		keys = append(keys, s.Key)
	}
	was := func(key string) (Setting, error) {
		s, ok := known[key]
		if rest, isOfListener := strings.CutPrefix(key, "listener.name."); !ok && isOfListener {
			_, general, _ := strings.Cut(rest, ".") // a broker lists a listener's own key only once it is set
			_, ok = known[general]
		}
		if !ok && key != suspendedKey && key != endsKey { // brokers only list these two once they are set
			return s, missing("setting", key, keys)
		}
		return s, nil
	}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		old, err := was(key)
		if err != nil {
			return nil, nil, err
		}
		value, err := Raw(key, set[key])
		if err != nil {
			return nil, nil, err
		}
		changes = append(changes, Change{Key: key, Value: value, Was: old.Value, WasOwn: old.Own()})
		alter = append(alter, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
	}
	for _, key := range unset {
		old, err := was(key)
		if err != nil {
			return nil, nil, err
		}
		changes = append(changes, Change{Key: key, Was: old.Value, WasOwn: old.Own()})
		alter = append(alter, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
	}
	return changes, alter, nil
}

var (
	durationText = lazy.Regexp(`^(\d+(?:\.\d+)?)\s*(ms|s|m|min|h|d|w|days?|hours?|minutes?|seconds?|weeks?)$`)
	hasUnit      = lazy.Regexp(`^\d.*\pL`)
	bytesText    = lazy.Regexp(`^(\d+(?:\.\d+)?)\s*([kKMGT]i?)?B$`)
)

var durationUnits = map[string]time.Duration{
	"ms": time.Millisecond, "s": time.Second, "second": time.Second, "m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hour": time.Hour, "d": 24 * time.Hour, "day": 24 * time.Hour, "w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

// ParseDuration reads durations as people write them: 7d, 90s, "2 hours".
func ParseDuration(text string) (time.Duration, error) {
	m := durationText().FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return 0, &Error{Kind: Usage, Text: fmt.Sprintf("%q is not a duration", text), Next: "Write 30s, 10m, 12h or 7d."}
	}
	n, _ := strconv.ParseFloat(m[1], 64) // the expression only matches numbers
	unit, ok := durationUnits[m[2]]
	if !ok {
		unit = durationUnits[strings.TrimSuffix(m[2], "s")]
	}
	if n*float64(unit) >= math.MaxInt64 {
		return 0, &Error{Kind: Usage, Text: fmt.Sprintf("%q is longer than 292 years", text), Next: "Write a shorter duration. A retention of -1 has no limit."}
	}
	return time.Duration(n * float64(unit)), nil
}

// ParseBytes reads amounts of data as people write them: 512MiB, 1GB, 300.
func ParseBytes(text string) (int64, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}
	m := bytesText().FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return 0, &Error{Kind: Usage, Text: fmt.Sprintf("%q is not an amount of data", text), Next: "Write 512MiB, 1GB or a number of bytes."}
	}
	n, _ := strconv.ParseFloat(m[1], 64) // the expression only matches numbers
	if m[2] != "" {
		base := 1000.0
		if strings.HasSuffix(m[2], "i") {
			base = 1024
		}
		for range strings.Index("KMGT", strings.ToUpper(m[2][:1])) + 1 {
			n *= base
		}
	}
	if n >= math.MaxInt64 {
		return 0, &Error{Kind: Usage, Text: fmt.Sprintf("%q is too large", text), Next: "Write a smaller amount. A retention of -1 has no limit."}
	}
	return int64(n), nil
}

// Raw returns a value in Kafka's units: 7d becomes 604800000 for a setting in milliseconds, 1GiB becomes bytes.
// It removes the white space that brokers ignore, so that previews judge the value that they will use.
func Raw(key, value string) (string, error) {
	value = strings.TrimFunc(value, func(r rune) bool { return r <= ' ' }) // as Java's String.trim
	if key == endsKey || key == suspendedKey {                             // the wrong unit would end a protection
		return value, checkUnit(value, time.Now())
	}
	if _, err := strconv.ParseInt(value, 10, 64); err == nil {
		return value, nil
	}
	if unit := keyUnit(key); unit != 0 {
		if value == "forever" && key == "retention.ms" {
			return "-1", nil
		}
		if durationText().MatchString(strings.TrimSpace(value)) {
			d, err := ParseDuration(value)
			if err == nil && d%unit >= time.Millisecond {
				err = &Error{Kind: Usage, Text: fmt.Sprintf("%s cannot be set to %s without rounding", key, value),
					Next: "Write a whole number of its unit."}
			}
			return strconv.FormatInt(int64(d/unit), 10), err
		}
		if hasUnit().MatchString(value) {
			return "", &Error{Kind: Usage, Text: fmt.Sprintf("%s=%s is not a duration", key, value), Next: "Write one number with ms, s, m, h, d or w, such as 90m or 365d."}
		}
	}
	if strings.HasSuffix(key, "bytes") && bytesText().MatchString(strings.TrimSpace(value)) {
		n, err := ParseBytes(value)
		return strconv.FormatInt(n, 10), err
	}
	if strings.HasSuffix(key, "bytes") && hasUnit().MatchString(value) {
		return "", &Error{Kind: Usage, Text: fmt.Sprintf("%s=%s is not an amount of data", key, value), Next: "Write a number with B, kB, MB, GB, TB, KiB, MiB, GiB or TiB."}
	}
	return value, nil // the broker checks the value
}

// Typed returns a value as people type it: 604800000 of retention.ms is 7d. Raw returns the same value again.
func Typed(key, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n <= 0 || keyUnit(key) != time.Millisecond {
		return value
	}
	for _, unit := range []string{"d", "h", "m", "s"} {
		text := fmt.Sprint(n/durationUnits[unit].Milliseconds(), unit)
		if raw, _ := Raw(key, text); raw == value {
			return text
		}
	}
	return value
}

// IsDuration reports whether the value of a setting is a duration.
func IsDuration(key string) bool { return keyUnit(key) != 0 }

// keyUnit returns the unit of a setting that is a duration, 0 for others.
func keyUnit(key string) time.Duration {
	last := key[strings.LastIndexByte(key, '.')+1:]
	return map[string]time.Duration{"ms": time.Millisecond, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour}[last]
}

// Readable returns a value in readable form: 604800000 of retention.ms is "7 days".
func Readable(key, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return value
	}
	unit := keyUnit(key)
	switch {
	case unit != 0 && n >= 1<<62/int64(unit), unit != 0 && n == -1 && strings.Contains(key, "retention"):
		return "forever"
	case unit != 0 && n > 0:
		return klammapi.Duration(time.Duration(n) * unit)
	case strings.HasSuffix(key, "bytes") && n == -1 && strings.Contains(key, "retention"):
		return "no limit"
	case strings.HasSuffix(key, "bytes") && n >= 10_000:
		return klammapi.Bytes(n).String()
	}
	return value
}

// keeps describes how long a topic keeps its records.
func keeps(settings []Setting) string {
	at := map[string]Setting{}
	for _, s := range settings {
		at[s.Key] = s
	}
	age, size, policy := at["retention.ms"], at["retention.bytes"], at["cleanup.policy"].Value
	if policy == "compact" {
		return "the newest record of each key"
	}
	text := Readable("retention.ms", age.Value)
	if size.Value != "-1" && size.Value != "" {
		text += ", " + Readable("retention.bytes", size.Value) + " a partition"
	}
	if strings.Contains(policy, "compact") {
		text += ", the newest record of each key"
	}
	if age.Own() {
		text += " (retention.ms of this topic)"
	}
	return text
}
