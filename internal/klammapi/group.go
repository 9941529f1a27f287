package klammapi

import (
	"fmt"
	"math"
	"time"
)

// Group is one line of a list of groups.
type Group struct {
	Name    string   `json:"name" col:"GROUP,name"`
	State   string   `json:"state" col:"STATE"` // in lower case: stable, empty, preparingrebalance, ...
	Members int      `json:"members" col:"MEMBERS"`
	Topics  []string `json:"topics" col:"TOPICS,drop=1"`
	Behind  Count    `json:"behind" col:"LAG"`                      // records; -1 if not known
	Age     Age      `json:"ageMs,omitempty" col:"TIME-LAG,drop=2"` // of the oldest unread record
	Broker  int32    `json:"coordinator" col:"COORDINATOR,wide"`
	Type    string   `json:"type" col:"TYPE,wide"` // classic, consumer, share or streams
	// Next and End are the committed and the end offsets, summed over the partitions with a commit.
	Next Count `json:"next"`
	End  Count `json:"end"`
	// Falling is nil unless the group is running and falls behind.
	Falling *Falling `json:"falling,omitempty"`
	// Stuck has the partitions that are stuck, the longest first.
	Stuck []Verdict `json:"stuck,omitempty"`
	// NotReady is the reason why a streams group has no tasks, if its coordinator has told it.
	NotReady *NotReady `json:"notReady,omitempty"`
	// Committed is the age of the last commit of a group without members, up to RunningFor. Otherwise it is 0.
	Committed Age `json:"committedMs,omitempty"`
	// Connect is set if the members are workers of Kafka Connect. Workers has their URLs, except during a rebalance.
	Connect bool     `json:"connect,omitempty"`
	Workers []string `json:"workers,omitempty"`
	// Connector is the sink connector whose tasks are the members, by their client ids.
	Connector string `json:"connector,omitempty"`
	OutOfRange
}

// RunningFor is how long a group counts as running after a commit without membership. Flink only commits at its
// checkpoints, which can be ten minutes apart.
const RunningFor = 15 * time.Minute

// IsRunning reports whether the group has consumers. Those that use assign() are no members.
func (g Group) IsRunning() bool { return g.Members > 0 || g.Committed > 0 }

// OutOfRange sums the distances by which the offsets of a group are outside of their logs.
type OutOfRange struct {
	Beyond Count `json:"beyondEnd,omitempty"`
	Missed Count `json:"missed,omitempty"` // at most so many records were removed before the group had read them
}

// Add counts an offset in a log. Unknown values are negative. Missed then includes transaction markers, which only
// RecordCounts can tell from records.
func (o *OutOfRange) Add(offset, start, end int64) {
	switch {
	case offset < 0:
	case offset < start:
		o.Missed += Count(start - offset)
	case offset > end && end >= 0:
		o.Beyond += Count(offset - end)
	}
}

// Kind returns the type of a group in words. It returns "" for a classic group, which needs no mention.
func (g Group) Kind() string {
	if g.Connect {
		return "workers of Kafka Connect"
	}
	switch g.Type {
	case "", "classic":
		return ""
	case "consumer":
		return "consumer protocol"
	}
	return g.Type + " group"
}

// SomeTopics returns the first topics of the group, and the number of the others.
func (g Group) SomeTopics() string { return Some(g.Topics) }

// TrendEvery is the interval at which klamm's coordinators record the progress of their groups.
const TrendEvery = 30 * time.Second

// TrendQuery selects the groups whose charts are wanted.
type TrendQuery struct {
	Groups []string `json:"groups"`
	Rates  bool     `json:"rates"` // all values, instead of an outline of Behind, and the rests
}

// GroupTrend is the last hour of a group, oldest first.
type GroupTrend struct {
	Behind  []float64 `json:"behind,omitempty"` // records
	Read    []float64 `json:"read,omitempty"`   // records a second, like Arrive
	Arrive  []float64 `json:"arrive,omitempty"`
	Falling *Falling  `json:"falling,omitempty"` // nil if it keeps up
	// Committed, NotReady and Stuck are as in Group.
	Committed Age       `json:"committedMs,omitempty"`
	NotReady  *NotReady `json:"notReady,omitempty"`
	Stuck     []Verdict `json:"stuck,omitempty"`
	Rests     []Rest    `json:"rests,omitempty"`
	// Began has the topics in which its members have found no committed offset. It is set with Rests.
	Began []string `json:"began,omitempty"`
}

// Falling describes a group that has read less than was written for some minutes.
type Falling struct {
	For        Age     `json:"forMs"`
	Read       float64 `json:"read"` // records a second in the last five minutes, like Arrive
	Arrive     float64 `json:"arrive"`
	Rebalances int     `json:"rebalances"` // in the last ten minutes
}

// Why returns the likely reason, for a running group.
func (f *Falling) Why(members int) string {
	switch {
	case members == 0:
		return fmt.Sprintf("Its consumers read %s records a second; %s arrive.", Decimal(f.Read), Decimal(f.Arrive))
	case f.Rebalances > manyRebalances:
		return fmt.Sprintf("It has rebalanced %d times in ten minutes. Its members may be restarting, or exceed "+
			"max.poll.interval.ms.", f.Rebalances)
	case f.Read == 0:
		return fmt.Sprintf("Its members have committed nothing for five minutes, while %s records a second arrive.", Decimal(f.Arrive))
	}
	return fmt.Sprintf("Its members read %s records a second; %s arrive. At that rate, it needs %s to keep up.",
		Decimal(f.Read), Decimal(f.Arrive),
		Plural(int(math.Ceil(float64(members)*f.Arrive/f.Read)), "member"))
}

// manyRebalances is the number of rebalances in ten minutes above which they are the likely reason for a lag.
const manyRebalances = 3

// Behind is the group with the most records of a topic left to read.
type Behind struct {
	Group   string `json:"group"`
	Records Count  `json:"records"`
	Age     Age    `json:"ageMs,omitempty"` // of its oldest unread record
}

// String returns the group, its records and their age.
func (b *Behind) String() string {
	if b.Age > 0 {
		return fmt.Sprintf("%s %s (%s)", b.Group, b.Records, b.Age)
	}
	return b.Group + " " + b.Records.String()
}

// Position is the place of a record.
type Position struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// PositionsMax limits the positions whose ages a broker looks up for one request. Each can be a read from its disk.
const PositionsMax = 1000
