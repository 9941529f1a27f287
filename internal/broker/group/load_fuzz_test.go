package group

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/fuzz"
)

// FuzzLoadRecord loads arbitrary bytes, as from a log that other brokers have written, or from a damaged one. The core
// must not panic, and must accept requests afterwards.
func FuzzLoadRecord(f *testing.F) {
	tp := cluster.TopicPartition{Topic: "t", Partition: 1}
	g := newGroup("g", 0)
	g.protocolType, g.protocol, g.generation = "consumer", "range", 3
	g.add(&member{id: "m", instance: "i", sessionTimeoutMs: 6000, protocols: []Protocol{{"range", subscription("a,b")}}})
	stored := groupRecord(g, map[string][]byte{"m": []byte("x")}, 0)
	f.Add(stored.Key, stored.Value)
	plain := offsetRecord("g", tp, offset{offset: 5, leaderEpoch: 1, metadata: "x", expires: -1})
	f.Add(plain.Key, plain.Value)
	old := offsetRecord("g", tp, offset{offset: 5, expires: 7})
	f.Add(old.Key, old.Value)
	f.Add([]byte{0, 3, 0}, []byte{0})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(key)+len(value))
		c := New(Config{MaxSize: 10, MaxSessionTimeoutMs: 10_000})
		unique := fmt.Sprintf("%x", sha256.Sum256(value)) // as Join requires: the record cannot contain its own hash
		for _, ev := range []Event{
			LoadRecord{Key: key, Value: value}, LoadRecord{Key: key, Value: value, Txn: &Producer{ID: 1}}, LoadRecord{Key: key},
			LoadRecord{Key: key, Value: plain.Value, Note: value}, LoadRecord{Key: key, Note: value},
			LoadRecord{Key: key, Value: value}, TxnEnded{ProducerID: 1, Commit: true}, Loaded{}, ExpireOffsets{}, List{},
			Join{Group: "g", NewMemberID: unique, SessionTimeoutMs: 10, ProtocolType: "consumer", Protocols: []Protocol{{"range", nil}}},
			PartitionsDeleted{Partitions: []cluster.TopicPartition{tp}}, Unload{},
		} {
			c.Step(1, ev)
			s := script{core: c}
			s.check()
		}
	})
}
