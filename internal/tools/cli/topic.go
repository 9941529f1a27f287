package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/base/spelling"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func topicCommands() []Command {
	return []Command{
		{Path: "topic list", Args: "[PATTERN]", Max: 1, Short: "List topics with their partitions, size, and the group with the longest lag",
			Example: "klamm topic list 'order*'", Complete: topicNames, Run: listTopics,
			Flags: func(f *pflag.FlagSet) {
				f.BoolP("all", "a", false, "include internal topics")
				alias(f, "all", "internal")
				f.String("lag", "", "only topics with consumer lag; with a `DURATION` such as 10m, only with a longer one")
				f.Lookup("lag").NoOptDefVal = "0s"
				alias(f, "lag", "behind")
			}},
		{Path: "topic describe", Args: "TOPIC", Min: 1, Max: 1, Short: "Show one topic: its partitions, settings and consumers",
			Example: "klamm topic describe orders", Complete: topicNames, Run: showTopic},
		createCommand(),
		alterCommand(),
		{Path: "topic unset", Args: "TOPIC KEY...", Min: 2, Max: -1, Short: "Remove settings of a topic, so that the brokers' settings apply",
			Example: "klamm topic unset orders retention.ms", Changes: true, Complete: topicThenKeys,
			Flags: purgeFlag, Run: func(in *input) (*result, error) {
				return changeSettings(in, ops.Configurable{Topic: in.args[0]}, nil, in.args[1:])
			}},
		addPartitionsCommand(),
		{Path: "topic truncate", Args: "TOPIC", Min: 1, Max: 1, Short: "Delete the oldest records of a topic, or all of them",
			Long:    "All partitions need a leader. If one has none when the command starts, it deletes nothing.\nWith --offsets, only the listed partitions need one.",
			Example: "klamm topic truncate orders --before 7d", Changes: true, Complete: topicNames, Run: truncateTopic,
			Flags: func(f *pflag.FlagSet) {
				f.String("before", "", "delete records older than this time or age (default: all records)")
				f.String("offsets", "", "delete the records before these offsets, only in these partitions: a `LIST` such as 0:120,1:98")
				purgeFlag(f)
			}},
		remainsCommand(),
		exportCommand(),
		importCommand(),
		copyCommand(),
		{Path: "topic protect", Args: "TOPIC", Min: 1, Max: 1, Short: "Protect a topic against deletion",
			Long:    "No client and no tool can delete a protected topic, whatever its permissions. The brokers' setting deletion.protection.topics protects topics by patterns.",
			Example: "klamm topic protect orders --for 30d", Changes: true, Complete: topicNames, Run: protectTopic,
			Flags: func(f *pflag.FlagSet) {
				f.String("for", "", "end the protection after this time (default: never)")
			}},
		{Path: "topic unprotect", Args: "TOPIC", Min: 1, Max: 1, Short: "End the protection of a topic, for some time or permanently",
			Example: "klamm topic unprotect orders --for 10m", Changes: true, Complete: topicNames, Run: unprotectTopic,
			Flags: func(f *pflag.FlagSet) {
				f.String("for", "", "protect it again after this time (default: never)")
			}},
		{Path: "topic delete", Args: "TOPIC|PATTERN...", Min: 1, Max: -1, Short: "Delete topics with their records",
			Long:    "First the size and the groups of each topic are shown. With a pattern, the command always asks, even if it matches only one topic.\nA pattern never matches internal topics.",
			Example: "klamm topic delete orders", Changes: true, Complete: topicNames, Run: deleteTopics,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("purge", false, "do not keep the topics in the trash; needed if a disk has no room for them")
				f.Bool("if-exists", false, "skip topics that do not exist")
			}},
	}
}

func listTopics(in *input) (*result, error) {
	onlyBehind := in.flags.Changed("lag")
	behind, err := ops.ParseDuration(cmp.Or(in.str("lag"), "0s"))
	if err != nil {
		return nil, err
	}
	onlyNames := in.output == "name" && !onlyBehind
	f := ops.TopicFilter{Internal: in.on("all"), Lag: !onlyNames, Behind: behind, Brief: onlyNames}
	if len(in.args) > 0 {
		f.Pattern = in.args[0]
	}
	topics, err := in.client.Topics(in, f)
	if err != nil {
		return nil, err
	}
	if onlyBehind {
		topics = slices.DeleteFunc(topics, func(t klammapi.Topic) bool { return t.Behind == nil })
	}
	r := &result{data: topics}
	switch {
	case len(topics) > 0:
	case f.Pattern != "" || onlyBehind:
		r.head = []string{"No topic matches."}
	default:
		r.head = []string{"There are no topics yet, or none that you have the permission to see. Create one: klamm topic create NAME"}
	}
	return r, nil
}

