package kraft

import (
	"bytes"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// snapshotBatch is the size from which a batch of a snapshot takes no more records. Kafka reads up to 8 MiB.
const snapshotBatch = 256 << 10

// Snapshot returns the file of a snapshot in an epoch. Equal images give equal bytes.
func (im *Image) Snapshot(epoch int32) []byte {
	var file []byte
	offset := int64(0)
	add := func(isControl bool, key []byte, values ...[]byte) {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, LeaderEpoch: epoch, Control: isControl,
			ProducerID: record.NoProducerID, ProducerEpoch: record.NoProducerEpoch})
		for _, v := range values {
			b.Append(0, key, v)
		}
		batch, _ := b.Build() // only compression can fail
		file, offset = append(file, batch...), offset+int64(len(values))
	}
	// The key of a control record is version 0 and its type. All fields of these two are 0.
	add(true, []byte{0, 0, 0, byte(snapshotHeader)}, make([]byte, 2+8+1))
	for rest := im.Records(); len(rest) > 0; {
		n := 0
		for size := 0; n < len(rest) && size < snapshotBatch; n++ {
			size += len(rest[n])
		}
		add(false, nil, rest[:n]...)
		rest = rest[n:]
	}
	add(true, []byte{0, 0, 0, byte(snapshotFooter)}, make([]byte, 2+1))
	return file
}

// values collects the values of records.
type values [][]byte

// add appends a record of version 0. The fields may be followed by a tagged one, as a tagged.
func (v *values) add(kind byte, fields ...any) {
	b, end := []byte{frameVersion, kind, 0}, tagged{0}
	for _, field := range fields {
		switch f := field.(type) {
		case bool:
			b = kbin.AppendBool(b, f)
		case int8:
			b = kbin.AppendInt8(b, f)
		case int16:
			b = kbin.AppendInt16(b, f)
		case int32:
			b = kbin.AppendInt32(b, f)
		case int64:
			b = kbin.AppendInt64(b, f)
		case float64:
			b = kbin.AppendFloat64(b, f)
		case string:
			b = kbin.AppendCompactString(b, f)
		case []byte:
			b = kbin.AppendCompactBytes(b, f)
		case UUID:
			b = kbin.AppendUuid(b, f)
		case []string:
			b = kbin.AppendCompactArrayLen(b, len(f))
			for _, s := range f {
				b = kbin.AppendCompactString(b, s)
			}
		case []cluster.BrokerID:
			b = kbin.AppendCompactArrayLen(b, len(f))
			for _, id := range f {
				b = kbin.AppendInt32(b, int32(id))
			}
		case QuotaEntity:
			b = f.appendTo(b)
		case tagged:
			end = f
		default:
			panic("kraft: a field has a type without an encoding")
		}
	}
	*v = append(*v, append(b, end...))
}

// tagged is the encoded list of a record's tagged fields.
type tagged []byte

func (e QuotaEntity) appendTo(b []byte) []byte {
	var parts []byte
	n := 0
	for i, part := range []QuotaName{e.User, e.Client, e.IP} {
		if part.Is == Absent {
			continue
		}
		name := &part.Name
		if part.Is == Default {
			name = nil
		}
		parts = kbin.AppendCompactString(parts, []string{userEntity, clientEntity, ipEntity}[i])
		parts, n = append(kbin.AppendCompactNullableString(parts, name), 0), n+1
	}
	return append(kbin.AppendCompactArrayLen(b, n), parts...)
}

// Records returns the values of the records that build the image. Their partitions name no log dirs, as after Kafka's
// own migration from ZooKeeper: brokers report them at their start.
func (im *Image) Records() [][]byte {
	var v values
	if level, set := im.Features[cluster.MetadataVersion]; set {
		v.add(featureLevel, cluster.MetadataVersion, level)
	}
	for _, name := range slices.Sorted(maps.Keys(im.Features)) {
		if name != cluster.MetadataVersion {
			v.add(featureLevel, name, im.Features[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(im.Topics)) {
		t := im.Topics[name]
		v.add(topicRecord, name, t.ID)
		for _, n := range slices.Sorted(maps.Keys(t.Partitions)) {
			p, tags := t.Partitions[n], tagged{0}
			if p.Recovery != cluster.Recovered {
				tags = tagged{1, 0, 1, byte(p.Recovery)} // one field, with tag 0 and one byte
			}
			v.add(partitionRecord, n, t.ID, p.Replicas, p.ISR, p.Removing, p.Adding, int32(p.Leader), int32(p.LeaderEpoch), int32(p.Epoch), tags)
		}
	}
	for _, owner := range slices.SortedFunc(maps.Keys(im.Configs), Resource.Compare) {
		for _, key := range slices.Sorted(maps.Keys(im.Configs[owner])) {
			v.add(configRecord, int8(owner.Type), owner.Name, key, im.Configs[owner][key])
		}
	}
	for _, e := range slices.SortedFunc(maps.Keys(im.Quotas), QuotaEntity.Compare) {
		for _, key := range slices.Sorted(maps.Keys(im.Quotas[e])) {
			v.add(quotaRecord, e, key, im.Quotas[e][key], false)
		}
	}
	if im.NextProducerID > 0 {
		v.add(producerIDs, int32(cluster.NoBroker), int64(cluster.NoBrokerEpoch), im.NextProducerID)
	}
	for _, id := range slices.SortedFunc(maps.Keys(im.ACLs), func(a, b UUID) int { return bytes.Compare(a[:], b[:]) }) {
		a := im.ACLs[id]
		v.add(aclRecord, id, a.ResourceType, a.Name, a.PatternType, a.Principal, a.Host, a.Operation, a.Permission)
	}
	for _, login := range slices.SortedFunc(maps.Keys(im.Credentials), Login.Compare) {
		c := im.Credentials[login]
		v.add(credentialRecord, login.User, login.Mechanism, c.Salt, c.StoredKey, c.ServerKey, int32(c.Iterations))
	}
	for _, id := range slices.Sorted(maps.Keys(im.Tokens)) {
		t := im.Tokens[id]
		v.add(tokenRecord, t.Owner, t.Requester, t.Renewers, t.IssuedMs, t.MaxMs, t.ExpiryMs, id)
	}
	return v
}
