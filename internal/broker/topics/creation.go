package topics

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// NewTopic is a topic as a client asks for it (Kafka: NewTopic).
type NewTopic struct {
	Name              string
	Partitions        int32 // -1 for num.partitions
	ReplicationFactor int16 // -1 for default.replication.factor, or for the setting of a topic that brokers keep
	// Assignment has the replicas of each partition if the client chose them; Partitions and ReplicationFactor are then
	// -1.
	Assignment map[int32][]cluster.BrokerID
	Settings   []Setting
	// Essential marks a topic that the brokers need. It is created even above klamm.partitions.max.
	Essential bool
	// FromBackup marks a topic that the backup restores. The rules for topics do not apply to it.
	FromBackup bool
}

// Setting is a setting as a client wrote it.
type Setting struct {
	Name  string
	Value *string // nil is an error
}

// Creation is one topic to create, and the outcome.
type Creation struct {
	NewTopic
	// Rights are those of the client. Only a restoration needs them.
	Rights Rights
	Author config.Author // of Settings
	// ForMerge marks the restoration that a merge makes itself. The rights were checked when the merge began.
	ForMerge bool

	Err      cluster.APIError
	ID       cluster.TopicID
	Replicas map[int32][]cluster.BrokerID // of each partition
	Own      map[string]string            // the topic's own settings
	Note     string                       // names the partitions that a restoration returns incomplete

	origin   coord.TopicSettings // AutoCreated and DefaultPartitions
	inherits bool                // see inheritPartitions
	marked   bool                // Err reports that the name is marked for deletion
	// awaitsGroups is set if Err reports that members of groups have yet to give up the topic that is replaced.
	awaitsGroups bool
	charged      bool // an earlier attempt has called chargeAssignment
	decided      bool // Err is final, see CreateRequest
}