func showTopic(in *input) (*result, error) {
	t, err := in.client.Topic(in, in.args[0])
	if err != nil {
		return nil, err
	}
	head := t.Name + ", " + shapeOf(len(t.Partitions), t.Copies)
	if t.Bytes >= 0 {
		head += ", " + t.Bytes.String()
	}
	r := &result{data: t, head: []string{head}, rows: t.Partitions}
	add := func(label, text string) { r.head = append(r.head, fmt.Sprintf("  %-9s %s", label, text)) }
	if t.Keeps != "" {
		add("retention", t.Keeps)
	}
	if t.Forecast = in.client.Forecast(in, t.Name, t.Partitions); t.Forecast.IsOfInterest() {
		add("forecast", t.Forecast.String())
	}
	t.Retained = in.client.RetentionReasons(in, t.Name, t.Partitions)
	for _, reason := range t.Retained {
		if ops.IsWithinRetention(reason) && in.output != "wide" {
			continue
		}
		label, text := "oldest", ops.RetentionScope(reason, in.Now())
		if reason.Held {
			label, text = "kept", text+" See: "+reason.Next
		}
		add(label, reason.Text)
		add("", text)
	}
	if t.Protected {
		add("protected", "nobody can delete it")
	}
	if len(t.Writers) > 0 {
		add("written", in.writtenBy(t.Writers))
	}
	for i, reader := range t.Readers {
		label := "read by"
		if i > 0 {
			label = ""
		}
		lag := behindText(reader.Behind, reader.Beyond, reader.Age)
		add(label, fmt.Sprintf("%s, %s, %s", reader.Group, klammapi.Plural(reader.Members, "member"), lag))
	}
	if t.LacksReaders {
		add("not known", "some groups cannot be read now, see klamm group list")
	}
	for i, key := range slices.Sorted(maps.Keys(t.Settings)) {
		label := "settings"
		if i > 0 {
			label = ""
		}
		add(label, key+"="+t.Settings[key])
	}
	if problem := problems(t.Partitions); problem != "" {
		add("problem", problem)
	}
	return r, nil
}

// writtenBy describes the last write and the clients that write.
func (in *input) writtenBy(writers []klammapi.Writer) string {
	names := make([]string, len(writers))
	for i, w := range writers {
		names[i] = ops.WriterName(w)
	}
	return fmt.Sprintf("%s ago, by %s", in.age(writers[0].At), strings.Join(names, ", "))
}

func behindText(n, beyond klammapi.Count, age klammapi.Age) string {
	switch {
	case n < 0:
		return "lag not known"
	case n == 0 && beyond > 0:
		return "beyond the end"
	case n == 0:
		return "no lag"
	}
	text := "lag " + n.String()
	if age > 0 {
		text += " (" + age.String() + ")"
	}
	return text
}

// problems lists the problems of partitions, with the missing brokers.
func problems(parts []ops.Partition) string {
	leaderless := 0
	missing := map[int32]int{}
	for _, p := range parts {
		if p.Leader < 0 {
			leaderless++
		}
		for _, b := range p.Copies {
			if !slices.Contains(p.InSync, b) {
				missing[b]++
			}
		}
	}
	var all []string
	if leaderless > 0 {
		all = append(all, klammapi.Plural(leaderless, "partition")+" offline: clients cannot read or write there")
	}
	for _, b := range slices.Sorted(maps.Keys(missing)) {
		all = append(all, fmt.Sprintf("broker %d is not in the ISR of %s", b, klammapi.Plural(missing[b], "partition")))
	}
	return strings.Join(all, "; ")
}

// keyValues parses KEY=VALUE arguments.
func keyValues(args []string) (map[string]string, error) {
	set := map[string]string{}
	for _, arg := range args {
		key, value, ok := strings.Cut(arg, "=")
		if !ok || key == "" {
			return nil, usageNext("For example: retention.ms=7d", "%q is not KEY=VALUE", arg)
		}
		set[strings.TrimSpace(key)] = value
	}
	return set, nil
}

// rawSettings returns arguments of the form KEY=VALUE, with the values in the brokers' units.
func rawSettings(args []string) (map[string]string, error) {
	settings, err := keyValues(args)
	if err != nil {
		return nil, err
	}
	for key, value := range settings {
		if settings[key], err = ops.Raw(key, value); err != nil {
			return nil, err
		}
	}
	return settings, nil
}

// shapeOf describes a topic. Brokers only tell the defaults of a new one to those who may read its settings.
func shapeOf(partitions, replicas int) string {
	if replicas <= 0 {
		return klammapi.Plural(partitions, "partition") + ", the brokers' default replication factor"
	}
	return fmt.Sprintf("%s, replication factor %d", klammapi.Plural(partitions, "partition"), replicas)
}

// withSettingHint adds the next step if a broker refuses a setting.
func withSettingHint(err error, settings map[string]string) error {
	var e *ops.Error
	if !errors.As(err, &e) || e.Next != "" {
		return err
	}
	for key := range settings {
		switch {
		case strings.HasSuffix(e.Text, "Unknown topic config name: "+key):
			var keys []string
			for _, d := range config.TopicKeys() {
				keys = append(keys, d.Name)
			}
			e.Next = "klamm config describe topic/NAME lists the settings of a topic."
			if near := nearestSetting(key, keys); near != "" {
				e.Next = "Did you mean " + near + "?"
			}
		case strings.Contains(e.Text, " for configuration "+key+":") && ops.IsDuration(key):
			e.Next = "Write 30s, 10m, 12h or 7d."
		case strings.Contains(e.Text, " for configuration "+key+":") && strings.HasSuffix(key, "bytes"):
			e.Next = "Write 512MiB, 1GB or a number of bytes."
		}
	}
	return err
}

