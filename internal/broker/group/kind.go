package group

import "klamm/internal/protocol/cluster"

// Type is the type of a group, as ListGroups names it. One group id has one type at a time.
type Type string

// The types of groups. A group that only stores offsets counts as classic.
const (
	Classic  Type = "classic"
	Consumer Type = "consumer"
	Share    Type = "share"
	Streams  Type = "streams"
)

// Kind runs the groups of one Type in one Core. It reaches the core through its Host.
type Kind interface {
	// Handle processes an event, and reports whether that has settled it. The core offers each request, and each event
	// that embeds KindEvent, to the kinds in their order, before it looks at the event itself. A kind that takes a
	// request must answer it once. All kinds see PartitionsDeleted. Nothing is offered during a load.
	Handle(Event) bool
	// Load applies a record of the log if its type, the first two bytes of the key, belongs to the kind. It must not
	// fail: compaction leaves any record without those that preceded it.
	Load(recordType int16, r LoadRecord)
}

// NewKind creates a kind for a core. Each attempt to load a partition has a new core.
type NewKind func(Host) Kind

// Membership is the part of a group that belongs to its kind: all but the committed offsets.
type Membership interface {
	// Status must take constant time.
	Status() Status
	// Memory returns the approximate bytes of the members, in constant time.
	Memory() int
	// Reads reports whether a member subscribes to the topic, or may do so. Its offsets then cannot be deleted, and do
	// not expire.
	Reads(topic string) bool
	// CheckCommit decides whether the sender may change the offsets.
	CheckCommit(*Commit) cluster.ErrorCode
	// CheckFetch decides whether the sender may read the offsets.
	CheckFetch(*FetchOffsets) cluster.ErrorCode
	// Reset does what a ResetPositions needs besides the work of a Revoker. It calls stored once, when all that it has
	// not passed to Group.Write is durable.
	Reset(r Reset, stored func(cluster.ErrorCode))
	// Loaded is called once after a load, to start the timers.
	Loaded()
	// Timer processes a timer of the group. It may be late, repeated, or one of an earlier membership.
	Timer(Timer)
	// Needs reports whether the timer can still have an effect.
	Needs(Timer) bool
	// Tombstones returns the records that remove the membership from the log.
	Tombstones() []Record
	// Close ends the membership, and answers the requests that it holds with the code.
	Close(cluster.ErrorCode)
}

// Status is what the core needs to know about a membership.
type Status struct {
	Type         Type
	ProtocolType string
	State        State // only an Empty group can be deleted
	Since        Time  // when an Empty group became empty; negative if unknown
	Epoch        int32 // the generation or the group epoch; 0 means that the log has no record of the membership
	Members      int
	// InUse keeps an Empty group without offsets from being removed, unless a client deletes it.
	InUse bool
	// Kept is the memory besides Membership.Memory, which stays when the members are gone.
	Kept int
}

// knowsTopics reports whether Membership.Reads can tell the topics of the members.
func (s Status) knowsTopics() bool { return s.ProtocolType == ConsumerProtocol || s.Type == Streams }

// KindEvent is embedded in the events that a kind defines.
type KindEvent struct{}

func (KindEvent) event() {}

// KindEffect is embedded in the effects that a kind defines. Package coordinator carries them out.
type KindEffect struct{}

func (KindEffect) effect() {}

// KindRequest is a request that a kind defines. It embeds KindEvent.
type KindRequest interface {
	Request
	// ReplyToken returns the token that WithToken has set.
	ReplyToken() Token
	// Refusal returns the result of the request if it fails as a whole.
	Refusal(cluster.ErrorCode) any
}

// Topics is an immutable view of the cluster's topics. It may lack topics until the broker serves clients, so only a
// request may conclude from it that a topic is gone; a timer or a load may not.
type Topics interface {
	// Version differs between views that may differ. It is never 0.
	Version() uint64
	// ByName returns a topic. Topics without an id are not found.
	ByName(string) (Topic, bool)
	ByID(cluster.TopicID) (Topic, bool)
	// Names returns all names, sorted. The slice must not be changed. Views with the same names often share it.
	Names() []string
}

// Topic is a topic with the partitions from 0 to Partitions-1.
type Topic struct {
	Name       string
	ID         cluster.TopicID
	Partitions int32
}

// Host is a core as its kinds see it. Its methods may only be called during a Step.
type Host struct{ c *Core }

// Now returns the time of the step.
func (h Host) Now() Time { return h.c.now }

// Shift returns the time of day minus Now. Records contain times of day.
func (h Host) Shift() Time { return h.c.shift }

// Topics returns the present topics.
func (h Host) Topics() Topics { return h.c.topics }

// HasRoom reports whether the client of the present request may add state. If not, it gets POLICY_VIOLATION.
func (h Host) HasRoom(g Growth) bool { return h.c.hasRoom(g) }

// Reserve is like HasRoom for a LargerMember, if the present step adds many bytes at once.
func (h Host) Reserve(bytes int) bool {
	return h.c.hasRoom(LargerMember) && (h.c.reserve == nil || h.c.reserve(bytes))
}

// SizeLimit returns the limit for the members of a classic group.
func (h Host) SizeLimit() SizeLimit { return h.c.sizeLimit }

// RecordBytesMax returns the size of the largest key and value that Group.Write can store.
func (h Host) RecordBytesMax() int { return h.c.batchBytes() - recordOverhead }

// Find returns a group, or nil. The core counts its memory again after the step.
func (h Host) Find(id string) *Group {
	g := h.c.groups[id]
	h.c.touch(g)
	return g
}

// Open returns a group, which is created without a membership if needed. See Group.MaybeForget.
func (h Host) Open(id string) *Group {
	g := h.c.open(id)
	h.c.touch(g)
	return g
}

// Groups returns the groups of a type, sorted by id.
func (h Host) Groups(t Type) (of []*Group) {
	for _, id := range sortedKeys(h.c.groups) {
		if h.c.groups[id].Status().Type == t {
			of = append(of, h.Find(id))
		}
	}
	return of
}

// Emit adds an effect to the step: a StartTimer, a StateChange, or one of the kind's own.
func (h Host) Emit(e Effect) { h.c.effects = append(h.c.effects, e) }

// Reply answers a request at once.
func (h Host) Reply(t Token, result any) { h.c.reply(t, result) }

// Answer answers a request when all that Group.Write has received for its group is stored, so that no client learns
// what the next coordinator lacks. If that fails, the request gets its Refusal.
func (h Host) Answer(r Request, result any) {
	h.WhenStored(r.GroupID(), func(code cluster.ErrorCode) {
		if code != cluster.None {
			result = Refusal(r, code)
		}
		h.Reply(tokenOf(r), result)
	})
}

// WhenStored calls then, perhaps at once, when all that Group.Write has received for a group is stored. Otherwise it
// passes the error code for clients. The records are not given up then: they may still be stored later.
func (h Host) WhenStored(id string, then func(cluster.ErrorCode)) { h.c.whenStored(id, then) }

// Stalled returns the error code for clients while the records of a group cannot be stored. Requests should change
// nothing then, apart from keeping their member alive.
func (h Host) Stalled(id string) cluster.ErrorCode {
	if j := h.c.journals[id]; j != nil {
		return j.failure
	}
	return cluster.None
}

// InitialEpoch is the group epoch and the assignment epoch of a new group, as in Kafka's ModernGroup. So its first
// member gets epoch 2. A group that is loaded goes on from the epochs in its records.
const InitialEpoch = 1
