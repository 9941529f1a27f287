package klammapi

import "klamm/internal/base/shell"

// RemainsPrefix and a topic are the path of a RemainsRequest.
const RemainsPrefix = "/remains/"

// RemainsRequest asks a broker where deleted records of a topic remain.
type RemainsRequest struct {
	// Key asks for all values of a key instead. It is nil for none.
	Key []byte `json:"key"`
	// LastPurge leaves out what was deleted after the topic's last purge.
	LastPurge bool `json:"lastPurge,omitempty"`
}

// Place is a kind of place where records can remain.
type Place string

// The places.
const (
	InLog      Place = "log"
	InRemoval  Place = "removal"   // files that wait for their removal
	InMove     Place = "move"      // a copy on its way to another log dir
	InSetAside Place = "set-aside" // records that a recovery has cut off
	InStray    Place = "stray"     // a directory that is no replica in use
	InTrash    Place = "trash"
	InBackup   Place = "backup"
	InUnknown  Place = "unknown" // it could not be searched
)

// Remnant is a place that has deleted records, or may have some.
type Remnant struct {
	Broker int32  `json:"broker" col:"BROKER"` // that has it, or has looked
	Place  Place  `json:"place" col:"PLACE"`
	Where  string `json:"where" col:"WHERE,name"`
	Next   string `json:"next"` // why they are there, and the next step
}

// BrokerRemains is one broker's response to a RemainsRequest.
type BrokerRemains struct {
	TopicID    string    `json:"topicId,omitempty"` // empty if no topic has the name
	Partitions int32     `json:"partitions"`
	Brokers    []int32   `json:"brokers"`  // all that have to answer
	Controls   bool      `json:"controls"` // as the controller it has searched the backup for deleted topics
	Backup     bool      `json:"backup"`   // it has searched one
	Remnants   []Remnant `json:"remnants"`
	// Replicas say by partition what this broker takes for deleted.
	Replicas   map[int32]SearchedReplica `json:"replicas"`
	Tombstones bool                      `json:"tombstones,omitempty"` // it has seen one with the key
}

// SearchedReplica is a replica at the time of a search. A leader has also searched the backup of its partition.
type SearchedReplica struct {
	Leads bool  `json:"leads,omitempty"`
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Deletions is the offset after the last tombstone, or after the compacted part, which may have had some.
	Deletions int64 `json:"deletions,omitempty"`
}

// PurgeCommand returns the command that erases the deleted records of a topic.
func PurgeCommand(topic string) string {
	return shell.Command("klamm undo purge", shell.Option("--topic", topic))
}
