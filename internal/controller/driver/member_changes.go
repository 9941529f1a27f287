package driver

import (
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/controller"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

const (
	// memberChangesKept is the number of changes that a broker remembers.
	memberChangesKept = 100
	// topicsNamed is the number of topics in the description of an event.
	topicsNamed = 3
)

// memberChanges remembers elections, and brokers that joined or left while this broker was the controller.
type memberChanges struct {
	mu         sync.Mutex
	kept       []klammapi.MemberChange // oldest first
	controller *int32                  // the last one that this broker has seen; nil before the first
}

func (m *memberChanges) add(some []klammapi.MemberChange) {
	if len(some) == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range some {
		if c.Kind == klammapi.Elected {
			isOther := c.Epoch == 0
			// After a new session, a broker reads the same controller again. If that one was elected again, it has the entry.
			if isOther && m.controller != nil && *m.controller == c.Broker {
				continue
			}
			c.Found, m.controller = isOther && m.controller == nil, new(c.Broker)
		}
		m.kept = append(m.kept, c)
	}
	m.kept = slices.Delete(m.kept, 0, max(len(m.kept)-memberChangesKept, 0))
}

// MemberChanges returns the elections that this broker has seen since its start, and the brokers that joined or left
// while it was the controller, oldest first.
func (d *Driver) MemberChanges() []klammapi.MemberChange {
	d.members.mu.Lock()
	defer d.members.mu.Unlock()
	return slices.Clone(d.members.kept)
}

// outcome summarizes the effects of the event in progress. Only the owner uses it.
type outcome struct {
	topics  []string // the first ones with a changed partition, at most topicsNamed+1
	leaders int      // partitions with a new leader
	members []klammapi.MemberChange
	elected bool // this broker became the controller, and so opens queues to all brokers
}

// note adds an effect.
func (o *outcome) note(e controller.Effect, active cluster.BrokerID) {
	switch e := e.(type) {
	case controller.Elected:
		o.elected = true
		o.members = append(o.members, klammapi.MemberChange{Kind: klammapi.Elected, Epoch: int32(e.Epoch)})
	case controller.ActiveController:
		if e.Broker != cluster.NoBroker && e.Broker != active && !o.elected {
			o.members = append(o.members, klammapi.MemberChange{Kind: klammapi.Elected, Broker: int32(e.Broker)})
		}
	case controller.StartSender:
		o.member(klammapi.Joined, e.Broker.ID)
	case controller.StopSender:
		o.member(klammapi.Left, e.Broker)
	case controller.Transitions:
		o.transitions(e.Records)
	}
}

func (o *outcome) member(kind string, id cluster.BrokerID) {
	if o.elected {
		return
	}
	at := slices.IndexFunc(o.members, func(m klammapi.MemberChange) bool { return m.Broker == int32(id) })
	if at >= 0 && kind == klammapi.Joined && o.members[at].Kind == klammapi.Left {
		o.members[at].Kind = klammapi.Restarted
		return
	}
	o.members = append(o.members, klammapi.MemberChange{Kind: kind, Broker: int32(id)})
}

func (o *outcome) transitions(records []controller.Transition) {
	last := ""
	for _, r := range records {
		if r.State != nil && r.Err == "" {
			o.leaders++
		}
		if r.Topic != last && len(o.topics) <= topicsNamed && !slices.Contains(o.topics, r.Topic) {
			o.topics = append(o.topics, r.Topic)
		}
		last = r.Topic
	}
}

// about adds the changed topics to the description of an event.
func (o *outcome) about(detail string) string {
	if len(o.topics) == 0 || slices.Equal(o.topics, []string{detail}) {
		return detail
	}
	text := strings.Join(o.topics[:min(len(o.topics), topicsNamed)], ", ")
	if len(o.topics) > topicsNamed {
		text += " and others"
	}
	if detail != "" {
		return detail + ": " + text
	}
	return text
}

// finished returns the changes of members with their time and the elections that they caused.
func (o *outcome) finished(self cluster.BrokerID, at time.Time, took time.Duration) []klammapi.MemberChange {
	for i := range o.members {
		m := &o.members[i]
		m.At, m.Leaders, m.Took = at, o.leaders, took
		if m.Epoch > 0 {
			m.Broker = int32(self)
		}
	}
	return o.members
}
