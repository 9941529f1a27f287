package web

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/finding"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/security/acl"
)

// findingsTimeout limits the time to ask the controller and the store. If they are busy, their findings come later.
const findingsTimeout = time.Second

// Examiner collects the state from which finding.State derives the findings of `klamm doctor`. It does so within the
// broker, because a scrape must be cheap and has no login.
type Examiner struct {
	Resources  *Resources
	Status     func() klammapi.BrokerStatus // of this broker: its disks and its throttle
	TrashRules func() klammapi.TrashRules
	Groups     func(seesGroup, seesTopic func(string) bool) []klammapi.Group // that are coordinated here
	Held       func(sees func(topic string) bool) klammapi.HeldTopics
	Notes      LogNotes
}

// scope selects the parts of the state that are examined.
type scope struct {
	whole       bool // also partitions and deletions
	local       bool // without asking another broker
	throttle    bool
	files       bool // also findings with paths of this machine
	topic, held func(topic string) bool
	group       func(string) bool
}

// Findings returns the findings that this broker reports in its metrics. Each finding is reported by one broker: the
// controller reports partitions, deletions and throttles, a coordinator its groups, and every broker its own disks.
func (x *Examiner) Findings() []finding.Finding {
	s, all := x.Resources, func(string) bool { return true }
	image, controls := s.Topics.Image(), s.Controller.IsActive()
	held := func(topic string) bool { return reporterOf(image, topic) == s.Broker }
	return x.examine(context.Background(), scope{whole: controls, local: true, throttle: controls, files: true, topic: all, held: held, group: all})
}

// reporterOf returns the broker that reports a held topic. Several brokers hold it, but the controller may not be among
// them.
func reporterOf(image *metadata.Image, topic string) cluster.BrokerID {
	if p, ok := image.Partition(cluster.TopicPartition{Topic: topic}); ok && p.Leader != cluster.NoBroker {
		return p.Leader
	}
	return image.Controller()
}

// findings answers for the partitions and deletions of the whole cluster, and for the rest as far as this broker knows.
func (s *Server) findings(r *http.Request) (any, error) {
	topics, seesCluster := s.access.topicsFor(r), s.access.mayDescribe(r, acl.Cluster, acl.ClusterName)
	found := s.o.Examiner.examine(r.Context(), scope{whole: true, throttle: seesCluster, files: seesCluster,
		topic: topics, held: topics, group: func(name string) bool { return s.access.mayDescribe(r, acl.Group, name) }})
	return append([]finding.Finding{}, found...), nil
}

func (x *Examiner) examine(ctx context.Context, in scope) []finding.Finding {
	s := x.Resources
	image, status := s.Topics.Image(), x.Status()
	own := klammapi.Broker{ID: int32(s.Broker), Address: "here", Controller: image.Controller() != cluster.NoBroker}
	own.SetStatus(status)
	state := finding.State{Brokers: []klammapi.Broker{own}, Rules: x.TrashRules(), Groups: x.Groups(in.group, in.topic), Held: x.Held(in.held)}
	if in.files {
		state.Noted = []klammapi.NotedLogs{x.Notes.Report(in.topic)}
	}
	if in.whole {
		for _, b := range image.Brokers() {
			if b.ID != s.Broker {
				state.Brokers = append(state.Brokers, klammapi.Broker{ID: int32(b.ID), Address: "there", Bytes: -1, Free: -1})
			}
		}
		state.Partitions = s.counts(in.topic)
	}
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	if in.whole {
		state.Deletions, _ = s.Deletions(ctx, in.local, in.topic)
	}
	if in.whole && !in.local && state.Partitions.Leaderless > 0 {
		state.Recoveries, _ = s.recoveries(ctx, in.topic) // other brokers than the controller leave them out
	}
	if in.throttle && s.Controller.IsActive() {
		state.LeftThrottle = s.leftThrottle(ctx, slices.Clone(state.Brokers))
	}
	if finding.TrashThreatened(state.Rules, own) { // only then, because it reads the store
		state.Trash, _ = s.Trash(ctx, in.topic)
	}
	if in.whole {
		addAbsent(&state)
	}
	return state.Findings()
}

// leftThrottle returns the lowest throttle of the brokers if no partition is being moved, or 0. It needs the active
// controller. It fills in the throttles of other brokers from their settings in the store.
func (s *Resources) leftThrottle(ctx context.Context, brokers []klammapi.Broker) klammapi.Bytes {
	var reads coord.Reads
	settings := make([]*coord.Found[map[string]string], len(brokers))
	for i, b := range brokers {
		if b.ID != int32(s.Broker) {
			settings[i] = reads.Config(coord.BrokerConfigs, strconv.Itoa(int(b.ID)))
		}
	}
	if reads.Do(ctx, s.Store) != nil {
		return 0
	}
	for i, found := range settings {
		if found != nil && found.Err == nil {
			brokers[i].Throttle = klammapi.ThrottleIn(found.Value)
		}
	}
	if rate := klammapi.ThrottleOf(brokers); rate > 0 && s.nothingMoves(ctx) {
		return rate
	}
	return 0
}

// nothingMoves reports whether the controller confirms that no partition is being moved.
func (s *Resources) nothingMoves(ctx context.Context) bool {
	replied := make(chan controller.Reply, 1)
	s.Controller.Ask(controller.ListPartitionReassignments{All: true}, func(r controller.Reply) { replied <- r })
	select {
	case r := <-replied:
		moves, ok := r.(controller.ListPartitionReassignmentsResult)
		return ok && moves.Err == cluster.None && len(moves.Partitions) == 0
	case <-ctx.Done():
		return false
	}
}

// addAbsent adds the brokers that have replicas but are not registered.
func addAbsent(s *finding.State) {
	known := map[int32]bool{}
	for _, b := range s.Brokers {
		known[b.ID] = true
	}
	for id := range s.Partitions.Brokers {
		if !known[id] {
			s.Brokers = append(s.Brokers, klammapi.Broker{ID: id, Address: klammapi.AwayAddress, Bytes: -1, Free: -1})
		}
	}
}
