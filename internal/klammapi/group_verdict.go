package klammapi

import (
	"fmt"
	"slices"
	"time"

	"klamm/internal/base/shell"
)

// Motion is what a group does in one partition.
type Motion string

// The motions.
const (
	MotionUnknown       Motion = "unknown"
	Moves               Motion = "moves" // or has nothing to read
	StandsAtRecord      Motion = "stands"
	WaitsForTransaction Motion = "waits-for-transaction"
	HasNoMember         Motion = "no-member"
)

// Consumer says who reads a partition for a group.
type Consumer uint8

// The kinds of Consumer.
const (
	ConsumerUnknown Consumer = iota // as during a rebalance
	NoConsumer
	MemberConsumer
	AssignConsumer // the group has no members, but has got a commit within RunningFor
)

// AheadPath takes at most PositionsMax of AheadQuery. The response has an Ahead for each, or null if the broker does
// not lead the partition or cannot tell.
const AheadPath = "/ahead"

// AheadQuery is a position, in which a negative offset stands for the log's start.
type AheadQuery struct {
	Position
	Start *GroupStart `json:"start,omitempty"` // only from a coordinator, for a partition without a commit
}

// GroupStart is what a coordinator has seen of the members of a group that have found no committed offset.
type GroupStart struct {
	Client ClientKey `json:"client"`  // of the last one
	Since  Age       `json:"sinceMs"` // the first one
	Count  int       `json:"-"`       // it grows with each
	Topics []string  `json:"-"`
}

// Ahead is what a consumer finds from an offset on. Without a record and a transaction, the rest of the log has only
// markers, aborted records and the gaps of compaction.
type Ahead struct {
	Record      *int64           `json:"record,omitempty"`      // the offset of the first committed record
	Transaction *OpenTransaction `json:"transaction,omitempty"` // one that comes before any such record
	// WasRead is set if the client of the query's Start has got the first records of the log.
	WasRead bool `json:"wasRead,omitempty"`
}

// OpenTransaction is the transaction at the last stable offset of a partition.
type OpenTransaction struct {
	ID       string `json:"id,omitempty"` // "" if no coordinator has named it to this client
	Producer int64  `json:"producer"`
	Offset   int64  `json:"offset"`
	Age      Age    `json:"ageMs,omitempty"`
}

// Rest is what a group's coordinator has seen of a committed offset. A new coordinator begins without any. The offset
// is negative for a partition without a commit, where only a record waits that the consumer is known to have got.
type Rest struct {
	Position
	// For is the time for which a committed record has waited at the offset while the partition had a consumer.
	For Age `json:"forMs,omitempty"`
	// Idle is the last part of that time, in which the consumer has not moved in any other partition either.
	Idle Age `json:"idleMs,omitempty"`
	// IsOvertaken is set if the consumer keeps committing records of other partitions that arrived after this one.
	IsOvertaken bool `json:"overtaken,omitempty"`
	// Usual is the longest recent rest of the group that it has ended by itself.
	Usual Age `json:"usualMs,omitempty"`
	// HasMoved is set if the coordinator has seen the offset change, or at the end of the log.
	HasMoved bool `json:"moved,omitempty"`
	// FollowsSkip is set if the group was stuck at the record before, and has come no further than past that one.
	FollowsSkip bool `json:"followsSkip,omitempty"`
	// NoCommit is set for a partition without a commit.
	NoCommit NoCommit `json:"noCommit,omitempty"`
}

// NoCommit is the state of a group in a partition for which it has no committed offset.
type NoCommit string

// The values of NoCommit.
const (
	CommitsElsewhere NoCommit = "commits-elsewhere"
	Restarts         NoCommit = "restarts"        // its consumers begin again and again
	NeverCommitted   NoCommit = "never-committed" // which some applications do on purpose
)

// Reading has the facts about one partition of a group. Negative offsets and nil pointers are unknown.
type Reading struct {
	Position // the committed offset
	End      int64
	Consumer Consumer
	Ahead    *Ahead
	Rest     *Rest
}

