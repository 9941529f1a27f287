package cli

import (
	"errors"
	"fmt"
	"io"
	"math"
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
			"The FILE - is the standard input. --dry-run checks all lines. A cut or failed export is refused.",
		Example:  "klamm topic import orders orders.jsonl",
		Complete: topicNames, Changes: true, Untimed: true, MayBeZero: []string{"skip"}, Run: importTopic,
		Flags: func(f *pflag.FlagSet) {
			f.Int("skip", 0, "leave out the first `N` records, to continue an import that has stopped")
			f.Bool("partial", false, "accept a part of an export, such as the lines from head or grep")
			f.StringP("compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
		}}
}

// importer is one run of topic import.
type importer struct {
	*input
	topic, name string // name stands for the file in messages
	to          *records.Import
	from        *recordfile.Reader
	keys        *records.KeyPlacement
	source      io.Reader // below the buffers of from
	skip, read  int       // records
}

func importTopic(in *input) (*result, error) {
	path := in.args[1]
	im := &importer{input: in, topic: in.args[0], name: "the input", source: in.Stdin, skip: in.num("skip")}
	codec, known := record.ParseCodec(in.str("compression"))
	switch {
	case path == "":
		return nil, errNoFile
	case !known:
		return nil, usage("--compression %q: want none, gzip, snappy, lz4 or zstd", in.str("compression"))
	case im.skip < 0:
		return nil, usage("--skip %d: want a number from 0", im.skip)
	}
	buffered := in.reader
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fileError("read", path, err)
		}
		defer f.Close()
		im.name, im.source, buffered = path, f, newLines(in, f)
	}
	im.from = recordfile.NewReader(im.name, buffered)
	im.from.Trust, im.from.Partial = in.yes, in.on("partial")
	defer im.from.Close()

	var err error
	im.to, err = records.NewImport(in, in.client, im.topic, codec, in.timeout)
	if e, ok := errors.AsType[*ops.Error](err); ok && e.Kind == ops.NotFound {
		e.Next = strings.TrimSpace(e.Next + " Create it with as many partitions as the exported topic: " +
			shell.Command("klamm topic create", im.topic, shell.Option("-p", "N")))
	}
	if err != nil {
		return nil, err
	}
	if err := im.run(); err != nil {
		return nil, im.stopped(in.client.ExplainRefusal(in, err))
	}
	if im.read < im.skip {
		return nil, usage("--skip %d: %s has only %s", im.skip, im.name, klammapi.Plural(im.read, "record"))
	}
	out := transferred{Topic: im.topic, File: path, Partitions: im.to.Partitions(), Records: im.read - im.skip}
	if in.dryRun {
		return said(out, "Would import %s into %s. Nothing has changed.", klammapi.Plural(out.Records, "record"), im.topic), nil
	}
	return said(out, "Imported %s into %s, with new offsets.", klammapi.Plural(out.Records, "record"), im.topic), nil
}

// checkWhole refuses a cut file before any record is written. A pipe can only be judged at its end.
func (im *importer) checkWhole() error {
	if im.from.Partial || !isRegular(im.source) {
		return nil
	}
	f := im.source.(*os.File)
	start, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	return recordfile.CheckWhole(im.name, newLines(im, io.NewSectionReader(f, start, math.MaxInt64-start)))
}

// checkEmpty judges an input without a byte. The export of an empty topic leaves such a file, but no such pipe.
func (im *importer) checkEmpty() error {
	switch {
	case !im.from.IsEmpty() || im.from.Partial:
	case isRegular(im.source):
		im.note("klamm: %s is empty. If the exported topic had records, export it again.", im.name)
	default:
		return &ops.Error{Text: im.name + " is empty, so the command that writes it may have failed",
			Next: "If that is as expected, add --partial."}
	}
	return nil
}

func (im *importer) run() error {
	if err := im.checkWhole(); err != nil {
		return err
	}
	im.keys = records.NewKeyPlacement(im.to.Partitions())
	err := im.addAll()
	if flushErr := im.to.Flush(im); flushErr != nil { // its records come before the line of err
		err = flushErr
	}
	if err == nil && im.keys.Differs() {
		im.note("klamm: warning: the records are from %s, but %s has %d, so producers will send the same keys to other "+
			"partitions. Keys then lose their order, and compaction keeps their old values. Import into a topic with as "+
			"many partitions as the exported one.", klammapi.Plural(im.keys.Used, "partition"), im.topic, im.to.Partitions())
	}
	if im.to.Restamped {
		im.note("klamm: the records have new timestamps, because %s has message.timestamp.type=LogAppendTime.", im.topic)
	}
	return err
}

func (im *importer) addAll() error {
	progress := newRecordProgress(im.Env)
	defer progress.clear()
	im.from.Sorting = func(records int) { progress.show("Sorted", records, 0, 0) }
	retained := im.to.RetainedFrom(im.Now())
	for im.Err() == nil {
		r, err := im.from.Read()
		if err == io.EOF {
			return im.checkEmpty()
		}
		if err != nil {
			return err
		}
		im.read++
		im.keys.Add(r)
		progress.show("Read", im.read, 0, 0)
		switch {
		case im.read <= im.skip:
			continue
		case int(r.Partition) >= im.to.Partitions():
			return im.tooFewPartitions(r)
		case r.Timestamp >= 0 && r.Timestamp < retained:
			retained = 0 // once is enough
			progress.clear()
			im.note("klamm: the record of line %d is older than the retention of %s, so the brokers may soon delete it. "+
				"Keep such records: %s", r.Line, im.topic, shell.Command("klamm topic alter", im.topic, "retention.ms=-1"))
		}
		if im.dryRun {
			continue
		}
		if err := im.to.Add(im, r); err != nil {
			return err
		}
	}
	return errInterrupted
}

// tooFewPartitions reads the remaining records, so that the topic needs to grow only once.
func (im *importer) tooFewPartitions(first *recordfile.Record) error {
	highest := first.Partition
	for r, err := im.from.Read(); err == nil && im.Err() == nil; r, err = im.from.Read() {
		highest = max(highest, r.Partition)
	}
	fault := textfile.Errorf(im.name, first.Line, "topic %s has no partition %d", im.topic, first.Partition)
	return &ops.Error{Kind: ops.NotFound, Text: fault.Error(),
		Next: "Add partitions: " + shell.Command("klamm topic alter", im.topic,
			shell.Option("--partitions", fmt.Sprint(int64(highest)+1)))}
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
	if im.from.Partial {
		args = append(args, shell.Option("--partial"))
	}
	if errors.Is(err, recordfile.ErrIncomplete) {
		e.Next += " If the exported topic has changed since, --skip would miss records: start over in an empty topic."
	}
	e.Kind = ops.Partial
	e.Next = strings.TrimSpace(e.Next + "\nContinue with: " + shell.Command("klamm topic import", args...))
	return &e
}
