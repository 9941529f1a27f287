package inplace

import (
	"encoding/binary"
	"io"
	"maps"
	"slices"
	"strings"

	"klamm/internal/compat/kraft"
	"klamm/internal/protocol/record"
)

// The types of the record that each group has in the offsets topic. In its key, the group's id follows.
const (
	classicGroupKey  = 2
	consumerGroupKey = 3
	shareGroupKey    = 11
	streamsGroupKey  = 17
)

// streamsGroups returns the streams groups in a partition of the offsets topic. A log that cannot be read may have
// some, and is named in their place.
func streamsGroups(d *dir, log string) []string {
	groups := map[string]bool{}
	note := func(r *record.Record) error {
		if len(r.Key) < 4 {
			return nil
		}
		switch id := r.Key[4:]; binary.BigEndian.Uint16(r.Key) {
		case streamsGroupKey:
			if r.Value != nil {
				groups[string(id)] = true
			} else {
				delete(groups, string(id))
			}
		case classicGroupKey, consumerGroupKey, shareGroupKey:
			if r.Value != nil { // releases before 0.6.0 gave the id to another type without removing these records
				delete(groups, string(id))
			}
		}
		return nil
	}
	names, _, err := segments(d, log)
	for i := 0; i < len(names) && err == nil; i++ {
		err = readFile(d, names[i], func(r io.Reader) error {
			_, err := kraft.Batches(r, func(b record.Batch) error { return b.ForEach(0, note) })
			return err
		})
	}
	if err != nil {
		groups["any in the unreadable "+log] = true
	}
	ids := slices.Collect(maps.Keys(groups))
	for i, id := range ids {
		ids[i] = strings.ToValidUTF8(id, "?")
	}
	return ids
}
