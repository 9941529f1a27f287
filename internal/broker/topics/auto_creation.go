package topics

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
)

// Client identifies the client that asked for a topic.
type Client struct {
	ID        string
	Remote    string // host
	Principal string
}

// AutoCreated is a topic that was created because a client asked for its metadata.
type AutoCreated struct {
	Topic  string
	At     time.Time
	Client Client
}

const (
	// AutoCreateWait is how long a Metadata answer waits for the leaders of new topics. Kafka does not wait and answers
	// LEADER_NOT_AVAILABLE, and clients pause before they ask again. Leaders normally exist within milliseconds, so a
	// first produce succeeds without that pause.
	AutoCreateWait = 250 * time.Millisecond
	// autoCreatedKept limits the list of auto-created topics.
	autoCreatedKept = 1000
	// refusalInterval is the pause between two log lines about one topic that cannot be created. Clients ask for it
	// several times a second.
	refusalInterval = time.Minute
)

// AutoCreation creates topics that clients ask for (Kafka: AutoTopicCreationManager). As in Kafka's ZooKeeper mode, the
// broker that got the request writes to the store itself. If a deleted topic is created again, the reason is usually a
// forgotten client that still asks for it, so each creation is logged and kept with its client. AutoCreation is safe
// for concurrent use.
type AutoCreation struct {
	// OnCreated, if set, is called with each new topic and the client that asked for it.
	OnCreated func(client Client, topic string)

	Log    *slog.Logger
	topics *Manager

	mu       sync.Mutex
	inFlight map[string]bool
	created  []AutoCreated // oldest first, at most autoCreatedKept
	total    int64
	refused  map[string]*refusal // by topic, at most autoCreatedKept
}

// refusal records the log lines about a topic that cannot be created.
type refusal struct {
	logged   time.Time
	since    int // refusals since the last log line
	replicas int // that the topic would have had
}

// NewAutoCreation returns an AutoCreation that creates topics with m.
func NewAutoCreation(m *Manager) *AutoCreation {
	return &AutoCreation{Log: m.Log, topics: m, inFlight: map[string]bool{}, refused: map[string]*refusal{}}
}

// Created returns the topics that this broker created for clients, oldest first. Only the last 1,000 are kept.
func (a *AutoCreation) Created() []AutoCreated {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.created)
}

// Total returns the number of topics that this broker created for clients since it started.
func (a *AutoCreation) Total() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.total
}

// Create creates the topics. It calls done with one code for each name once their leaders are known, or after a short
// wait. The code is LEADER_NOT_AVAILABLE for topics that exist now, INVALID_TOPIC_EXCEPTION for illegal names,
// UNKNOWN_TOPIC_OR_PARTITION for topics that another request is creating, or the error of the creation.
func (a *AutoCreation) Create(ctx context.Context, client Client, names []string, charge Charge, done func(map[string]cluster.ErrorCode)) {
	codes := make(map[string]cluster.ErrorCode, len(names))
	items := a.begin(names, codes)
	a.topics.Create(ctx, items, false, charge)
	for _, c := range items {
		switch {
		case !c.Err.Failed():
			a.note(client, c.Name)
			codes[c.Name] = cluster.LeaderNotAvailable
		case c.Err.Code == cluster.TopicAlreadyExists, c.Err.Code == cluster.RequestTimedOut:
			codes[c.Name] = cluster.LeaderNotAvailable
		default:
			a.noteRefusal(client, c)
			codes[c.Name] = c.Err.Code
		}
	}
	a.end(items)
	a.topics.AwaitLeaders(Created(items), AutoCreateWait, func() { done(codes) })
}

