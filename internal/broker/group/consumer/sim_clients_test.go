package consumer

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/grouprig"
)

// client is a consumer that follows the rules of its protocol.
type client struct {
	w                      *world
	id, instance, assignor string
	name                   string // its client id
	names                  []string
	regex                  string
	restricted             bool // it may not describe hiddenTopic
	epoch                  int32
	// owned has the partitions that it reads. Their tickets grow with each partition that any client takes.
	owned       map[assign.Partition]int
	origins     map[assign.Partition]int // of its positions
	busy        bool                     // it waits for an answer
	stopped     bool
	frozenUntil group.Time

	// The consumer protocol.
	next      []assign.Partition // an assignment that it has not followed yet
	full, ack bool               // the next heartbeat has all fields, or the owned partitions

	// The classic protocol.
	classic, cooperative bool
	// keepsPositions is set if only an assignment without a partition drops its position, as with kafka-python.
	keepsPositions     bool
	mustJoin, mustSync bool
	assignments        []group.Assignment // of the leader
	led                *grouprig.View     // the topics for which it has assigned
}

func (w *world) newClient(place int) *client {
	c := &client{w: w, owned: map[assign.Partition]int{}, full: true, mustJoin: true, restricted: w.rnd.IntN(3) == 0,
		classic: w.mixed && w.rnd.IntN(4) > 0, cooperative: w.rnd.IntN(2) == 0}
	c.name, c.origins, c.keepsPositions = w.newID(), map[assign.Partition]int{}, c.classic && w.rnd.IntN(2) == 0
	if place%3 == 2 {
		c.instance = fmt.Sprint("i", place)
	}
	if c.epoch = -1; !c.classic {
		c.id, c.epoch, c.assignor = w.newID(), JoinEpoch, []string{"", "", "", "uniform", "range"}[w.rnd.IntN(5)]
	}
	c.subscribe()
	return c
}

func (w *world) newID() string {
	w.ids++
	return fmt.Sprint("m", w.rnd.IntN(10), "-", w.ids)
}

func (c *client) subscribe() {
	c.names, c.regex = [][]string{{"a", "b"}, {"a", "b"}, {"a"}, {"b", "missing", "p-open"}}[c.w.rnd.IntN(4)], ""
	if !c.classic && c.w.rnd.IntN(3) == 0 {
		c.names, c.regex = c.names[:c.w.rnd.IntN(2)], "p-.*"
	}
	c.full, c.mustJoin = true, true
}

func (c *client) reads(topic string) bool {
	return slices.Contains(c.names, topic) || c.regex != "" && strings.HasPrefix(topic, "p-") && !(c.restricted && topic == hiddenTopic)
}

func (c *client) isRunning() bool { return !c.stopped && c.w.Now >= c.frozenUntil }

// sorted never returns nil.
func (c *client) sorted() []assign.Partition {
	return append([]assign.Partition{}, slices.SortedFunc(maps.Keys(c.owned), assign.Partition.Compare)...)
}

// take makes the client read exactly these partitions. It reports whether it has given some up.
func (c *client) take(partitions []assign.Partition) bool {
	had := len(c.owned)
	maps.DeleteFunc(c.owned, func(p assign.Partition, _ int) bool { return !slices.Contains(partitions, p) })
	revoked := len(c.owned) < had
	for _, p := range partitions {
		if c.owned[p] == 0 {
			c.owned[p] = c.w.newTicket(c, p)
		}
	}
	if !c.keepsPositions {
		c.dropPositions()
	}
	return revoked
}

func (c *client) send(r group.Request, done func(any)) {
	c.busy = true
	c.w.send(r, func(v any) {
		if c.busy = false; !c.stopped {
			done(v)
		}
	})
}

func (c *client) poll() {
	if !c.isRunning() {
		return
	}
	if c.next != nil && !c.w.chance(3) { // its callbacks can take a while
		c.take(c.next)
		c.next, c.ack = nil, true
	}
	c.fetchPositions()
	switch {
	case c.busy:
	case !c.classic:
		c.heartbeat()
	case c.mustJoin:
		c.join()
	case c.mustSync:
		c.sync()
	default:
		c.classicHeartbeat()
	}
}

