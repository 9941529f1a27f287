package record

import (
	"encoding/binary"
	"fmt"
)

// ControlType is the type of a transaction marker.
type ControlType int16

// The transaction markers, with their numbers in the key of a control record.
const (
	Abort  ControlType = 0
	Commit ControlType = 1
)

// String returns "ABORT" or "COMMIT".
func (t ControlType) String() string {
	switch t {
	case Abort:
		return "ABORT"
	case Commit:
		return "COMMIT"
	}
	return fmt.Sprintf("control type %d", int16(t))
}

// EndTxnMarker is the control record that ends a transaction in a partition (Kafka: EndTransactionMarker). The key has
// a version (int16, 0) and the type (int16). The value has a version (int16, 0) and the coordinator epoch (int32).
type EndTxnMarker struct {
	ProducerID       int64
	ProducerEpoch    int16
	Type             ControlType
	CoordinatorEpoch int32
	TimestampMs      int64
}

// Batch returns the marker as a complete control batch at offset 0.
func (m EndTxnMarker) Batch() []byte {
	key := binary.BigEndian.AppendUint16(make([]byte, 2, 4), uint16(m.Type))
	value := binary.BigEndian.AppendUint32(make([]byte, 2, 6), uint32(m.CoordinatorEpoch))
	b := NewBuilder(BuilderOptions{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, LeaderEpoch: NoLeaderEpoch, Transactional: true, Control: true,
	})
	b.Append(m.TimestampMs, key, value)
	raw, err := b.Build()
	if err != nil {
		panic("record: uncompressed batch: " + err.Error()) // only codecs can fail
	}
	return raw
}

// ControlTypeOf returns the type in a control record's key.
func ControlTypeOf(key []byte) (ControlType, error) {
	if len(key) < 4 {
		return 0, invalid("Invalid control record key of %d bytes", len(key))
	}
	if v := int16(binary.BigEndian.Uint16(key)); v < 0 {
		return 0, invalid("Invalid version %d of a control record key", v)
	}
	return ControlType(binary.BigEndian.Uint16(key[2:])), nil
}

// markerMax limits the decompressed size of a marker. Brokers write 17 bytes, and do not compress them.
const markerMax = 64 << 10

// ParseEndTxnMarker returns the marker in a control batch. It returns an error for control records of other types. Call
// ControlTypeOf first if there may be others.
func ParseEndTxnMarker(b Batch) (EndTxnMarker, error) {
	m := EndTxnMarker{ProducerID: b.ProducerID, ProducerEpoch: b.ProducerEpoch}
	if !b.IsControl() {
		return m, invalid("Batch at offset %d is not a control batch", b.BaseOffset)
	}
	found := false
	err := b.ForEach(markerMax, func(r *Record) error {
		t, err := ControlTypeOf(r.Key)
		if err != nil {
			return err
		}
		if t != Abort && t != Commit {
			return invalid("Control record of type %d is no transaction marker", int16(t))
		}
		if len(r.Value) < 6 {
			return invalid("Invalid transaction marker value of %d bytes", len(r.Value))
		}
		m.Type, m.TimestampMs, found = t, r.Timestamp, true
		m.CoordinatorEpoch = int32(binary.BigEndian.Uint32(r.Value[2:]))
		return nil
	})
	if err == nil && !found {
		err = invalid("Control batch at offset %d has no record", b.BaseOffset)
	}
	return m, err
}
