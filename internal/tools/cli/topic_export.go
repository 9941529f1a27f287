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
			"It waits up to --timeout for open transactions. The FILE - is the standard output.",
		Example:  "klamm topic export orders orders.jsonl --force",
		Complete: topicNames, Single: true, Untimed: true, Run: exportTopic, Unreachable: abortExport,
		Flags: func(f *pflag.FlagSet) {
			f.Bool("force", false, "replace the file if it exists")
			f.Bool("partial", false, "do not wait for an open transaction, and leave out all records from its first on")
		}}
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
	write := func(r *recordfile.Record) error {
		records++
		if !onScreen {
			passed, all := export.Progress()
			progress.show("Exported", records, passed, all)
		}
		return w.Write(r)
	}
	if err = awaitTransactions(in, export); err == nil {
		err = export.Run(in, write)
	}
	if err == nil {
		return records, w.Finish()
	}
	_ = w.Abort() // the first error is the cause
	if in.Err() != nil {
		err = &ops.Error{Text: "the export of " + in.args[0] + " was interrupted", Next: "Start it again.", Cause: err}
	}
	return records, err
}

// awaitTransactions returns an error if an open transaction would cut the export short, unless that is accepted.
func awaitTransactions(in *input, export *records.Export) error {
	held := func() string { return klammapi.Plural(len(export.Held), "partition") + " of " + in.args[0] }
	switch {
	case len(export.Held) == 0:
		return nil
	case in.on("partial"):
		in.note("klamm: in %s, the export ends before an open transaction, and lacks all later records.", held())
		return nil
	}
	in.note("Waiting up to %v for an open transaction in %s.", in.timeout, held())
	if err := export.AwaitTransactions(in, in.timeout); err != nil || len(export.Held) == 0 {
		return err
	}
	return &ops.Error{Kind: ops.Partial,
		Text: "an open transaction holds back records in " + held() + ", so nothing was exported",
		Next: "Wait longer with --timeout, or export the records before it with --partial. " +
			"See the transactions: klamm txn list"}
}