// begin returns the topics to create. It leaves out illegal names, and topics that another request is creating.
func (a *AutoCreation) begin(names []string, codes map[string]cluster.ErrorCode) []*Creation {
	a.mu.Lock()
	defer a.mu.Unlock()
	var items []*Creation
	for _, name := range names {
		switch {
		case cluster.ValidateTopicName(name) != nil:
			codes[name] = cluster.InvalidTopicException
		case a.inFlight[name]:
			codes[name] = cluster.UnknownTopicOrPartition
		default:
			a.inFlight[name] = true
			c := &Creation{NewTopic: NewTopic{Name: name, Partitions: -1, ReplicationFactor: -1,
				Essential: cluster.IsInternalTopic(name)}}
			c.inherits, c.origin.AutoCreated = !c.Essential, !c.Essential && a.topics.Recovery.Merges()
			items = append(items, c)
		}
	}
	return items
}

func (a *AutoCreation) end(items []*Creation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range items {
		delete(a.inFlight, c.Name)
	}
}

func (a *AutoCreation) note(client Client, topic string) {
	if a.OnCreated != nil {
		a.OnCreated(client, topic)
	}
	a.Log.Info("topic auto-created", "topic", topic, "client", client.ID, "remote", client.Remote, "principal", client.Principal)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.total++
	if len(a.created) == autoCreatedKept {
		a.created = slices.Delete(a.created, 0, 1)
	}
	a.created = append(a.created, AutoCreated{Topic: topic, At: time.Now(), Client: client})
}

// noteRefusal logs that a topic could not be created for a client, once per topic and refusalInterval.
func (a *AutoCreation) noteRefusal(client Client, c *Creation) {
	topic, e, replicas := c.Name, c.Err, int(c.ReplicationFactor)
	silent, due := a.refusalDue(topic, replicas, time.Now())
	if !due {
		return
	}
	attrs := []any{"topic", topic, "client", client.ID, "remote", client.Remote, "err", e.Code.String() + ": " + e.Message}
	if silent > 0 {
		attrs = append(attrs, "refused_before", silent)
	}
	if lack, ok := a.lackOfBrokers(topic, replicas); ok {
		a.Log.Warn("could not create an internal topic: start more brokers, or set a lower replication factor",
			append(attrs, "key", lack.Setting, "value", lack.Replicas, "live_brokers", lack.Brokers)...)
		return
	}
	a.Log.Info("topic could not be auto-created", attrs...)
}

// LackOfBrokers is an internal topic that needs more brokers than are live.
type LackOfBrokers struct {
	Topic             string
	Setting           string // of its replication factor
	Replicas, Brokers int
}

// lackOfBrokers reports whether the topic of a coordinator needs more brokers than are live.
func (a *AutoCreation) lackOfBrokers(topic string, replicas int) (LackOfBrokers, bool) {
	lack := LackOfBrokers{Topic: topic, Setting: internalTopics[topic].factorKey, Replicas: replicas,
		Brokers: len(a.topics.Cache.Image().Brokers())}
	return lack, cluster.IsInternalTopic(topic) && lack.Replicas > lack.Brokers
}

// LacksOfBrokers returns the internal topics that clients have needed, and for which there are still too few brokers.
func (a *AutoCreation) LacksOfBrokers() (out []LackOfBrokers) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, topic := range slices.Sorted(maps.Keys(internalTopics)) {
		_, exists := a.topics.Cache.Image().Partition(cluster.TopicPartition{Topic: topic})
		if last := a.refused[topic]; last != nil && !exists {
			if lack, ok := a.lackOfBrokers(topic, last.replicas); ok {
				out = append(out, lack)
			}
		}
	}
	return out
}

// refusalDue reports whether a refusal should be logged, and how many refusals since the last log line were not.
func (a *AutoCreation) refusalDue(topic string, replicas int, now time.Time) (silent int, due bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	last := a.refused[topic]
	if last != nil && now.Sub(last.logged) < refusalInterval {
		last.since, last.replicas = last.since+1, replicas
		return 0, false
	}
	if last != nil {
		silent = last.since
	} else if len(a.refused) >= autoCreatedKept {
		clear(a.refused) // this only logs some of the next refusals earlier
	}
	a.refused[topic] = &refusal{logged: now, replicas: replicas}
	return silent, true
}
