package topics

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/config/topicrule"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
)

// Addition is one topic that needs more partitions, and the outcome.
type Addition struct {
	Topic string
	Count int // total number of partitions afterwards
	// Assignment has the replicas of each new partition if the client chose them. If it is nil, klamm chooses.
	Assignment [][]cluster.BrokerID

	Err   cluster.APIError
	id    cluster.TopicID
	total int
	added int
}

// QueuedForDeletion is the error for new partitions of a topic that is being deleted.
var QueuedForDeletion = cluster.APIError{Code: cluster.InvalidTopicException, Message: "The topic is queued for deletion."}

// AddPartitions validates the additions in Kafka's order and writes the longer assignments. Each write requires that
// the topic's node is unchanged since it was read; Kafka overwrites the result of a concurrent reassignment or
// addition. Items that already have an error are skipped (Kafka: ZkAdminManager.createPartitions).
func (m *Manager) AddPartitions(ctx context.Context, items []*Addition, validateOnly bool, charge Charge) {
	pending := slices.DeleteFunc(slices.Clone(items), func(p *Addition) bool { return p.Err.Failed() })
	if len(pending) == 0 {
		return
	}
	live, err := readBrokers(ctx, m.Store)
	if err != nil {
		m.failAdditions(pending, "could not read brokers before adding partitions", err)
		return
	}
	room := admission{manager: m, charge: charge, validateOnly: validateOnly}
	brokers := m.newMembers(ctx, live)
	for try := 0; len(pending) > 0; try++ {
		left := maxPartitionsPerRequest
		names := make([]string, 0, len(pending))
		for _, p := range pending {
			names = append(names, p.Topic)
		}
		found, err := Read(ctx, m.Store, names)
		if err != nil {
			m.failAdditions(pending, "could not read topics before adding partitions", err)
			return
		}
		var ops []coord.Op
		var writing []*Addition
		for _, p := range pending {
			if p.Err = chargeAssignment(ctx, p.Count); p.Err.Failed() {
				continue
			}
			topic, e := m.extend(p, found[p.Topic], brokers, left, &room)
			if p.Err = e; e.Failed() {
				continue
			}
			p.added = p.total - len(found[p.Topic].Topic.Partitions)
			left -= p.added
			if p.Err = room.admit(p.added, ordinary); p.Err.Failed() || validateOnly {
				continue
			}
			ops = append(ops, coord.Set(coord.TopicPath(p.Topic), coord.EncodeTopic(topic), found[p.Topic].stat.Version))
			writing = append(writing, p)
		}
		pending = m.writeAdditions(ctx, writing, ops, try)
		room.charge = nil // the first attempt was charged
	}
}

// writeAdditions writes the assignments. It returns the items whose topic another writer changed, to be checked again
// with the new assignment.
func (m *Manager) writeAdditions(ctx context.Context, items []*Addition, ops []coord.Op, try int) (again []*Addition) {
	if len(ops) == 0 {
		return nil
	}
	results, err := m.Store.Batch(ctx, nil, ops)
	if err != nil {
		for _, p := range items {
			m.releaseAfterWrite(p.Topic, p.added, p.total, ordinary, err)
		}
		m.failAdditions(items, "cannot write new partitions to the metadata store", err)
		return nil
	}
	for i, p := range items {
		m.releaseAfterWrite(p.Topic, p.added, p.total, ordinary, results[i].Err)
		switch err := results[i].Err; {
		case err == nil:
		case coord.IsConflict(err) && try < coord.ConflictTriesMax:
			again = append(again, p)
		default:
			m.Log.Error("cannot write new partitions to the metadata store", "topic", p.Topic, "err", err)
			p.Err = coord.APIError(err)
		}
	}
	return again
}

func (m *Manager) failAdditions(items []*Addition, message string, err error) {
	m.Log.Error(message, "err", err)
	for _, p := range items {
		if !p.Err.Failed() {
			p.Err = coord.APIError(err)
		}
	}
}

