// Package convert decides how a stopped cluster of klamm becomes one of Kafka's KRaft mode, and the reverse. It has no
// IO: package inplace reads and changes the disks.
//
// No node knows enough. Copies of the state differ, because nodes stop one after the other, and only a broker's own
// disks show whether its replicas are complete. So each node writes a Report, and Decide makes the same Plan of the
// same reports on every node.
package convert

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/compat/kraft"
	"klamm/internal/protocol/cluster"
)

// Direction is the name of the command.
type Direction string

// The directions.
const (
	ToKRaft   Direction = "to-kraft"
	FromKRaft Direction = "from-kraft"
)

// Source returns the name of the program that has used the disks.
func (d Direction) Source() string {
	if d == ToKRaft {
		return "klamm"
	}
	return "Kafka"
}

// Target returns the name of the program that will use the disks.
func (d Direction) Target() string {
	if d == ToKRaft {
		return "Kafka"
	}
	return "klamm"
}

// Report describes the disks of a stopped node. It contains secrets.
type Report struct {
	Direction Direction
	Node      cluster.BrokerID
	ClusterID string
	IsBroker  bool
	// Quorum has the nodes that will keep the state, by the new configuration of this broker. It is empty for a store
	// outside of the brokers.
	Quorum []cluster.BrokerID
	// HasSecret is set if klamm's configuration has a password.encoder.secret.
	HasSecret bool
	// Settings has those of the program that has run by which a controller decides.
	Settings map[string]string
	// AllowsEveryone is allow.everyone.if.no.acl.found in klamm's configuration.
	AllowsEveryone bool
	// LogDirs are the names by which the state knows the log dirs; see State.LogDirs.
	LogDirs []string
	// Clean is set if all log dirs have the mark of a clean stop.
	Clean    bool
	Replicas []Replica
	// StreamsGroups are those in the broker's partitions of the offsets topic, on the way to Kafka.
	StreamsGroups []string
	// State is nil if the node has no copy and reaches no store.
	State *State
}

// Replica is a directory of a partition, or the evidence that there was one.
type Replica struct {
	cluster.TopicPartition
	// ID is zero if it is unknown.
	ID    cluster.TopicID
	Place Place
	// Epoch is the latest leader epoch that the log knows.
	Epoch   cluster.LeaderEpoch
	Missing cluster.MissingRecords
}

// Place tells where a replica's directory is.
type Place int8

// The places.
const (
	InUse   Place = iota
	Nowhere       // only the register or a checkpoint lists it
	Trashed
	Moving // the unfinished copy in another log dir
)

// State is a node's copy of the cluster's state.
type State struct {
	// Position orders copies. All readers of a store outside of the brokers have the zero value.
	Position kraft.Position
	// Holders are the nodes that have copies: the members of etcd, or the voters.
	Holders []cluster.BrokerID
	// Epoch is that of the last controller.
	Epoch    int32
	Snapshot []byte // of a kraft.Image
	// Undecided are partitions whose ISR does not show which replica has all records. Only their logs do.
	Undecided []cluster.TopicPartition
	// LogDirs has the names of the log dirs with which each broker has last started: those of klamm's registers, or
	// Kafka's directory ids.
	LogDirs map[cluster.BrokerID][]string
	// Notes name what is left behind, and Refusals why the cluster cannot be converted.
	Notes, Refusals []string
}

const (
	reportFormat  = "klamm migrate report"
	reportVersion = 1
)

type reportFile struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Report
}

// Encode returns the file of a report. The same disks give the same bytes.
func (r Report) Encode() []byte {
	data, _ := json.Marshal(reportFile{reportFormat, reportVersion, r}) // no field can fail
	return append(data, '\n')
}

// DecodeReport is the inverse of Encode.
func DecodeReport(data []byte) (Report, error) {
	var f reportFile
	switch err := json.Unmarshal(data, &f); {
	case err != nil || f.Format != reportFormat:
		return Report{}, errors.New("it is not a complete report of klamm migrate; copy it again")
	case f.Version != reportVersion:
		return Report{}, fmt.Errorf("it has version %d; use the same release of klamm on all nodes", f.Version)
	}
	return f.Report, nil
}

// remarks has sentences, and for each the things that it is about.
type remarks map[string][]string

func (r remarks) add(sentence string, format string, args ...any) {
	r[sentence] = append(r[sentence], fmt.Sprintf(format, args...))
}

// namedMax limits the things that one sentence names.
const namedMax = 20

func (r remarks) lines() (out []string) {
	for _, sentence := range slices.Sorted(maps.Keys(r)) {
		names := slices.Compact(slices.Sorted(slices.Values(r[sentence])))
		line := sentence + ": " + strings.Join(names[:min(len(names), namedMax)], ", ")
		if len(names) > namedMax {
			line += fmt.Sprintf(" and %d more", len(names)-namedMax)
		}
		out = append(out, line)
	}
	return out
}

// RefusedError lists the reasons why a cluster cannot be converted.
type RefusedError struct{ Reasons []string }

// Error returns a line for each reason.
func (e *RefusedError) Error() string {
	return "nothing was changed:\n  " + strings.Join(e.Reasons, "\n  ")
}

// Refuse returns a *RefusedError with one reason.
func Refuse(format string, args ...any) error {
	return &RefusedError{[]string{fmt.Sprintf(format, args...)}}
}
