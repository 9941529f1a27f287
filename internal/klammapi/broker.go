package klammapi

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// AwayAddress is the address of a broker that has copies but is down.
const AwayAddress = "away"

// Broker is one line of a list of brokers.
type Broker struct {
	ID          int32     `json:"id" col:"BROKER,name"`
	Controller  bool      `json:"controller" col:"CONTROLLER"`
	Address     string    `json:"address" col:"ADDRESS"`
	LastAddress string    `json:"lastAddress,omitempty"`               // of a broker that is down; "" if it is not known
	Runs        string    `json:"runs,omitempty" col:"RELEASE,drop=4"` // "klamm 1.0" or "Kafka"; "" if it is not known
	Rack        string    `json:"rack,omitempty" col:"RACK,drop=1"`
	Leads       int       `json:"leads" col:"LEADERS"`
	Copies      int       `json:"copies" col:"REPLICAS"`
	Bytes       Bytes     `json:"bytes" col:"SIZE"`
	Free        Bytes     `json:"free" col:"FREE,drop=2"`
	Total       Bytes     `json:"total" col:"DISKS,wide"`
	In          Rate      `json:"inPerSecond,omitempty" col:"IN,drop=3"`
	Out         Rate      `json:"outPerSecond,omitempty" col:"OUT,drop=3"`
	Started     time.Time `json:"started,omitzero"`
	Dirs        string    `json:"failedLogDirs,omitempty" col:"FAILED DIRS,bad,drop=5"`
	Silent      bool      `json:"silent,omitempty" col:"SILENT,bad,drop=5"`   // it is registered, but did not answer
	Leaving     Stage     `json:"leaving,omitempty" col:"LEAVING,bad,drop=5"` // only set for people to see
	Denied      bool      `json:"-"`                                          // the user may not read its status
	// Throttle is the rate in bytes a second to which the broker limits throttled replicas; 0 if there are none.
	Throttle Bytes    `json:"throttle,omitempty"`
	Limits   []Limit  `json:"limits,omitempty"`  // that are near or reached
	Volumes  []Volume `json:"volumes,omitempty"` // none from Kafka
	Security

	fullest float64 // see BrokerStatus.Fullest
	store   StoreStatus
	lacks   []LackOfBrokers
	changed []ChangedInternalTopic
	broken  []BrokenRule
	bucket  *Bucket
}

// Stage is how far a broker has left the cluster. It is "" for one that stays.
type Stage string

// The stages.
const (
	BeingDecommissioned Stage = "being decommissioned"
	Decommissioned      Stage = "decommissioned" // it can stop for good
	BeingRemoved        Stage = "being removed"  // it was forgotten, and still has replicas
)

// Bucket returns what the broker has reported about the backup, or nil.
func (b Broker) Bucket() *Bucket { return b.bucket }

// LacksOfBrokers returns the internal topics that the broker cannot create.
func (b Broker) LacksOfBrokers() []LackOfBrokers { return b.lacks }

// ChangedInternal returns the internal topics that are not as their coordinators assume.
func (b Broker) ChangedInternal() []ChangedInternalTopic { return b.changed }

// BrokenRules returns the limits of rules that existing topics break.
func (b Broker) BrokenRules() []BrokenRule { return b.broken }

// Store returns what the broker has reported about the metadata store.
func (b Broker) Store() StoreStatus { return b.store }

// Away reports whether the broker has copies, but is down.
func (b Broker) Away() bool { return b.Address == AwayAddress }

// FullestDisk returns the used share of the broker's fullest disk in percent, or 0 if it is unknown. Kafka's brokers
// only report the sum of their disks.
func (b Broker) FullestDisk() float64 {
	fullest := max(b.fullest, usedPercent(b.Free, b.Total))
	for _, v := range b.Volumes {
		fullest = max(fullest, v.UsedPercent())
	}
	return fullest
}

// DiskState returns the first state of a volume that is not VolumeOK, or "". A volume that hangs comes first.
func (b Broker) DiskState() (state string) {
	for _, v := range b.Volumes {
		if v.State == VolumeHangs || state == "" && v.State != VolumeOK {
			state = v.State
		}
	}
	return state
}

// CopyRoom returns the space that reassignments may take on the broker; negative if it is unknown. For brokers that do
// not report it, that is nine tenths of the free space.
func (b Broker) CopyRoom() (room Bytes) {
	if len(b.Volumes) == 0 || b.Free < 0 {
		return b.Free - b.Free/10
	}
	for _, v := range b.Volumes {
		room += v.CopyRoom
	}
	return room
}

// SetStatus copies the figures that a broker has reported.
func (b *Broker) SetStatus(s BrokerStatus) {
	b.Bytes, b.Free, b.Total, b.Throttle, b.Volumes = s.Bytes, s.Free, s.Total, s.Throttle, s.Volumes
	b.Runs, b.Started, b.In, b.Out, b.Limits = s.Runs, s.Started, s.In, s.Out, s.Limits
	b.Security, b.bucket, b.changed, b.broken = s.Security, s.Bucket, s.ChangedInternal, s.BrokenRules
	b.Dirs, b.fullest, b.store, b.lacks = strings.Join(s.FailedDirs, ", "), s.Fullest, s.Store, s.LacksOfBrokers
}