func (c *client) request(epoch int32) Heartbeat {
	restricted := c.restricted
	e := Heartbeat{Group: simGroup, MemberID: c.id, Epoch: epoch, RebalanceTimeoutMs: -1, ClientID: c.name, ClientHost: "/host",
		MayDescribe: func(topic string) bool { return !restricted || topic != hiddenTopic }}
	if c.instance != "" {
		e.InstanceID = &c.instance
	}
	return e
}

func (c *client) heartbeat() {
	e := c.request(c.epoch)
	if c.full {
		e.RebalanceTimeoutMs, e.Topics, e.Regex = rebalanceMs, slices.Clone(c.names), new(c.regex)
		if c.assignor != "" {
			e.Assignor = &c.assignor
		}
	}
	if c.full || c.ack {
		e.Owned = append(c.sorted(), c.next...) // also those that it is about to take
	}
	c.full, c.ack = false, false
	c.send(e, func(v any) {
		r, answered := v.(HeartbeatResult)
		switch r.Err.Code {
		case cluster.None:
			if answered {
				c.epoch = r.Epoch
			}
			if r.Assignment != nil {
				c.next = r.Assignment
			}
		case cluster.UnknownMemberID, cluster.FencedMemberEpoch, cluster.GroupIDNotFound, cluster.FencedInstanceID:
			c.take(nil)
			c.epoch, c.next = JoinEpoch, nil
		case cluster.UnreleasedInstanceID, cluster.CoordinatorNotAvailable, cluster.NotCoordinator:
		default:
			c.w.t.Fatalf("%s: %v", c.id, r.Err)
		}
		c.full = c.full || !answered || r.Err.Code != cluster.None
	})
}

// stop ends the client's process.
func (c *client) stop(cleanly bool) {
	c.take(nil)
	switch c.stopped = true; {
	case !cleanly:
	case !c.classic && c.instance != "":
		c.w.send(c.request(PauseEpoch), func(any) {})
	case !c.classic:
		c.w.send(c.request(LeaveEpoch), func(any) {})
	case c.instance == "":
		c.w.send(group.Leave{Group: simGroup, Members: []group.MemberIdentity{{MemberID: c.id}}}, func(any) {})
	}
}

// failed handles the error of a classic request, and reports whether there is one.
func (c *client) failed(answered bool, code cluster.ErrorCode) bool {
	switch code {
	case cluster.None:
		return !answered
	case cluster.UnknownMemberID, cluster.FencedInstanceID:
		c.id = ""
		fallthrough
	case cluster.IllegalGeneration:
		c.take(nil)
		c.epoch, c.mustJoin = -1, true
	case cluster.RebalanceInProgress:
		c.mustJoin = true
	case cluster.CoordinatorNotAvailable, cluster.NotCoordinator:
	default:
		c.w.t.Fatalf("%s: %v", c.id, code)
	}
	return true
}

func (c *client) join() {
	if !c.cooperative {
		c.take(nil)
	}
	s := kmsg.ConsumerMemberMetadata{Version: 1, Topics: c.names}
	for _, p := range c.sorted() {
		if t, exists := c.w.View.ByID(p.Topic); exists {
			s.OwnedPartitions = append(s.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.Name, Partitions: []int32{p.Index}})
		}
	}
	c.mustJoin = false
	c.send(group.Join{Group: simGroup, MemberID: c.id, InstanceID: c.instance, NewMemberID: c.w.newID(), RequireKnownMember: c.instance == "",
		ClientID: c.name, ClientHost: "/host",
		SessionTimeoutMs: sessionMs, RebalanceTimeoutMs: rebalanceMs, ProtocolType: "consumer", SupportsSkippingAssignment: true,
		Protocols: []group.Protocol{{Name: "mine", Metadata: s.AppendTo(nil)}}}, func(v any) {
		r, answered := v.(group.JoinResult)
		if r.Err == cluster.MemberIDRequired {
			c.id, c.mustJoin = r.MemberID, true
		} else if c.failed(answered, r.Err) {
			c.mustJoin = true
		} else {
			c.id, c.epoch, c.mustSync, c.assignments, c.led = r.MemberID, r.Generation, true, nil, nil
			if r.Leader == c.id {
				c.lead(&r)
			}
		}
	})
}

