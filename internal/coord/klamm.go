package coord

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"klamm/internal/protocol/cluster"
)

// The nodes of klamm's own. They are all below one root, which Kafka's brokers and tools do not read:
//
//	/klamm/brokers/N               exists if a broker with id N has run klamm (see OwnPaths); names of the last
//	                               starts of its log dirs (KlammBroker):
//	                               {"version":1,"log_dirs":[s],"supports":i,"forgotten":b,"shared":{s:s}}
//	/klamm/leftovers/N/<topic id>  replicas that broker N must remove, of a topic whose deletion ended without it:
//	                               {"version":1,"topic":s,"topic_id":"<22-char base64url>","partitions":[i],"timestamp":"ms"}
//	/klamm/config/topics/T         settings of a topic that only klamm knows, see TopicSettings
//	/klamm/trash/<topic id>        a deleted topic that can be restored, see TrashedTopic; below it the reports of
//	                               brokers, the offsets of groups and the markers of transactions
//	/klamm/reserved/T              a name that waits for a restore, see Reservation
//	/klamm/retired/N               see RetiredPath
//	/klamm/watched/N               see WatchedPath
//	/klamm/secret                  see SecretPath
//	/klamm/store_id                see StoreIDPath
//	/klamm/version                 see ClusterVersionPath
//
// A broker creates its node below /klamm/brokers before it registers. The controller writes the leftovers under its
// epoch, and the broker deletes them when it has removed the replicas.
const (
	KlammPath        = "/klamm"
	KlammBrokersPath = KlammPath + "/brokers"
	LeftoversPath    = KlammPath + "/leftovers"
	// OwnTopicConfigsPath is the parent of the settings that only klamm knows. Every change of such a setting also
	// writes this node, so its data version shows whether any of them has changed.
	OwnTopicConfigsPath = ownConfigPath + "/topics"
	ownConfigPath       = KlammPath + "/config"
)

// SecretPath contains random bytes in base64 that all klamm brokers of a cluster share. The first broker that needs
// them creates it.
const SecretPath = KlammPath + "/secret"

const secretBytes = 32

// SharedSecret returns the bytes in SecretPath. If the node does not exist, it creates it with the bytes last, or with
// random ones if last is nil.
func SharedSecret(ctx context.Context, s Store, last []byte) ([]byte, error) {
	for {
		node, err := s.Get(ctx, SecretPath)
		if err == nil {
			secret, err := base64.StdEncoding.DecodeString(string(node.Data))
			if err != nil || len(secret) < secretBytes {
				return nil, fmt.Errorf("%s does not contain %d bytes in base64; delete the node, and the next broker that starts creates it again", SecretPath, secretBytes)
			}
			return secret, nil
		}
		if !errors.Is(err, ErrNoNode) {
			return nil, fmt.Errorf("read %s: %w", SecretPath, err)
		}
		secret := last
		if secret == nil {
			secret = make([]byte, secretBytes)
			_, _ = rand.Read(secret) // never fails
		}
		_, err = s.Multi(ctx, Create(SecretPath, []byte(base64.StdEncoding.EncodeToString(secret))))
		if err != nil && !errors.Is(err, ErrNodeExists) && !errors.Is(err, ErrUnknownOutcome) {
			return nil, fmt.Errorf("create %s: %w", SecretPath, err)
		}
	}
}

// OwnPaths returns klamm's own nodes that every broker creates at its start if they are missing, parents first.
func OwnPaths() []string {
	return []string{KlammPath, KlammBrokersPath, LeftoversPath, ownConfigPath, OwnTopicConfigsPath, TrashPath}
}

// KlammBrokerPath returns the path of the node that exists if a broker has run klamm.
func KlammBrokerPath(id cluster.BrokerID) string {
	return KlammBrokersPath + "/" + strconv.Itoa(int(id))
}

// LeftoversOfPath returns the path of the parent of one broker's leftovers.
func LeftoversOfPath(id cluster.BrokerID) string { return LeftoversPath + "/" + strconv.Itoa(int(id)) }

