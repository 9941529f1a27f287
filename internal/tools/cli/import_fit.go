package cli

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"klamm/internal/base/shell"
	"klamm/internal/base/textfile"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recordfile"
	"klamm/internal/tools/records"
)

// importFit checks whether the records of one pass through the input fit the topic of an import.
type importFit struct {
	im       *importer
	keys     *records.KeyPlacement
	retained int64 // the lowest timestamp that the topic keeps
	read     int   // records
}

var errOtherPartitions = errors.New("the keys belong in other partitions")

func (im *importer) newFit() *importFit {
	f := &importFit{im: im, keys: records.NewKeyPlacement(im.partitions)}
	if !im.on("allow-expired") {
		f.retained = im.to.RetainedFrom(im.Now())
	}
	return f
}

// check judges the next record of from.
func (f *importFit) check(r *recordfile.Record, from *recordfile.Reader) error {
	im := f.im
	f.keys.Add(r)
	switch f.read++; {
	case f.read <= im.skip:
	case int(r.Partition) >= im.partitions:
		return im.tooFewPartitions(r, from)
	case r.Timestamp >= 0 && r.Timestamp < f.retained:
		fault := textfile.Errorf(im.name, r.Line, "the record is older than the retention of %s, so the brokers may "+
			"soon delete it", im.topic)
		return &ops.Error{Text: fault.Error(), Next: "Add --allow-expired, or keep such records: " +
			shell.Command("klamm topic alter", im.topic, "retention.ms=-1")}
	}
	return nil
}

// checkKeys judges the keys at the end of the input.
func (f *importFit) checkKeys() error {
	im := f.im
	if !f.keys.Differs() || im.on("keep-partitions") {
		return nil
	}
	return &ops.Error{Cause: errOtherPartitions,
		Text: fmt.Sprintf("the records are from %s, but %s has %d, so producers will send the same keys to other "+
			"partitions", klammapi.Plural(f.keys.Used, "partition"), im.topic, im.partitions),
		Next: "Import into a topic with as many partitions as the exported one; klamm topic copy can then spread the " +
			"keys over more. If the producers have a partitioner of their own, add --keep-partitions."}
}

// tooFewPartitions reads the remaining records, so that the topic needs to grow only once.
func (im *importer) tooFewPartitions(first *recordfile.Record, from *recordfile.Reader) error {
	highest := first.Partition
	for r, err := from.Read(); err == nil && im.Err() == nil; r, err = from.Read() {
		highest = max(highest, r.Partition)
	}
	fault := textfile.Errorf(im.name, first.Line, "topic %s has no partition %d", im.topic, first.Partition)
	return &ops.Error{Kind: ops.NotFound, Text: fault.Error(),
		Next: "Add partitions: " + shell.Command("klamm topic alter", im.topic,
			shell.Option("--partitions", fmt.Sprint(int64(highest)+1)))}
}

// checkAhead refuses an input before any record is written, as far as that is possible. It reads a file to its end,
// and a pipe until its keys fit. held gets what it has taken from a pipe.
func (im *importer) checkAhead(held *replay) error {
	fit := im.newFit()
	if !isRegular(im.source) {
		if im.dryRun || im.on("keep-partitions") || fit.keys.Fits() {
			return nil
		}
		return fit.checkUntil(io.TeeReader(im.stream, held), fit.keys.Fits)
	}
	f := im.source.(*os.File)
	start, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	whole := func() io.Reader { return newLines(im, io.NewSectionReader(f, start, math.MaxInt64-start)) }
	partitions := 0
	if !im.on("partial") {
		if partitions, err = recordfile.CheckWhole(im.name, whole()); err != nil {
			return err
		}
	}
	if im.dryRun || partitions == im.partitions && fit.retained == 0 { // the usual case needs no second pass
		return nil
	}
	return fit.checkUntil(whole(), func() bool { return false })
}

// checkUntil judges records until they are enough, or at their end. It leaves a faulty line to the import, which
// writes the records before it.
func (f *importFit) checkUntil(input io.Reader, areEnough func() bool) error {
	from := f.im.newReader(input)
	defer from.Close()
	for !areEnough() {
		r, err := from.Read()
		_, isFaulty := errors.AsType[*textfile.Error](err)
		switch {
		case err == io.EOF:
			return f.checkKeys()
		case isFaulty && !errors.Is(err, recordfile.ErrIncomplete) && f.checkKeys() == nil:
			return nil
		case err != nil:
			return err
		}
		f.im.progress.show("Checked", f.read, 0, 0)
		if err := f.check(r, from); err != nil {
			return err
		}
	}
	return nil
}
