// Package kraft reads and writes the metadata log of Kafka's KRaft mode: its records, its snapshots, and the state that
// they describe. It opens no file. The layouts are those of common/metadata/*.json in Kafka 4.4.
package kraft

import (
	"cmp"

	"klamm/internal/protocol/cluster"
)

// Image is the state of a cluster (Kafka: MetadataImage), without the addresses of its nodes.
type Image struct {
	Features    map[string]int16
	Topics      map[string]*Topic
	Configs     map[Resource]map[string]string
	Quotas      map[QuotaEntity]map[string]float64
	Credentials map[Login]Credential
	Tokens      map[string]Token // by id
	ACLs        map[UUID]ACL
	// NextProducerID is the first id that was not assigned yet.
	NextProducerID int64

	// Snapshot does not write these.

	// LogDirs has the directory ids with which each broker has registered.
	LogDirs map[cluster.BrokerID][]UUID
	// Voters are the controllers of a dynamic quorum. A static quorum is only in the configuration.
	Voters []cluster.BrokerID
	// FromZooKeeper is set while Kafka's own migration from ZooKeeper is not finished.
	FromZooKeeper bool
}

// NewImage returns an empty image.
func NewImage() *Image {
	return &Image{
		Features: map[string]int16{}, Topics: map[string]*Topic{}, Configs: map[Resource]map[string]string{},
		Quotas: map[QuotaEntity]map[string]float64{}, Credentials: map[Login]Credential{}, Tokens: map[string]Token{},
		ACLs: map[UUID]ACL{}, LogDirs: map[cluster.BrokerID][]UUID{},
	}
}

// UUID is an id with the form and the text of a topic's id.
type UUID = cluster.TopicID

// Topic is a topic with its partitions.
type Topic struct {
	ID         cluster.TopicID
	Partitions map[int32]*Partition
}

// Partition is the assignment and the leadership of a partition.
type Partition struct {
	Replicas, ISR, Removing, Adding []cluster.BrokerID
	Leader                          cluster.BrokerID
	LeaderEpoch                     cluster.LeaderEpoch
	Epoch                           cluster.PartitionEpoch
	Recovery                        cluster.LeaderRecoveryState
	// Eligible are replicas outside of the ISR that have all committed records. LastKnown were such replicas, or led,
	// before a stop that was not clean (KIP-966). Snapshot writes neither.
	Eligible, LastKnown []cluster.BrokerID
}

// ResourceType is the kind of a thing that has settings.
type ResourceType int8

// The values of Kafka's ConfigResource.Type that are stored.
const (
	TopicResource   ResourceType = 2
	BrokerResource  ResourceType = 4
	MetricsResource ResourceType = 16
	GroupResource   ResourceType = 32
)

// Resource is a thing that has settings. The broker with the empty name stands for all brokers.
type Resource struct {
	Type ResourceType
	Name string
}

// Compare orders resources.
func (r Resource) Compare(o Resource) int {
	return cmp.Or(cmp.Compare(r.Type, o.Type), cmp.Compare(r.Name, o.Name))
}

// QuotaEntity is the subject of quotas: a user, a client id or both, or an address.
type QuotaEntity struct{ User, Client, IP QuotaName }

// Compare orders entities.
func (e QuotaEntity) Compare(o QuotaEntity) int {
	return cmp.Or(e.User.compare(o.User), e.Client.compare(o.Client), e.IP.compare(o.IP))
}

// QuotaName is a part of a QuotaEntity. The zero value is an absent part.
type QuotaName struct {
	Is   Naming
	Name string
}

func (n QuotaName) compare(o QuotaName) int {
	return cmp.Or(cmp.Compare(n.Is, o.Is), cmp.Compare(n.Name, o.Name))
}

// Naming tells whom a QuotaName means.
type Naming int8

// The kinds of parts.
const (
	Absent Naming = iota
	Default
	Named
)

// Login is a user with a SCRAM mechanism.
type Login struct {
	User      string
	Mechanism int8
}

// Compare orders logins.
func (l Login) Compare(o Login) int {
	return cmp.Or(cmp.Compare(l.User, o.User), cmp.Compare(l.Mechanism, o.Mechanism))
}

// Credential is what a server keeps of a SCRAM password.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int
}

// Token is a delegation token. Principals have the form "Type:name".
type Token struct {
	Owner, Requester          string
	Renewers                  []string
	IssuedMs, MaxMs, ExpiryMs int64
}

// ACL is an access rule. The numbers are those of the protocol.
type ACL struct {
	ResourceType          int8
	Name                  string
	PatternType           int8
	Principal, Host       string
	Operation, Permission int8
}

// Set stores a value in a map of maps, such as Configs or Quotas.
func Set[K comparable, V any](m map[K]map[string]V, owner K, key string, value V) {
	if m[owner] == nil {
		m[owner] = map[string]V{}
	}
	m[owner][key] = value
}

// Unset removes a value from a map of maps, and its owner with the last one.
func Unset[K comparable, V any](m map[K]map[string]V, owner K, key string) {
	if delete(m[owner], key); len(m[owner]) == 0 {
		delete(m, owner)
	}
}
