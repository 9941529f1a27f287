package admin

import (
	"context"
	"slices"
	"strconv"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
)

// findingsTimeout limits the time to ask the controller and the store. If they are busy, their findings come later.
const findingsTimeout = time.Second

// examiner collects the state from which the findings of `klamm doctor` are derived. It does so within the broker,
// because a scrape must be cheap and has no login.
type examiner struct {
	server   *Server
	status   func(sees func(topic string) bool) klammapi.BrokerStatus // of this broker: its disks and its throttle
	standing func() klammapi.Standing
	silent   func() []cluster.BrokerID                                     // brokers that leave requests of this one unanswered; may be nil
	groups   func(seesGroup, seesTopic func(string) bool) []klammapi.Group // that are coordinated here
	held     func(sees func(topic string) bool) klammapi.HeldTopics
	clients  func() []klammapi.Client // may be nil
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
func (s *Server) Findings() []finding.Finding {
	all := func(string) bool { return true }
	image, controls := s.Topics.Image(), s.Controller.IsActive()
	held := func(topic string) bool { return reporterOf(image, topic) == s.Broker.ID }
	return s.examiner.examine(context.Background(), scope{whole: controls, local: true, throttle: controls, files: true, topic: all, held: held, group: all})
}

// silentBrokers returns the brokers that do not answer the controller or a follower on this broker.
func (s *Server) silentBrokers() []cluster.BrokerID {
	return append(s.Controller.Unreachable(), s.Replicas.SilentLeaders()...)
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
func (s *Server) findings(r *request) (any, error) {
	found := s.examiner.examine(r, scope{whole: true, throttle: r.SeesCluster, files: r.SeesCluster, topic: r.Sees, held: r.Sees, group: r.SeesGroup})
	listed := make([]listedFinding, len(found))
	for i, f := range found {
		listed[i] = listedFinding{f, f.Runbook()}
	}
	return listed, nil
}

// listedFinding is a finding in the HTTP API.
type listedFinding struct {
	finding.Finding
	Runbook string `json:"runbook"`
}

func (x *examiner) examine(ctx context.Context, in scope) []finding.Finding {
	s := x.server
	image, status := s.Topics.Image(), x.status(in.topic)
	own := klammapi.Broker{ID: int32(s.Broker.ID), Address: "here", Controller: image.Controller() != cluster.NoBroker}
	if !in.whole && status.Store.Place == klammapi.StoreExternal { // all brokers know the same
		status.Store = klammapi.StoreStatus{}
	}
	if !in.whole || !in.files {
		status.Bucket = nil
	}
	if !in.whole { // the controller reports them
		status.BrokenRules = nil
	}
	own.SetStatus(status)
	if !in.files {
		own.Limits = nil // they name other clients
		for i := range own.Volumes {
			own.Volumes[i].Dirs = nil
		}
	}
	state := finding.State{Brokers: []klammapi.Broker{own}, Groups: x.groups(in.group, in.topic), Held: x.held(in.held)}
	// Every broker reports that it has lost the store. The rest about the cluster is reported once.
	if standing := x.standing(); in.whole || standing.CutOff() || standing.NotReady != "" {
		state.Standings = []klammapi.Standing{standing}
	}
	if in.files {
		state.Noted = []klammapi.NotedLogs{s.noted(in.topic, in.group)}
		if !in.whole { // the controller reports them
			state.Noted[0].Comparison.Differences = klammapi.Differences{}
		}
	}
	if in.files && x.clients != nil {
		state.Clients, state.HidesClients = x.clients(), true
	}
	var silent []cluster.BrokerID
	if x.silent != nil {
		silent = x.silent()
	}
	for _, b := range image.Brokers() {
		// A silent controller cannot report itself.
		if isSilent := slices.Contains(silent, b.ID); b.ID != s.Broker.ID && (in.whole || isSilent && b.ID == image.Controller()) {
			state.Brokers = append(state.Brokers, klammapi.Broker{ID: int32(b.ID), Address: "there", Bytes: -1, Free: -1, Silent: isSilent})
		}
	}
	if in.whole {
		state.Partitions, state.AtRisk = s.counts(in.topic), s.topicsAtRisk(ctx, in.topic)
	}
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	if in.whole {
		state.Deletions, _ = s.deletionsOf(ctx, in.local, in.topic)
		state.Version, _ = s.readVersion(ctx)
	}
	if in.whole && !in.local && state.Partitions.Leaderless > 0 {
		state.Recoveries, _ = s.recoveriesOf(ctx, in.topic) // other brokers than the controller leave them out
	}
	if in.throttle && s.Controller.IsActive() {
		state.LeftThrottle = s.leftThrottle(ctx, slices.Clone(state.Brokers))
	}
	// The trash is only read if it can cause a finding.
	isBeyond := slices.ContainsFunc(state.Groups, func(g klammapi.Group) bool { return g.Beyond > 0 })
	if finding.TrashThreatened(own) || (in.whole || isBeyond) && s.Trash.HasNamesake() {
		state.Trash, _ = s.inTrash(ctx, in.topic)
	}
	for i := range state.Trash {
		if !in.whole { // the controller reports it
			state.Trash[i].StandInID = ""
		}
	}
	if in.whole {
		addAbsent(&state)
	}
	if in.whole && in.throttle && s.Controller.IsActive() {
		s.addPlacement(ctx, &state)
	}
	return state.Findings()
}

// leftThrottle returns the lowest throttle of the brokers if no partition is being moved, or 0. It needs the active
// controller. It fills in the throttles of other brokers from their settings in the store.
func (s *Server) leftThrottle(ctx context.Context, brokers []klammapi.Broker) klammapi.Bytes {
	var reads coord.Reads
	settings := make([]*coord.Found[map[string]string], len(brokers))
	for i, b := range brokers {
		if b.ID != int32(s.Broker.ID) {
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

// reassignments returns the running reassignments. ok is false unless the controller has replied.
func (s *Server) reassignments(ctx context.Context) (_ []controller.OngoingReassignment, ok bool) {
	r, err := askController[controller.ListPartitionReassignmentsResult](ctx, s, controller.ListPartitionReassignments{All: true})
	return r.Partitions, err == nil && r.Err == cluster.None
}

// nothingMoves reports whether the controller confirms that no partition is being moved.
func (s *Server) nothingMoves(ctx context.Context) bool {
	moves, ok := s.reassignments(ctx)
	return ok && len(moves) == 0
}

// addPlacement adds the brokers that reassignments wait for, and the replicas on retired brokers. It only asks the
// controller if there can be any.
func (s *Server) addPlacement(ctx context.Context, state *finding.State) {
	retired, _ := coord.ReadRetired(ctx, s.Store) // other findings report the store
	retired = slices.DeleteFunc(retired, func(id cluster.BrokerID) bool { return state.Partitions.Brokers[int32(id)] == nil })
	if len(retired) == 0 && !slices.ContainsFunc(state.Brokers, klammapi.Broker.Away) {
		return
	}
	moves, ok := s.reassignments(ctx)
	if !ok {
		return
	}
	for _, m := range moves {
		var target []int32
		for _, id := range m.Assignment.Replicas {
			if !slices.Contains(m.Assignment.Removing, id) {
				target = append(target, int32(id))
			}
		}
		state.AddReassignment(target)
	}
	for _, id := range retired {
		state.AddRetired(int32(id), 0)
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
