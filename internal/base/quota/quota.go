// Package quota measures and limits the resources that clients and followers use: bytes produced and consumed, request
// time, partition mutations (KIP-599), new connections (KIP-612), and the traffic of throttled replicas (KIP-73). It
// has the rules and formulas of Kafka, so a limit has the same effect on both brokers.
//
// The package only measures. Callers pass the time with each call, and apply the result: a throttle time in the
// response, a muted connection, or a fetch without a partition. A client without a limit costs one atomic read.
//
// # Locks
//
// All types are safe for concurrent use. limits.mu guards the limits of one kind, buckets.mu the map of measurements,
// and bucket.mu one measurement. At most one of them is held at a time.
package quota

import (
	"time"

	"klamm/internal/base/clock"
)

// Windows is the time over which a rate is measured: Samples times Length, with the current sample.
type Windows struct {
	Samples int
	Length  time.Duration
}

// DefaultWindows are Kafka's: ten whole seconds and the current one.
var DefaultWindows = Windows{Samples: 11, Length: time.Second}

// total returns the length of all samples.
func (w Windows) total() time.Duration { return clock.Times(w.Samples, w.Length) }

// Kind is the resource that a client quota limits.
type Kind uint8

// The kinds of client quotas.
const (
	Produce   Kind = iota // bytes per second that clients may produce
	Fetch                 // bytes per second that clients may consume
	Request               // percent of one processor that their requests may take
	Mutations             // partitions per second that they may create and delete

	kinds = iota
)

var kindKeys = [kinds]string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"}

// Key returns the kind's name in configs.
func (k Kind) Key() string { return kindKeys[k] }

// String returns the name of the kind's metrics (Kafka: QuotaType).
func (k Kind) String() string {
	return [kinds]string{"Produce", "Fetch", "Request", "ControllerMutation"}[k]
}

// KindOfKey returns the kind of a config key.
func KindOfKey(key string) (Kind, bool) {
	for k, name := range kindKeys {
		if name == key {
			return Kind(k), true
		}
	}
	return 0, false
}

// ConnectionRateKey is the config key of the connections per second that may be made from one address.
const ConnectionRateKey = "connection_creation_rate"

// Part is one part of an entity: nothing, a name, or the default for all names without an entry.
type Part struct {
	Name string
	Is   PartIs
}

// PartIs is the kind of a Part.
type PartIs uint8

// The forms of a part.
const (
	Absent PartIs = iota
	Named
	Default
)

// NamedPart returns the part for a name.
func NamedPart(name string) Part { return Part{Name: name, Is: Named} }

// DefaultPart returns the default for all names without an entry.
func DefaultPart() Part { return Part{Is: Default} }

// Entity is the owner of a client quota: a user, a client id, or both.
type Entity struct{ User, Client Part }

// Client identifies the sender of a request: the name of the principal and the client id, neither encoded.
type Client struct{ User, ID string }
