package cli

import (
	"io"
	"os"

	"github.com/spf13/pflag"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recordfile"
	"klamm/internal/tools/records"
)

func exportCommand() Command {
	return Command{Path: "topic export", Args: "TOPIC FILE", Min: 2, Max: 2,
		Short: "Save the records of a topic in a file of JSON Lines",
		Long: "It saves the committed records that the topic has at the start, byte for byte. " +
			"The FILE - is the standard output.",
		Example:  "klamm topic export orders orders.jsonl --force",
		Complete: topicNames, Single: true, Untimed: true, Run: exportTopic, Unreachable: abortExport,
		Flags: func(f *pflag.FlagSet) { f.Bool("force", false, "replace the file if it exists") }}
}

// transferred is the result of an export or an import.
type transferred struct {
	Topic      string `json:"topic"`
	File       string `json:"file"`
	Partitions int    `json:"partitions"`
	Records    int    `json:"records"`
}

var errNoFile = usageNext("Name a file, or - for a pipe.", "FILE is empty")

func exportTopic(in *input) (*result, error) {
	topic, path := in.args[0], in.args[1]
	if path == "" {
		return nil, errNoFile
	}
	export, err := records.NewExport(in, in.client, topic, in.timeout)
	if err != nil {
		abortExport(in)
		return nil, err
	}
	if len(export.Held) > 0 {
		in.note("klamm: in %s of %s, the export ends before an open transaction, and lacks all later records. "+
			"See the transactions: klamm txn list", klammapi.Plural(len(export.Held), "partition"), topic)
	}
	out := transferred{Topic: topic, File: path, Partitions: export.Partitions()}
	write := func(w io.Writer) (err error) {
		out.Records, err = writeExport(in, export, recordfile.NewWriter(w))
		if err == nil && out.Records == 0 && !isRegular(w) {
			_, err = io.WriteString(w, " ") // an export that never ran leaves an empty pipe, so an import refuses that
		}
		return err
	}
	if path == "-" {
		err = write(in.Stdout)
	} else {
		err = writeWhole(path, in.on("force"), write)
	}
	if err != nil {
		return nil, err
	}
	records, partitions := klammapi.Plural(out.Records, "record"), klammapi.Plural(out.Partitions, "partition")
	if path == "-" {
		in.note("Exported %s from %s of %s.", records, partitions, topic)
		return nil, nil
	}
	return said(out, "Exported %s from %s of %s to %s.", records, partitions, topic, path), nil
}

// abortExport tells the reader of the standard output that the export has failed before its first record.
func abortExport(in *input) {
	if in.args[1] == "-" && !in.Terminal {
		_ = recordfile.NewWriter(in.Stdout).Abort() // the first error is the cause
	}
}

// isRegular reports whether a reader or writer is a file on a disk, and not a pipe.
func isRegular(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}

func writeExport(in *input, export *records.Export, w *recordfile.Writer) (records int, err error) {
	progress := newRecordProgress(in.Env)
	defer progress.clear()
	onScreen := in.Terminal && in.args[1] == "-" // the progress would overwrite records
	err = export.Run(in, func(r *recordfile.Record) error {
		records++
		if !onScreen {
			passed, all := export.Progress()
			progress.show("Exported", records, passed, all)
		}
		return w.Write(r)
	})
	if err == nil {
		return records, w.Finish()
	}
	_ = w.Abort() // the first error is the cause
	if in.Err() != nil {
		err = &ops.Error{Text: "the export of " + in.args[0] + " was interrupted", Next: "Start it again.", Cause: err}
	}
	return records, err
}
