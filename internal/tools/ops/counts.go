package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/klammapi"
)

// PartitionCounts has the numbers of partitions, and each broker's share of them. Pages for large clusters need these
// numbers instead of a list of all partitions.
type PartitionCounts struct {
	Topics     int `json:"topics"`   // without internal ones
	Internal   int `json:"internal"` // topics
	All        int `json:"all"`      // partitions
	Leaderless int `json:"leaderless"`
	NotInSync  int `json:"notInSync"` // at least one copy is missing from the ISR
	LastCopy   int `json:"lastCopy"`  // only one of several copies is in sync
	Elsewhere  int `json:"elsewhere"` // led by another broker than the preferred one
	ToElect    int `json:"toElect"`   // of these, the ones whose preferred broker is in sync

	Brokers map[int32]*BrokerCounts `json:"brokers"`
}

// BrokerCounts has the numbers of partitions of one broker.
type BrokerCounts struct {
	Leads   int `json:"leads"`
	Prefers int `json:"prefers"` // it is the preferred leader
	Copies  int `json:"copies"`
	Behind  int `json:"behind"` // of the copies, those that are not in sync
}

func (n *PartitionCounts) broker(id int32) *BrokerCounts {
	if n.Brokers == nil {
		n.Brokers = map[int32]*BrokerCounts{}
	}
	if n.Brokers[id] == nil {
		n.Brokers[id] = &BrokerCounts{}
	}
	return n.Brokers[id]
}

// AddTopic counts one topic.
func (n *PartitionCounts) AddTopic(internal bool) {
	if internal {
		n.Internal++
	} else {
		n.Topics++
	}
}

// AddPartition counts one partition. leader is negative if there is none.
func AddPartition[ID ~int32](n *PartitionCounts, leader ID, copies, inSync []ID) {
	n.All++
	for _, id := range copies {
		b := n.broker(int32(id))
		b.Copies++
		if !slices.Contains(inSync, id) {
			b.Behind++
		}
	}
	if len(inSync) < len(copies) {
		n.NotInSync++
	}
	if len(copies) > 0 {
		n.broker(int32(copies[0])).Prefers++
	}
	if leader < 0 {
		n.Leaderless++
		return
	}
	n.broker(int32(leader)).Leads++
	if len(inSync) == 1 && len(copies) > 1 {
		n.LastCopy++
	}
	if len(copies) > 0 && leader != copies[0] {
		n.Elsewhere++
		if slices.Contains(inSync, copies[0]) {
			n.ToElect++
		}
	}
}

// Counts returns the numbers of the partitions that the user may see. The caller must not change them.
func (c *Client) Counts(ctx context.Context) (*PartitionCounts, error) {
	return c.counts.get(c.reuse, func() (*PartitionCounts, error) {
		if c.forConsole() {
			n := &PartitionCounts{}
			return n, c.askSeed(ctx, &klammapi.Request{Path: "/partitions"}, n)
		}
		all, err := c.allMetadata(ctx)
		if err != nil {
			return nil, c.failed("list partitions", err)
		}
		return countAll(all), nil
	})
}

func countAll(all *kmsg.MetadataResponse) *PartitionCounts {
	n := &PartitionCounts{}
	for i := range all.Topics {
		t := &all.Topics[i]
		n.AddTopic(t.IsInternal || deref(t.Topic) == AuditTopic)
		for _, p := range t.Partitions {
			AddPartition(n, p.Leader, p.Replicas, p.ISR)
		}
	}
	return n
}

// BrokerStatus is the answer of a klamm broker about itself. Negative sizes are unknown.
type BrokerStatus struct {
	Bytes      Bytes     `json:"bytes"` // of all logs
	Free       Bytes     `json:"free"`
	Total      Bytes     `json:"total"`
	Runs       string    `json:"runs,omitempty"`
	Started    time.Time `json:"started,omitzero"`
	In         Rate      `json:"in,omitempty"`
	Out        Rate      `json:"out,omitempty"`
	FailedDirs []string  `json:"failedDirs,omitempty"`
	// Throttle is the rate in bytes a second to which the broker limits throttled replicas; 0 if there are none.
	Throttle Bytes `json:"throttle,omitempty"`
	// Fullest is the used share of the fullest disk, in percent.
	Fullest float64 `json:"fullest,omitempty"`
}

// UnknownStatus returns a BrokerStatus without any information.
func UnknownStatus() BrokerStatus { return BrokerStatus{Bytes: -1, Free: -1, Total: -1} }

