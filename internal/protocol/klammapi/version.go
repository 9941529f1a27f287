package klammapi

// ClusterVersion is the version of a cluster, and those that its klamm brokers support.
type ClusterVersion struct {
	Version int32           `json:"version"`
	Release string          `json:"release"` // the oldest release that may run in the cluster
	Brokers []BrokerVersion `json:"brokers"`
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
