package klammapi

import "time"

// QuotaUse is the part of a quota that a client uses at one broker. Each broker applies the quotas on its own.
type QuotaUse struct {
	Key      string        `json:"key"`              // of Kafka's quota, such as producer_byte_rate
	User     string        `json:"user,omitempty"`   // empty if the quota does not depend on it
	Client   string        `json:"client,omitempty"` // likewise
	Rate     float64       `json:"rate"`             // a second
	Throttle time.Duration `json:"throttleNs"`       // mean delay of the client's requests in the last minute
}
