package state

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestMergeKeepsTheLatestStateOfEachOffset(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		var got []Range
		want, start := map[int64]Range{}, int64(0)
		for range 5 {
			update := make([]Range, r.IntN(6))
			for i := range update {
				first := r.Int64N(40)
				u := Range{first, first + r.Int64N(8), []Delivery{Available, Acknowledged, Archived}[r.IntN(3)], int16(r.IntN(3))}
				for update[i] = u; first <= u.Last; first++ {
					if old, has := want[first]; !has || u.Count > old.Count || u.Count == old.Count && u.State > old.State {
						want[first] = u
					}
				}
			}
			start += r.Int64N(4)
			got = merge(got, update, start)
		}
		var joined []Range
		for offset := start; offset < 50; offset++ {
			if w, has := want[offset]; !has {
				continue
			} else if n := len(joined) - 1; n >= 0 && joined[n].Last == offset-1 && joined[n].State == w.State && joined[n].Count == w.Count {
				joined[n].Last = offset
			} else {
				joined = append(joined, Range{offset, offset, w.State, w.Count})
			}
		}
		if !reflect.DeepEqual(got, joined) {
			t.Fatalf("seed %d:\n got %v\nwant %v", seed, got, joined)
		}
	}
}

func TestTheCoordinatorFencesByBothEpochs(t *testing.T) {
	c, k := New(), Key{Group: "g"}
	for i, step := range []struct {
		Request
		code  cluster.ErrorCode
		start int64
	}{
		{Request{Op: Summarize}, 0, -1},
		{Request{Op: Read}, cluster.InvalidRequest, -1},
		{Request{Op: Write}, cluster.InvalidRequest, -1},
		{Request{Op: Initialize, StateEpoch: 2, StartOffset: -2}, cluster.InvalidRequest, -1},
		{Request{Op: Initialize, StateEpoch: 2, StartOffset: NoOffset}, 0, -1},
		{Request{Op: Read, LeaderEpoch: 5}, 0, -1},
		{Request{Op: Read, LeaderEpoch: 4}, cluster.FencedLeaderEpoch, -1},
		{Request{Op: Write, StateEpoch: 2, LeaderEpoch: 4, StartOffset: 9}, cluster.FencedLeaderEpoch, -1},
		{Request{Op: Write, StateEpoch: 2, LeaderEpoch: 5, StartOffset: 9, Ranges: []Range{{First: 11, Last: 10}}}, cluster.InvalidRequest, -1},
		{Request{Op: Write, StateEpoch: 2, LeaderEpoch: 5, StartOffset: 7}, 0, 7},
		{Request{Op: Write, StateEpoch: 2, LeaderEpoch: 5, StartOffset: 3}, 0, 7},
		{Request{Op: Initialize, StateEpoch: 1, StartOffset: NoOffset}, 0, 7},
		{Request{Op: Initialize, StateEpoch: 2, StartOffset: 0}, cluster.FencedStateEpoch, -1},
		{Request{Op: Initialize, StateEpoch: 3, StartOffset: 1}, 0, 1},
		{Request{Op: Initialize, StateEpoch: 3, StartOffset: 1}, 0, 1},
		{Request{Op: Write, StateEpoch: 2, LeaderEpoch: 5, StartOffset: 9}, cluster.FencedStateEpoch, -1},
		{Request{Op: Delete}, 0, -1},
		{Request{Op: Delete}, 0, -1},
		// A group with the same name has the same epochs, but the leader has read the state of the old one.
		{Request{Op: Initialize, StateEpoch: 3, StartOffset: 0}, 0, 0},
		{Request{Op: Write, StateEpoch: 3, LeaderEpoch: 5, StartOffset: 9}, cluster.FencedStateEpoch, -1},
	} {
		step.Key = k
		if got := c.Do(0, step.Request); got.Err != step.code || got.StartOffset != step.start {
			t.Errorf("step %d, %+v: %+v", i, step, got)
		}
	}
	if got := c.Do(0, Request{Op: Initialize, Key: Key{Group: strings.Repeat("g", 1<<15)}}); got.Err != cluster.InvalidRequest {
		t.Errorf("a group that does not fit into a key: %+v", got)
	}
	if c.Refused(); c.Len() != 0 || c.Size() != 0 {
		t.Errorf("%d keys and %d bytes are left after the refusal of all records", c.Len(), c.Size())
	}
}

func TestKeysAreParsedAsTheyArePrinted(t *testing.T) {
	k := Key{"a:b", Partition{cluster.TopicID{1, 2}, 7}}
	if got, ok := ParseKey(k.String()); !ok || got != k {
		t.Errorf("%s is parsed as %v", k, got)
	}
	for _, bad := range []string{"", "g", "g:x:1", ":" + k.TopicID.String() + ":1", "g:" + k.TopicID.String() + ":x"} {
		if _, ok := ParseKey(bad); ok {
			t.Errorf("%q is a key", bad)
		}
	}
}

func FuzzRecords(f *testing.F) {
	for _, v := range []*Value{nil, {Finished: -1}, {IsUpdate: true, StartOffset: 5, Finished: 2, Ranges: []Range{{6, 7, Acknowledged, 1}, {2, 9, Available, 2}}}} {
		r := Encode(Key{Group: "g"}, v)
		for n := range len(r.Value) + 1 {
			f.Add(r.Key, r.Value[:n])
		}
		f.Add(r.Key[:9], r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		k, v, err := Decode(Record{Key: key, Value: value})
		if loadErr := New().Load(Record{Key: key, Value: value}); (err == nil) != (loadErr == nil) {
			t.Errorf("Decode: %v, Load: %v", err, loadErr)
		}
		if err != nil {
			return
		}
		if k2, v2, err := Decode(Encode(k, v)); err != nil || k2 != k || !reflect.DeepEqual(v, v2) {
			t.Errorf("%v %+v comes back as %v %+v, %v", k, v, k2, v2, err)
		}
	})
}

func TestALateCopyOfARewindUndoesNothing(t *testing.T) {
	c, loaded, k := New(), New(), Key{Group: "g"}
	rewind := Request{Op: Write, Key: k, LeaderEpoch: 5, StartOffset: 2, Horizon: HorizonAfter(5), Rewinds: true}
	for _, step := range []struct {
		Request
		start   int64
		horizon Horizon
	}{
		{Request{Op: Initialize, Key: k, StartOffset: 8, Horizon: HorizonAfter(3)}, 8, HorizonAfter(3)},
		{Request{Op: Read, Key: k, LeaderEpoch: 5}, 8, HorizonAfter(3)},
		{rewind, 2, HorizonAfter(5)},
		{Request{Op: Write, Key: k, LeaderEpoch: 5, StartOffset: 4, Horizon: HorizonAfter(6)}, 4, HorizonAfter(6)},
		{rewind, 4, HorizonAfter(6)},
		{Request{Op: Write, Key: k, LeaderEpoch: 5, StartOffset: 9}, 9, 0}, // of an earlier release
	} {
		c.Do(0, step.Request)
		records, _ := c.Open()
		err := loaded.Load(records[0])
		c.Appended()
		if v := loaded.entries[k]; err != nil || v.StartOffset != step.start || v.Horizon != step.horizon {
			t.Fatalf("after %+v: %+v, %v", step.Request, v, err)
		}
	}
}
