package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/record"
	"klamm/internal/tools/change"
	"klamm/internal/tools/filter"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
	"klamm/internal/tools/schemas"
)

const copyLong = `It copies the committed records that FROM has at the start, with their keys and headers, and selects them as
klamm consume does. TO must exist, and may be FROM. The command counts the records and asks, unless you add --yes.

If both topics have as many partitions, records keep theirs. Otherwise their keys choose one, by the partitioner that
fits the keys in TO, or else by Java's. The copies get new timestamps.

It refuses before the first write if a key would get another partition than the producers of TO give it, unless you name
a --partitioner. It also refuses records with another format or schema than TO has, unless you add --mix-formats.

A copy that stops prints the command that continues it.`

func copyCommand() Command {
	return Command{Path: "topic copy", Args: "FROM TO", Min: 2, Max: 2, Long: copyLong,
		Short:    "Send records of a topic again, to another topic or the same",
		Example:  "klamm topic copy orders orders --since 13:00 --filter 'total > 100' --dry-run",
		Complete: topicNames, Changes: true, Untimed: true, Run: copyTopic,
		Flags: func(f *pflag.FlagSet) {
			selectionFlags(f)
			registryFlag(f)
			f.Bool("raw", false, "filter on the stored bytes instead of the decoded records")
			f.String("partitioner", "", "same, murmur2 (Java), crc32 (librdkafka) or fnv1a (Sarama)")
			f.Bool("mix-formats", false, "also copy records that have another format or type than those of TO")
			f.Bool("keep-timestamps", false, "keep the original timestamps")
			f.StringP("compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
			f.StringArray("resume", nil, "the offsets that remain, as a stopped copy prints them")
		}}
}

// copied is the result of a copy or its preview.
type copied struct {
	From        string              `json:"from"`
	To          string              `json:"to"`
	Records     int                 `json:"records"`
	Checked     int                 `json:"checked"`
	Partitioner records.Partitioner `json:"partitioner"`
	// Rest is the command for the records that open transactions have held back.
	Rest string `json:"rest,omitempty"`
}

// copier is one run of topic copy.
type copier struct {
	*input
	job    *records.Copy
	filter *filter.Matcher
}

func copyTopic(in *input) (*result, error) {
	request, filter, err := copyRequest(in)
	if err != nil {
		return nil, err
	}
	asks := !in.yes && !in.dryRun
	if asks && !in.Interactive {
		return nil, in.confirm("") // before the time for counting is spent
	}
	c, p := &copier{input: in, filter: filter}, new(change.Plan)
	if err := in.assumeTopics(p, slices.Compact([]string{request.Read.Topic, request.To})...); err != nil {
		return nil, c.unchanged(err)
	}
	if c.job, err = records.NewCopy(in, in.client, request); err != nil {
		return nil, c.unchanged(err)
	}
	if asks || in.dryRun {
		if err := c.preview(); err != nil {
			return nil, c.unchanged(err)
		}
		switch records := klammapi.Plural(c.job.Selected, "record"); {
		case c.job.Selected == 0 && c.job.Checked > 0:
			return c.result(0, "No record of %s matches (searched %s). Nothing has changed.", request.Read.Topic,
				klammapi.Plural(c.job.Checked, "record")), nil
		case in.dryRun || c.job.Selected == 0:
			return c.result(c.job.Selected, "Would copy %s%s. Nothing has changed.", records, c.route()), nil
		default:
			if err := in.agreeAndVerify(worded(p, "Copy "+records+c.route()+"? This cannot be undone.")); err != nil {
				return nil, err
			}
		}
	}
	if !asks && (c.job.MayRefuse() || filter.UsesFields() && len(request.Resume) == 0) {
		// The run reports any other error with the command that continues after it.
		if err := c.count(); ops.Usage.Is(err) || in.Err() != nil {
			return nil, c.unchanged(err)
		}
	}
	return c.run(asks)
}

func copyRequest(in *input) (r records.CopyRequest, filter *filter.Matcher, err error) {
	r = records.CopyRequest{To: in.args[1], Limit: in.num("max-messages"), Resume: in.list("resume"),
		Partitioner: records.Partitioner(in.str("partitioner")), KeepTimestamps: in.on("keep-timestamps"), Timeout: in.timeout, Now: in.Now}
	if r.Read, filter, err = selection(in, false); err != nil {
		return r, nil, err
	}
	var knownCodec bool
	r.Codec, knownCodec = record.ParseCodec(in.str("compression"))
	switch starts := in.given("last", "since", "offset", "partition"); {
	case r.Read.Topic == "" || r.To == "":
		return r, nil, usageNext("See the topics: klamm topic list", "the name of a topic is empty")
	case !knownCodec:
		return r, nil, usage("--compression %q: want none, gzip, snappy, lz4 or zstd", in.str("compression"))
	case r.Partitioner != "" && !r.Partitioner.IsKnown():
		return r, nil, usage("--partitioner %q: want same, murmur2, crc32 or fnv1a", r.Partitioner)
	case r.Read.Follow:
		return r, nil, usageNext("For the newest records, use --last.", "a copy ends at the latest offset, so it cannot begin there")
	case len(r.Resume) > 0 && len(starts) > 0:
		return r, nil, usageNext("Leave it out.", "%s cannot be combined with --resume, which has the offsets", starts[0])
	}
	decoder, err := newDecoder(in)
	if err != nil {
		return r, nil, err
	}
	if r.AllowsMixing = in.on("mix-formats"); !r.AllowsMixing {
		if r.Registry, err = in.registry(); err != nil {
			return r, nil, err
		}
	}
	if filter.IsNarrowed() {
		r.Read.Among = func(rec *kgo.Record) bool { return filter.InScope(decoder.withKey(rec)) }
	}
	r.Selects = func(rec *kgo.Record) (bool, error) {
		if filter.Text != "" || filter.Key != nil {
			if _, err := decoder.replace(rec); schemas.IsFailure(err) { // the filter would miss it
				return false, err
			}
		}
		return filter.Matches(rec), nil
	}
	return r, filter, nil
}

func (c *copier) route() string { return " from " + c.job.Read.Topic + " to " + c.job.To }

func (c *copier) result(records int, format string, args ...any) *result {
	return said(&copied{From: c.job.Read.Topic, To: c.job.To, Records: records, Checked: c.job.Checked, Partitioner: c.job.Partitioner},
		format, args...)
}

// unchanged describes an error before the first write.
func (c *copier) unchanged(err error) error {
	if c.Err() != nil {
		return &ops.Error{Text: "the copy was interrupted before it had written a record", Next: "Start it again.", Cause: err}
	}
	return err
}

// count reads the records, and so checks them before any is written.
func (c *copier) count() error {
	progress := newRecordProgress(c.Env)
	err := c.job.Count(c, func() {
		passed, all := c.job.Progress()
		progress.show("Counted", c.job.Selected, passed, all)
	})
	// A missing field differs from everything, so a typing error in totl != 5 would send the whole topic.
	if progress.clear(); err == nil && c.job.Selected > 0 && c.job.Selected == c.job.Checked && c.filter.LacksField() {
		c.noteDoubts(c.filter)
		return usageNext("Correct it, or leave out --filter to copy all.",
			"the filter selects every record, and uses a field that none of them has")
	}
	return err
}

func (c *copier) preview() error {
	if err := c.count(); err != nil {
		return err
	}
	if c.job.Selected > 0 {
		c.note("%s", strings.Join(c.job.Plan(), " "))
	}
	c.warn()
	return nil
}

func (c *copier) warn() {
	c.noteDoubts(c.filter)
	for _, warning := range c.job.Warnings() {
		c.note("%s", warning)
	}
	if held := c.job.Held(); held > 0 {
		c.note("Warning: in %s of %s, the copy ends before an open transaction, and lacks all later records. "+
			"See the transactions: klamm txn list", klammapi.Plural(held, "partition"), c.job.Read.Topic)
	}
}

func (c *copier) run(hasWarned bool) (*result, error) {
	progress := newRecordProgress(c.Env)
	err := c.job.Run(c, func() {
		written, _ := c.job.Copied()
		passed, all := c.job.Progress()
		progress.show("Copied", written, passed, all)
	})
	if progress.clear(); !hasWarned {
		c.warn()
	}
	if err != nil {
		return nil, c.stopped(err)
	}
	written, _ := c.job.Copied()
	r := c.result(written, "Copied %s%s.", klammapi.Plural(written, "record"), c.route())
	if rest := c.continuation(c.job.Rest(), written); rest != "" {
		r.data.(*copied).Rest = rest
		return r, &ops.Error{Kind: ops.Partial, Text: "an open transaction hides the other records of " + c.job.Read.Topic,
			Next: "When the open transactions have ended, copy the rest: " + rest}
	}
	return r, nil
}

// stopped adds the number of copied records and the ways to continue to an error.
func (c *copier) stopped(err error) error {
	e := ops.Error{Text: err.Error(), Cause: err}
	interrupted := c.Err() != nil
	if interrupted {
		e.Text = "the copy was interrupted"
	} else if own, ok := errors.AsType[*ops.Error](c.client.ExplainRefusal(c, err)); ok {
		e.Kind, e.Text, e.Next = own.Kind, own.Text, own.Next
		if own.Needs != nil {
			e.Next = c.aimedForAdministrator(e.Next)
		}
	}
	written, inDoubt := c.job.Copied()
	e.Text += ". Copied " + klammapi.Plural(written, "record")
	if inDoubt > 0 {
		e.Text += fmt.Sprintf(", and perhaps %d more, which no broker has confirmed. To lose none, the next run sends those again", inDoubt)
	}
	if written > 0 {
		e.Kind = ops.Partial
	}
	if rest := c.continuation(c.job.Rest(), written); rest != "" {
		e.Next += "\nContinue with: " + rest
	}
	if c.job.Refused && !interrupted {
		if rest := c.continuation(c.job.RestAfterRefused(), written+1); rest != "" {
			e.Next += "\nOr leave out that record: " + rest
		} else {
			e.Next += "\nIt is the last record, so no other one remains."
		}
	}
	return &e
}

// continuation returns the command that copies a rest, after a number of records. It returns "" if nothing remains.
func (c *copier) continuation(rest []string, done int) string {
	if rest == nil || c.job.Limit > 0 && done >= c.job.Limit {
		return ""
	}
	args := []any{c.args}
	for _, name := range []string{"filter", "key", "compression"} {
		if c.flags.Changed(name) {
			args = append(args, shell.Option("--"+name, c.str(name)))
		}
	}
	if until := c.filter.Until; !until.IsZero() { // 2h would be another time later
		args = append(args, shell.Option("--until", until.UTC().Format(time.RFC3339Nano)))
	}
	for _, name := range []string{"raw", "mix-formats"} {
		if c.on(name) {
			args = append(args, shell.Option("--"+name))
		}
	}
	if c.job.Limit > 0 {
		args = append(args, shell.Option("--max-messages", c.job.Limit-done))
	}
	if c.job.KeepTimestamps {
		args = append(args, shell.Option("--keep-timestamps"))
	}
	if c.flags.Changed("timeout") {
		args = append(args, shell.Option("--timeout", c.timeout))
	}
	if c.yes {
		args = append(args, shell.Option("--yes"))
	}
	args = append(args, shell.Option("--partitioner", c.job.Partitioner))
	for _, word := range rest {
		args = append(args, shell.Option("--resume", word))
	}
	return c.registryCommand("klamm topic copy", args...)
}
