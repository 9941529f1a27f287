package group

import (
	"fmt"

	"klamm/internal/protocol/cluster"
)

// Config holds the coordinator's settings. The comments have Kafka's names.
type Config struct {
	MinSessionTimeoutMs  int64 // group.min.session.timeout.ms
	MaxSessionTimeoutMs  int64 // group.max.session.timeout.ms
	MaxSize              int   // group.max.size
	InitialRebalanceMs   int64 // group.initial.rebalance.delay.ms
	OffsetMetadataMax    int   // offset.metadata.max.bytes
	OffsetsRetentionMs   int64 // offsets.retention.minutes
	NewMemberJoinTimeout int64 // time for a new member to join its first generation; 0 means Kafka's 5 minutes
}

// newMemberJoinTimeoutMs equals Kafka's GroupCoordinator.NewMemberJoinTimeoutMs.
const newMemberJoinTimeoutMs = 5 * 60 * 1000

// Core holds the groups of one partition of __consumer_offsets. Only one goroutine may use it.
//
// Invariants, which the tests check after every step: (1) a member has at most one waiting join and one waiting sync;
// (2) a group that is Empty or Dead has no members; (3) the leader of a group with members is one of them; (4) every
// token gets exactly one reply.
type Core struct {
	cfg        Config
	now        Time
	shift      Time // see SetShift
	sizeLimit  SizeLimit
	groups     map[string]*group
	loading    bool
	effects    []Effect
	nextAppend AppendID
	appends    map[AppendID]func(cluster.ErrorCode)
	deleted    []PartitionsDeleted // while loading
	// staged maps a producer to the groups with offsets of its open transaction, so that a marker need not search all
	// groups. It may contain groups that have none any more.
	staged  map[int64]map[string]struct{}
	orphans map[int64][]orphan // by producer
	owed    map[string]owed    // by the key of the record
	// unsaved has the deleted topics without a receipt, and the number of their OffsetsDropped without OffsetsSaved.
	unsaved map[cluster.TopicID]int
	found   map[cluster.TopicID][]DroppedOffset // while loading: dropped offsets without a receipt

	// unusedBytes is the memory of the groups that were left without any state since the last round of expiry.
	unusedBytes int

	senders senders

	size    Size
	touched []*group // in this step
	room    func(Growth) bool
}

// New returns a core that waits for its records: LoadRecord events, followed by Loaded.
func New(cfg Config) *Core {
	if cfg.NewMemberJoinTimeout == 0 {
		cfg.NewMemberJoinTimeout = newMemberJoinTimeoutMs
	}
	return &Core{cfg: cfg, groups: map[string]*group{}, loading: true, appends: map[AppendID]func(cluster.ErrorCode){},
		staged: map[int64]map[string]struct{}{}, orphans: map[int64][]orphan{}, owed: map[string]owed{},
		unsaved: map[cluster.TopicID]int{}, found: map[cluster.TopicID][]DroppedOffset{}}
}

// Again returns a core that replaces one whose load has not ended, and waits for all records again. It keeps the list
// of partitions that were deleted in the meantime, because that is not part of the records.
func (c *Core) Again() *Core {
	n := New(c.cfg)
	n.deleted, n.room = c.deleted, c.room
	return n
}

// SetShift tells the core how far the time of day is ahead of the time in its events, which does not follow changes of
// the wall clock. Records contain times of day, because later coordinators on other machines compare them with theirs.
func (c *Core) SetShift(by Time) { c.shift = by }

// Step processes one event and returns its effects, in order. The caller owns the slice.
func (c *Core) Step(now Time, ev Event) []Effect {
	c.now, c.effects = now, nil
	defer c.recount()
	if c.loading {
		c.stepLoading(ev)
		return c.effects
	}
	if r, ok := ev.(Request); ok {
		c.touch(c.groups[r.GroupID()])
		defer func() { c.touch(c.groups[r.GroupID()]) }() // it may be new
	}
	switch e := ev.(type) {
	case Join:
		c.handleJoin(e)
	case Sync:
		c.handleSync(e)
	case Heartbeat:
		c.reply(e.Token, ErrorResult{c.heartbeat(e)})
	case Leave:
		c.handleLeave(e)
	case Commit:
		c.handleCommit(e)
	case FetchOffsets:
		c.reply(e.Token, c.fetchOffsets(e))
	case Describe:
		c.reply(e.Token, c.describe(e.Group))
	case List:
		c.reply(e.Token, c.list(e.States))
	case DeleteGroup:
		c.handleDeleteGroup(e)
	case DeleteOffsets:
		c.handleDeleteOffsets(e)
	case CollectStats:
		c.reply(e.Token, c.stats())
	case PartitionsDeleted:
		c.removePartitions(e)
	case TopicsReplaced:
		c.removeReplaced(e)
	case OffsetsSaved:
		c.handleSaved(e.TopicID)
	case ExpireOffsets:
		c.expireOffsets(e.Behind)
	case TimerFired:
		c.handleTimer(e.Timer)
	case Appended:
		c.handleAppended(e)
	case TxnEnded:
		c.endTxn(e)
	case Unload:
		c.unload()
	case LoadRecord, Loaded:
		panic(fmt.Sprintf("group: %T after loading has ended", e))
	}
	return c.effects
}

