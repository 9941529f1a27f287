package klammapi

import "time"

// Each klamm broker keeps an hour of samples in memory.
const (
	SampleEvery  = 10 * time.Second
	SamplesKept  = 360
	TopicSamples = 60 // one a minute
)

// BrokerHistory is the last hour of a broker.
type BrokerHistory struct {
	Samples []Sample                `json:"samples"` // oldest first
	Topics  map[string]TopicHistory `json:"topics"`
	// Members are the elections that the broker has seen, and the brokers that joined or left while it was the
	// controller, oldest first.
	Members []MemberChange `json:"members,omitempty"`
}

// Sample is a broker's traffic in the interval before At.
type Sample struct {
	At      int64   `json:"at"` // seconds since 1970
	Written float32 `json:"written"`
	Read    float32 `json:"read"`    // both in bytes a second
	Records float32 `json:"records"` // written, a second
	AckHalf float32 `json:"ackHalf"`
	AckMost float32 `json:"ackMost"` // median and 99th percentile of the time that a produce request takes, in milliseconds
	Behind  int     `json:"behind"`  // partitions led here that miss an in-sync copy
}

// TopicHistory is the traffic of a topic in bytes a second. It covers the partitions that one broker leads, or all.
type TopicHistory struct {
	Written []float32 `json:"written"` // a minute each, oldest first
	Read    float32   `json:"read"`    // in the last minute
}
