package classic

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/fuzz"
)

// FuzzLoadRecord loads arbitrary bytes, as from a log that other brokers have written, or from a damaged one. The core
// must not panic, and must accept requests afterwards.
func FuzzLoadRecord(f *testing.F) {
	tp := cluster.TopicPartition{Topic: "t", Partition: 1}
	g := newGroup("g", 0)
	g.protocolType, g.protocol, g.generation = "consumer", "range", 3
	g.add(&member{id: "m", instance: "i", sessionTimeoutMs: 6000, protocols: []group.Protocol{{Name: "range", Metadata: subscription("a,b")}}})
	stored := groupRecord(g, map[string][]byte{"m": []byte("x")}, 0)
	f.Add(stored.Key, stored.Value)
	commit := func(expires int64) group.Record {
		c := newRig(0, Config{}).core
		c.Step(0, group.Loaded{})
		o := group.CommitOffset{TopicPartition: tp, Offset: 5, LeaderEpoch: 1, Metadata: "x", ExpireTimestamp: expires}
		r := c.Step(0, group.Commit{Group: "g", Generation: -1, Offsets: []group.CommitOffset{o}})[0].(group.Append).Records[0]
		f.Add(r.Key, r.Value)
		return r
	}
	plain := commit(-1)
	commit(7)
	f.Add([]byte{0, 3, 0}, []byte{0})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(key)+len(value))
		r := newRig(0, Config{MaxSize: 10, MaxSessionTimeoutMs: 10_000})
		unique := fmt.Sprintf("%x", sha256.Sum256(value)) // as Join requires: the record cannot contain its own hash
		for _, ev := range []group.Event{
			group.LoadRecord{Key: key, Value: value}, group.LoadRecord{Key: key, Value: value, Txn: &group.Producer{ID: 1}}, group.LoadRecord{Key: key},
			group.LoadRecord{Key: key, Value: plain.Value, Note: value}, group.LoadRecord{Key: key, Note: value},
			group.LoadRecord{Key: key, Value: value}, group.TxnEnded{ProducerID: 1, Commit: true}, group.Loaded{}, group.ExpireOffsets{}, group.List{},
			group.Join{Group: "g", NewMemberID: unique, SessionTimeoutMs: 10, ProtocolType: "consumer", Protocols: []group.Protocol{{Name: "range", Metadata: nil}}},
			group.PartitionsDeleted{Partitions: []cluster.TopicPartition{tp}}, group.Unload{},
		} {
			r.core.Step(1, ev)
			r.check()
		}
	})
}