// extend checks an addition in Kafka's order and returns the topic with the new partitions. most is the highest number
// of partitions that may be added.
func (m *Manager) extend(p *Addition, t *Stored, brokers *members, most int, room *admission) (coord.Topic, cluster.APIError) {
	switch {
	case t == nil || !t.Exists || len(t.Topic.Partitions) == 0:
		return coord.Topic{}, cluster.Errorf(cluster.UnknownTopicOrPartition, "The topic '%s' does not exist.", p.Topic)
	case t.Marked:
		return coord.Topic{}, QueuedForDeletion
	case t.reservation.Value.Needs(t.Topic.ID): // each attempt of the merge must append to the same partitions
		return coord.Topic{}, beingMerged(cluster.PolicyViolation, p.Topic)
	}
	for _, assignment := range t.Topic.Partitions {
		if assignment.BeingReassigned() {
			return coord.Topic{}, cluster.Errorf(cluster.ReassignmentInProgress, "A partition reassignment is in progress for the topic '%s'.", p.Topic)
		}
	}
	old := len(t.Topic.Partitions)
	switch {
	case p.Count < old:
		return coord.Topic{}, cluster.Errorf(cluster.InvalidPartitions, "Topic currently has %d partitions, which is higher than the requested %d.", old, p.Count)
	case p.Count == old:
		return coord.Topic{}, cluster.Errorf(cluster.InvalidPartitions, "Topic already has %d partitions.", old)
	case p.Count-old > most:
		return coord.Topic{}, tooManyInRequest
	}
	if e := internaltopic.Check(p.Topic, internaltopic.Growth{}, m.HasRegistry); e.Failed() {
		return coord.Topic{}, e
	}
	if e := m.Config.TopicRules().Of(p.Topic, topicrule.PartitionsMax).Check(p.Topic, int64(p.Count)); e.Failed() {
		return coord.Topic{}, e
	}
	if e := room.precheck(p.Count-old, ordinary); e.Failed() {
		return coord.Topic{}, e
	}
	first, ok := t.Topic.Partitions[0]
	if !ok { // Kafka: AdminOperationException
		return coord.Topic{}, cluster.APIError{Code: cluster.UnknownServerError}
	}
	lists, e := newPartitions(p, first.Replicas, old, brokers)
	if e.Failed() {
		return coord.Topic{}, e
	}
	out := coord.Topic{ID: t.Topic.ID, Partitions: maps.Clone(t.Topic.Partitions)}
	for i, replicas := range lists {
		out.Partitions[int32(old+i)] = cluster.ReplicaAssignment{Replicas: replicas}
	}
	p.id, p.total = t.Topic.ID, len(out.Partitions)
	return out, cluster.APIError{}
}

// newPartitions returns the replicas of the new partitions: the client's choice, or an assignment that continues the
// pattern of partition 0, whose replicas are first.
func newPartitions(p *Addition, first []cluster.BrokerID, old int, brokers *members) ([][]cluster.BrokerID, cluster.APIError) {
	increment := p.Count - old
	if p.Assignment != nil {
		return p.Assignment, checkNewPartitions(p.Assignment, increment, old, len(first), brokers)
	}
	start := max(0, slices.IndexFunc(brokers.live, func(b cluster.BrokerRack) bool { return len(first) > 0 && b.ID >= first[0] }))
	return brokers.assign(increment, len(first), cluster.AssignmentStart{Index: start, Partition: old})
}

// checkNewPartitions validates an assignment that the client chose (Kafka: createPartitions,
// validateReplicaAssignment). Kafka checks again later that all brokers are available; the first rule here implies it.
func checkNewPartitions(lists [][]cluster.BrokerID, increment, old, replicationFactor int, brokers *members) cluster.APIError {
	unknown, e := brokers.unknown(lists)
	if e.Failed() {
		return e
	}
	if len(unknown) > 0 {
		return cluster.Errorf(cluster.InvalidReplicaAssignment, "Unknown broker(s) in replica assignment: %s.", joinIDs(unknown))
	}
	if len(lists) != increment {
		return cluster.Errorf(cluster.InvalidReplicaAssignment, "Increasing the number of partitions by %d but %d assignments provided.", increment, len(lists))
	}
	for i, replicas := range lists {
		switch {
		case len(replicas) == 0:
			return cluster.Errorf(cluster.InvalidReplicaAssignment, "Cannot have replication factor of 0 for partition id %d.", old+i)
		case hasDuplicates(replicas):
			return cluster.Errorf(cluster.InvalidReplicaAssignment, "Duplicate brokers not allowed in replica assignment: %s for partition id %d.",
				joinIDs(replicas), old+i)
		}
	}
	var partitions, factors []string
	for i, replicas := range lists {
		if len(replicas) != replicationFactor {
			partitions = append(partitions, strconv.Itoa(old+i))
			factors = append(factors, strconv.Itoa(len(replicas)))
		}
	}
	if partitions != nil {
		return cluster.Errorf(cluster.InvalidReplicaAssignment, "Inconsistent replication factor between partitions, partition 0 has %d "+
			"while partitions [%s] have replication factors [%s], respectively.",
			replicationFactor, strings.Join(partitions, ", "), strings.Join(factors, ", "))
	}
	return cluster.APIError{}
}

// readBrokers returns the registered brokers with their racks, sorted by id.
func readBrokers(ctx context.Context, store coord.Store) ([]cluster.BrokerRack, error) {
	brokers, err := coord.ReadBrokers(ctx, store)
	if err != nil {
		return nil, err
	}
	out := make([]cluster.BrokerRack, 0, len(brokers))
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		switch b := brokers[id]; {
		case b.Malformed:
			return nil, b.Err
		case b.Err == nil:
			out = append(out, cluster.BrokerRack{ID: id, Rack: b.Value.Rack})
		}
	}
	return out, nil
}
