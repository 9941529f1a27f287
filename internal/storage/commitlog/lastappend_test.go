package commitlog

import (
	"slices"
	"sync/atomic"
	"testing"

	"klamm/internal/base/vfs"
)

func TestTheLastAppendIsFoundWithoutReadingTheFile(t *testing.T) {
	var reads atomic.Int32
	l := newBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind == vfs.OpRead {
			reads.Add(1)
		}
		return nil
	})).open().log("t", 0)
	first := mustAppend(t, l, batchOf(3, 10, nowMs))
	last := mustAppend(t, l, batchOf(2, 50, nowMs))
	reads.Store(0)
	r, err := l.Read(last.FirstOffset, ReadOptions{MinOneMessage: true})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Records.Release()
	if reads.Load() != 0 || r.Fetch.Position != int64(first.Bytes) || r.Records.Len() != last.Bytes {
		t.Errorf("%d reads found %d bytes at %d, want none for %d at %d", reads.Load(), r.Records.Len(), r.Fetch.Position, last.Bytes, first.Bytes)
	}
}

func TestATruncatedLastAppendIsNotFound(t *testing.T) {
	l := newBroker(t).open().log("t", 0)
	for range 3 {
		mustAppend(t, l, batchOf(1, 10, nowMs))
	}
	if _, err := l.TruncateTo(1); err != nil {
		t.Fatal(err)
	}
	// A reader may have looked up the end of the log before the truncation.
	if place, found, err := l.active().PlaceOf(2, l.active().Size()); found || err != nil {
		t.Errorf("found %v, %v", place, err)
	}
	mustAppend(t, l, batchOf(3, 500, nowMs))
	if got := readAll(t, l, 2); !slices.Equal(got, offsets(2, 4)) {
		t.Errorf("read the offsets %v", got)
	}
}
