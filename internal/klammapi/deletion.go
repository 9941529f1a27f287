package klammapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Deletion is a deletion of a topic that runs or waits. The web API returns it unchanged.
type Deletion struct {
	Topic     string            `json:"topic"`
	TopicID   string            `json:"topicId,omitempty"`
	Phase     string            `json:"phase"`
	QueuedAt  time.Time         `json:"queuedAt"`          // when it was requested
	By        string            `json:"by,omitempty"`      // the principal that requested it, if known
	EndedAt   *time.Time        `json:"endedAt,omitempty"` // nil while it runs or waits
	Attempts  int               `json:"attempts"`
	LastError string            `json:"lastError,omitempty"`
	RetryAt   *time.Time        `json:"retryAt,omitempty"`
	Reasons   []DeletionReason  `json:"reasons"`
	Replicas  []ReplicaDeletion `json:"replicas"`
}

// IsStuck reports whether the deletion waits. Every deletion waits for the answers of the brokers for a moment.
func (d *Deletion) IsStuck(now time.Time) bool {
	return len(d.Reasons) > 0 && now.Sub(d.QueuedAt) > runningFor
}

// Waits returns the reasons why the deletion waits, or "".
func (d *Deletion) Waits() string {
	parts := make([]string, len(d.Reasons))
	for i, r := range d.Reasons {
		parts[i] = r.String()
	}
	return strings.Join(parts, "; ")
}

// Gone returns the number of deleted replicas.
func (d *Deletion) Gone() int {
	n := 0
	for _, r := range d.Replicas {
		if r.WaitsFor == nil {
			n++
		}
	}
	return n
}

// ByBroker returns the progress of each broker, by id.
func (d *Deletion) ByBroker() []BrokerDeletion {
	all := map[int32]*BrokerDeletion{}
	for _, r := range d.Replicas {
		b := all[r.Broker]
		if b == nil {
			b = &BrokerDeletion{Broker: r.Broker, State: r.State, Since: r.Since}
			all[r.Broker] = b
		}
		b.All++
		if r.WaitsFor == nil {
			b.Gone++
			continue
		}
		if b.WaitsFor == "" || r.Since.Before(b.Since) {
			b.State, b.Since, b.WaitsFor = r.State, r.Since, r.WaitsFor.WaitsFor
		}
		b.Attempts, b.LastError = max(b.Attempts, r.Attempts), cmp.Or(b.LastError, r.LastError)
	}
	out := make([]BrokerDeletion, 0, len(all))
	for _, id := range slices.Sorted(maps.Keys(all)) {
		out = append(out, *all[id])
	}
	return out
}

// Absent returns the brokers that the deletion could finish without, by id.
func (d *Deletion) Absent() (ids []int32) {
	for _, b := range d.ByBroker() {
		if d.TopicID != "" && (b.WaitsFor == "broker is offline" || b.WaitsFor == "log dir is offline") {
			ids = append(ids, b.Broker)
		}
	}
	return ids
}

// runningFor is how long a deletion may take before it counts as one that waits.
const runningFor = 3 * time.Second

// DeletionReason is the reason why a deletion waits.
type DeletionReason struct {
	WaitsFor string     `json:"waitsFor"`
	Broker   *int32     `json:"broker,omitempty"`
	LiftedBy string     `json:"liftedBy"`
	RetryAt  *time.Time `json:"retryAt,omitempty"`
	Detail   string     `json:"detail,omitempty"`
}

// Sentences returns the reason and the end of the wait in words.
func (r DeletionReason) Sentences() (waits, ends string) {
	o := obstacles[r.WaitsFor]
	waits, ends = cmp.Or(o.is, r.WaitsFor), cmp.Or(o.ends, "after this: "+r.LiftedBy)
	if r.Broker == nil {
		return "It waits: " + waits + ".", "It continues by itself " + ends + "."
	}
	if r.RetryAt != nil && strings.Contains(r.LiftedBy, "topic.deletion.offline.replica.timeout.ms") {
		ends += fmt.Sprintf(", and at %s without it", r.RetryAt.UTC().Format("15:04:05 MST"))
	}
	return fmt.Sprintf("It waits for broker %d: %s.", *r.Broker, waits), "It continues by itself " + ends + "."
}

// String returns the reason on one line.
func (r DeletionReason) String() string {
	text := Obstacle(r.WaitsFor)
	if r.Broker != nil {
		text = fmt.Sprintf("broker %d: %s", *r.Broker, text)
	}
	if r.Detail != "" {
		text += " (" + r.Detail + ")"
	}
	return text
}

// Obstacle returns DeletionReason.WaitsFor for people. Programs depend on the value in JSON.
func Obstacle(waitsFor string) string {
	if waitsFor == "broker is offline" {
		return "broker is down"
	}
	return waitsFor
}

// obstacles has the reasons of the controller in words, and the events that end the wait.
var obstacles = map[string]struct{ is, ends string }{
	"waiting for the broker's answer":                           {"it has not answered yet", "when the broker answers or restarts"},
	"broker is offline":                                         {"it is down", "when the broker is back"},
	"broker is shutting down":                                   {"it is shutting down", "when the broker is back"},
	"log dir is offline":                                        {"one of its log dirs has failed", "when the broker has restarted with this log dir repaired or removed"},
	"the broker could not delete the replica":                   {"it could not remove its replicas", "with the next attempt, or when the broker restarts"},
	"the broker has not yet confirmed that it forgot the topic": {"it has not confirmed that it forgot the topic", "when the broker answers or restarts"},
	"the coordination store refused a write":                    {"the metadata store refuses to write", "with the next attempt"},
}

// ReplicaDeletion is the progress of one replica. WaitsFor is nil when it is deleted.
type ReplicaDeletion struct {
	Partition int32           `json:"partition"`
	Broker    int32           `json:"broker"`
	State     string          `json:"state"`
	Since     time.Time       `json:"since"`
	Attempts  int             `json:"attempts"`
	LastError string          `json:"lastError,omitempty"`
	WaitsFor  *DeletionReason `json:"waitsFor,omitempty"`
}

// BrokerDeletion is the progress of one broker with the replicas of a topic.
type BrokerDeletion struct {
	Broker    int32
	All, Gone int
	State     string    // of the replica that has been in its state for the longest time, without deleted ones
	Since     time.Time // when that replica reached its state
	Attempts  int       // the highest number among the replicas
	LastError string
	WaitsFor  string
}

// Leftover is a topic whose replicas a broker must still remove, because it was down when the deletion completed.
type Leftover struct {
	Broker     int32     `json:"broker" col:"BROKER"`
	Topic      string    `json:"topic" col:"TOPIC,name"`
	TopicID    string    `json:"topicId" col:"ID,drop=1"`
	Partitions []int32   `json:"partitions" col:"PARTITIONS"`
	Since      time.Time `json:"since" col:"SINCE"`
}
