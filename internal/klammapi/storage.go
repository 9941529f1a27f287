package klammapi

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The lengths of the lists in summaries.
const (
	largestListed = 10
	ledListed     = 25
	namesListed   = 5
)

// LogDir is a directory in which a broker keeps partitions.
type LogDir struct {
	Broker     int32  `json:"broker" col:"BROKER"`
	Dir        string `json:"dir" col:"DIRECTORY,name"`
	Partitions int    `json:"partitions" col:"PARTITIONS"`
	Bytes      Bytes  `json:"bytes" col:"SIZE"`
	Free       Bytes  `json:"free" col:"FREE"`                // -1 if the broker does not report it
	Arriving   int    `json:"arriving" col:"ARRIVING,drop=2"` // partitions that are being moved here from another directory of the broker
	Error      string `json:"error,omitempty" col:"ERROR,drop=1"`
}

// Storage is a summary of the partitions of one broker.
type Storage struct {
	Dirs    []LogDir          `json:"dirs"`
	Largest []StoredPartition `json:"largest"`
	Leads   []LedTopic        `json:"leads"`  // the largest ones
	Topics  int               `json:"topics"` // with a partition that the broker leads
}

// Add counts a partition. Those of one topic must be added together.
func (s *Storage) Add(p StoredPartition, leads bool) {
	if p.Bytes > 0 && (len(s.Largest) < largestListed || p.Bytes > s.Largest[largestListed-1].Bytes) {
		s.Largest = append(s.Largest[:min(len(s.Largest), largestListed-1)], p)
		slices.SortStableFunc(s.Largest, func(a, b StoredPartition) int { return cmp.Compare(b.Bytes, a.Bytes) })
	}
	if !leads {
		return
	}
	if len(s.Leads) == 0 || s.Leads[len(s.Leads)-1].Topic != p.Topic {
		s.Finish()
		s.Leads, s.Topics = slices.Grow(s.Leads, 1)[:len(s.Leads)+1], s.Topics+1
		last := &s.Leads[len(s.Leads)-1] // reuses the memory of the topic that Finish has dropped
		*last = LedTopic{Topic: p.Topic, Partitions: last.Partitions[:0]}
	}
	t := &s.Leads[len(s.Leads)-1]
	t.Partitions, t.Bytes = append(t.Partitions, p.Partition), t.Bytes+p.Bytes
}

// Finish moves the last topic to its place in the list. Call it after the last Add.
func (s *Storage) Finish() {
	for i := len(s.Leads) - 1; i > 0 && s.Leads[i].Bytes > s.Leads[i-1].Bytes; i-- {
		s.Leads[i], s.Leads[i-1] = s.Leads[i-1], s.Leads[i]
	}
	s.Leads = s.Leads[:min(len(s.Leads), ledListed)]
}

// StoredPartition is a partition in a log dir of a broker.
type StoredPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     Bytes  `json:"bytes"`
}

// LedTopic is a topic with the partitions that a broker leads.
type LedTopic struct {
	Topic      string  `json:"topic"`
	Partitions Brokers `json:"partitions"`
	Bytes      Bytes   `json:"bytes"`
}

// Waiting has the partitions that wait for one broker.
type Waiting struct {
	Offline SomePartitions `json:"offline"` // without a leader; the broker has a complete copy
	Behind  SomePartitions `json:"behind"`  // the broker's copy is not in sync
}

// SomePartitions has the number of certain partitions, and the names of the first ones.
type SomePartitions struct {
	Count int      `json:"count"`
	First []string `json:"first"`
}

// Add counts a partition.
func (s *SomePartitions) Add(topic string, partition int32) {
	if s.Count++; s.Count <= namesListed {
		s.First = append(s.First, fmt.Sprint(topic, "-", partition))
	}
}

// TopicSize is the size of one copy of a topic, or of some of its partitions.
type TopicSize struct {
	Name  string
	Bytes Bytes
}

// TopicSizes is encoded as one text, "name=bytes,". A JSON object with thousands of keys takes milliseconds to decode.
type TopicSizes []TopicSize

// Add adds to the size of a topic. The calls for one topic must follow each other.
func (s TopicSizes) Add(name string, n Bytes) TopicSizes {
	if len(s) == 0 || s[len(s)-1].Name != name {
		return append(s, TopicSize{name, n})
	}
	s[len(s)-1].Bytes += n
	return s
}

// MarshalText implements encoding.TextMarshaler.
func (s TopicSizes) MarshalText() ([]byte, error) {
	text := make([]byte, 0, 32*len(s))
	for _, t := range s {
		text = append(append(text, t.Name...), '=')
		text = append(strconv.AppendInt(text, int64(t.Bytes), 10), ',')
	}
	return text, nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *TopicSizes) UnmarshalText(text []byte) error {
	*s = make(TopicSizes, 0, bytes.Count(text, []byte(",")))
	for rest := string(text); rest != ""; {
		var name, number string
		name, rest, _ = strings.Cut(rest, "=")
		number, rest, _ = strings.Cut(rest, ",")
		n, err := strconv.ParseInt(number, 10, 64)
		if err != nil {
			return fmt.Errorf("size of topic %q: %w", name, err)
		}
		*s = append(*s, TopicSize{name, Bytes(n)})
	}
	return nil
}

// Names returns the names of the topics.
func (s TopicSizes) Names() []string {
	names := make([]string, len(s))
	for i, t := range s {
		names[i] = t.Name
	}
	return names
}