// AddDir counts a log dir. free and total are negative if they are unknown.
func (s *BrokerStatus) AddDir(bytes, free, total Bytes) {
	s.Bytes = max(s.Bytes, 0) + bytes
	if free >= 0 {
		s.Free, s.Total = max(s.Free, 0)+free, max(s.Total, 0)+total
		s.Fullest = max(s.Fullest, usedPercent(free, total))
	}
}

// usedPercent returns the used share of a disk, or 0 if its size is unknown.
func usedPercent(free, total Bytes) float64 {
	if total <= 0 {
		return 0
	}
	return 100 * (1 - float64(free)/float64(total))
}

// fullestDisk returns the used share of the broker's fullest disk in percent, or 0 if it is unknown. Older brokers only
// report the sum of their disks.
func (b Broker) fullestDisk() float64 { return max(b.fullest, usedPercent(b.Free, b.Total)) }

// statusTries limits the requests for a status whose connection ends. That happens to a silent broker when another
// request to it times out.
const statusTries = 3

// status asks a broker for its status. Those of Apache Kafka send a list of all their logs.
func (c *Client) status(ctx context.Context, broker int32) (BrokerStatus, error) {
	s := UnknownStatus()
	err := c.AskBroker(ctx, broker, "/status", &s)
	for try := 1; try < statusTries && kgo.IsRetryableBrokerErr(err) && !timedOut(err); try++ {
		err = c.AskBroker(ctx, broker, "/status", &s)
	}
	if !isNotKlamm(err) {
		return s, err
	}
	s.Runs = "Kafka"
	resp, err := c.readFrom(ctx, broker, kmsg.NewPtrDescribeLogDirsRequest())
	if err != nil {
		return s, err
	}
	for _, dir := range resp.(*kmsg.DescribeLogDirsResponse).Dirs {
		if dir.ErrorCode != 0 {
			s.FailedDirs = append(s.FailedDirs, dir.Dir)
			continue
		}
		bytes := Bytes(0)
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				bytes += Bytes(p.Size)
			}
		}
		s.AddDir(bytes, Bytes(dir.UsableBytes), Bytes(dir.TotalBytes))
	}
	return s, nil
}

// BrokerList returns the live brokers, and those that only appear in assignments. The latter have the address
// AwayAddress.
func (c *Client) BrokerList(ctx context.Context) ([]Broker, error) {
	out, err := c.KnownBrokers(ctx)
	c.addStatus(ctx, out)
	return out, err
}

// KnownBrokers is BrokerList without the status of the brokers. It asks only one broker.
func (c *Client) KnownBrokers(ctx context.Context) ([]Broker, error) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	counts, err := c.Counts(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]Broker, len(cluster.hosts))
	for i, b := range cluster.hosts {
		out[i] = Broker{ID: b.NodeID, Controller: b.NodeID == cluster.Controller, Address: fmt.Sprintf("%s:%d", b.Host, b.Port), Rack: deref(b.Rack), Bytes: -1, Free: -1, Total: -1}
	}
	for id := range counts.Brokers {
		if !slices.Contains(cluster.Brokers, id) {
			out = append(out, Broker{ID: id, Address: AwayAddress, Bytes: -1, Free: -1, Total: -1})
		}
	}
	for i := range out {
		if n := counts.Brokers[out[i].ID]; n != nil {
			out[i].Leads, out[i].Copies = n.Leads, n.Copies
		}
	}
	slices.SortFunc(out, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}

// addStatus asks all brokers at once.
func (c *Client) addStatus(ctx context.Context, brokers []Broker) {
	var all sync.WaitGroup
	for i := range brokers {
		all.Go(func() { brokers[i] = c.WithStatus(ctx, brokers[i]) })
	}
	all.Wait()
}

// WithStatus asks a live broker for its status. Values that arrive too late stay unknown.
func (c *Client) WithStatus(ctx context.Context, b Broker) Broker {
	if !b.Away() {
		ctx, cancel := c.soon(ctx)
		defer cancel()
		b.set(c.status(ctx, b.ID))
	}
	return b
}

func (b *Broker) set(s BrokerStatus, err error) {
	b.Silent = timedOut(err)
	b.SetStatus(s)
}

// SetStatus copies the figures that a broker has reported.
func (b *Broker) SetStatus(s BrokerStatus) {
	b.Bytes, b.Free, b.Total, b.Throttle = s.Bytes, s.Free, s.Total, s.Throttle
	b.Runs, b.Started, b.In, b.Out = s.Runs, s.Started, s.In, s.Out
	b.Dirs, b.fullest = strings.Join(s.FailedDirs, ", "), s.Fullest
}
