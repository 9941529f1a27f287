package klammapi

import (
	"cmp"
	"slices"
	"time"
)

// RetentionReason is one reason why partitions of a topic still have records.
type RetentionReason struct {
	// Code names a hold, such as undo, or what the settings say about the oldest segment, such as not-expired.
	Code string `json:"code"`
	// Held is set if the topic's settings alone would remove the records.
	Held       bool    `json:"held"`
	Text       string  `json:"text"`
	Partitions []int32 `json:"partitions"`
	Brokers    []int32 `json:"brokers"`
	Bytes      Bytes   `json:"bytes,omitempty"` // of whole segments, on all disks together
	// Expires is when the first of the oldest segments expires, unless it gets newer records.
	Expires time.Time `json:"expires,omitzero"`
	Next    string    `json:"next,omitempty"` // a command
}

// RetentionReasons has each reason once.
type RetentionReasons []RetentionReason

// Add joins a reason with an equal one. Sort must follow.
func (all *RetentionReasons) Add(r RetentionReason) {
	at := slices.IndexFunc(*all, func(o RetentionReason) bool { return o.Code == r.Code && o.Text == r.Text })
	if at < 0 {
		*all = append(*all, r)
		return
	}
	o := &(*all)[at]
	o.Partitions, o.Brokers = append(o.Partitions, r.Partitions...), append(o.Brokers, r.Brokers...)
	o.Bytes += r.Bytes
	if r.Expires.Before(o.Expires) {
		o.Expires = r.Expires
	}
}

// Sort puts the holds first, and names each partition and broker once.
func (all RetentionReasons) Sort() {
	for i := range all {
		r := &all[i]
		slices.Sort(r.Partitions)
		slices.Sort(r.Brokers)
		r.Partitions, r.Brokers = slices.Compact(r.Partitions), slices.Compact(r.Brokers)
	}
	slices.SortFunc(all, func(a, b RetentionReason) int {
		switch {
		case a.Held == b.Held:
			return cmp.Compare(a.Text, b.Text)
		case a.Held:
			return -1
		}
		return 1
	})
}
