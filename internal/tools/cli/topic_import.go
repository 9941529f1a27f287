package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/base/textfile"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/record"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recordfile"
	"klamm/internal/tools/records"
)

func importCommand() Command {
	return Command{Path: "topic import", Args: "TOPIC FILE", Min: 2, Max: 2,
		Short: "Append the records of an export, or of a download of the console, to a topic",
		Long: "Records keep their partition, order and timestamp, and get new offsets. The topic must exist. " +
			"The FILE - is the standard input. --dry-run checks all lines. A cut or failed export is refused, " +
			"and so is one whose keys do not fit the partitions of the topic.",
		Example:  "klamm topic import orders orders.jsonl",
		Complete: topicNames, Changes: true, Untimed: true, MayBeZero: []string{"skip"}, Run: importTopic,
		Flags: func(f *pflag.FlagSet) {
			f.Int("skip", 0, "leave out the first `N` records, to continue an import that has stopped")
			f.Bool("partial", false, "accept a part of an export, such as the lines from head or grep")
			f.Bool("keep-partitions", false, "import although producers will send the same keys to other partitions")
			f.Bool("allow-expired", false, "import records that Kafka will soon delete for their timestamps")
			f.StringP("compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
		}}
}

// importer is one run of topic import.
type importer struct {
	*input
	topic, name string // name stands for the file in messages
	to          *records.Import
	source      io.Reader // the file, or the standard input
	stream      io.Reader // source with a buffer
	progress    *recordProgress
	partitions  int // of the topic
	skip, read  int // records
}

func importTopic(in *input) (*result, error) {
	path := in.args[1]
	im := &importer{input: in, topic: in.args[0], name: "the input", source: in.Stdin, stream: in.reader,
		skip: in.num("skip"), progress: newRecordProgress(in.Env)}
	codec, known := record.ParseCodec(in.str("compression"))
	switch {
	case path == "":
		return nil, errNoFile
	case !known:
		return nil, usage("--compression %q: want none, gzip, snappy, lz4 or zstd", in.str("compression"))
	case im.skip < 0:
		return nil, usage("--skip %d: want a number from 0", im.skip)
	}
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fileError("read", path, err)
		}
		defer f.Close()
		im.name, im.source, im.stream = path, f, newLines(in, f)
	}

	var err error
	im.to, err = records.NewImport(in, in.client, im.topic, codec, in.timeout)
	if e, ok := errors.AsType[*ops.Error](err); ok && e.Kind == ops.NotFound {
		e.Next = strings.TrimSpace(e.Next + " Create it with as many partitions as the exported topic: " +
			shell.Command("klamm topic create", im.topic, shell.Option("-p", "N")))
	}
	if err != nil {
		return nil, err
	}
	im.partitions = im.to.Partitions()
	if err := im.run(); err != nil {
		return nil, im.stopped(in.client.ExplainRefusal(in, err))
	}
	if im.read < im.skip {
		return nil, usage("--skip %d: %s has only %s", im.skip, im.name, klammapi.Plural(im.read, "record"))
	}
	out := transferred{Topic: im.topic, File: path, Partitions: im.partitions, Records: im.read - im.skip}
	if in.dryRun {
		return said(out, "Would import %s into %s. Nothing has changed.", klammapi.Plural(out.Records, "record"), im.topic), nil
	}
	return said(out, "Imported %s into %s, with new offsets.", klammapi.Plural(out.Records, "record"), im.topic), nil
}

// newReader returns a reader of the input, which the caller must close.
func (im *importer) newReader(input io.Reader) *recordfile.Reader {
	from := recordfile.NewReader(im.name, input)
	from.Trust, from.Partial = im.yes, im.on("partial")
	from.Sorting = func(records int) { im.progress.show("Sorted", records, 0, 0) }
	return from
}

// checkEmpty judges an input without a byte. The export of an empty topic leaves such a file, but no such pipe.
func (im *importer) checkEmpty(from *recordfile.Reader) error {
	switch {
	case !from.IsEmpty() || from.Partial:
	case isRegular(im.source):
		im.progress.clear()
		im.note("klamm: %s is empty. If the exported topic had records, export it again.", im.name)
	default:
		return &ops.Error{Text: im.name + " is empty, so the command that writes it may have failed",
			Next: "If that is as expected, add --partial."}
	}
	return nil
}

func (im *importer) run() error {
	defer im.progress.clear()
	var held replay
	defer held.close()
	if err := im.checkAhead(&held); err != nil {
		return err
	}
	again, err := held.reader()
	if err != nil {
		return err
	}
	from := im.newReader(io.MultiReader(again, im.stream))
	defer from.Close()
	queue := &records.ImportQueue{To: im.to}
	err = im.addAll(from, queue)
	if flushErr := queue.Flush(im); flushErr != nil { // its records come before the line of err
		err = flushErr
	}
	if im.to.Restamped {
		im.progress.clear()
		im.note("klamm: the records have new timestamps, because %s has message.timestamp.type=LogAppendTime.", im.topic)
	}
	return err
}

func (im *importer) addAll(from *recordfile.Reader, queue *records.ImportQueue) error {
	fit := im.newFit()
	for im.Err() == nil {
		r, err := from.Read()
		if err == io.EOF {
			return cmp.Or(im.checkEmpty(from), fit.checkKeys())
		}
		if err != nil {
			return err
		}
		im.read++
		im.progress.show("Read", im.read, 0, 0)
		if err := fit.check(r, from); err != nil {
			return err
		}
		if im.dryRun || im.read <= im.skip {
			continue
		}
		if err := queue.Add(im, r); err != nil {
			return err
		}
	}
	return errInterrupted
}

// stopped adds the line, the number of written records and the way to continue to an error.
func (im *importer) stopped(err error) error {
	e := ops.Error{Text: err.Error(), Cause: err}
	switch own, isOwn := errors.AsType[*ops.Error](err); {
	case im.Err() != nil:
		e.Text = "the import was interrupted"
	case isOwn:
		e.Kind, e.Text, e.Next = own.Kind, own.Text, own.Next
	case errors.Is(err, recordfile.ErrUnmarked):
		e.Next = "Download it again, or add --yes if the topic has neither."
	case errors.Is(err, recordfile.ErrIncomplete):
		e.Next = "Export or copy it again. To import a part on purpose, add --partial."
	}
	if im.to.Line > 0 {
		e.Text = textfile.Errorf(im.name, im.to.Line, "%s", e.Text).Error()
	}
	e.Text += ". Wrote " + klammapi.Plural(im.to.Written, "record")
	if im.to.InDoubt > 0 {
		e.Text += fmt.Sprintf(", and perhaps the next %d, which no broker has confirmed", im.to.InDoubt)
	}
	if im.to.Written == 0 {
		return &e
	}
	args := []any{im.args, shell.Option("--skip", im.skip+im.to.Written)}
	if im.flags.Changed("compression") {
		args = append(args, shell.Option("--compression", im.str("compression")))
	}
	if im.yes {
		args = append(args, shell.Option("--yes"))
	}
	for _, name := range []string{"partial", "keep-partitions", "allow-expired"} {
		if im.on(name) {
			args = append(args, shell.Option("--"+name))
		}
	}
	if errors.Is(err, recordfile.ErrIncomplete) {
		e.Next += " If the exported topic has changed since, --skip would miss records: start over in an empty topic."
	}
	if e.Kind = ops.Partial; errors.Is(err, errOtherPartitions) { // nothing remains
		return &e
	}
	e.Next = strings.TrimSpace(e.Next + "\nContinue with: " + shell.Command("klamm topic import", args...))
	return &e
}
