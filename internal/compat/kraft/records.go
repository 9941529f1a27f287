package kraft

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/protocol/cluster"
)

// The value of a record begins with three unsigned varints: frameVersion, the record's type and its version.
const frameVersion = 1

// The types of records.
const (
	registerBroker       = 0
	unregisterBroker     = 1
	topicRecord          = 2
	partitionRecord      = 3
	configRecord         = 4
	partitionChange      = 5
	fenceBroker          = 7
	unfenceBroker        = 8
	removeTopic          = 9
	tokenRecord          = 10
	credentialRecord     = 11
	featureLevel         = 12
	quotaRecord          = 14
	producerIDs          = 15
	registrationChange   = 17
	aclRecord            = 18
	removeACL            = 19
	noOp                 = 20
	zkMigrationState     = 21
	removeCredential     = 22
	beginTransaction     = 23
	endTransaction       = 24
	abortTransaction     = 25
	removeToken          = 26
	registerController   = 27
	clearEligible        = 28
	unregisterController = 29
)

// latestVersions has the types of records with more than version 0.
var latestVersions = map[uint32]uint32{registerBroker: 4, partitionRecord: 2, partitionChange: 2, registrationChange: 3}

// ErrUnknownRecord reports a record of a later release of Kafka.
var ErrUnknownRecord = errors.New("this release of klamm knows the metadata of Kafka up to 4.4")

// The names of the parts of a QuotaEntity.
const (
	userEntity   = "user"
	clientEntity = "client-id"
	ipEntity     = "ip"
)

// fields reads the fields of a record. Errors last, so Ok is checked once, at the end.
type fields struct {
	kbin.Reader
	kind, version uint32
}

func openRecord(value []byte) (*fields, error) {
	f := &fields{Reader: kbin.Reader{Src: value}}
	frame := f.Uvarint()
	f.kind, f.version = f.Uvarint(), f.Uvarint()
	switch {
	case !f.Ok() || frame != frameVersion:
		return nil, errors.New("it is not a record of the metadata log")
	case f.version > latestVersions[f.kind]:
		return nil, fmt.Errorf("it has type %d and version %d: %w", f.kind, f.version, ErrUnknownRecord)
	}
	return f, nil
}

// list reads an array. It returns nil only for a null array.
func list[T any](f *fields, element func() T) []T {
	n := f.CompactArrayLen()
	if n < 0 {
		return nil
	}
	out := []T{}
	for ; n > 0 && f.Ok(); n-- {
		out = append(out, element())
	}
	return out
}

func (f *fields) broker() cluster.BrokerID    { return cluster.BrokerID(f.Int32()) }
func (f *fields) brokers() []cluster.BrokerID { return list(f, f.broker) }
func (f *fields) uuid() UUID                  { return f.Uuid() }

// tags reads the tagged fields at the end of a struct. read may be nil.
func (f *fields) tags(read func(tag uint32, value *fields)) {
	for n := f.Uvarint(); n > 0 && f.Ok(); n-- {
		tag := f.Uvarint()
		value := &fields{Reader: kbin.Reader{Src: f.Span(int(f.Uvarint()))}}
		if read != nil && f.Ok() {
			if read(tag, value); !value.Ok() {
				f.Span(-1) // fails
			}
		}
	}
}

// skipNamed skips an array of structs that have some strings and then fields of a fixed size.
func (f *fields) skipNamed(strings, fixed int) {
	for n := f.CompactArrayLen(); n > 0 && f.Ok(); n-- {
		for range strings {
			f.CompactString()
		}
		f.Span(fixed)
		f.tags(nil)
	}
}

// apply changes the image by a record, as Kafka's MetadataDelta does.
func (r *Replay) apply(f *fields) (err error) {
	im := r.Image
	switch f.kind {
	case fenceBroker, unfenceBroker, noOp, registerController, unregisterController:
	case registerBroker, registrationChange, unregisterBroker:
		im.applyRegistration(f)
	case topicRecord:
		name, id := f.CompactString(), f.uuid()
		im.Topics[name], r.names[id] = &Topic{ID: id, Partitions: map[int32]*Partition{}}, name
	case removeTopic:
		id := f.uuid()
		if name, known := r.names[id]; known {
			delete(im.Topics, name)
			delete(im.Configs, Resource{TopicResource, name})
			delete(r.names, id)
		}
	case partitionRecord, partitionChange:
		err = r.applyPartition(f)
	case clearEligible:
		im.clearEligible(f.CompactString())
	case configRecord:
		owner, key := Resource{ResourceType(f.Int8()), f.CompactString()}, f.CompactString()
		if value := f.CompactNullableString(); value != nil {
			Set(im.Configs, owner, key, *value)
		} else {
			Unset(im.Configs, owner, key)
		}
	case quotaRecord:
		err = im.applyQuota(f)
	case featureLevel:
		name := f.CompactString()
		if im.Features[name] = f.Int16(); im.Features[name] == 0 {
			delete(im.Features, name)
		}
	case producerIDs:
		f.Span(4 + 8) // the broker that has asked, and its epoch
		im.NextProducerID = f.Int64()
	case credentialRecord:
		login := Login{f.CompactString(), f.Int8()}
		im.Credentials[login] = Credential{slices.Clone(f.CompactBytes()), slices.Clone(f.CompactBytes()), slices.Clone(f.CompactBytes()), int(f.Int32())}
	case removeCredential:
		delete(im.Credentials, Login{f.CompactString(), f.Int8()})
	case tokenRecord:
		t := Token{f.CompactString(), f.CompactString(), list(f, f.CompactString), f.Int64(), f.Int64(), f.Int64()}
		im.Tokens[f.CompactString()] = t
	case removeToken:
		delete(im.Tokens, f.CompactString())
	case aclRecord:
		id := f.uuid()
		im.ACLs[id] = ACL{f.Int8(), f.CompactString(), f.Int8(), f.CompactString(), f.CompactString(), f.Int8(), f.Int8()}
	case removeACL:
		delete(im.ACLs, f.uuid())
	case zkMigrationState:
		state := f.Int8()
		im.FromZooKeeper = state == 1 || state == 2 // 0 is none, 3 is finished
	default:
		return fmt.Errorf("it has type %d: %w", f.kind, ErrUnknownRecord)
	}
	if !f.Ok() {
		return fmt.Errorf("it has type %d and is too short", f.kind)
	}
	return err
}

