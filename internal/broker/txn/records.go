package txn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// The records of __transaction_state equal Kafka's: TransactionLogKey v0 with TransactionLogValue v0 or v1. Version 1
// allows tagged fields of klamm, which Kafka ignores.
const (
	tagLastEpoch = 10_000 // int16, of the record
	tagUnmarked  = 10_001 // of the record: for each topic its id, and its name as a string
	tagTopicID   = 10_000 // 16 bytes, of a topic
)

// layout is the format of a state record.
type layout uint8

const (
	// plain is a value of version 0. It cannot store the fields that transaction.version 2 needs.
	plain layout = iota
	// extended is a value of version 0, followed by the same value in version 1. All releases of Kafka read the first
	// one and ignore the rest, while those before 3.8 fail to load a log with a value of version 1.
	extended
	// flexible is a value of version 1.
	flexible
)

// layout returns the format that all brokers can read that may load the partition next. It does not depend on the level
// of transaction.version more than necessary: a broker that has just started on ZooKeeper has level 0, and its
// transactions can be of version 2.
func (c *Core) layout() layout {
	switch {
	case c.cfg.SharedWithKafka:
		return extended
	case c.version == 0:
		return plain
	}
	return flexible
}

func recordKey(id string) []byte {
	k := kmsg.NewTxnMetadataKey()
	k.TransactionalID = id
	return k.AppendTo(nil)
}

// stateRecord returns a record of the status.
func stateRecord(id string, s *status, l layout) Record {
	var value []byte
	if l != flexible {
		value = appendStatus(value, s, 0)
	}
	if l != plain {
		value = appendStatus(value, s, 1)
	}
	return Record{recordKey(id), value}
}

// appendStatus appends a value of the given version.
func appendStatus(dst []byte, s *status, version int16) []byte {
	v := kmsg.NewTxnMetadataValue()
	v.Version = version
	v.ProducerID, v.ProducerEpoch, v.TimeoutMillis, v.State = s.producerID, s.epoch, s.timeoutMs, kmsg.TransactionState(s.state)
	v.LastUpdateTimestamp, v.StartTimestamp = s.updatedMs, s.startMs
	if s.state != Empty {
		v.Topics = []kmsg.TxnMetadataValueTopic{} // like Kafka, write an empty array instead of null
	}
	for _, tp := range s.partitions {
		if n := len(v.Topics); n == 0 || v.Topics[n-1].Topic != tp.Topic {
			t := kmsg.NewTxnMetadataValueTopic()
			t.Topic = tp.Topic
			if topicID, known := s.topicIDs[tp.Topic]; known && v.Version > 0 {
				t.UnknownTags.Set(tagTopicID, topicID[:])
			}
			v.Topics = append(v.Topics, t)
		}
		t := &v.Topics[len(v.Topics)-1]
		t.Partitions = append(t.Partitions, tp.Partition)
	}
	if v.Version > 0 {
		v.PreviousProducerID, v.NextProducerID, v.ClientTransactionVersion = s.previousID, s.nextID, s.version
		if s.lastEpoch != NoEpoch {
			v.UnknownTags.Set(tagLastEpoch, binary.BigEndian.AppendUint16(nil, uint16(s.lastEpoch)))
		}
		if len(s.unmarked) > 0 {
			v.UnknownTags.Set(tagUnmarked, encodeTopics(s.unmarked))
		}
	}
	return v.AppendTo(dst)
}

func encodeTopics(topics map[string]cluster.TopicID) (out []byte) {
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		id := topics[name]
		out = kbin.AppendString(append(out, id[:]...), name)
	}
	return out
}

// decodeTopics returns the complete entries of encodeTopics.
func decodeTopics(data []byte) map[string]cluster.TopicID {
	topics := map[string]cluster.TopicID{}
	for r := (kbin.Reader{Src: data}); len(r.Src) > 0; {
		if id, name := r.Uuid(), r.String(); r.Ok() {
			topics[name] = id
		}
	}
	return topics
}

// errOtherKind is returned for a record that does not concern transactional ids.
var errOtherKind = errors.New("a record of another kind")

func parseKey(key []byte) (id string, err error) {
	if len(key) < 2 {
		return "", fmt.Errorf("key of %d bytes", len(key))
	}
	if binary.BigEndian.Uint16(key) != 0 {
		return "", errOtherKind
	}
	k := kmsg.NewTxnMetadataKey()
	if err := k.ReadFrom(key); err != nil {
		return "", fmt.Errorf("read the key: %w", err)
	}
	return k.TransactionalID, nil
}

