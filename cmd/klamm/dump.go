package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/tools/cli"
)

const dumpHelp = `Show the records in segment files, without a broker. For a directory, it shows all
*.log files. This can be a partition's directory, or one that recovery set aside.

Usage: klamm log dump [--batches] [--last N] FILE|DIRECTORY ...

  --records    show the records; this is the default
  --last N     show only the last N records of each file
  --batches    show only the headers of batches, not the records

Each record is a line with offset, time, key and value. Only null has no quotes.

Exit codes: 0 everything was read, 1 something could not be read, 2 wrong usage.
`

type dumpOptions struct {
	batches, records bool
	last             int
}

func (o *dumpOptions) define(f *pflag.FlagSet) {
	f.BoolVar(&o.batches, "batches", false, "show only the headers of batches, not the records")
	f.BoolVar(&o.records, "records", true, "show the records")
	f.IntVarP(&o.last, "last", "n", 0, "show only the last N records of each file")
}

func dumpMain(args []string, stdout, stderr io.Writer) int {
	var o dumpOptions
	paths, help, err := cli.ParseOptions("log dump", o.define, args)
	if err == nil && !help && len(paths) == 0 {
		err = errors.New("name a segment file or a directory; see `klamm log dump --help`")
	}
	if err != nil {
		fmt.Fprintln(stderr, "klamm log dump:", err)
		return 2
	}
	if help {
		printHelp(stdout, dumpHelp)
		return 0
	}
	code := 0
	for _, p := range paths {
		if err := dumpPath(stdout, p, o); err != nil {
			fmt.Fprintln(stderr, "klamm log dump:", err)
			code = 1
		}
	}
	return code
}

// dumpPath prints a file, or all segments of a directory.
func dumpPath(w io.Writer, name string, o dumpOptions) error {
	info, err := os.Stat(name)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return dumpFile(w, name, o)
	}
	files, err := filepath.Glob(filepath.Join(escapeGlob(name), "*"+logfile.LogSuffix))
	if err != nil {
		return err
	}
	if len(files) == 0 {
		return fmt.Errorf("%s has no *.log file", name)
	}
	slices.Sort(files)
	var errs []error
	for _, f := range files {
		errs = append(errs, dumpFile(w, f, o))
	}
	return errors.Join(errs...)
}

func escapeGlob(name string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(name)
}

// dumpFile prints a segment up to its end, or to the first invalid batch. For a batch with a wrong checksum, it prints
// the header.
func dumpFile(w io.Writer, name string, o dumpOptions) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read
	info, err := f.Stat()
	if err != nil {
		return err
	}
	segment := logfile.Segment{File: f, Size: info.Size()}
	fmt.Fprintln(w, "#", name)
	var errs []error
	skip := 0
	if o.last > 0 {
		skip = countRecords(segment) - o.last
	}
	for at := int64(0); at < segment.Size; {
		b, err := segment.Read(at)
		if err != nil {
			return errors.Join(append(errs, fmt.Errorf("%s: byte %d of %d: %w", name, at, segment.Size, err))...)
		}
		at += int64(len(b.Raw))
		if n := recordsOf(b); skip > 0 && skip >= n {
			skip -= n
			continue
		}
		fmt.Fprintf(w, "# offsets %d to %d, %d records, %d bytes, %s, leader epoch %d", b.BaseOffset, b.LastOffset(), b.NumRecords, b.Size(), b.Codec(), b.PartitionLeaderEpoch)
		if b.HasProducerID() {
			fmt.Fprintf(w, ", producer %d epoch %d sequence %d", b.ProducerID, b.ProducerEpoch, b.BaseSequence)
		}
		fmt.Fprintln(w)
		if err := b.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("%s: offset %d: %w", name, b.BaseOffset, err))
		} else if o.records && !o.batches {
			errs = append(errs, dumpRecords(w, b, skip))
		}
		skip = 0
	}
	return errors.Join(errs...)
}

// countRecords returns the number of records before the first invalid batch.
func countRecords(segment logfile.Segment) (n int) {
	for at := int64(0); ; {
		b, err := segment.Read(at)
		if err != nil {
			return n
		}
		n, at = n+recordsOf(b), at+int64(len(b.Raw))
	}
}

// recordsOf returns the number of records of clients in a batch.
func recordsOf(b record.Batch) int {
	if b.IsControl() {
		return 0
	}
	return int(b.NumRecords)
}

// dumpRecords prints the records of a batch after the first skip ones.
func dumpRecords(w io.Writer, b record.Batch, skip int) error {
	if b.IsControl() {
		return nil
	}
	return b.ForEach(0, func(r *record.Record) error {
		if skip--; skip >= 0 {
			return nil
		}
		_, err := fmt.Fprintln(w, r.Offset, time.UnixMilli(r.Timestamp).UTC().Format("2006-01-02T15:04:05.000Z"), quoted(r.Key), quoted(r.Value))
		return err
	})
}

func quoted(b []byte) string {
	if b == nil {
		return "null"
	}
	return fmt.Sprintf("%q", b)
}
