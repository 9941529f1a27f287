package state

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Op is a kind of request.
type Op int8

// The kinds of requests. All can be repeated, and a late copy of Initialize, Read or Write does no harm.
const (
	// Initialize sets StateEpoch and StartOffset; see Start.
	Initialize Op = iota
	// Read returns the state to the leader with LeaderEpoch, and fences all earlier leaders.
	Read
	// Write moves the start offset forward and merges Ranges, for the leader that has read the state last.
	Write
	// Delete removes the state.
	Delete
	// Summarize returns the state without its ranges.
	Summarize
)

// Request is a request about one key. Its Op names the fields that count.
type Request struct {
	Op Op
	Key
	StateEpoch  int32
	LeaderEpoch cluster.LeaderEpoch
	StartOffset int64
	Ranges      []Range
	Horizon     Horizon // of Initialize and Write
	// Rewinds makes the first Write of a leader replace the state, because the log has lost records that it describes.
	Rewinds bool
}

// Result is the answer to a Request. Read and Write give INVALID_REQUEST if the key has no state.
type Result struct {
	Err         cluster.ErrorCode
	StateEpoch  int32
	LeaderEpoch cluster.LeaderEpoch
	StartOffset int64
	Finished    int32   // the finished offsets after the start offset; -1 without state
	Ranges      []Range // sorted and disjoint; must not be changed
	Horizon     Horizon // of Read
}

// Refusal returns a result without state.
func Refusal(code cluster.ErrorCode) Result {
	return Result{Err: code, LeaderEpoch: cluster.NoLeaderEpoch, StartOffset: NoOffset, Finished: -1}
}

const (
	// rangesMax keeps a snapshot below one megabyte. Leaders have fewer, because they limit the unfinished records.
	rangesMax = 45_000
	// entryBytes is the memory of a key without its group and ranges, and rangeMemory that of a range.
	entryBytes  = 200
	rangeMemory = 24
)

// Core holds the state of one partition of __share_group_state. Only one goroutine may use it.
type Core struct {
	entries map[Key]*Value // snapshots; a change replaces the value
	size    int
	logged  int // records in the log since the last checkpoint began

	open      []Record
	openBytes int
	undo      []change // one for each open record
}

// change is the entry that a key had before a record.
type change struct {
	key    Key
	before *Value
}

// New returns a core without state.
func New() *Core { return &Core{entries: map[Key]*Value{}} }

// Size returns the bytes of memory that the state takes.
func (c *Core) Size() int { return c.size }

// Len returns the number of keys.
func (c *Core) Len() int { return len(c.entries) }

// Has reports whether a key has state.
func (c *Core) Has(k Key) bool { return c.entries[k] != nil }

// Load applies a record of the log. After an error the record has had no effect.
func (c *Core) Load(r Record) error {
	c.logged++
	k, v, err := Decode(r)
	if err == nil {
		c.set(k, applied(c.entries[k], v))
	}
	return err
}

// applied returns the entry after a record.
func applied(old, v *Value) *Value {
	if v == nil || v.IsUpdate && old == nil { // a log that was cut can begin with updates, and their snapshot follows
		return nil
	}
	var now Value
	if v.IsUpdate {
		now = *old
		now.Horizon = v.Horizon
		now.LeaderEpoch, now.StartOffset = max(old.LeaderEpoch, v.LeaderEpoch), max(old.StartOffset, v.StartOffset)
		now.Ranges = merge(old.Ranges, v.Ranges, now.StartOffset)
	} else {
		now = *v
		now.Ranges = merge(nil, v.Ranges, now.StartOffset)
	}
	now.Finished = finished(now.Ranges)
	return &now
}

func (c *Core) set(k Key, v *Value) {
	if old := c.entries[k]; old != nil {
		c.size -= entryBytes + len(k.Group) + rangeMemory*len(old.Ranges)
	}
	if v == nil {
		delete(c.entries, k)
		return
	}
	c.entries[k] = v
	c.size += entryBytes + len(k.Group) + rangeMemory*len(v.Ranges)
}

// Do carries out a request at a time of day.
func (c *Core) Do(nowMs int64, r Request) Result {
	if r.Group == "" || len(r.Group) > math.MaxInt16 || r.Partition.Partition < 0 {
		return Refusal(cluster.InvalidRequest)
	}
	old, code := c.entries[r.Key], cluster.None
	switch r.Op {
	case Initialize:
		code = c.initialize(nowMs, r, old)
	case Read:
		code = c.read(r, old)
	case Write:
		code = c.write(r, old)
	case Delete:
		c.store(r.Key, nil) // also without state: a coordinator that was replaced finds out by appending
	case Summarize:
	}
	v := c.entries[r.Key]
	if code != cluster.None || v == nil {
		return Refusal(code)
	}
	out := Result{StateEpoch: v.StateEpoch, LeaderEpoch: v.LeaderEpoch, StartOffset: v.StartOffset, Finished: v.Finished}
	if r.Op == Read {
		out.Ranges, out.Horizon = v.Ranges, v.Horizon
	}
	return out
}

