package klammapi

import "github.com/twmb/franz-go/pkg/kmsg"

// Call is one of klamm's own requests in a broker, with its client and the client's rights.
type Call struct {
	Listener string // at which the request has arrived
	Path     string
	Body     []byte // JSON; empty for requests without arguments
	// Sees and Deletes report whether the client may DESCRIBE or DELETE a topic.
	Sees, Deletes   func(topic string) bool
	SeesGroup       func(group string) bool // reports whether it may DESCRIBE a group
	SeesTransaction func(id string) bool    // likewise, a transactional id
	SeesCluster     bool                    // the client may DESCRIBE the cluster
	// SeesChange reports whether the client may see a change of the audit.
	SeesChange func(*Change) bool
	Alters     func() bool // reports whether it may ALTER the cluster
	// Allows checks any other permission. It is nil at the HTTP listener.
	Allows func(kmsg.ACLOperation, kmsg.ACLResourceType, string) bool
	// Reserve waits for the memory of a large response, before it is built. Only the schema registry may call it.
	Reserve   func(bytes int) error
	Principal string
	Client    string // address
	ClientID  string
	// FromBroker is set if the connection is from a broker. The functions above are then nil.
	FromBroker bool
}
