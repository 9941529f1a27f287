package klammapi

// Throttles has the settings for throttled replicas by key: the rates of brokers, and the lists of topics.
type Throttles struct {
	Brokers map[int32]map[string]string  `json:"brokers,omitempty"`
	Topics  map[string]map[string]string `json:"topics,omitempty"`
}
