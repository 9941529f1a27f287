package driver

import (
	"context"
	"fmt"
	"slices"
	"time"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

const (
	// historyEntriesMax limits the history. An entry is a transition, or a partition in a request.
	historyEntriesMax = 100_000
	// recordEntries is the size of a Record itself, in entries.
	recordEntries = 4
)

// Cause is the event that has led to some Records.
type Cause struct {
	Number       int64 // rises within a term
	At           time.Time
	Name, Detail string // see controller.Describe
}

// Record is an effect in the history. It is read-only.
type Record struct {
	Cause *Cause
	// Effect is Transitions, SendLeaderAndISR, SendUpdateMetadata or SendStopReplica.
	Effect  controller.Effect
	Brokers []cluster.BrokerID // that get the request
	entries int
}

// transitionHistory has the last transitions and requests of a term, for people. It keeps the core's effects as they
// are, so a failover copies and formats nothing for it; readers do that. It belongs to the owner goroutine.
type transitionHistory struct {
	since   time.Time
	records []*Record // the oldest first
	entries int       // of records
	dropped Cause     // of the last record that was dropped
	causes  int64

	event controller.Event // in progress
	cause *Cause           // of event; nil until it has a record
}

// setEvent names the event of the next effects.
func (h *transitionHistory) setEvent(ev controller.Event) { h.event, h.cause = ev, nil }

// clear forgets a term. The event in progress may begin the next one.
func (h *transitionHistory) clear() { *h = transitionHistory{event: h.event} }

// note keeps an effect if it concerns partitions.
func (h *transitionHistory) note(effect controller.Effect) {
	entries, to := 0, cluster.NoBroker
	switch e := effect.(type) {
	case controller.Elected:
		h.since = time.Now()
	case controller.Continued:
		h.setEvent(e.Event)
	case controller.Transitions:
		entries = len(e.Records)
	case controller.SendLeaderAndISR:
		to = e.Target.Broker
		for i := range e.Topics {
			entries += len(e.Topics[i].Partitions)
		}
	case controller.SendStopReplica:
		to = e.Target.Broker
		for i := range e.Topics {
			entries += len(e.Topics[i].Partitions)
		}
	case controller.SendUpdateMetadata:
		if h.addRecipient(e) {
			return
		}
		to = e.Target.Broker
		for i := range e.Update.Topics {
			entries += len(e.Update.Topics[i].Partitions)
		}
	}
	if entries > 0 {
		h.add(effect, to, entries)
	}
}

// addRecipient adds a broker to the last record, if that has the same update. Readers only run between events, so none
// has that record yet.
func (h *transitionHistory) addRecipient(e controller.SendUpdateMetadata) bool {
	if len(h.records) == 0 {
		return false
	}
	last := h.records[len(h.records)-1]
	if earlier, ok := last.Effect.(controller.SendUpdateMetadata); !ok || earlier.Update != e.Update {
		return false
	}
	last.Brokers = append(last.Brokers, e.Target.Broker)
	return true
}

func (h *transitionHistory) add(effect controller.Effect, to cluster.BrokerID, entries int) {
	if h.cause == nil {
		h.causes++
		h.cause = &Cause{Number: h.causes, At: time.Now()}
		h.cause.Name, h.cause.Detail = controller.Describe(h.event)
	}
	r := &Record{Cause: h.cause, Effect: effect, entries: entries + recordEntries}
	if to != cluster.NoBroker {
		r.Brokers = []cluster.BrokerID{to}
	}
	h.records = append(h.records, r)
	h.entries += r.entries
	for h.entries > historyEntriesMax {
		h.dropped = *h.records[0].Cause
		h.entries -= h.records[0].entries
		h.records[0] = nil
		h.records = h.records[1:]
	}
}

// History has the last transitions and requests of the present term, and the states that they have led to.
type History struct {
	Epoch   cluster.ControllerEpoch
	Since   time.Time // of the election
	Last    int64     // the number of the last Cause
	Records []*Record // of all topics, the oldest first
	Dropped Cause     // the last one that has lost records; zero for none
	Counts  []controller.StateCounts
	// Deletions are the queued ones of all topics. Their times are those of the core.
	Deletions []controller.DeletionExplanation
}

// History returns the history with the counts of a topic, or of all topics for "". It waits for the event in progress.
// It returns ErrNotController if this broker is not the active controller.
func (d *Driver) History(ctx context.Context, topic string) (History, error) {
	var out History
	err := d.query(ctx, func(c *controller.Core) {
		h := &d.own.transitions
		out = History{Epoch: c.Epoch(), Since: h.since, Last: h.causes, Records: slices.Clone(h.records),
			Dropped: h.dropped, Counts: c.StateCounts(topic), Deletions: c.Deletions()}
	})
	if err != nil {
		return History{}, fmt.Errorf("list transitions: %w", err)
	}
	return out, nil
}
