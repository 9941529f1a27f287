package coordinator

import (
	"encoding/binary"
	"errors"
	"slices"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// isOfNewGroup reports whether a key belongs to a consumer, share or streams group. Offsets and classic groups have
// the types up to 2.
func isOfNewGroup(key []byte) bool { return len(key) >= 2 && binary.BigEndian.Uint16(key) > 2 }

// noteKey tells the broker of each record of a new kind of group.
func (c *Coordinator) noteKey(key []byte) {
	if c.o.SawNewGroup != nil && isOfNewGroup(key) {
		c.o.SawNewGroup()
	}
}

// HasNewGroups reports whether a replica of the offsets topic has a record of a consumer group or a share group.
func HasNewGroups(log *commitlog.Log) (found bool, err error) {
	var buf []byte
	for at, before := log.LogStartOffset(), int64(-1); at > before && at < log.LogEndOffset() && !found; {
		r, err := log.Read(at, commitlog.ReadOptions{MaxBytes: 1 << 20, Isolation: commitlog.LogEnd, MinOneMessage: true})
		if err != nil {
			return false, err
		}
		buf = slices.Grow(buf[:0], r.Records.Len())[:r.Records.Len()]
		_, err = r.Records.ReadInto(buf)
		r.Records.Release()
		before = at
		for rest := buf; err == nil && len(rest) > 0; {
			var b record.Batch
			if b, rest, err = record.NextBatch(rest); err != nil {
				break
			}
			at = b.NextOffset()
			err = b.ForEach(0, func(r *record.Record) error { found = found || isOfNewGroup(r.Key); return nil })
		}
		if err != nil && !errors.Is(err, record.ErrShort) {
			return found, err
		}
	}
	return found, nil
}
