package txn

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/fuzz"
)

func unhex(s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

func topicT(partition int32) Partition {
	return Partition{cluster.TopicPartition{Topic: "t", Partition: partition}, cluster.TopicID{1, 2, 3}}
}

// The bytes are from segments of Kafka 3.9.1.
func TestStateRecordsAreKafkas(t *testing.T) {
	s := newStatus()
	s.producerID, s.epoch, s.timeoutMs, s.updatedMs, s.startMs = 1002, 0, 60_000, 0x1a2835c8dd5, 0x1a2835c8dd5
	ongoing := s.with([]Partition{topicT(0)})
	ongoing.state = Ongoing
	r := stateRecord("pay", &ongoing, plain)
	if diff := cmp.Diff(unhex("0000 0003 706179"), r.Key); diff != "" {
		t.Error("key (-Kafka +klamm):", diff)
	}
	want := unhex("0000 00000000000003ea 0000 0000ea60 01 00000001 0001 74 00000001 00000000 000001a2835c8dd5 000001a2835c8dd5")
	if diff := cmp.Diff(want, r.Value); diff != "" {
		t.Error("value (-Kafka +klamm):", diff)
	}
	for state, partitions := range map[State]string{Empty: "ffffffff", CompleteCommit: "00000000"} {
		s.state = state
		value := stateRecord("pay", &s, plain).Value
		if got := hex.EncodeToString(value[17:21]); got != partitions || len(value) != 37 {
			t.Errorf("%v has partitions %s in %d bytes, Kafka %s in 37", state, got, len(value), partitions)
		}
	}
}

func TestStateRecordsKeepTheFieldsOfTheirVersion(t *testing.T) {
	s := newStatus()
	s.state, s.producerID, s.epoch, s.lastEpoch, s.previousID, s.nextID, s.version = PrepareAbort, 9, 32767, 32766, 7, 11, 2
	s.timeoutMs, s.updatedMs, s.startMs = 5, 6, 7
	s = s.with([]Partition{topicT(3), topicT(1), {TopicPartition: cluster.TopicPartition{Topic: "u"}}})
	s.unmarked = map[string]cluster.TopicID{"v": {1}, "long": {2}}
	for _, l := range []layout{plain, extended, flexible} {
		want := s
		if l == plain {
			want.unmarked = nil
			want.lastEpoch, want.previousID, want.nextID, want.version, want.topicIDs = NoEpoch, NoProducerID, NoProducerID, 0, nil
		}
		got, err := parseValue(stateRecord("x", &s, l).Value)
		if diff := cmp.Diff(want, got, cmp.AllowUnexported(status{})); diff != "" || err != nil {
			t.Errorf("layout %d: %v (-want +got):\n%s", l, err, diff)
		}
	}
}

// Kafka's brokers read a value of version 0 up to its end and ignore the bytes after it.
func TestExtendedRecordsBeginAsKafkas(t *testing.T) {
	s := newStatus()
	s.state, s.producerID, s.epoch, s.lastEpoch, s.version = CompleteCommit, 9, 3, 2, 2
	short, long := stateRecord("x", &s, plain).Value, stateRecord("x", &s, extended).Value
	if !bytes.HasPrefix(long, short) || len(long) == len(short) {
		t.Errorf("%x does not continue %x", long, short)
	}
}

// With an older state than the last one, a fenced producer would own the id again.
func TestAnIDWhoseLastRecordCannotBeReadIsNotServed(t *testing.T) {
	c := New(Config{MaxTimeoutMs: 1000, ExpirationMs: 1000})
	s := newStatus()
	s.producerID, s.epoch = 1, 1
	good := stateRecord("pay", &s, plain)
	c.Step(1, LoadRecord(good))
	effects := c.Step(1, LoadRecord{good.Key, unhex("0009 00")})
	if p, ok := effects[0].(Problem); !ok || p.ID != "pay" {
		t.Errorf("the log is not told: %+v", effects)
	}
	c.Step(1, LoadRecord{unhex("0007 00"), nil}) // a key of another kind is no problem
	c.Step(1, Loaded{})
	effects = c.Step(2, InitProducer{Token: 1, ID: "pay", TimeoutMs: 100, ProducerID: NoProducerID, Epoch: NoEpoch})
	want := []Effect{Reply{1, ProducerResult{cluster.CoordinatorNotAvailable, NoProducerID, NoEpoch}}}
	if diff := cmp.Diff(want, effects); diff != "" {
		t.Error(diff)
	}
}

func FuzzLoadedRecordsNeverPanic(f *testing.F) {
	s := newStatus()
	s = s.with([]Partition{topicT(0)})
	for _, l := range []layout{plain, extended, flexible} {
		r := stateRecord("pay", &s, l)
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(key)+len(value))
		c := New(Config{MaxTimeoutMs: 1000, ExpirationMs: 1000})
		c.Step(1, LoadRecord{key, value})
		c.Step(1, Loaded{})
		c.Step(100_000, Expire{})
	})
}