func (c *Core) initialize(nowMs int64, r Request, old *Value) cluster.ErrorCode {
	v := Value{StateEpoch: r.StateEpoch, LeaderEpoch: cluster.NoLeaderEpoch, StartOffset: r.StartOffset, CreatedMs: nowMs, WrittenMs: nowMs,
		Horizon: r.Horizon}
	switch {
	case r.StartOffset < NoOffset, r.StartOffset >= math.MaxInt64-1:
		return cluster.InvalidRequest
	case old == nil:
	case r.StartOffset == NoOffset, r.StateEpoch == old.StateEpoch && r.StartOffset == old.StartOffset:
		return c.update(r.Key, old, old.LeaderEpoch, old.StartOffset, nil, old.Horizon)
	case r.StateEpoch <= old.StateEpoch:
		return cluster.FencedStateEpoch
	default:
		v.SnapshotEpoch, v.LeaderEpoch = old.SnapshotEpoch+1, old.LeaderEpoch
	}
	c.store(r.Key, &v)
	return cluster.None
}

// read appends a record even if the leader epoch is known. Otherwise a coordinator that was replaced without its
// knowledge would answer with an old state.
func (c *Core) read(r Request, old *Value) cluster.ErrorCode {
	switch {
	case old == nil, r.LeaderEpoch < 0:
		return cluster.InvalidRequest
	case r.LeaderEpoch < old.LeaderEpoch:
		return cluster.FencedLeaderEpoch
	}
	return c.update(r.Key, old, r.LeaderEpoch, old.StartOffset, nil, old.Horizon)
}

// write refuses epochs that are higher than the stored ones, too. Their writer has read a state that was deleted since.
func (c *Core) write(r Request, old *Value) cluster.ErrorCode {
	switch {
	case old == nil, r.StartOffset >= math.MaxInt64-1, slices.ContainsFunc(r.Ranges, func(r Range) bool { return !r.isValid() }):
		return cluster.InvalidRequest
	case r.LeaderEpoch < old.LeaderEpoch:
		return cluster.FencedLeaderEpoch
	case r.StateEpoch != old.StateEpoch, r.LeaderEpoch > old.LeaderEpoch:
		return cluster.FencedStateEpoch
	}
	if r.Rewinds && old.Horizon.Last() < r.LeaderEpoch && len(r.Ranges) <= rangesMax { // a late copy finds the new horizon
		v := *old
		v.SnapshotEpoch, v.StartOffset, v.Horizon = old.SnapshotEpoch+1, r.StartOffset, r.Horizon
		v.Ranges = merge(nil, r.Ranges, r.StartOffset)
		v.Finished = finished(v.Ranges)
		c.store(r.Key, &v)
		return cluster.None
	}
	if r.Horizon != 0 {
		r.Horizon = max(r.Horizon, old.Horizon)
	}
	return c.update(r.Key, old, r.LeaderEpoch, max(r.StartOffset, old.StartOffset), r.Ranges, r.Horizon)
}

func (c *Core) update(k Key, old *Value, leader cluster.LeaderEpoch, start int64, ranges []Range, h Horizon) cluster.ErrorCode {
	v := Value{IsUpdate: true, SnapshotEpoch: old.SnapshotEpoch, LeaderEpoch: leader, StartOffset: start, Ranges: ranges, Horizon: h}
	now := applied(old, &v)
	if len(ranges) > rangesMax || len(now.Ranges) > rangesMax {
		return cluster.InvalidRequest
	}
	v.Finished = now.Finished
	c.log(k, &v, now)
	return cluster.None
}

// store replaces the entry of a key by a snapshot, or removes it.
func (c *Core) store(k Key, v *Value) { c.log(k, v, applied(nil, v)) }

// log adds the record of v to the open ones. now is the entry after it.
func (c *Core) log(k Key, v, now *Value) {
	r := Encode(k, v)
	c.open, c.undo = append(c.open, r), append(c.undo, change{k, c.entries[k]})
	c.openBytes += len(r.Key) + len(r.Value)
	c.set(k, now)
}

// Open returns the records that are not appended yet, and their bytes. They are valid until Appended or Refused.
func (c *Core) Open() ([]Record, int) { return c.open, c.openBytes }

// Appended reports that the open records are in the log. If they are not replicated, the core must be discarded.
func (c *Core) Appended() {
	c.logged += len(c.open)
	c.close()
}

// Refused reports that the log has refused all open records. It undoes their changes, and the results since the
// last append are void.
func (c *Core) Refused() {
	for _, u := range slices.Backward(c.undo) {
		c.set(u.key, u.before)
	}
	c.close()
}

func (c *Core) close() {
	clear(c.open)
	clear(c.undo)
	c.open, c.undo, c.openBytes = c.open[:0], c.undo[:0], 0
}

// Keys returns the keys with state, sorted.
func (c *Core) Keys() []Key {
	return slices.SortedFunc(maps.Keys(c.entries), func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), slices.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Partition.Partition, b.Partition.Partition))
	})
}

// Surplus returns the number of records in the log beyond two for each key. A checkpoint is only worth its records if
// that is positive.
func (c *Core) Surplus() int { return c.logged - 2*len(c.entries) }

// Checkpoint writes a snapshot of each key. There must be no open records. It calls added after each snapshot, which
// may append the open records, and returns false if they were refused. If all snapshots are replicated, the log before
// them is not needed any more.
func (c *Core) Checkpoint(nowMs int64, added func() bool) (complete bool) {
	c.logged = 0 // also after a refusal, so that the next attempt does not follow at once
	for _, k := range c.Keys() {
		v := *c.entries[k]
		v.SnapshotEpoch, v.WrittenMs = v.SnapshotEpoch+1, nowMs
		if c.store(k, &v); !added() {
			return false
		}
	}
	return true
}

// IDs returns the keys as strings, in any order.
func (c *Core) IDs() iter.Seq[string] {
	return func(yield func(string) bool) {
		for key := range c.entries {
			if !yield(key.String()) {
				return
			}
		}
	}
}