// Verdict is the result of Judge.
type Verdict struct {
	Motion Motion `json:"motion"`
	// Position has the offset of the waiting record if For is set, and otherwise the committed one.
	Position
	// For is the time for which the record has waited. With MotionUnknown, that is too short to tell.
	For         Age              `json:"forMs,omitempty"`
	Transaction *OpenTransaction `json:"transaction,omitempty"` // set with WaitsForTransaction
	FollowsSkip bool             `json:"followsSkip,omitempty"` // see Rest
	NoCommit    NoCommit         `json:"noCommit,omitempty"`    // set with For, if that is the partition's first record
}

// The times after which a partition is stuck. A group whose own rests are long gets twice the longest of them.
const (
	// StuckAfter applies if the consumer gets on elsewhere, and to transactions. It is the default of
	// max.poll.interval.ms, which is the longest that a consumer usually may take for its records.
	StuckAfter = 5 * time.Minute
	// IdleStuckAfter applies to a member that commits nothing new at all. A batch job looks the same until it commits.
	IdleStuckAfter = 10 * time.Minute
	// ordinaryRest is not worth a word: offsets are only sampled, and consumers commit now and then.
	ordinaryRest = time.Minute
)

// Judge says what a group does in a partition. The doctor, the command line and the console all rely on it.
//
// Neither the lag nor the age of a record shows that a consumer is stuck: the lag counts markers, and an old record may
// have become readable a moment ago, or its consumer may just have started. Only the time counts for which the
// coordinator has seen a readable record wait for a running consumer.
func Judge(r Reading) Verdict {
	v := Verdict{Motion: MotionUnknown, Position: r.Position}
	hasLag := r.End > max(r.Offset, 0)
	switch {
	case r.Consumer == NoConsumer:
		v.Motion = HasNoMember
	case r.End < 0, r.Offset > r.End, r.Consumer == ConsumerUnknown:
	case !hasLag, r.Ahead != nil && *r.Ahead == Ahead{}:
		v.Motion = Moves
	case r.Ahead == nil:
	case r.Ahead.Transaction != nil:
		v.Motion, v.Transaction = WaitsForTransaction, r.Ahead.Transaction
	case r.Rest == nil:
	case r.Offset < r.Rest.Offset: // after a reset, or a seek back to a record on which it fails
	case r.Offset > r.Rest.Offset:
		v.Motion = Moves
	case r.Rest.isStuck(r.Consumer):
		v.Motion, v.Offset, v.For = StandsAtRecord, *r.Ahead.Record, r.Rest.For
	case r.Rest.For.Duration() > max(ordinaryRest, r.Rest.Usual.Duration()):
		v.Offset, v.For = *r.Ahead.Record, r.Rest.For
	case r.Rest.HasMoved:
		v.Motion = Moves
	}
	if v.For > 0 {
		v.FollowsSkip, v.NoCommit = r.Rest.FollowsSkip, r.Rest.NoCommit
	}
	return v
}

// isStuck is false for a member that works off the lag of other partitions, since it can take them one after another.
// Consumers with assign() must be overtaken, because nothing else tells them from a job that has ended.
func (r *Rest) isStuck(c Consumer) bool {
	patience := 2 * r.Usual.Duration()
	return r.IsOvertaken && r.For.Duration() >= max(StuckAfter, patience) ||
		c == MemberConsumer && r.Idle.Duration() >= max(IdleStuckAfter, patience)
}

// IsStuck reports whether the verdict is worth an alarm.
func (v Verdict) IsStuck() bool {
	return v.Motion == StandsAtRecord || v.Motion == WaitsForTransaction && v.Transaction.Age.Duration() >= StuckAfter
}