func parseValue(value []byte) (status, error) {
	s := newStatus()
	if len(value) < 2 {
		return s, fmt.Errorf("value of %d bytes", len(value))
	}
	if version := int16(binary.BigEndian.Uint16(value)); version < 0 || version > 1 {
		return s, fmt.Errorf("the value's version %d is newer than this broker supports", version)
	}
	v := kmsg.NewTxnMetadataValue()
	if err := v.ReadFrom(value); err != nil {
		return s, fmt.Errorf("read the value: %w", err)
	}
	if v.Version == 0 {
		if n := len(v.AppendTo(nil)); n < len(value) { // extended
			more := kmsg.NewTxnMetadataValue()
			if err := more.ReadFrom(value[n:]); err != nil || more.Version != 1 {
				return s, fmt.Errorf("read the fields after those of version %d: %v", more.Version, err)
			}
			v = more
		}
	}
	if v.State < 0 || State(v.State) > CompleteAbort {
		return s, fmt.Errorf("unknown state %d", int8(v.State))
	}
	s.state, s.producerID, s.epoch, s.timeoutMs = State(v.State), v.ProducerID, v.ProducerEpoch, v.TimeoutMillis
	s.updatedMs, s.startMs = v.LastUpdateTimestamp, v.StartTimestamp
	s.previousID, s.nextID, s.version = v.PreviousProducerID, v.NextProducerID, v.ClientTransactionVersion
	v.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == tagLastEpoch && len(value) == 2 {
			s.lastEpoch = int16(binary.BigEndian.Uint16(value))
		}
		if tag == tagUnmarked {
			s.unmarked = decodeTopics(value)
		}
	})
	var ids map[string]cluster.TopicID
	for _, t := range v.Topics {
		for _, p := range t.Partitions {
			s.partitions = append(s.partitions, cluster.TopicPartition{Topic: t.Topic, Partition: p})
		}
		t.UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == tagTopicID && len(value) == len(cluster.TopicID{}) {
				if ids == nil {
					ids = map[string]cluster.TopicID{}
				}
				ids[t.Topic] = cluster.TopicID(value)
			}
		})
	}
	s.topicIDs = ids
	slices.SortFunc(s.partitions, cluster.TopicPartition.Compare)
	s.partitions = slices.Compact(s.partitions)
	return s, nil
}

// load applies one record of the log. Later records replace earlier ones.
func (c *Core) load(r LoadRecord) {
	if c.traced == nil {
		c.traced = map[string]bool{}
	}
	id, err := parseKey(r.Key)
	if err != nil {
		if !errors.Is(err, errOtherKind) {
			c.effects = append(c.effects, Problem{Reason: "ignored a state record with an unreadable key: " + err.Error()})
		}
		return
	}
	delete(c.unchecked, id)
	if r.Value == nil {
		delete(c.entries, id)
		return
	}
	e := newEntry(id)
	e.stored = true
	if e.status, err = parseValue(r.Value); err != nil {
		// The state before this record is outdated, so do not use it.
		e.unreadable = true
		c.effects = append(c.effects, Problem{ID: id, Err: cluster.CoordinatorNotAvailable,
			Reason: "the transactional id is unavailable, its last state record cannot be read: " + err.Error()})
	}
	c.noteUnchecked(id, &e.status)
	e.status = *e.shifted(-c.shift)
	// The clock of the former coordinator may have been ahead. The transaction would then stay open until that time, and
	// nobody could read the committed records after its first one.
	e.updatedMs, e.startMs = min(e.updatedMs, int64(c.now)), min(e.startMs, int64(c.now))
	e.flexible = len(r.Value) >= 2 && r.Value[1] > 0
	e.outcomes = outcomesOf(&e.status)
	if old := c.entries[id]; old != nil && !old.unreadable && c.traced[id] {
		e.outcomes = old.outcomes.after(&old.status, &e.status)
	}
	c.entries[id], c.traced[id] = e, true
}

// finishLoading ends the load.
func (c *Core) finishLoading(l Loaded) {
	for _, e := range c.entries {
		c.recount(e)
	}
	c.loading, c.epoch, c.inDoubt, c.traced = false, l.Epoch, l.InDoubt, nil
	if !c.inDoubt {
		c.resumeAll()
	}
}

// resumeAll continues the loaded transactions. It sends the markers of decided ones again.
func (c *Core) resumeAll() {
	c.inDoubt = false
	var open []*entry
	for _, e := range c.entries {
		if !e.unreadable && (e.state == Ongoing || e.isPrepared()) {
			open = append(open, e)
		}
	}
	slices.SortFunc(open, func(a, b *entry) int { return strings.Compare(a.id, b.id) })
	for _, e := range open {
		c.resume(e)
	}
	c.changeVersion(c.version)
}
