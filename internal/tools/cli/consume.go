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

	"klamm/internal/base/shell"
	"klamm/internal/base/textfile"
	"klamm/internal/tools/ops"
)

const consumeLong = `Without options, it prints all records that the topic has now, and ends.

With --group it runs until Ctrl-C or --max-messages, and commits or accepts the records that it has printed. The other
members do not get those, even if a program such as head discards them. A new group begins with the oldest record, and
a share group at its share.auto.offset.reset.

--filter is an expression over key, value, headers, partition, offset, time and the fields of a JSON value.

--format takes kcat's letters: %t topic, %p partition, %o offset, %k key, %s value, %h headers, %T time in
milliseconds, %K and %S length of key and value, \n newline.

-o json adds tombstone, rawKey, rawValue or allHeaders where the usual fields would be ambiguous. It does not keep the
white space inside a JSON value or the order of different headers; klamm topic export keeps every byte.`

func consumeCommand() Command {
	return Command{Path: "consume", Args: "TOPIC", Min: 1, Max: 1, Long: consumeLong,
		Short: "Read records from a topic, alone or as a member of a group",
		Example: "klamm consume orders --from-beginning --max-messages 10\n" +
			"klamm consume orders --since 13:00 --filter 'total > 100' -o json\nklamm consume orders --last 10 --follow",
		Complete: topicNames, Untimed: true, Single: true, Run: consume,
		Flags: func(f *pflag.FlagSet) {
			f.Bool("from-beginning", false, "begin with the oldest record, also with --follow")
			f.IntP("last", "n", 0, "the newest N records of the topic, by time")
			f.String("since", "", "records from this time on: 13:00, yesterday, 2h")
			f.String("offset", "", "from this offset in each partition, or earliest or latest")
			f.IntP("partition", "p", -1, "only this partition")
			f.BoolP("follow", "f", false, "continue with new records until Ctrl-C; without other options only new ones")
			f.Int("max-messages", 0, "stop after this many records")
			alias(f, "max-messages", "num", "limit")
			f.StringP("group", "g", "", "join this group")
			f.String("group-type", "", "classic, consumer or share (default: that of the group, or classic)")
			f.String("filter", "", "only records for which this expression is true")
			f.String("format", "", "text for each record")
			f.String("registry", "", "show Avro and Protobuf as JSON, with the schema registry at this URL")
			f.Bool("read-committed", false, "leave out records of open and aborted transactions")
			alias(f, "read-committed", "committed")
			f.Func("isolation-level", "read_committed or read_uncommitted", func(level string) error {
				if level != "read_committed" && level != "read_uncommitted" {
					return errors.New("want read_committed or read_uncommitted")
				}
				return f.Set("read-committed", fmt.Sprint(level == "read_committed"))
			})
		}}
}

// selection returns the records that the options select for a consumer without a group.
func selection(in *input) (read ops.Read, err error) {
	read = ops.Read{Topic: in.args[0], Partition: int32(in.num("partition")), Last: in.num("last"), Offset: -1,
		Follow: in.on("follow"), Committed: in.on("read-committed")}
	offset := in.str("offset")
	if in.on("from-beginning") {
		if others := in.given("offset", "since", "last"); len(others) > 0 {
			return read, usageNext("Choose one of them.", "--from-beginning and %s are different starts", others[0])
		}
		offset = "earliest"
	}
	switch offset {
	case "":
	case "earliest", "start":
		read.Offset = 0
	case "latest", "end":
		read.Follow = true
	default:
		read.Offset, err = textfile.Int(offset, 64)
		if err != nil || read.Offset < 0 {
			return read, usage("--offset %s: want a number from 0 on, earliest or latest", shell.Word(offset))
		}
	}
	if since := in.str("since"); since != "" {
		read.Since, err = parseTime(since, in.Now())
	}
	read.New = read.Follow && read.Last == 0 && read.Since.IsZero() && read.Offset < 0
	return read, err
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
	read, err := selection(in)
	if err != nil {
		return nil, err
	}
	skipped := 0
	read.Skipped = func(int32) { skipped++ }
	keep, err := filter(in.str("filter"))
	if err != nil {
		return nil, err
	}
	decoder, err := newDecoder(in)
	if err != nil {
		return nil, err
	}
	out := bufio.NewWriterSize(in.Stdout, 64<<10)
	write, err := recordWriter(in, out)
	if err != nil {
		return nil, err
	}
	limit, looked, shown := in.num("max-messages"), 0, 0
	err = in.client.Consume(in, read, func(r *ops.Record) bool {
		looked++
		if decoder.decode(r); !keep(r) {
			return true
		}
		write(r)
		shown++
		if read.Follow || in.Terminal {
			if out.Flush() != nil {
				return false
			}
		}
		return limit == 0 || shown < limit
	})
	if flushErr := out.Flush(); err == nil {
		err = cmp.Or(flushErr, decoder.err())
	}
	if err == nil && skipped > 0 {
		err = &ops.Error{Kind: ops.Partial, Text: fmt.Sprintf("could not read %s of %s: no leader answers", ops.Plural(skipped, "partition"), read.Topic),
			Next: "See the leaders: " + shell.Command("klamm partition list", read.Topic)}
	}
	if err == nil && in.Terminal && shown == 0 {
		in.noteTime(read.Since)
		if looked > 0 {
			in.note("No record of %s matches, of %s.", in.args[0], ops.Plural(looked, "record"))
		} else {
			in.note("%s has no such records. Wait for new ones with --follow.", in.args[0])
			in.noteHiddenRecords(read.Topic)
		}
	}
	return nil, err
}

// membership returns the group that the options name.
func membership(in *input) (ops.GroupRead, error) {
	read := ops.GroupRead{Topic: in.args[0], Group: in.str("group"), Type: in.str("group-type"),
		Limit: in.num("max-messages"), Committed: in.on("read-committed"), FromBeginning: in.on("from-beginning")}
	switch starts := in.given("last", "since", "offset", "partition"); {
	case read.Group == "":
		return read, usage("--group-type needs --group")
	case len(starts) > 0:
		return read, usageNext("To change that: "+shell.Command("klamm group reset-offsets", read.Group),
			"%s cannot be combined with --group, which continues at its committed offsets", starts[0])
	case in.flags.Changed("filter"):
		return read, usageNext("Filter without a group.",
			"--filter cannot be combined with --group, which would lose the other records")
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
	err := in.client.ConsumeInGroup(in, read, func(records []*ops.Record) error {
		for _, r := range records {
			decoder.decode(r)
			write(r)
		}
		return out.Flush()
	})
	return cmp.Or(err, decoder.err())
}

// filter returns the condition of --filter. Without one it accepts all records.
func filter(text string) (func(*ops.Record) bool, error) {
	if text == "" {
		return func(*ops.Record) bool { return true }, nil
	}
	return ops.Filter(text)
}
