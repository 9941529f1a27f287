package group

import (
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

// Compaction has removed the record of the offset before the offset was saved.
func TestATombstoneIsEnoughToSaveAnOffset(t *testing.T) {
	want := DroppedOffset{Group: "g", CommitOffset: CommitOffset{TopicPartition: cluster.TopicPartition{Topic: "t", Partition: 3}, TopicID: cluster.TopicID{1},
		Offset: 7, LeaderEpoch: 2, Metadata: "m", CommitTimestamp: 50, ExpireTimestamp: -1}}
	first := New(Config{OffsetMetadataMax: 10})
	first.Step(100, Loaded{})
	stored := first.Step(100, Commit{Group: "g", Generation: -1, Offsets: []CommitOffset{want.CommitOffset}})[0].(Append)
	first.Step(100, Appended{Append: stored.ID})
	next := New(Config{})
	for _, e := range first.Step(100, PartitionsDeleted{Partitions: []cluster.TopicPartition{want.TopicPartition}}) {
		if a, ok := e.(Append); ok {
			next.Step(200, loadEvents(a)[0])
		}
	}
	if effects := next.Step(200, Loaded{}); len(effects) != 1 || !slices.Equal(effects[0].(OffsetsDropped).Offsets, []DroppedOffset{want}) {
		t.Errorf("the next core has the effects %+v", effects)
	}
}

// The broker crashed when it lost the partition before the receipt was replicated.
func TestACoreIsUnloadedWhileAReceiptIsWritten(t *testing.T) {
	offset := CommitOffset{TopicPartition: cluster.TopicPartition{Topic: "t"}, TopicID: cluster.TopicID{1}, Offset: 7, ExpireTimestamp: -1}
	c := New(Config{})
	c.Step(100, Loaded{})
	stored := c.Step(100, Commit{Group: "g", Generation: -1, Offsets: []CommitOffset{offset}})[0].(Append)
	c.Step(100, Appended{Append: stored.ID})
	settle(c, 100, PartitionsDeleted{Partitions: []cluster.TopicPartition{offset.TopicPartition}})
	if effects := c.Step(100, OffsetsSaved{TopicID: offset.TopicID}); len(effects) != 1 {
		t.Fatalf("the core has the effects %+v instead of a receipt", effects)
	}
	if effects := c.Step(100, Unload{}); len(effects) != 0 {
		t.Errorf("the core has the effects %+v at its end", effects)
	}
}

// The broker has read the restore from the store before the controller's last word about the deletion arrives.
func TestARestoredOffsetThatADeletionOvertakesIsNotStored(t *testing.T) {
	tp := cluster.TopicPartition{Topic: "t"}
	offset := CommitOffset{TopicPartition: tp, TopicID: cluster.TopicID{1}, Offset: 7, ExpireTimestamp: -1}
	restore := Commit{Group: "g", Generation: -1, Offsets: []CommitOffset{offset}, Restored: true}
	c := New(Config{})
	c.Step(100, Loaded{})
	result := func(a Append) cluster.ErrorCode {
		return c.Step(100, Appended{Append: a.ID})[0].(Reply).Value.(CommitResult).Errs[0]
	}
	first := c.Step(100, restore)[0].(Append)
	tombstone := c.Step(100, PartitionsDeleted{Partitions: []cluster.TopicPartition{tp}})[0].(Append)
	if code := result(first); code != cluster.UnstableOffsetCommit {
		t.Errorf("the restore before the tombstone gets %v", code)
	}
	c.Step(100, Appended{Append: tombstone.ID})
	if code := result(c.Step(100, restore)[0].(Append)); code != cluster.None {
		t.Errorf("the next restore gets %v", code)
	}
}

func loadEvents(a Append) (out []Event) {
	for _, r := range a.Records {
		out = append(out, LoadRecord{r.Key, r.Value, r.Note, nil, a.Txn})
	}
	return out
}