// LeftoverPath returns the path of a broker's leftover of one topic.
func LeftoverPath(id cluster.BrokerID, topic cluster.TopicID) string {
	return LeftoversOfPath(id) + "/" + topic.String()
}

// KlammVersion is the version of the agreements between klamm brokers in this release. A release that adds
// a format or a request which older ones would misread raises it, and waits until the cluster has that version.
const KlammVersion = VersionSafeDefaults

// KlammRegistration is the part that a klamm broker adds to its registration. Kafka ignores it.
type KlammRegistration struct {
	// Version is the KlammVersion of the broker's release.
	Version int32
	// Web is the host:port of the web address. It is empty if there is none.
	Web string
	// Registry is set if the broker has schema.registry.listen.
	Registry bool
}

// Proves reports whether the broker's connections to other brokers begin with a proof that it can read this store. Then
// other connections are not from this broker. Kafka's brokers send no proof.
func (n *BrokerNode) Proves() bool { return n.Klamm != nil }

// Leftover lists the replicas that a broker must remove, of a topic whose deletion ended without it. TopicID identifies
// the topic.
type Leftover struct {
	Topic       string
	TopicID     cluster.TopicID
	Partitions  []int32
	TimestampMs int64 // end of the deletion
}

// Unassigned returns the leftover without the partitions that are assigned to the broker.
func (l Leftover) Unassigned(id cluster.BrokerID, assignments map[int32]cluster.ReplicaAssignment) Leftover {
	l.Partitions = slices.DeleteFunc(slices.Clone(l.Partitions), func(p int32) bool {
		return slices.Contains(assignments[p].Replicas, id)
	})
	return l
}

// EncodeLeftover returns the data of a leftover.
func EncodeLeftover(l Leftover) []byte {
	b := appendString([]byte(`{"version":1,"topic":`), l.Topic)
	b = appendString(append(b, `,"topic_id":`...), l.TopicID.String())
	b = appendInts(append(b, `,"partitions":`...), l.Partitions)
	b = appendString(append(b, `,"timestamp":`...), strconv.FormatInt(l.TimestampMs, 10))
	return append(b, '}')
}

// DecodeLeftover decodes a leftover. The partitions are in ascending order.
func DecodeLeftover(data []byte) (Leftover, error) {
	var j struct {
		Version    int32    `json:"version"`
		Topic      string   `json:"topic"`
		TopicID    string   `json:"topic_id"`
		Partitions []int32  `json:"partitions"`
		Timestamp  looseInt `json:"timestamp"`
	}
	if err := decodeJSON("leftover", data, &j); err != nil {
		return Leftover{}, err
	}
	id, err := cluster.ParseTopicID(j.TopicID)
	if err != nil || j.Topic == "" || id.IsZero() {
		return Leftover{}, fmt.Errorf("decode leftover: want topic and topic_id in %q", data)
	}
	slices.Sort(j.Partitions)
	return Leftover{Topic: j.Topic, TopicID: id, Partitions: j.Partitions, TimestampMs: int64(j.Timestamp)}, nil
}

// ReadLeftovers returns the replicas that a broker must remove, one entry for each topic. It skips records that cannot
// be decoded.
func ReadLeftovers(ctx context.Context, s Store, id cluster.BrokerID) ([]Leftover, error) {
	names, err := List(ctx, s, LeftoversOfPath(id))
	if err != nil {
		return nil, fmt.Errorf("list the leftovers of broker %d: %w", id, err)
	}
	var reads Reads
	found := make([]*Found[Leftover], len(names))
	for i, name := range names {
		found[i] = Read(&reads, LeftoversOfPath(id)+"/"+name, DecodeLeftover)
	}
	if err := reads.Do(ctx, s); err != nil {
		return nil, fmt.Errorf("read the leftovers of broker %d: %w", id, err)
	}
	var out []Leftover
	for _, l := range found {
		if l.Err == nil {
			out = append(out, l.Value)
		}
	}
	return out, nil
}
