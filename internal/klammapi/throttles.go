package klammapi

// Kafka's settings for the rates at which a broker sends and fetches throttled replicas (KIP-73).
const (
	LeaderRateKey   = "leader.replication.throttled.rate"
	FollowerRateKey = "follower.replication.throttled.rate"
)

// RateKeys has both.
var RateKeys = []string{LeaderRateKey, FollowerRateKey}

// ThrottleEnd is the request that ends the throttle of a balance.
type ThrottleEnd struct {
	// Stopped has the rates for brokers that are down, which no request of Kafka can change.
	Stopped map[int32]map[string]string `json:"stopped,omitempty"`
}

// Throttles has the settings for throttled replicas by key: the rates of brokers, and the lists of topics.
type Throttles struct {
	Brokers map[int32]map[string]string  `json:"brokers,omitempty"`
	Topics  map[string]map[string]string `json:"topics,omitempty"`
}
