package connect

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/klammapi"
)

// The keys of a status topic, as in Kafka's KafkaStatusBackingStore.
const (
	connectorKey = "status-connector-" // and the name
	taskKey      = "status-task-"      // and NAME-NUMBER
	topicKey     = "status-topic-"     // and TOPIC:connector-NAME
)

func isStatusKey(key string) bool {
	return strings.HasPrefix(key, connectorKey) || strings.HasPrefix(key, taskKey) || strings.HasPrefix(key, topicKey)
}

// statuses is the state that the records of a status topic lead to. Records of one key must come in order. Those of
// different keys are in different partitions, and may come in any order.
type statuses struct {
	byName  map[string]*entry
	bytes   int // about the memory
	invalid int // records with a key of Connect and another value
}

// entry is what the topic says about one name.
type entry struct {
	own     *report // nil if the connector does not exist
	deleted time.Time
	tasks   map[int]*report
	topics  map[string]time.Time
}

type report struct {
	klammapi.ConnectStatus
	generation int // of the workers' group
}

// itemBytes is the memory of an entry, a report or a topic, without its texts.
const itemBytes = 300

func (r *report) bytes() int {
	if r == nil {
		return 0
	}
	return itemBytes + len(r.State) + len(r.Worker) + len(r.Cause) + len(r.Trace)
}

// add applies a record. Like a worker, it skips those that it does not understand.
func (s *statuses) add(key string, value []byte, at time.Time) {
	if name, ok := strings.CutPrefix(key, connectorKey); ok && name != "" {
		s.addConnector(name, value, at)
	} else if task, ok := strings.CutPrefix(key, taskKey); ok {
		name, number, _ := strings.CutLast(task, "-")
		if id, err := strconv.Atoi(number); err == nil && name != "" {
			s.addTask(name, id, value, at)
		}
	} else if use, ok := strings.CutPrefix(key, topicKey); ok {
		if topic, name, _ := strings.Cut(use, ":connector-"); topic != "" && name != "" {
			s.addTopic(name, topic, value != nil, at)
		}
	}
}

func (s *statuses) entry(name string) *entry {
	if s.byName == nil {
		s.byName = map[string]*entry{}
	}
	if s.byName[name] == nil {
		s.byName[name] = &entry{tasks: map[int]*report{}, topics: map[string]time.Time{}}
		s.bytes += itemBytes + len(name)
	}
	return s.byName[name]
}

func (s *statuses) addConnector(name string, value []byte, at time.Time) {
	r, ok := s.parse(value, at)
	if !ok {
		return
	}
	e := s.entry(name)
	s.bytes += r.bytes() - e.own.bytes()
	if e.own = r; r == nil {
		e.deleted = at
	}
}

func (s *statuses) addTask(name string, id int, value []byte, at time.Time) {
	r, ok := s.parse(value, at)
	if !ok {
		return
	}
	tasks := s.entry(name).tasks
	old := tasks[id]
	// In a rebalance, the former worker can report its stop after the next one has reported its start.
	if r != nil && old != nil && r.State == "UNASSIGNED" && old.State == "RUNNING" && old.generation >= r.generation {
		return
	}
	s.bytes += r.bytes() - old.bytes()
	if tasks[id] = r; r == nil {
		delete(tasks, id)
	}
}

func (s *statuses) addTopic(name, topic string, used bool, at time.Time) {
	topics := s.entry(name).topics
	if _, had := topics[topic]; had {
		delete(topics, topic)
		s.bytes -= itemBytes + len(topic)
	}
	if used {
		topics[topic] = at
		s.bytes += itemBytes + len(topic)
	}
}

// parse returns nil for a tombstone.
func (s *statuses) parse(value []byte, at time.Time) (_ *report, ok bool) {
	if value == nil {
		return nil, true
	}
	var v struct {
		State      string `json:"state"`
		Trace      string `json:"trace"`
		Worker     string `json:"worker_id"`
		Generation int    `json:"generation"`
	}
	if json.Unmarshal(value, &v) != nil || v.State == "" {
		s.invalid++
		return nil, false
	}
	return &report{klammapi.ConnectStatus{State: shorten(v.State, wordBytes), Worker: shorten(v.Worker, wordBytes),
		Reported: at, Cause: causeOf(v.Trace), Trace: shorten(v.Trace, traceBytes)}, v.Generation}, true
}

// The limits of the texts in a status.
const (
	wordBytes  = 300
	causeBytes = 400
	traceBytes = 32 << 10
)

func shorten(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "…"
}

// causeOf returns the first line of the innermost exception in a stack trace of Java. The outer ones only say that the
// task has ended.
func causeOf(trace string) string {
	if _, inner, ok := strings.CutLast(trace, "\nCaused by: "); ok {
		trace = inner
	}
	line, _, _ := strings.Cut(trace, "\n")
	return strings.Clone(shorten(strings.TrimSpace(line), causeBytes))
}

// connectors returns the connectors by name. The tombstone of a connector also ends its earlier tasks and topics.
func (s *statuses) connectors() []klammapi.Connector {
	all := []klammapi.Connector{}
	for _, name := range slices.Sorted(maps.Keys(s.byName)) {
		e := s.byName[name]
		if e.own == nil {
			continue
		}
		c := klammapi.Connector{Name: name, ConnectStatus: e.own.ConnectStatus, Tasks: []klammapi.ConnectTask{},
			Topics: []string{}, Behind: -1}
		for _, id := range slices.Sorted(maps.Keys(e.tasks)) {
			if t := e.tasks[id]; !t.Reported.Before(e.deleted) {
				c.Tasks = append(c.Tasks, klammapi.ConnectTask{ID: id, ConnectStatus: t.ConnectStatus})
			}
		}
		for _, topic := range slices.Sorted(maps.Keys(e.topics)) {
			if !e.topics[topic].Before(e.deleted) {
				c.Topics = append(c.Topics, topic)
			}
		}
		all = append(all, c)
	}
	return all
}
