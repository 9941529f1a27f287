package cli

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/filter"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

const consumeLong = `Without options, it prints all records that the topic has now, and ends.

With --group it runs until Ctrl-C or --max-messages, and commits or accepts the records that it has printed. The other
members do not get those, even if a program such as head discards them. A new group begins with the oldest record, and
a share group at its share.auto.offset.reset.

--filter is a text that the key, the value or a header contains, or an expression over key, value, headers, partition,
offset, time and the fields of a JSON value or key, as in key.id == 8. Times without a zone are UTC. A field that no
record has, and a comparison that cannot be decided, are named on the standard error. --last takes the newest records
that --key and --until leave, and --filter then checks those.

If the cluster's schema registry is on, or --registry names another, records in Avro, Protobuf and JSON Schema are
printed and filtered as JSON. --raw keeps their bytes.

On a terminal, records of aborted and open transactions have a mark. A pipe or a file gets only committed records,
unless you write --isolation-level read_uncommitted. If a transaction that is open at the start still hides records
after 5 seconds, the exit code is 7. --read-committed ends at open transactions without a wait and without an error.

--format takes kcat's letters: %t topic, %p partition, %o offset, %k key, %s value, %h headers, %T time in
milliseconds, %K and %S length of key and value, \n newline.

-o json and -o yaml have whole records, which klamm produce --input writes back. They add tombstone, rawKey, rawValue,
allHeaders, keySchema and valueSchema where a record needs them. YAML does not keep the white space inside a JSON value.`

func consumeCommand() Command {
	return Command{Path: "consume", Args: "TOPIC", Min: 1, Max: 1, Long: consumeLong,
		Short: "Read records from a topic, alone or as a member of a group",
		Example: "klamm consume orders --from-beginning --max-messages 10\n" +
			"klamm consume orders --since 13:00 --filter 'total > 100' -o json\nklamm consume orders --last 10 --follow\n" +
			"klamm consume orders --key c-7 --until 14:00 --filter Osaka",
		Complete: topicNames, Untimed: true, Single: true, Run: consume,
		Flags: func(f *pflag.FlagSet) {
			f.Bool("from-beginning", false, "begin with the oldest record, also with --follow")
			selectionFlags(f)
			f.BoolP("follow", "f", false, "continue with new records until Ctrl-C; without other options only new ones")
			f.StringP("group", "g", "", "join this group")
			f.String("group-type", "", "classic, consumer or share (default: that of the group, or classic)")
			f.String("format", "", "text for each record")
			registryFlag(f)
			f.Bool("raw", false, "print and filter the stored bytes, and not their JSON by the schema registry")
			f.Bool("read-committed", false, "leave out records of open and aborted transactions")
			alias(f, "read-committed", "committed")
			f.Func("isolation-level", "read_committed (default in a pipe) or read_uncommitted", func(level string) error {
				if level != "read_committed" && level != "read_uncommitted" {
					return errors.New("want read_committed or read_uncommitted")
				}
				return f.Set("read-committed", fmt.Sprint(level == "read_committed"))
			})
		}}
}

// rpkConsumeCommand is consume where rpk has it. There -n stands for the first records, and here for the last.
func rpkConsumeCommand() Command {
	c := consumeCommand().below("topic")
	c.Run = func(in *input) (*result, error) {
		if n := in.num("last"); n > 0 && in.Terminal {
			in.note("These are the newest records. For the oldest, as with rpk's -n, write --num %d.", n)
		}
		return consume(in)
	}
	return c
}

func consume(in *input) (*result, error) {
	if len(in.given("group", "group-type")) > 0 {
		return nil, consumeInGroup(in)
	}
	read, filter, err := selection(in, in.on("from-beginning"))
	if err != nil {
		return nil, err
	}
	read.Follow, read.Committed = read.Follow || in.on("follow"), in.on("read-committed")
	var held []int32
	if in.defaultsToCommitted() {
		read.Committed, read.Held = true, func(p int32) { held = append(held, p) }
	}
	read.New = read.Follow && read.Last == 0 && read.Since.IsZero() && read.Offset < 0
	if read.Follow && !filter.Until.IsZero() {
		return nil, usageNext("Choose one of them.", "--until does not go with --follow or --offset latest, which have no end")
	}
	skipped := 0
	read.Skipped = func(int32) { skipped++ }
	decoder, err := newDecoder(in)
	if err != nil {
		return nil, err
	}
	if filter.IsNarrowed() {
		read.Among = func(r *kgo.Record) bool { return filter.InScope(decoder.withKey(r)) }
	}
	out := bufio.NewWriterSize(in.Stdout, 64<<10)
	marks := newMarks(in)
	write, err := recordWriter(in, out)
	if err != nil {
		return nil, err
	}
	read.Idle = func() { _ = out.Flush() } // out keeps its error
	limit, looked, shown := in.num("max-messages"), 0, 0
	err = records.Consume(in, in.client, read, func(r *kgo.Record) bool {
		record := decoder.decode(r)
		matches := filter.Matches(r)
		if looked++; read.Follow && looked == doubtsAfter {
			in.noteDoubts(filter)
		}
		if !matches {
			return true
		}
		write(record, marks.of(r))
		shown++
		if in.Terminal {
			_ = out.Flush()
		}
		_, broken := out.Write(nil)
		return broken == nil && (limit == 0 || shown < limit)
	})
	if flushErr := out.Flush(); err == nil {
		err = cmp.Or(flushErr, decoder.err())
	}
	if err == nil && skipped > 0 {
		err = &ops.Error{Kind: ops.Partial, Text: fmt.Sprintf("could not read %s of %s: no leader answers", klammapi.Plural(skipped, "partition"), read.Topic),
			Next: "See the leaders: " + shell.Command("klamm partition list", read.Topic)}
	}
	if err == nil && len(held) > 0 && (limit == 0 || shown < limit) {
		err = hiddenByTransactions(read.Topic, held)
	}
	if err == nil && in.Terminal && shown == 0 {
		in.noteNoRecord(read, filter, looked)
	}
	if !read.Follow || looked < doubtsAfter {
		in.noteDoubts(filter)
	}
	marks.summarize()
	return nil, err
}