// Create validates the topics in Kafka's order and writes those that pass. Items that already have an error are
// skipped. Afterwards each item without an error exists in the store, or could be created if validateOnly is set.
func (m *Manager) Create(ctx context.Context, items []*Creation, validateOnly bool, charge Charge) {
	names := make([]string, 0, len(items))
	for _, c := range items {
		if !c.Err.Failed() {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	found, err := Read(ctx, m.Store, names)
	var existing map[string][]string
	if err == nil {
		existing, err = m.collisionCandidates(ctx, names)
	}
	if err == nil {
		err = m.inheritPartitions(ctx, items, found)
	}
	if err != nil {
		m.Log.Error("cannot create topics: the metadata store did not return the existing ones", "err", err)
		for _, c := range items {
			if !c.Err.Failed() {
				c.Err = coord.APIError(err)
			}
		}
		return
	}
	room := admission{manager: m, charge: charge, validateOnly: validateOnly}
	image := m.Cache.Image()
	v := creationValidator{manager: m, members: m.newMembers(ctx, racksOf(image.Brokers())), room: &room, image: image,
		found: found, existing: existing, validateOnly: validateOnly, trash: m.trashOnce(ctx, items)}
	var groups []*coord.AtomicGroup
	var writing []*Creation
	gate := coord.VersionGate{Store: m.Store}
	for _, c := range items {
		if c.Err.Failed() {
			continue
		}
		var ops []coord.Op
		if wanted, ok := c.restores(); ok {
			ops = m.restore(ctx, &v, c, wanted)
		} else if c.Err = v.validate(ctx, c); !c.Err.Failed() {
			c.Err = found[c.Name].checkReservation(c.Name, cluster.TopicID{})
			for key := range c.Own {
				if !c.Err.Failed() {
					c.Err = RequireSetting(ctx, &gate, key)
				}
			}
			if !c.Err.Failed() {
				edit := config.Edit{Author: c.Author, Changes: asChanges(c.Settings)}
				c.Own = m.Config.Broker().Declare(c.Name, nil, c.Own, edit)
				c.Err = RequireValidation(ctx, &gate, c.Name, c.Author, nil, c.Own)
			}
		}
		if !c.Err.Failed() {
			c.Err = room.admit(len(c.Replicas), c.priority())
		}
		if c.Err.Failed() {
			c.ID, c.Replicas = cluster.TopicID{}, nil
		}
		if c.Err.Failed() || validateOnly {
			continue
		}
		if v.existing != nil {
			key := collisionKey(c.Name)
			v.existing[key] = append(v.existing[key], c.Name)
		}
		if ops == nil {
			if m.topicIDs() {
				c.ID = cluster.NewTopicID()
			}
			ops = c.writes(found[c.Name])
		}
		groups = append(groups, &coord.AtomicGroup{Ops: ops})
		writing = append(writing, c)
	}
	coord.WriteGroups(ctx, m.Store, groups)
	m.settleCreations(ctx, writing, groups)
}

// CreateNew is Create for a request that cannot restore a topic.
func (m *Manager) CreateNew(ctx context.Context, items []*Creation, charge Charge) {
	for _, c := range items {
		if _, restores := c.restores(); restores && !c.Err.Failed() {
			c.Err = cluster.Errorf(cluster.InvalidConfig, "Only CreateTopics takes %s. Use klamm trash restore.", restoreKey)
		}
	}
	m.Create(ctx, items, false, charge)
}

// RequireSetting returns an error if a running broker of Kafka would ignore or refuse a setting. It could then skip a
// dead letter, for example.
func RequireSetting(ctx context.Context, gate *coord.VersionGate, key string) cluster.APIError {
	if config.IsTopicKeyOfKafka4(key) || key == config.DeadLetterTopicKey || key == config.BucketCopyKey ||
		strings.HasPrefix(key, "streams.") {
		return gate.Require(ctx, coord.MinVersion, key)
	}
	return cluster.APIError{}
}

// writes returns the writes of the topic's nodes. Its config comes first and is written even when empty, so a reader
// that finds the topic finds its config. Kafka writes the two apart. Here they are one transaction, so a creation that
// lost a race leaves no config behind.
func (c *Creation) writes(old *Stored) []coord.Op {
	assignments := make(map[int32]cluster.ReplicaAssignment, len(c.Replicas))
	for p, replicas := range c.Replicas {
		assignments[p] = cluster.ReplicaAssignment{Replicas: replicas}
	}
	return c.writesWith(assignments, old)
}

func (c *Creation) writesWith(assignments map[int32]cluster.ReplicaAssignment, old *Stored) []coord.Op {
	kafkas, own := config.SplitTopic(c.Own)
	data := coord.EncodeConfig(kafkas)
	path := coord.ConfigEntityPath(coord.TopicConfigs, c.Name)
	settings := coord.Create(path, data)
	if old.config.WasRead() { // an earlier topic of this name left it
		settings = coord.Set(path, data, coord.AnyVersion)
	}
	ownSettings := coord.TopicSettings{TopicID: c.ID, Config: own}
	if !c.ID.IsZero() {
		ownSettings.AutoCreated, ownSettings.DefaultPartitions = c.origin.AutoCreated, c.origin.DefaultPartitions
	}
	topic := coord.Topic{ID: c.ID, Partitions: assignments}
	ops := []coord.Op{settings, coord.Create(coord.TopicPath(c.Name), coord.EncodeTopic(topic))}
	return append(ops, settingsWrites(c.Name, ownSettings, old.own)...)
}

// topicIDs reports whether new topics get ids (inter.broker.protocol.version 2.8-IV0; Kafka: KafkaConfig.usesTopicId).
func (m *Manager) topicIDs() bool {
	return m.Config.Broker().InterBrokerProtocol.TopicIDs()
}

// settleCreations turns the outcomes of the writes into answers. If the answer to a write was lost, it reads the topic
// and compares the id, or the assignment if topics have no ids.
func (m *Manager) settleCreations(ctx context.Context, items []*Creation, groups []*coord.AtomicGroup) {
	var unknown []string
	for i, c := range items {
		err := groups[i].Err
		m.releaseAfterWrite(c.Name, len(c.Replicas), len(c.Replicas), c.priority(), err)
		if err == nil {
			continue
		}
		if e, failed := c.restoreFailed(err); failed {
			c.Err, c.ID = e, cluster.TopicID{}
			continue
		}
		switch {
		case errors.Is(err, coord.ErrNodeExists):
			c.Err, c.ID = topicExists(c.Name), cluster.TopicID{}
		case errors.Is(err, coord.ErrUnknownOutcome):
			unknown = append(unknown, c.Name)
			c.Err = coord.APIError(err)
		default:
			m.Log.Error("cannot write a new topic to the metadata store", "topic", c.Name, "err", err)
			c.Err, c.ID = coord.APIError(err), cluster.TopicID{}
		}
	}
	if len(unknown) == 0 {
		return
	}
	found, err := Read(ctx, m.Store, unknown)
	if err != nil {
		m.Log.Error("cannot read from the metadata store whether topics were created", "topics", unknown, "err", err)
		return
	}
	for _, c := range items {
		if t := found[c.Name]; t != nil && t.Exists {
			if c.Err = (cluster.APIError{}); t.Topic.ID != c.ID || c.ID.IsZero() && !c.wrote(t.Topic) {
				c.Err, c.ID = topicExists(c.Name), cluster.TopicID{}
			}
		}
	}
}

// wrote reports whether a topic without an id has the assignment that this creation writes.
func (c *Creation) wrote(t coord.Topic) bool {
	return maps.EqualFunc(t.Partitions, c.Replicas, func(a cluster.ReplicaAssignment, replicas []cluster.BrokerID) bool {
		return slices.Equal(a.Replicas, replicas)
	})
}

func topicExists(name string) cluster.APIError {
	return cluster.Errorf(cluster.TopicAlreadyExists, "Topic '%s' already exists.", name)
}

// A creation waits, within its own timeout, for a deletion of the same name to end. Kafka refuses it until then, and
// clients that delete a topic and create it again must guess the time. A deletion that is not blocked ends within
// milliseconds after the answer to DeleteTopics, or once the session of a dead broker is over. If the deletion is
// blocked, the creation is refused after DeletionGrace.
const (
	DeletionGrace    = 2 * time.Second
	DeletionPoll     = 5 * time.Millisecond // pause between two reads of a marker
	DeletionSlowPoll = 100 * time.Millisecond
)

// CreateRequest is a request to create topics, which may take several attempts.
type CreateRequest struct {
	Items        []*Creation
	ValidateOnly bool
	Charge       Charge
	Timeout      time.Duration // after Began; 0 allows one attempt
	Began        time.Time
}

// TryCreate creates the topics of a request. Topics whose name is marked for deletion stay open if the deletion may end
// soon, and so do restorations that wait for groups. TryCreate returns the pause before the next call, or 0 if the
// request is done.
func (m *Manager) TryCreate(ctx context.Context, r *CreateRequest) (pause time.Duration) {
	open := slices.DeleteFunc(slices.Clone(r.Items), func(c *Creation) bool { return c.decided })
	m.Create(ctx, open, r.ValidateOnly, r.Charge)
	waited, pause := time.Since(r.Began), DeletionPoll
	hasTime := ctx.Err() == nil && waited < r.Timeout
	again := hasTime && !r.ValidateOnly
	if again && waited >= DeletionGrace {
		again, pause = m.deletionsGoOn(ctx, open), DeletionSlowPoll
	}
	if slices.ContainsFunc(open, func(c *Creation) bool { return c.awaitsGroups }) {
		pause = revocationPoll
	}
	done := true
	for _, c := range open {
		c.decided = !(again && c.marked || hasTime && c.awaitsGroups)
		if !c.decided {
			c.Err, c.marked, c.awaitsGroups, done = cluster.APIError{}, false, false, false
		}
	}
	if done {
		return 0
	}
	return pause
}

// deletionsGoOn reports whether one of the deletions that the creations wait for is not blocked, or has just ended.
func (m *Manager) deletionsGoOn(ctx context.Context, items []*Creation) bool {
	return slices.ContainsFunc(items, func(c *Creation) bool {
		return c.marked && !m.Controller.DeletionBlocked(ctx, c.Name)
	})
}
