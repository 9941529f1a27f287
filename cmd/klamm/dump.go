package main

import (
	"bytes"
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

func dumpCommand() cli.Command {
	var o dumpOptions
	return cli.Command{Path: "log dump", Args: "FILE|DIRECTORY...", Min: 1, Max: -1, Short: "Show the records in segment files, without a broker",
		Long: `For a directory, it shows all *.log files. This can be a partition's directory, or one
that recovery set aside.

Each record is a line with offset, time, key and value. Only null has no quotes. In the
other formats of --output, each batch is one value, with keys and values in base64.

Exit codes: 0 everything was read, 1 something could not be read, 2 wrong usage.`,
		Example: "klamm log dump klamm-data/log/orders-0 --last 10", Offline: true, MayBeZero: []string{"last"}, Flags: o.define, Run: o.run}
}

type dumpOptions struct {
	batches, records bool
	last             int
	// print gets each batch if a program reads the output; nil for text.
	print func(dumpedBatch) error
}

func (o *dumpOptions) define(f *pflag.FlagSet) {
	f.BoolVar(&o.batches, "batches", false, "show only the headers of batches, not the records")
	f.BoolVar(&o.records, "records", true, "show the records")
	f.IntVarP(&o.last, "last", "n", 0, "show only the last N records of each file")
}

func (o *dumpOptions) run(in *cli.Input) (*cli.Result, error) {
	text := in.Stdout
	if !in.ForPeople() {
		text, o.print = io.Discard, func(b dumpedBatch) error { return in.PrintNext(cli.Data(b)) }
	}
	var errs []error
	for _, path := range in.Args() {
		errs = append(errs, dumpPath(text, path, *o))
	}
	return nil, errors.Join(errs...)
}

// dumpedBatch is a batch for programs.
type dumpedBatch struct {
	File        string         `json:"file"`
	FirstOffset int64          `json:"firstOffset" col:",name"`
	LastOffset  int64          `json:"lastOffset"`
	LeaderEpoch int32          `json:"leaderEpoch"`
	ProducerID  int64          `json:"producerId"` // -1 for none
	Records     []dumpedRecord `json:"records,omitempty"`
}

type dumpedRecord struct {
	Offset int64  `json:"offset"`
	Time   string `json:"time"` // a time.Time would refuse the years beyond 9999
	Key    []byte `json:"key"`
	Value  []byte `json:"value"`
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
		dumped := dumpedBatch{File: name, FirstOffset: b.BaseOffset, LastOffset: b.LastOffset(), LeaderEpoch: int32(b.PartitionLeaderEpoch), ProducerID: b.ProducerID}
		if err := b.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("%s: offset %d: %w", name, b.BaseOffset, err))
		} else if o.records && !o.batches {
			errs = append(errs, eachRecord(b, skip, func(r *record.Record) error {
				at := time.UnixMilli(r.Timestamp).UTC()
				if o.print != nil {
					dumped.Records = append(dumped.Records,
						dumpedRecord{r.Offset, at.Format(time.RFC3339Nano), bytes.Clone(r.Key), bytes.Clone(r.Value)})
					return nil
				}
				_, err := fmt.Fprintln(w, r.Offset, at.Format("2006-01-02T15:04:05.000Z"), quoted(r.Key), quoted(r.Value))
				return err
			}))
		}
		if o.print != nil {
			errs = append(errs, o.print(dumped))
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

// eachRecord visits the records of a batch after the first skip ones.
func eachRecord(b record.Batch, skip int, visit func(*record.Record) error) error {
	if b.IsControl() {
		return nil
	}
	return b.ForEach(0, func(r *record.Record) error {
		if skip--; skip >= 0 {
			return nil
		}
		return visit(r)
	})
}

func quoted(b []byte) string {
	if b == nil {
		return "null"
	}
	return fmt.Sprintf("%q", b)
}