// BrokerStatus is the answer of a klamm broker about itself. Negative sizes are unknown.
type BrokerStatus struct {
	Bytes      Bytes     `json:"bytes"` // of all logs
	Free       Bytes     `json:"free"`
	Total      Bytes     `json:"total"`
	Runs       string    `json:"runs,omitempty"`
	Started    time.Time `json:"started,omitzero"`
	In         Rate      `json:"in,omitempty"`
	Out        Rate      `json:"out,omitempty"`
	FailedDirs []string  `json:"failedDirs,omitempty"`
	// Throttle is the rate in bytes a second to which the broker limits throttled replicas; 0 if there are none.
	Throttle Bytes `json:"throttle,omitempty"`
	// Fullest is the used share of the fullest disk, in percent.
	Fullest float64     `json:"fullest,omitempty"`
	Store   StoreStatus `json:"store,omitzero"`
	Limits  []Limit     `json:"limits,omitempty"` // that are near or reached

	ChangedInternal []ChangedInternalTopic `json:"changedInternalTopics,omitempty"`
	BrokenRules     []BrokenRule           `json:"brokenRules,omitempty"`

	Volumes        []Volume        `json:"volumes,omitempty"`
	LacksOfBrokers []LackOfBrokers `json:"lacksOfBrokers,omitempty"`
	Bucket         *Bucket         `json:"bucket,omitempty"`
	Security
}

// Security is the state of a broker's own credentials.
type Security struct {
	Certificates []Certificate `json:"certificates,omitempty"`
	// StaleLogin is the SCRAM user with which the broker logs in to others, if the cluster has another password for it.
	StaleLogin string `json:"staleLogin,omitempty"`
}

// ChangedInternalTopic is an internal topic that is not as its coordinator assumes.
type ChangedInternalTopic struct {
	Topic     string   `json:"topic"`
	Lacks     []string `json:"lacks,omitempty"`     // required settings, as KEY=VALUE
	Misplaced int      `json:"misplaced,omitempty"` // this broker's keys that belong into another partition
}

// LackOfBrokers is an internal topic that clients wait for, because it needs more brokers than are live.
type LackOfBrokers struct {
	Topic    string `json:"topic"`
	Setting  string `json:"setting"`  // of its replication factor
	Replicas int    `json:"replicas"` // that it would have
	Brokers  int    `json:"brokers"`  // that are live
}

// StoreStatus is what a broker knows about the etcd with the cluster's state.
type StoreStatus struct {
	Place string `json:"place,omitempty"` // StoreHere, StoreAtOthers or StoreExternal; "" for ZooKeeper
	Full  bool   `json:"full,omitempty"`  // etcd rejects changes, or SteppedAside is set
	// SteppedAside reports that the broker's member has stopped because of its full disk.
	SteppedAside bool `json:"steppedAside,omitempty"`
	// Move is a move to another store that is under way.
	Move *RunningMove `json:"move,omitempty"`
	// Setting is the line for server.properties if the broker's file names a store or members that it no longer uses.
	Setting string `json:"setting,omitempty"`
}

// The values of StoreStatus.Place.
const (
	StoreHere     = "here" // the broker runs etcd, or a member of it
	StoreAtOthers = "other brokers"
	StoreExternal = "external"
)

// AddDir counts a volume, or a log dir if the volumes are unknown. Unknown sizes are negative.
func (s *BrokerStatus) AddDir(bytes, free, total Bytes) {
	s.Bytes = max(s.Bytes, 0) + bytes
	if free >= 0 {
		s.Free, s.Total = max(s.Free, 0)+free, max(s.Total, 0)+total
		s.Fullest = max(s.Fullest, usedPercent(free, total))
	}
}

// UnknownStatus returns a BrokerStatus without any information.
func UnknownStatus() BrokerStatus { return BrokerStatus{Bytes: -1, Free: -1, Total: -1} }

// usedPercent returns the used share of a disk, or 0 if its size is unknown.
func usedPercent(free, total Bytes) float64 {
	if total <= 0 {
		return 0
	}
	return 100 * (1 - float64(free)/float64(total))
}

// ThrottleOf returns the lowest throttle of the brokers in bytes a second, or 0 for none.
func ThrottleOf(brokers []Broker) (lowest Bytes) {
	for _, b := range brokers {
		if b.Throttle > 0 && (lowest == 0 || b.Throttle < lowest) {
			lowest = b.Throttle
		}
	}
	return lowest
}

// ThrottleIn returns the lowest throttle in the settings of a broker in bytes a second, or 0 for none.
func ThrottleIn(settings map[string]string) Bytes {
	var rates []Broker
	for _, key := range RateKeys {
		if rate, err := strconv.ParseInt(settings[key], 10, 64); err == nil && rate < math.MaxInt64 { // the default is no limit
			rates = append(rates, Broker{Throttle: Bytes(rate)})
		}
	}
	return ThrottleOf(rates)
}

// Release is the version of a klamm broker.
type Release struct {
	Version string `json:"version"`
}

// KlammBrokers is the controller's answer to the question which brokers run klamm.
type KlammBrokers struct {
	IDs []int32 `json:"ids"`
}

// EtcdMember is a member of the etcd that the brokers run.
type EtcdMember struct {
	Broker  string `json:"broker" col:"BROKER,name"` // "?" until the member has started for the first time
	Address string `json:"address" col:"ADDRESS"`
	Role    string `json:"role" col:"ROLE"`             // leader, voter or learner
	State   string `json:"state" col:"STATE"`           // "runs", or the fault
	Bytes   Bytes  `json:"bytes" col:"DATABASE,drop=2"` // -1 if the member does not answer
	Version string `json:"version,omitempty" col:"ETCD,drop=1"`
	// Term and Index are those of Raft, for DescribeQuorum.
	Term, Index int64 `json:"-"`
}
