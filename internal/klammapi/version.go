package klammapi

import "slices"

// ClusterVersion is the version of a cluster, and those that its klamm brokers support.
type ClusterVersion struct {
	Version int32           `json:"version"`
	Release string          `json:"release"` // the oldest release that may run in the cluster
	Brokers []BrokerVersion `json:"brokers"`
	// Forgotten are the brokers that were forgotten or decommissioned since their last start. 0.6.0 names none.
	Forgotten Brokers `json:"forgotten,omitempty"`
	// NewGroups is nil in the answers of releases before 0.3.0.
	NewGroups *NewGroups `json:"new_groups,omitempty"`
}

// Has reports whether a broker runs klamm, or has last run it and was not forgotten.
func (v ClusterVersion) Has(id int32) bool {
	return slices.ContainsFunc(v.Brokers, func(b BrokerVersion) bool { return b.ID == id })
}

// Gone returns the forgotten brokers that do not run.
func (v ClusterVersion) Gone() Brokers { return slices.DeleteFunc(slices.Clone(v.Forgotten), v.Has) }

// NewGroups tells whether the answering broker offers consumer groups and share groups, and what they wait for.
type NewGroups struct {
	Broker        int32   `json:"broker"`
	Consumer      bool    `json:"consumer"`
	Share         bool    `json:"share"`
	KafkaBrokers  Brokers `json:"kafka_brokers,omitempty"`
	AbsentBrokers Brokers `json:"absent_brokers,omitempty"` // that may return with Kafka, and have replicas of the offsets topic
	// Protocol is inter.broker.protocol.version while Kafka may return. KeepsWayBack is set if the groups are not offered
	// for the sake of that Kafka.
	Protocol     string `json:"protocol,omitempty"`
	KeepsWayBack bool   `json:"keeps_way_back,omitempty"`
	// OldestKafka is set if the logs need a later Kafka than that of Protocol, because of NewerRecords.
	OldestKafka  string `json:"oldest_kafka,omitempty"`
	NewerRecords string `json:"newer_records,omitempty"`
}

// BrokerVersion is the version that a broker supports, or supported when it last ran.
type BrokerVersion struct {
	ID       int32  `json:"id" col:"BROKER,name"`
	Supports int32  `json:"supports" col:"SUPPORTS"`
	Release  string `json:"release" col:"SINCE RELEASE"` // the first one that supports this version
	Running  bool   `json:"running" col:"RUNNING"`
}

// Newest returns the broker with the highest version; the zero value if there is none.
func (v ClusterVersion) Newest() (newest BrokerVersion) {
	for _, b := range v.Brokers {
		if b.Supports > newest.Supports {
			newest = b
		}
	}
	return newest
}