// defaultsToCommitted reports whether the output has no marks, and the user has chosen no isolation level.
func (in *input) defaultsToCommitted() bool {
	return !in.Terminal && !in.flags.Changed("read-committed")
}

func hiddenByTransactions(topic string, partitions []int32) error {
	where := fmt.Sprint("partition ", partitions[0])
	if len(partitions) > 1 {
		where = klammapi.Plural(len(partitions), "partition")
	}
	return &ops.Error{Kind: ops.Partial,
		Text: fmt.Sprintf("the output is incomplete: an open transaction hides the last records in %s of %s", where, topic),
		Next: "Accept that with --read-committed, or get all records with --isolation-level read_uncommitted. " +
			"See the transactions: klamm txn list"}
}

// doubtsAfter is the number of records after which --follow, which has no end, says what is wrong with the filter.
const doubtsAfter = 20

func (in *input) noteNoRecord(read records.Read, filter *filter.Matcher, looked int) {
	in.noteTime(read.Since)
	in.noteTime(filter.Until)
	switch {
	case looked > 0 && read.Last > 0:
		in.note("No record of %s matches (searched the newest %s). Leave out --last to search all.", read.Topic,
			klammapi.Plural(looked, "record"))
	case looked > 0:
		in.note("No record of %s matches (searched %s).", read.Topic, klammapi.Plural(looked, "record"))
	case filter.IsNarrowed():
		in.note("No record of %s matches.", read.Topic)
	default:
		in.note("%s has no such records. Wait for new ones with --follow.", read.Topic)
		in.noteHiddenRecords(read.Topic)
	}
}

// marks finds the records that consumers with read_committed do not get. It only does so for a terminal.
type marks struct {
	in       *input
	outcomes *records.Outcomes // nil if nothing is marked
	aborted  int
}

func newMarks(in *input) *marks {
	if !in.Terminal || in.on("read-committed") {
		return &marks{}
	}
	return &marks{in: in, outcomes: records.NewOutcomes(in.client, in.args[0])}
}

func (m *marks) of(r *kgo.Record) records.Visibility {
	if m.outcomes == nil {
		return records.Visible
	}
	v := m.outcomes.Of(m.in, r)
	if v == records.Aborted {
		m.aborted++
	}
	return v
}

// summarize also serves the formats that have no place for a mark.
func (m *marks) summarize() {
	if m.aborted > 0 {
		m.in.note("The output has %s of aborted transactions. --read-committed leaves such records out.", klammapi.Plural(m.aborted, "record"))
	}
}

// membership returns the group that the options name.
func membership(in *input) (records.GroupRead, error) {
	read := records.GroupRead{Topic: in.args[0], Group: in.str("group"), Type: in.str("group-type"),
		Limit: in.num("max-messages"), Committed: in.on("read-committed"), FromBeginning: in.on("from-beginning"),
		PrefersCommitted: in.defaultsToCommitted()}
	starts, filters := in.given("last", "since", "offset", "partition"), in.given("filter", "key", "until")
	switch {
	case read.Group == "":
		return read, usage("--group-type needs --group")
	case len(starts) > 0:
		return read, usageNext("To change that: "+shell.Command("klamm group reset-offsets", read.Group),
			"%s cannot be combined with --group, which continues at its committed offsets", starts[0])
	case len(filters) > 0:
		return read, usageNext("Filter without a group.",
			"%s cannot be combined with --group, which would lose the other records", filters[0])
	}
	return read, nil
}

func consumeInGroup(in *input) error {
	out := bufio.NewWriterSize(in.Stdout, 64<<10)
	read, readErr := membership(in)
	decoder, decoderErr := newDecoder(in)
	write, writerErr := recordWriter(in, out)
	if err := cmp.Or(readErr, decoderErr, writerErr); err != nil {
		return err
	}
	read.Warn = func(err error) { in.note("Warning: %v", err) }
	// A closed pipe must not kill the member, whose partitions would stay unread until its session expires.
	// The signal must not end it either, because a broken connection sends one too.
	ignored := make(chan os.Signal, 1)
	signal.Notify(ignored, syscall.SIGPIPE)
	defer signal.Stop(ignored)
	if in.Terminal {
		in.note("Joining group %s. End with Ctrl-C.", read.Group)
	}
	marks := newMarks(in)
	defer marks.summarize()
	err := records.ConsumeInGroup(in, in.client, read, func(records []*kgo.Record) error {
		for _, r := range records {
			write(decoder.decode(r), marks.of(r))
		}
		return out.Flush()
	})
	return cmp.Or(err, decoder.err())
}