// stepLoading processes an event while the partition's records are being loaded.
func (c *Core) stepLoading(ev Event) {
	switch e := ev.(type) {
	case LoadRecord:
		c.load(e)
	case TxnEnded:
		c.endTxn(e)
	case Loaded:
		c.finishLoading()
	case PartitionsDeleted:
		if len(e.Partitions) > 0 {
			c.deleted = append(c.deleted, e)
		}
	case Unload:
		c.unload()
	case Request:
		c.reply(tokenOf(e), whileLoading(e))
	case ExpireOffsets, TimerFired, Appended, TopicsReplaced, OffsetsSaved:
		// There is no state yet. Offsets expire in the next round.
	}
}

func (c *Core) reply(t Token, value any) { c.effects = append(c.effects, Reply{t, value}) }

// append writes records and calls then with the result, in a later Step.
func (c *Core) append(records []Record, then func(cluster.ErrorCode)) {
	c.appendTxn(nil, records, then)
}

// appendTxn writes records for a transactional producer, or plain ones if p is nil.
func (c *Core) appendTxn(p *Producer, records []Record, then func(cluster.ErrorCode)) {
	c.nextAppend++
	c.appends[c.nextAppend] = then
	c.effects = append(c.effects, Append{c.nextAppend, records, p})
}

func (c *Core) handleAppended(e Appended) {
	then := c.appends[e.Append]
	delete(c.appends, e.Append)
	if then != nil {
		then(e.Err)
	}
}

func (c *Core) startTimer(t Timer, at Time) { c.effects = append(c.effects, StartTimer{t, at}) }

// unload replies to all waiting requests and removes all groups.
func (c *Core) unload() {
	c.touchAll()
	for _, g := range c.groups {
		g.state = Dead // before the appends fail, so that their callbacks do not continue
	}
	for _, id := range sortedKeys(c.appends) {
		c.handleAppended(Appended{Append: id, Err: cluster.NotCoordinator})
	}
	for _, id := range sortedKeys(c.groups) {
		g := c.groups[id]
		for _, m := range g.inOrder() {
			c.answerJoin(g, m, joinError(cluster.NotCoordinator, m.id))
			c.answerSync(m, SyncResult{Err: cluster.NotCoordinator})
		}
	}
	c.appends, c.groups, c.loading = map[AppendID]func(cluster.ErrorCode){}, map[string]*group{}, true
	clear(c.staged)
	clear(c.orphans)
	clear(c.owed)
	clear(c.unsaved)
	clear(c.found)
}

// transition changes a group's state and emits a StateChange.
func (c *Core) transition(g *group, to State, reason string) {
	c.effects = append(c.effects, StateChange{g.id, g.state, to, g.generation, len(g.members), reason})
	g.state, g.stateSince = to, c.now
}

func (c *Core) handleTimer(t Timer) {
	g := c.groups[t.Group]
	if g == nil {
		return
	}
	c.touch(g)
	switch t.Kind {
	case TimerMember:
		c.memberTimer(g, t.Member)
	case TimerJoin:
		c.joinTimer(g)
	case TimerSync:
		c.syncTimer(g)
	}
}

// Needs reports whether the timer is still needed. Otherwise it has no effect when it fires, and may be dropped.
func (c *Core) Needs(t Timer) bool {
	g := c.groups[t.Group]
	if g == nil {
		return false
	}
	switch t.Kind {
	case TimerJoin:
		return g.joinDeadline != 0
	case TimerSync:
		return g.syncDeadline != 0
	}
	_, isPending := g.pending[t.Member]
	return isPending || g.members[t.Member] != nil
}

const (
	// unusedGroupBytes is the approximate memory of a group without members and offsets, besides its names.
	unusedGroupBytes = 2 << 10
	// unusedBytesMax limits the memory of such groups, which would otherwise take the room of others.
	unusedBytesMax = 256 << 10
)

// maybeForget removes an empty group that was never stored. A stored one stays until the next round of expiry, unless
// there are too many. (Kafka keeps all of them until then.)
func (c *Core) maybeForget(g *group) {
	switch {
	case g.state != Empty || g.hasState():
	case g.generation == 0:
		g.state = Dead
		delete(c.groups, g.id)
	case c.unusedBytes >= unusedBytesMax:
		c.appendAll(c.maybeEnd(g))
	default:
		c.unusedBytes += unusedGroupBytes + len(g.id) + len(g.protocolType)
	}
}

func (c *Core) stats() Stats {
	s := Stats{Groups: map[State]int{}}
	for _, g := range c.groups {
		s.Groups[g.state]++
		s.Members += len(g.members)
		s.Offsets += len(g.offsets)
	}
	return s
}