// nearestSetting also finds a key by its first part.
func nearestSetting(key string, keys []string) string {
	if near := spelling.Nearest(key, keys); near != "" {
		return near
	}
	for _, k := range keys {
		if strings.HasPrefix(k, key+".") && strings.HasSuffix(k, ".ms") {
			return k
		}
	}
	return ""
}

// changed reports changed settings, with the commands that undo them.
func changed(in *input, changes []ops.Change, noun, thing string, hides bool) *result {
	r := &result{data: changes, rows: []struct{}{}}
	for _, c := range changes {
		was := ops.Readable(c.Key, c.Was)
		line := fmt.Sprintf("%s of %s: ", c.Key, thing)
		if c.Value == "" {
			line += "removed"
		} else {
			line += ops.Readable(c.Key, c.Value)
		}
		if c.Was != "" {
			line += ", was " + was
		}
		switch {
		case in.dryRun:
			line += ". Nothing has changed."
		case c.Was == ops.HiddenValue, hides && config.IsRetentionKey(c.Key):
		case c.WasOwn:
			line += ". Undo: " + shell.Command("klamm", noun, "set", thing, c.Key+"="+ops.Typed(c.Key, c.Was))
		case c.Value != "":
			line += ". Undo: " + shell.Command("klamm", noun, "unset", thing, c.Key)
		}
		r.head = append(r.head, line)
	}
	return r
}

func truncateTopic(in *input) (_ *result, err error) {
	t := change.Truncation{Topic: in.args[0]}
	switch age, offsets := in.str("before"), in.str("offsets"); {
	case age != "" && offsets != "":
		err = usageNext("Choose one of them.", "--before does not go with --offsets")
	case age != "":
		t.Before, err = parseTime(age, in.Now())
	case offsets != "":
		t.Offsets, err = ops.ParsePartitionOffsets(offsets)
	}
	if err != nil {
		return nil, err
	}
	outlook, purges, refusal := in.outlook(t.Topic)
	t.Purge = purges
	p, err := change.Truncate(in, in.client, t)
	if err := cmp.Or(err, refusal); err != nil {
		return nil, err
	}
	in.noteTime(t.Before)
	count := p.Data.(klammapi.RecordCount)
	records := int64(count.Records)
	switch {
	case p.IsEmpty():
		return said(0, "%s Nothing has changed.", p.Question), nil
	case len(p.NoRoom) > 0 && !in.on("purge"):
		return nil, needsPurge(p.NoRoom)
	case in.dryRun:
		return said(records, "Would delete %s of %s. Nothing has changed. %s", count, t.Topic, outlook.ForTruncation()), nil
	}
	made, err := in.agreeAndCarryOut(p)
	if err != nil {
		return nil, err
	}
	r := said(records, "%s", made.Text)
	if purges {
		return in.purged(r, klammapi.UndoRequest{Topic: t.Topic})
	}
	return in.withUndo(r, made.Entry), nil
}

// duration returns the value of a flag, or 0 if it is not given.
func (in *input) duration(flag string) (time.Duration, error) {
	text := in.str(flag)
	if text == "" {
		return 0, nil
	}
	d, err := ops.ParseDuration(text)
	if err == nil && d == 0 {
		return 0, usageNext("Leave it out for no limit.", "--%s %q: want a duration above 0", flag, text)
	}
	return d, err
}

func protectTopic(in *input) (*result, error) {
	lasts, err := in.duration("for")
	if err != nil {
		return nil, err
	}
	p, err := in.client.ProtectFor(in, in.args[0], lasts, in.dryRun)
	undo := " Undo: " + shell.Command("klamm topic unprotect", p.Topic)
	if p.Was { // the command would also end the earlier protection
		undo = ""
	}
	switch {
	case err != nil:
		return nil, err
	case p.Until != nil && !in.dryRun:
		return said(p, "%s is protected until %s: nobody can delete it.%s", p.Topic, p.Until.Local().Format(zonedDate), undo), nil
	case in.dryRun:
		return said(p, "Would protect %s. Nothing has changed.", p.Topic), nil
	}
	return said(p, "%s is protected: nobody can delete it.%s", p.Topic, undo), nil
}

func unprotectTopic(in *input) (*result, error) {
	pause, err := in.duration("for")
	if err != nil {
		return nil, err
	}
	p, err := in.client.Unprotect(in, in.args[0], pause, in.dryRun)
	switch {
	case err != nil:
		return nil, err
	case in.dryRun:
		return said(p, "Would end the protection of %s. Nothing has changed.", p.Topic), nil
	case p.Until != nil:
		return said(p, "%s can be deleted for %s, until %s. Then it is protected again.", p.Topic, klammapi.Duration(pause), p.Until.Local().Format(zonedClock)), nil
	}
	return said(p, "%s is no longer protected. Undo: %s", p.Topic, shell.Command("klamm topic protect", p.Topic)), nil
}