func (im *Image) applyRegistration(f *fields) {
	id, dirsTag := f.broker(), uint32(2)
	switch f.kind {
	case unregisterBroker:
		delete(im.LogDirs, id)
		return
	case registrationChange:
		f.Int64() // the epoch
	case registerBroker:
		if f.version >= 2 {
			f.Bool()
		}
		f.Span(16 + 8)      // the incarnation and the epoch
		f.skipNamed(2, 2+2) // the endpoints
		f.skipNamed(1, 2+2) // the features
		f.CompactNullableString()
		if f.Bool(); f.version >= 1 {
			f.Bool()
		}
		im.LogDirs[id], dirsTag = nil, 0
	}
	f.tags(func(tag uint32, value *fields) {
		if tag != dirsTag {
			return
		}
		if dirs := list(value, value.uuid); len(dirs) > 0 {
			im.LogDirs[id] = dirs
		}
	})
}

func (r *Replay) applyPartition(f *fields) error {
	n, id := f.Int32(), f.uuid()
	name, known := r.names[id]
	if !known {
		return fmt.Errorf("it is about the unknown topic %s", id)
	}
	partitions := r.Image.Topics[name].Partitions
	if f.kind == partitionRecord {
		partitions[n] = readPartition(f)
		return nil
	}
	if partitions[n] == nil {
		return fmt.Errorf("it is about the unknown partition %s-%d", name, n)
	}
	partitions[n].change(f)
	return nil
}

func readPartition(f *fields) *Partition {
	p := &Partition{Replicas: f.brokers(), ISR: f.brokers(), Removing: f.brokers(), Adding: f.brokers(), Leader: f.broker(),
		LeaderEpoch: cluster.LeaderEpoch(f.Int32()), Epoch: cluster.PartitionEpoch(f.Int32())}
	if f.version >= 1 {
		list(f, f.uuid) // the log dirs
	}
	f.tags(func(tag uint32, value *fields) {
		switch tag {
		case 0:
			p.Recovery = cluster.LeaderRecoveryState(value.Int8())
		case 1:
			p.Eligible = value.brokers()
		case 2:
			p.LastKnown = value.brokers()
		}
	})
	return p
}

// change applies a PartitionChangeRecord. It has no epochs: each one raises the partition epoch, and each one with a
// leader raises the leader epoch, also if the leader is the same (Kafka: PartitionRegistration.merge).
func (p *Partition) change(f *fields) {
	const sameLeader, sameRecovery = -2, -1
	p.Epoch++
	lists := [...]*[]cluster.BrokerID{0: &p.ISR, 2: &p.Replicas, 3: &p.Removing, 4: &p.Adding, 6: &p.Eligible, 7: &p.LastKnown}
	f.tags(func(tag uint32, value *fields) {
		switch {
		case tag == 1:
			if leader := value.broker(); leader != sameLeader {
				p.Leader, p.LeaderEpoch = leader, p.LeaderEpoch+1
			}
		case tag == 5:
			if state := value.Int8(); state != sameRecovery {
				p.Recovery = cluster.LeaderRecoveryState(state)
			}
		case tag < uint32(len(lists)):
			if ids := value.brokers(); ids != nil {
				*lists[tag] = ids
			}
		}
	})
}

// clearEligible clears the eligible replicas of a topic, or of all topics if the name is empty.
func (im *Image) clearEligible(topic string) {
	for name, t := range im.Topics {
		if topic != "" && name != topic {
			continue
		}
		for _, p := range t.Partitions {
			if len(p.Eligible)+len(p.LastKnown) > 0 {
				p.Eligible, p.LastKnown, p.Epoch = nil, nil, p.Epoch+1
			}
		}
	}
}

func (im *Image) applyQuota(f *fields) error {
	var e QuotaEntity
	parts := map[string]*QuotaName{userEntity: &e.User, clientEntity: &e.Client, ipEntity: &e.IP}
	for n := f.CompactArrayLen(); n > 0 && f.Ok(); n-- {
		kind, name := f.CompactString(), f.CompactNullableString()
		switch f.tags(nil); {
		case parts[kind] == nil:
			return fmt.Errorf("it is a quota for a %q: %w", kind, ErrUnknownRecord)
		case name == nil:
			*parts[kind] = QuotaName{Is: Default}
		default:
			*parts[kind] = QuotaName{Named, *name}
		}
	}
	if key, value := f.CompactString(), f.Float64(); f.Bool() {
		Unset(im.Quotas, e, key)
	} else {
		Set(im.Quotas, e, key, value)
	}
	return nil
}
