package group

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// The records of __consumer_offsets equal Kafka's: OffsetCommitKey v1 with OffsetCommitValue v3 (v1 if the client has
// set a retention). The kinds have the records of members. notes.go describes klamm's additions.

func offsetKey(group string, tp cluster.TopicPartition) []byte {
	return appendOffsetKey(nil, group, tp)
}

func appendOffsetKey(b []byte, group string, tp cluster.TopicPartition) []byte {
	k := kmsg.NewOffsetCommitKey()
	k.Version, k.Group, k.Topic, k.Partition = 1, group, tp.Topic, tp.Partition
	return k.AppendTo(b)
}

func offsetRecord(group string, tp cluster.TopicPartition, o offset) Record {
	_, r := appendOffsetRecord(make([]byte, 0, offsetRecordSize(group, tp.Topic, o.metadata)), group, tp, o)
	return r
}

// offsetRecordSize returns the most bytes that appendOffsetRecord appends.
func offsetRecordSize(group, topic, metadata string) int {
	const numbersAndNote = 64
	return len(group) + len(topic) + len(metadata) + numbersAndNote
}

// appendOffsetRecord appends the key, the value and the note of a record to b.
func appendOffsetRecord(b []byte, group string, tp cluster.TopicPartition, o offset) ([]byte, Record) {
	v := kmsg.NewOffsetCommitValue()
	v.Version, v.Offset, v.LeaderEpoch, v.Metadata = 3, o.offset, o.leaderEpoch, o.metadata
	v.CommitTimestamp = int64(o.committed)
	if o.expires >= 0 {
		v.Version, v.ExpireTimestamp = 1, int64(o.expires)
	}
	key := len(b)
	b = appendOffsetKey(b, group, tp)
	value := len(b)
	b = v.AppendTo(b)
	note := len(b)
	b = appendOffsetNote(b, o)
	r := Record{Key: b[key:value:value], Value: b[value:note:note]}
	if note < len(b) {
		r.Note = b[note:len(b):len(b)]
	}
	return b, r
}

func offsetTombstone(group string, tp cluster.TopicPartition) Record {
	return Record{Key: offsetKey(group, tp)}
}

// load applies one record of the log. Later records replace earlier ones. It ignores unknown types of records.
func (c *Core) load(r LoadRecord) {
	if len(r.Key) < 2 {
		return
	}
	recordType := int16(binary.BigEndian.Uint16(r.Key))
	if recordType == 0 || recordType == 1 {
		c.loadOffset(r)
		return
	}
	for _, k := range c.kinds {
		k.Load(recordType, r)
	}
	c.noteDisplacing(r)
}

func (c *Core) loadOffset(r LoadRecord) {
	k := kmsg.NewOffsetCommitKey()
	if err := k.ReadFrom(r.Key); err != nil {
		return
	}
	if r.Resets != nil {
		c.loadBeside(k.Group, k.Topic, r.Resets)
		return
	}
	tp := cluster.TopicPartition{Topic: k.Topic, Partition: k.Partition}
	g := c.groups[k.Group]
	if r.Value == nil {
		c.loadTombstoneNote(k.Group, tp, r.Note)
		switch {
		case g == nil:
		case r.Txn != nil:
			g.unstage(r.Txn.ID, tp, func(staged) bool { return true })
		default:
			g.forget(tp, c.nextAppend) // also in open transactions, as compaction does
		}
		return
	}
	o, ok := c.parseOffset(r.Value)
	if !ok {
		return
	}
	g = c.open(k.Group)
	c.nextAppend++
	o.order = c.nextAppend
	o = o.withNote(r.Note)
	if r.Txn != nil {
		c.stage(g, r.Txn, tp, o)
		g.unstage(r.Txn.ID, tp, func(v staged) bool { return v.order < o.order })
	} else {
		g.put(tp, o)
	}
}

// parseOffset parses the value of an offset's record.
func (c *Core) parseOffset(value []byte) (o offset, ok bool) {
	v := kmsg.NewOffsetCommitValue()
	if err := v.ReadFrom(value); err != nil {
		return o, false
	}
	o = offset{offset: v.Offset, leaderEpoch: v.LeaderEpoch, metadata: v.Metadata, committed: Time(v.CommitTimestamp), expires: -1}
	if v.Version < 3 {
		o.leaderEpoch = -1
	}
	if v.Version == 1 && v.ExpireTimestamp >= 0 {
		o.expires = Time(v.ExpireTimestamp)
	}
	return o.shifted(-c.shift), true
}

// finishLoading ends the load. Members then have the length of their session to send a request.
func (c *Core) finishLoading() {
	c.loading = false
	c.touchAll()
	for _, id := range sortedKeys(c.groups) {
		g := c.groups[id]
		g.removeDisplaced()
		if g.members != nil {
			g.members.Loaded()
		}
		g.MaybeForget()
	}
	c.continueResets()
	c.dropFound()
	for _, e := range c.deleted {
		c.removePartitions(e)
	}
	c.deleted = nil
}

// AppendError returns the error code for a member after a failed append of its group (Kafka:
// GroupMetadataManager.storeGroup).
func AppendError(code cluster.ErrorCode) cluster.ErrorCode {
	switch code {
	case cluster.RequestTimedOut:
		return cluster.RebalanceInProgress
	case cluster.MessageTooLarge, cluster.RecordListTooLarge, cluster.InvalidFetchSize:
		return cluster.UnknownServerError
	}
	return cluster.CoordinatorError(code)
}

// deletionAppendError returns the error code for a deletion after a failed append. After a timeout the tombstones may
// still take effect. So the code must be a retriable one: any other counts as a refusal, and ends the undo entry.
func deletionAppendError(code cluster.ErrorCode) cluster.ErrorCode {
	if code == cluster.RequestTimedOut {
		return cluster.CoordinatorNotAvailable
	}
	return AppendError(code)
}

// commitAppendError returns the error code for a commit after a failed append (Kafka:
// GroupMetadataManager.storeOffsets).
func commitAppendError(code cluster.ErrorCode) cluster.ErrorCode {
	switch code {
	case cluster.MessageTooLarge, cluster.RecordListTooLarge, cluster.InvalidFetchSize:
		return cluster.InvalidCommitOffsetSize
	}
	return cluster.CoordinatorError(code)
}