// SetTrend takes over whether a group falls behind or is stuck. Neither is so without consumers, which have stopped
// since the last sample unless they restart all the time.
func (g *Group) SetTrend(t GroupTrend) {
	if g.IsRunning() {
		g.Falling = t.Falling
	}
	g.Stuck = slices.DeleteFunc(slices.Clone(t.Stuck), func(v Verdict) bool { return !g.IsRunning() && v.NoCommit != Restarts })
}

// Waited returns the time for which the record has waited, or the transaction has been open.
func (v Verdict) Waited() Age {
	if v.Transaction != nil {
		return v.Transaction.Age
	}
	return v.For
}

// String returns a sentence without its full stop, such as "orders-3 has been stuck at offset 104 for 11 min". Offsets
// have no separators, so that they can be pasted.
func (v Verdict) String() string {
	name := fmt.Sprintf("%s-%d", v.Topic, v.Partition)
	switch t := v.Transaction; {
	case v.Motion == StandsAtRecord:
		return fmt.Sprintf("%s has been stuck at offset %d for %s", name, v.Offset, v.For)
	case v.For > 0:
		return fmt.Sprintf("%s has been at offset %d for %s", name, v.Offset, v.For)
	case t != nil && t.Age > 0:
		return fmt.Sprintf("%s waits at offset %d for %s, open for %s", name, t.Offset, t.name(), t.Age)
	case t != nil:
		return fmt.Sprintf("%s waits at offset %d for %s", name, t.Offset, t.name())
	case v.Motion == HasNoMember:
		return name + " has no member"
	case v.Motion == Moves:
		return name + " makes progress"
	}
	return "it is not known whether " + name + " makes progress"
}

func (t *OpenTransaction) name() string {
	if t.ID == "" {
		return fmt.Sprintf("a transaction of producer %d", t.Producer)
	}
	return "transaction " + t.ID
}

// Means explains a verdict with a waiting record or a transaction. The broker sees only commits, and not the isolation
// level of a group, so it names no certain cause.
func (v Verdict) Means() string {
	switch {
	case v.FollowsSkip: // librdkafka keeps a partition paused through a rebalance
		return "It has not moved since it passed the record before. Restart its consumer before you skip this one, " +
			"since it may have paused the partition."
	case v.Motion == StandsAtRecord && v.NoCommit == Restarts:
		return "It has no committed offset there, and its consumers keep restarting. " +
			"They may fail on that first record, or on a later one before they commit."
	case v.Motion == StandsAtRecord && v.NoCommit == NeverCommitted:
		return "It has fetched that first record, and has never committed. Its consumer may fail on the record, or may " +
			"not commit at all."
	case v.Motion == StandsAtRecord:
		return "Its consumer may fail on that record, or on a later one before it commits."
	case v.Motion == WaitsForTransaction:
		return "Consumers with read_committed get no later record until it ends."
	case v.For > 0:
		return "Its consumer may only be slow, or busy with other partitions."
	}
	return ""
}

// ShowCommand returns the command that shows the waiting record or the transaction, or "" if there is neither.
func (v Verdict) ShowCommand() string {
	switch t := v.Transaction; {
	case v.For > 0:
		return shell.Command("klamm consume", v.Topic, shell.Option("--partition", v.Partition),
			shell.Option("--offset", v.Offset), shell.Option("--max-messages", 1))
	case t == nil:
		return ""
	case t.ID == "":
		return shell.Command("klamm txn hanging", v.Topic, shell.Option("--older", "1s"))
	default:
		return shell.Command("klamm txn describe", t.ID)
	}
}

// SkipCommand returns the command that skips the record at which a group stands. It names the offset after the record:
// a shift would only skip a marker before it, and would skip another record when it is run again.
func (v Verdict) SkipCommand(group string, live bool) string {
	args := []any{group, shell.Option("--topic", fmt.Sprintf("%s:%d", v.Topic, v.Partition)),
		shell.Option("--to-offset", v.Offset+1)}
	if live {
		args = append(args, shell.Option("--live"))
	}
	return shell.Command("klamm group reset-offsets", args...)
}
