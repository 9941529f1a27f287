package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"klamm/internal/controller"
	"klamm/internal/controller/driver"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

func (s *Server) transitions(r *request) (any, error) {
	var q klammapi.TransitionsQuery
	if len(r.Body) > 0 {
		if err := json.Unmarshal(r.Body, &q); err != nil {
			return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "the query cannot be read: " + err.Error()}
		}
	}
	if q.Topic != "" && !r.Sees(q.Topic) {
		return nil, forbidden("the ACLs do not allow you to describe the topic")
	}
	history, err := s.Controller.History(r, q.Topic)
	if errors.Is(err, driver.ErrNotController) {
		return nil, &klammapi.Refusal{Status: http.StatusConflict,
			Text: fmt.Sprintf("broker %d is no longer the controller", s.Broker.ID)}
	}
	if err != nil {
		return nil, err
	}
	view := transitionsView(history, q, r.Sees)
	view.Controller = int32(s.Broker.ID)
	return view, nil
}

// transitionsView returns the part of a history that a query selects, of the topics that pass sees.
func transitionsView(h driver.History, q klammapi.TransitionsQuery, sees func(topic string) bool) klammapi.Transitions {
	if q.Epoch != int32(h.Epoch) {
		q.After = 0
	}
	if q.Steps <= 0 || q.Steps > klammapi.StepsMax {
		q.Steps = klammapi.StepsMax
	}
	selected := func(topic string) bool { return (q.Topic == "" || topic == q.Topic) && sees(topic) }
	var sum controller.StateCounts
	for _, counts := range h.Counts {
		if selected(counts.Topic) {
			sum.Add(counts)
		}
	}
	view := klammapi.Transitions{Epoch: int32(h.Epoch), Since: h.Since.UTC(), Last: h.Last,
		Partitions: machineView[controller.PartitionState](sum.Partitions[:]),
		Replicas:   machineView[controller.ReplicaState](sum.Replicas[:])}
	if h.Dropped.Number > q.After {
		view.DroppedUntil = h.Dropped.At.UTC()
	}
	for _, d := range h.Deletions {
		if selected(d.Name) {
			view.Queued = append(view.Queued, queuedView(d))
		}
	}
	view.Events, view.Truncated = newestEvents(h.Records, q, selected)
	return view
}

func queuedView(d controller.DeletionExplanation) klammapi.QueuedTopic {
	v := klammapi.QueuedTopic{Topic: d.Name, Eligible: !d.Ineligible, CancelledReassignments: d.Reassignments}
	for _, r := range d.Reasons {
		// A deletion that goes well waits for these, too.
		isProgress := r.Kind == controller.WaitingForReply || r.Kind == controller.CachesNotCleared
		if d.Ineligible && !isProgress {
			v.Reasons = append(v.Reasons, reasonView(r).String())
		}
	}
	return v
}

type machineState[S any] interface {
	~uint8
	fmt.Stringer
	ValidPrevious() []S
}

func machineView[S machineState[S]](counts []int) klammapi.StateMachine {
	machine := make(klammapi.StateMachine, len(counts))
	for i, n := range counts {
		machine[i] = klammapi.MachineState{Name: S(i).String(), Count: n}
		for _, from := range S(i).ValidPrevious() {
			machine[i].ValidPrevious = append(machine[i].ValidPrevious, from.String())
		}
	}
	return machine
}

// newestEvents returns the events with the last q.Steps steps, and whether there are earlier steps.
func newestEvents(records []*driver.Record, q klammapi.TransitionsQuery, selected func(string) bool) (
	events []klammapi.HandledEvent, truncated bool) {
	events = []klammapi.HandledEvent{}
	for room := q.Steps; len(records) > 0 && !truncated; {
		cause := records[len(records)-1].Cause
		if cause.Number <= q.After {
			break
		}
		first := len(records) - 1
		for first > 0 && records[first-1].Cause == cause {
			first--
		}
		list := stepList{selected: selected, max: room}
		for _, r := range records[first:] {
			list.addRecord(r)
		}
		if len(list.steps) > 0 {
			events = append(events, klammapi.HandledEvent{At: cause.At.UTC(), Name: cause.Name,
				Detail: brokerIn(cause.Detail), Steps: list.steps})
		}
		records, room, truncated = records[:first], room-len(list.steps), list.truncated
	}
	slices.Reverse(events)
	return events, truncated
}

