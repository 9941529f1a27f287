package group

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Config holds the settings that do not depend on the kind of a group. The comments have Kafka's names.
type Config struct {
	OffsetMetadataMax  int        // offset.metadata.max.bytes
	OffsetsRetentionMs int64      // offsets.retention.minutes
	KeepsOverdue       bool       // offsets outlast that time while their group could continue there
	BatchBytesMax      func() int // that the log accepts; nil for the default of max.message.bytes
}

// Core holds the groups of one partition of __consumer_offsets. Only one goroutine may use it.
type Core struct {
	cfg        Config
	newKinds   []NewKind
	kinds      []Kind
	topics     Topics
	now        Time
	shift      Time // see SetShift
	sizeLimit  SizeLimit
	groups     map[string]*Group
	loading    bool
	effects    []Effect
	nextAppend AppendID
	appends    map[AppendID]func(cluster.ErrorCode)
	journals   map[string]*journal // by group id
	steps      uint64
	afterStep  []func()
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

	// The resets of positions; see revocation.go.
	lastReset ResetNumber
	resets    map[string]*groupResets // by group id
	withheld  map[string]withholding  // by topic
	stored    Causes
	fetches   fetches

	size    Size
	touched []*Group // in this step
	room    func(Growth) bool
	reserve func(bytes int) bool
}

// New returns a core that waits for its records: LoadRecord events, followed by Loaded. The classic kind must be the
// last one, because it takes all of its requests that no other kind has taken.
func New(cfg Config, kinds ...NewKind) *Core {
	c := &Core{cfg: cfg, newKinds: kinds, topics: noTopics{}, groups: map[string]*Group{}, loading: true,
		appends: map[AppendID]func(cluster.ErrorCode){}, journals: map[string]*journal{},
		staged: map[int64]map[string]struct{}{}, orphans: map[int64][]orphan{}, owed: map[string]owed{},
		unsaved: map[cluster.TopicID]int{}, found: map[cluster.TopicID][]DroppedOffset{},
		lastReset: unfinishedAtLoad, resets: map[string]*groupResets{}, withheld: map[string]withholding{},
		stored: noCauses{}, fetches: fetches{byGroup: map[string]map[string]*fetchedSince{}}}
	for _, newKind := range kinds {
		c.kinds = append(c.kinds, newKind(Host{c}))
	}
	return c
}

// Again returns a core that replaces one whose load has not ended, and waits for all records again. It keeps the list
// of partitions that were deleted in the meantime, because that is not part of the records.
func (c *Core) Again() *Core {
	n := New(c.cfg, c.newKinds...)
	n.deleted, n.room, n.reserve, n.stored = c.deleted, c.room, c.reserve, c.stored
	return n
}

// SetTopics sets the topics for the next steps.
func (c *Core) SetTopics(t Topics) { c.topics = t }

// noTopics is the view before SetTopics.
type noTopics struct{}

func (noTopics) Version() uint64                    { return math.MaxUint64 }
func (noTopics) ByName(string) (Topic, bool)        { return Topic{}, false }
func (noTopics) ByID(cluster.TopicID) (Topic, bool) { return Topic{}, false }
func (noTopics) Names() []string                    { return nil }

// SetShift tells the core how far the time of day is ahead of the time in its events, which does not follow changes of
// the wall clock. Records contain times of day, because later coordinators on other machines compare them with theirs.
func (c *Core) SetShift(by Time) { c.shift = by }

// SetOffsetsRetention replaces Config.OffsetsRetentionMs and KeepsOverdue, which also depend on the other brokers.
func (c *Core) SetOffsetsRetention(ms int64, keepsOverdue bool) {
	c.cfg.OffsetsRetentionMs, c.cfg.KeepsOverdue = ms, keepsOverdue
}

// Step processes one event and returns its effects, in order. The caller owns the slice.
func (c *Core) Step(now Time, ev Event) []Effect {
	c.now, c.effects = now, nil
	c.steps++
	if c.loading {
		c.stepLoading(ev)
	} else {
		c.handle(ev)
		for _, g := range c.touched {
			c.review(g.id)
		}
	}
	for i := 0; i < len(c.afterStep); i++ { // they can add more
		c.afterStep[i]()
	}
	c.afterStep = nil
	c.recount()
	return c.effects
}

// later calls f at the end of the step.
func (c *Core) later(f func()) { c.afterStep = append(c.afterStep, f) }

// offer reports whether a kind has settled the event.
func (c *Core) offer(ev Event) bool {
	return slices.ContainsFunc(c.kinds, func(k Kind) bool { return k.Handle(ev) })
}

func (c *Core) handle(ev Event) {
	if r, ok := ev.(Request); ok {
		defer func() { c.touch(c.groups[r.GroupID()]) }() // it may be new
		if c.touch(c.groups[r.GroupID()]); c.offer(r) {
			return
		}
	}
	switch e := ev.(type) {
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
	case DeletionsFound:
		c.resetMissed(e)
	case ResetPositions:
		c.handleReset(e)
	case Withhold:
		c.reply(e.Token, c.withhold(e.Topic))
	case DescribeReset:
		c.reply(e.Token, c.describeReset(e.Group))
	case OffsetsSaved:
		c.handleSaved(e.TopicID)
	case ExpireOffsets:
		c.expireOffsets(e)
		c.reviewAll()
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
	case Request:
		c.reply(tokenOf(e), Refusal(e, cluster.UnsupportedVersion)) // the core lacks its kind
	default:
		c.offer(e)
	}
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
	case ExpireOffsets, TimerFired, Appended, TopicsReplaced, DeletionsFound, OffsetsSaved:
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
	for _, id := range sortedKeys(c.groups) {
		g := c.groups[id]
		if g.gone = true; g.members != nil { // before the appends fail, so that their callbacks do not continue
			g.members.Close(cluster.NotCoordinator)
		}
	}
	for _, id := range sortedKeys(c.appends) {
		c.handleAppended(Appended{Append: id, Err: cluster.NotCoordinator})
	}
	c.appends, c.groups, c.loading = map[AppendID]func(cluster.ErrorCode){}, map[string]*Group{}, true
	clear(c.journals)
	clear(c.staged)
	clear(c.orphans)
	clear(c.owed)
	clear(c.unsaved)
	clear(c.found)
	clear(c.resets)
	clear(c.withheld)
	c.fetches.forget(func(*fetchedSince) bool { return true })
}

func (c *Core) handleTimer(t Timer) {
	if t.Kind == timerRewrite {
		c.flush(t.Group)
	} else if g := c.groups[t.Group]; g.Members() != nil {
		c.touch(g)
		g.members.Timer(t)
	}
}

// Needs reports whether the timer is still needed. Otherwise it has no effect when it fires, and may be dropped.
func (c *Core) Needs(t Timer) bool {
	if t.Kind == timerRewrite {
		return c.journals[t.Group] != nil
	}
	m := c.groups[t.Group].Members()
	return m != nil && m.Needs(t)
}

func (c *Core) stats() Stats {
	s := Stats{Groups: map[Type]map[State]int{}}
	for _, g := range c.groups {
		status := g.Status()
		if s.Groups[status.Type] == nil {
			s.Groups[status.Type] = map[State]int{}
		}
		s.Groups[status.Type][status.State]++
		s.Members += status.Members
		s.Offsets += g.offsets.numStored
	}
	return s
}

// IDs returns the ids of the groups, in any order.
func (c *Core) IDs() iter.Seq[string] { return maps.Keys(c.groups) }
