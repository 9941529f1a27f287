package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/protocol/klammapi"
)

// The lengths of the lists in summaries.
const (
	largestListed = 10
	ledListed     = 25
	namesListed   = 5
)

// Storage is a summary of the partitions of one broker.
type Storage struct {
	Dirs    []LogDir          `json:"dirs"`
	Largest []StoredPartition `json:"largest"`
	Leads   []LedTopic        `json:"leads"`  // the largest ones
	Topics  int               `json:"topics"` // with a partition that the broker leads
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

// Storage asks a broker for its summary. Those of Apache Kafka send a list of all their logs instead.
func (c *Client) Storage(ctx context.Context, broker int32) (s Storage, err error) {
	if err := c.AskBroker(ctx, broker, "/storage", &s); err == nil {
		return s, nil
	}
	dirs, err := c.adm.DescribeBrokerLogDirs(ctx, broker, nil)
	if err != nil {
		return s, c.failed(fmt.Sprintf("ask broker %d for its log dirs", broker), err)
	}
	sizes := map[StoredPartition]Bytes{}
	for _, d := range dirs.Sorted() {
		s.Dirs = append(s.Dirs, logDirOf(d))
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if !p.IsFuture {
				sizes[StoredPartition{Topic: p.Topic, Partition: p.Partition}] = Bytes(p.Size)
			}
		})
	}
	all, err := c.Partitions(ctx, "")
	for _, x := range all {
		p := StoredPartition{Topic: x.Topic, Partition: x.Partition}
		p.Bytes = sizes[p]
		s.Add(p, x.Leader == broker)
	}
	s.Finish()
	return s, err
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

// Waiting has the partitions that wait for one broker.
type Waiting struct {
	Offline SomePartitions `json:"offline"` // without a leader; the broker has a complete copy
	Behind  SomePartitions `json:"behind"`  // the broker's copy is not in sync
}

// WaitingFor returns the partitions that wait for a broker. It asks the broker of the console.
func (c *Client) WaitingFor(ctx context.Context, broker int32) (w Waiting, err error) {
	err = c.askSeed(ctx, &klammapi.Request{Path: fmt.Sprint("/waiting/", broker)}, &w)
	return w, err
}