// brokerIn returns the broker in the detail of an event. The rest can be about topics that the client may not describe.
func brokerIn(detail string) string {
	if !strings.HasPrefix(detail, "broker ") {
		return ""
	}
	broker, _, _ := strings.Cut(detail, ",")
	return broker
}

// stepList collects the last max steps of the selected topics.
type stepList struct {
	selected  func(topic string) bool
	max       int
	steps     []klammapi.Step
	truncated bool
}

func (l *stepList) addRecord(r *driver.Record) {
	to := brokerNumbers(r.Brokers)
	request := func(name, topic string, deletes bool) klammapi.Step {
		return klammapi.Step{Kind: klammapi.RequestStep, Request: name, Topic: topic, Brokers: to, Delete: deletes}
	}
	switch e := r.Effect.(type) {
	case controller.Transitions:
		for _, t := range e.Records {
			if l.selected(t.Topic) {
				l.add(transitionStep(t), t.Partition)
			}
		}
	case controller.SendLeaderAndISR:
		for _, t := range e.Topics {
			if !l.selected(t.Name) {
				continue
			}
			for _, p := range t.Partitions {
				l.add(request("LeaderAndIsr", t.Name, false), p.Partition)
			}
		}
	case controller.SendStopReplica:
		for _, t := range e.Topics {
			if !l.selected(t.Name) {
				continue
			}
			for _, p := range t.Partitions {
				l.add(request("StopReplica", t.Name, p.Delete), p.Partition)
			}
		}
	case controller.SendUpdateMetadata:
		for _, t := range e.Update.Topics {
			if !l.selected(t.Name) {
				continue
			}
			for _, p := range t.Partitions {
				step := request("UpdateMetadata", t.Name, p.State.Leader == cluster.LeaderDuringDelete)
				if !step.Delete {
					step.Leadership = leadershipView(p.State)
				}
				l.add(step, p.Partition)
			}
		}
	}
}

// add appends a step, or adds its partition to the last one if the two differ in nothing else.
func (l *stepList) add(step klammapi.Step, partition int32) {
	if len(l.steps) > 0 {
		last := &l.steps[len(l.steps)-1]
		if areAlike(last, &step) && last.Partitions[len(last.Partitions)-1] < partition {
			last.Partitions = append(last.Partitions, partition)
			return
		}
	}
	step.Partitions = []int32{partition}
	l.steps = append(l.steps, step)
	if len(l.steps) > l.max {
		l.steps, l.truncated = l.steps[1:], true
	}
}

func areAlike(a, b *klammapi.Step) bool {
	x, y := a.Leadership, b.Leadership
	sameLeadership := x == y || x != nil && y != nil && x.Leader == y.Leader && slices.Equal(x.ISR, y.ISR)
	return sameLeadership && a.Topic == b.Topic && slices.Equal(a.Brokers, b.Brokers) &&
		a.From == b.From && a.To == b.To && a.Strategy == b.Strategy && a.Error == b.Error &&
		a.Request == b.Request && a.Delete == b.Delete
}

func transitionStep(t controller.Transition) klammapi.Step {
	step := klammapi.Step{Kind: klammapi.PartitionStep, Topic: t.Topic, From: t.From, To: t.To, Error: t.Err,
		Strategy: t.Strategy.String()}
	if t.Replica != cluster.NoBroker {
		step.Kind, step.Brokers = klammapi.ReplicaStep, []int32{int32(t.Replica)}
	}
	if t.State != nil {
		step.Leadership = leadershipView(*t.State)
	}
	return step
}

func leadershipView(s cluster.LeaderAndISR) *klammapi.Leadership {
	return &klammapi.Leadership{Leader: int32(s.Leader), ISR: brokerNumbers(s.ISR)}
}

func brokerNumbers(ids []cluster.BrokerID) []int32 {
	numbers := make([]int32, len(ids))
	for i, id := range ids {
		numbers[i] = int32(id)
	}
	return numbers
}