// lead deals the partitions to the members. One that another member still owns goes to nobody in this round.
func (c *client) lead(r *group.JoinResult) {
	if c.led = c.w.View; r.SkipAssignment {
		c.led = &grouprig.View{} // it cannot know for which topics and subscriptions its predecessor has assigned
		return
	}
	subscribers, owners := map[string][]int{}, map[cluster.TopicPartition]int{}
	for i, m := range r.Members {
		s, _ := parseSubscription(m.Metadata)
		for _, name := range s.Topics {
			subscribers[name] = append(subscribers[name], i)
		}
		for _, t := range s.OwnedPartitions {
			owners[cluster.TopicPartition{Topic: t.Topic, Partition: t.Partitions[0]}] = i
		}
	}
	shares := make([]kmsg.ConsumerMemberAssignment, len(r.Members))
	for _, name := range sortedKeys(subscribers) {
		t, _ := c.led.ByName(name)
		for p := range t.Partitions {
			to := subscribers[name][int(p)%len(subscribers[name])]
			if owner, owned := owners[cluster.TopicPartition{Topic: name, Partition: p}]; !owned || owner == to {
				shares[to].Topics = append(shares[to].Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: []int32{p}})
			} else {
				c.led = new(*c.led) // another round must follow
			}
		}
	}
	for i, m := range r.Members {
		c.assignments = append(c.assignments, group.Assignment{MemberID: m.MemberID, Data: shares[i].AppendTo(nil)})
	}
}

func (c *client) sync() {
	c.mustSync = false
	known := c.w.View
	c.send(group.Sync{Group: simGroup, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch, Assignments: c.assignments}, func(v any) {
		r, answered := v.(group.SyncResult)
		var a kmsg.ConsumerMemberAssignment
		// Names cannot tell a topic from its predecessor, so the model stays out of that race.
		if c.failed(answered, r.Err) || a.ReadFrom(r.Assignment) != nil || known != c.w.View {
			c.mustJoin = true
			return
		}
		var partitions []assign.Partition
		for _, t := range a.Topics {
			partitions = c.w.kind.appendNamed(partitions, t.Topic, t.Partitions)
		}
		c.mustJoin = c.take(partitions) || c.mustJoin
		c.dropPositions()
	})
}

func (c *client) classicHeartbeat() {
	c.mustJoin = c.led != nil && c.led != c.w.View
	c.send(group.Heartbeat{Group: simGroup, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch}, func(v any) {
		r, answered := v.(group.ErrorResult)
		c.failed(answered, r.Err)
	})
}

// commitFor returns the client's commit for a partition, and false if it has no epoch or the topic is gone.
func (c *client) commitFor(p assign.Partition, offset int64) (group.Commit, bool) {
	t, exists := c.w.View.ByID(p.Topic)
	o := group.CommitOffset{TopicPartition: cluster.TopicPartition{Topic: t.Name, Partition: p.Index}, TopicID: t.ID, Offset: offset,
		Metadata: strconv.Itoa(c.origins[p]), CommitTimestamp: -1, ExpireTimestamp: -1}
	return group.Commit{Group: simGroup, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch, Offsets: []group.CommitOffset{o}},
		exists && c.epoch > 0
}

// commit also runs while the client is frozen, like a thread that outlasts the one for heartbeats.
func (c *client) commit() {
	if all := c.sorted(); len(all) > 0 {
		p := all[c.w.rnd.IntN(len(all))]
		_, hasPosition := c.origins[p]
		if e, ok := c.commitFor(p, c.w.nextOffset()); ok && hasPosition {
			c.w.commit(e, p, c.owned[p])
		}
	}
}
