package kraft

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// LogDir is the name of the directory with the metadata log.
const LogDir = "__cluster_metadata-0"

// The types of control records that matter here (Kafka: ControlRecordType).
const (
	snapshotHeader record.ControlType = 3
	snapshotFooter record.ControlType = 4
	votersRecord   record.ControlType = 6
)

// Position is the end of a metadata log: the epoch of its last record, and the offset after that.
type Position struct {
	Epoch  int32
	Offset int64
}

// After reports whether a log that ends at p wins an election against one that ends at o.
func (p Position) After(o Position) bool {
	return p.Epoch > o.Epoch || p.Epoch == o.Epoch && p.Offset > o.Offset
}

const snapshotFormat = "%020d-%010d.checkpoint"

// SnapshotName returns the name of the file of a snapshot that ends at p.
func (p Position) SnapshotName() string { return fmt.Sprintf(snapshotFormat, p.Offset, p.Epoch) }

// ParseSnapshotName is the inverse of SnapshotName. It refuses unfinished and deleted snapshots.
func ParseSnapshotName(name string) (p Position, ok bool) {
	_, err := fmt.Sscanf(name, "%d-%d.", &p.Offset, &p.Epoch)
	return p, err == nil && p.SnapshotName() == name
}

// Replay builds an image from a snapshot, if there is one, and the segments of the log in their order.
//
// It applies the whole log, whose end may not be committed. That is what a controller does when it is elected. So the
// log must be one that can win an election: no log of a majority of the voters may end after it.
type Replay struct {
	Image *Image
	End   Position

	names map[cluster.TopicID]string
	// open has the records of a transaction that has begun (KIP-868). They only count when it ends.
	open   []*fields
	isOpen bool
}

// NewReplay returns a replay of nothing.
func NewReplay() *Replay { return &Replay{Image: NewImage(), names: map[cluster.TopicID]string{}} }

// Snapshot reads a snapshot that ends at a position.
func (r *Replay) Snapshot(from io.Reader, end Position) error {
	whole := false
	torn, err := Batches(from, func(b record.Batch) error {
		return b.ForEach(0, func(rec *record.Record) error {
			kind, _ := record.ControlTypeOf(rec.Key) // other records have no key
			whole = b.IsControl() && kind == snapshotFooter
			// The snapshot that formatting writes may have the first records, which the first leader appends to the log.
			if end.Offset == 0 && !b.IsControl() {
				return nil
			}
			return r.record(b, rec)
		})
	})
	if err == nil && (torn || !whole) {
		err = errors.New("the end of the snapshot is missing")
	}
	r.End = end
	return err
}

// Segment reads a segment of the log. Only the last one may end inside a batch, as after a crash.
func (r *Replay) Segment(from io.Reader, isLast bool) error {
	torn, err := Batches(from, func(b record.Batch) error {
		switch {
		// A follower that has fetched a snapshot may still have a longer log of an earlier epoch.
		case b.NextOffset() <= r.End.Offset || b.PartitionLeaderEpoch < r.End.Epoch:
			return nil
		case b.BaseOffset != r.End.Offset:
			return fmt.Errorf("a batch begins at offset %d, but the records before it end at %d", b.BaseOffset, r.End.Offset)
		}
		r.End = Position{b.PartitionLeaderEpoch, b.NextOffset()}
		return b.ForEach(0, func(rec *record.Record) error { return r.record(b, rec) })
	})
	if err == nil && torn && !isLast {
		return errors.New("it ends inside a batch")
	}
	return err
}

func (r *Replay) record(b record.Batch, rec *record.Record) (err error) {
	if b.IsControl() {
		err = r.control(rec)
	} else {
		err = r.change(rec.Value)
	}
	if err != nil {
		return fmt.Errorf("the record at offset %d: %w", rec.Offset, err)
	}
	return nil
}

func (r *Replay) control(rec *record.Record) error {
	if kind, err := record.ControlTypeOf(rec.Key); err != nil || kind != votersRecord {
		return err
	}
	f := &fields{Reader: kbin.Reader{Src: rec.Value}}
	if version := f.Int16(); version != 0 {
		return fmt.Errorf("it lists the voters in version %d: %w", version, ErrUnknownRecord)
	}
	r.Image.Voters = list(f, func() cluster.BrokerID {
		id := f.broker()
		f.Span(16)        // its directory
		f.skipNamed(2, 2) // its endpoints
		f.Span(2 + 2)     // a struct with the versions that it supports
		f.tags(nil)
		f.tags(nil)
		return id
	})
	return f.Complete()
}

func (r *Replay) change(value []byte) error {
	f, err := openRecord(value)
	if err != nil {
		return err
	}
	switch {
	case f.kind == endTransaction:
		for _, held := range r.open {
			if err := r.apply(held); err != nil {
				return fmt.Errorf("a record of its transaction: %w", err)
			}
		}
		r.open, r.isOpen = nil, false
	case f.kind == beginTransaction || f.kind == abortTransaction:
		r.open, r.isOpen = nil, f.kind == beginTransaction
	case r.isOpen:
		f.Src = slices.Clone(f.Src)
		r.open = append(r.open, f)
	default:
		return r.apply(f)
	}
	return nil
}

// Batches calls each for the batches of a file, which are only valid during the call. torn reports that the file ends
// with the rest of an interrupted write. An invalid batch before other data is an error.
func Batches(from io.Reader, each func(record.Batch) error) (torn bool, err error) {
	in := bufio.NewReaderSize(from, 1<<16)
	var raw bytes.Buffer
	for at := 0; ; at += raw.Len() {
		raw.Reset()
		_, err := io.CopyN(&raw, in, record.LogOverhead)
		if err == nil { // the buffer grows with the bytes that exist, whatever the length says
			_, err = io.CopyN(&raw, in, int64(binary.BigEndian.Uint32(raw.Bytes()[8:])))
		}
		if errors.Is(err, io.EOF) {
			return raw.Len() > 0, nil
		} else if err != nil {
			return false, err
		}
		b, _, invalid := record.NextBatch(raw.Bytes())
		if invalid == nil {
			invalid = b.Validate()
		}
		if invalid != nil {
			if last, err := onlyZeros(in); last || err != nil {
				return true, err
			}
			return false, fmt.Errorf("the batch at byte %d is damaged: %w", at, invalid)
		}
		if err := each(b); err != nil {
			return false, err
		}
	}
}

func onlyZeros(in *bufio.Reader) (bool, error) {
	for {
		c, err := in.ReadByte()
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		if err != nil || c != 0 {
			return false, err
		}
	}
}
