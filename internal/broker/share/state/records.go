package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"klamm/internal/protocol/cluster"
)

// The records of __share_group_state equal Kafka's: ShareSnapshotKey with ShareSnapshotValue, and ShareUpdateKey with
// ShareUpdateValue, all of version 0.

// Key names one group's view of a partition.
type Key struct {
	Group string
	Partition
}

// String returns the key as in FindCoordinator. Its hash chooses the partition of __share_group_state.
func (k Key) String() string {
	return k.Group + ":" + k.TopicID.String() + ":" + strconv.Itoa(int(k.Partition.Partition))
}

// ParseKey is the reverse of Key.String. The group may contain colons.
func ParseKey(s string) (k Key, ok bool) {
	parts := strings.Split(s, ":")
	n := len(parts) - 2
	if n < 1 {
		return k, false
	}
	id, idErr := cluster.ParseTopicID(parts[n])
	partition, err := strconv.ParseInt(parts[n+1], 10, 32)
	k = Key{strings.Join(parts[:n], ":"), Partition{id, int32(partition)}}
	return k, idErr == nil && err == nil && k.Group != ""
}

// Record is a record of __share_group_state. A nil value is a tombstone.
type Record struct {
	Key, Value []byte
	Horizon    Horizon // is kept in a header, because the value is Kafka's
}

// Value is the content of a record: all of a key's state, or a change to it.
type Value struct {
	IsUpdate      bool
	SnapshotEpoch int32 // counts the snapshots of the key
	StateEpoch    int32 // not in updates
	LeaderEpoch   cluster.LeaderEpoch
	StartOffset   int64
	Finished      int32 // the finished offsets after the start offset; -1 if unknown
	// CreatedMs and WrittenMs are times of day. Updates have none.
	CreatedMs, WrittenMs int64
	Ranges               []Range
	Horizon              Horizon
}

const (
	typeSnapshot = 0
	typeUpdate   = 1
	rangeBytes   = 8 + 8 + 1 + 2 + 1
)

// Encode returns the record of a value, or a tombstone for nil.
func Encode(k Key, v *Value) Record {
	be := binary.BigEndian
	key := make([]byte, 2, 24+len(k.Group))
	key = append(be.AppendUint16(key, uint16(len(k.Group))), k.Group...)
	key = be.AppendUint32(append(key, k.TopicID[:]...), uint32(k.Partition.Partition))
	if v == nil {
		return Record{Key: key}
	}
	b := be.AppendUint32(make([]byte, 2, 52+rangeBytes*len(v.Ranges)), uint32(v.SnapshotEpoch))
	if v.IsUpdate {
		key[1] = typeUpdate
	} else {
		b = be.AppendUint32(b, uint32(v.StateEpoch))
	}
	b = be.AppendUint64(be.AppendUint32(b, uint32(v.LeaderEpoch)), uint64(v.StartOffset))
	if !v.IsUpdate {
		b = be.AppendUint64(be.AppendUint64(b, uint64(v.CreatedMs)), uint64(v.WrittenMs))
	}
	b = binary.AppendUvarint(b, uint64(len(v.Ranges))+1)
	for _, r := range v.Ranges {
		b = be.AppendUint64(be.AppendUint64(b, uint64(r.First)), uint64(r.Last))
		b = append(be.AppendUint16(append(b, byte(r.State)), uint16(r.Count)), 0)
	}
	if v.Finished == -1 {
		return Record{key, append(b, 0), v.Horizon}
	}
	return Record{key, be.AppendUint32(append(b, 1, 0, 4), uint32(v.Finished)), v.Horizon} // one tag: number 0, four bytes
}

// Decode is the reverse of Encode. It keeps no bytes of the record.
func Decode(r Record) (Key, *Value, error) {
	d := decoder{rest: r.Key}
	kind := d.int16()
	if !d.short && kind != typeSnapshot && kind != typeUpdate {
		return Key{}, nil, fmt.Errorf("unknown type of record %d", kind)
	}
	k := Key{Group: string(d.take(uint64(uint16(d.int16()))))}
	copy(k.TopicID[:], d.take(16))
	if k.Partition.Partition = d.int32(); d.short {
		return Key{}, nil, errors.New("the key is too short")
	}
	if r.Value == nil {
		return k, nil, nil
	}
	v, err := decodeValue(r.Value, kind == typeUpdate)
	if err == nil {
		v.Horizon = r.Horizon
	}
	return k, v, err
}

func decodeValue(data []byte, isUpdate bool) (*Value, error) {
	d := decoder{rest: data}
	if version := d.int16(); version != 0 {
		return nil, fmt.Errorf("unknown version of value %d", version)
	}
	v := &Value{IsUpdate: isUpdate, SnapshotEpoch: d.int32(), Finished: -1}
	if !isUpdate {
		v.StateEpoch = d.int32()
	}
	v.LeaderEpoch, v.StartOffset = cluster.LeaderEpoch(d.int32()), d.int64()
	if !isUpdate {
		v.CreatedMs, v.WrittenMs = d.int64(), d.int64()
	}
	for n := d.uvarint(); n > 1 && !d.short; n-- {
		r := Range{First: d.int64(), Last: d.int64(), State: Delivery(d.fixed(1)[0]), Count: d.int16()}
		if d.tags(); !r.isValid() {
			return nil, fmt.Errorf("invalid range of offsets %v", r)
		}
		v.Ranges = append(v.Ranges, r)
	}
	if first := d.tags(); len(first) == 4 {
		v.Finished = int32(binary.BigEndian.Uint32(first))
	}
	if d.short {
		return nil, errors.New("the value is too short")
	}
	return v, nil
}

// decoder reads fields. After the end of its bytes it returns zeros.
type decoder struct {
	rest  []byte
	short bool
}

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.rest, d.short = nil, true
		return nil
	}
	out := d.rest[:n]
	d.rest = d.rest[n:]
	return out
}

func (d *decoder) fixed(n uint64) []byte {
	if b := d.take(n); b != nil {
		return b
	}
	return make([]byte, n)
}

func (d *decoder) int16() int16 { return int16(binary.BigEndian.Uint16(d.fixed(2))) }
func (d *decoder) int32() int32 { return int32(binary.BigEndian.Uint32(d.fixed(4))) }
func (d *decoder) int64() int64 { return int64(binary.BigEndian.Uint64(d.fixed(8))) }

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.rest, d.short = nil, true
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// tags reads the tagged fields of a structure, and returns the one with the number 0.
func (d *decoder) tags() (first []byte) {
	for n := d.uvarint(); n > 0 && !d.short; n-- {
		number := d.uvarint()
		if value := d.take(d.uvarint()); number == 0 {
			first = value
		}
	}
	return first
}
