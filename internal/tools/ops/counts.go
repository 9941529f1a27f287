package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Counts returns the numbers of the partitions that the user may see. The caller must not change them.
func (c *Client) Counts(ctx context.Context) (*klammapi.PartitionCounts, error) {
	return c.Conn.cache.counts.Get(c.Conn.cache.Life, func() (*klammapi.PartitionCounts, error) {
		return c.summaries.Counts(ctx)
	})
}

// Counts implements Summaries.
func (c gathered) Counts(ctx context.Context) (*klammapi.PartitionCounts, error) {
	all, err := c.allMetadata(ctx)
	if err != nil {
		return nil, c.Conn.Failed("list partitions", err)
	}
	return countAll(all), nil
}

func countAll(all *kmsg.MetadataResponse) *klammapi.PartitionCounts {
	n := &klammapi.PartitionCounts{}
	for i := range all.Topics {
		t := &all.Topics[i]
		n.AddTopic(t.IsInternal || deref(t.Topic) == cluster.AuditTopic)
		for _, p := range t.Partitions {
			klammapi.AddPartition(n, p.Leader, p.Replicas, p.ISR)
		}
	}
	return n
}

// statusTries limits the requests for a status whose connection ends. That happens to a silent broker when another
// request to it times out.
const statusTries = 3

// status asks a broker for its status. Those of Apache Kafka send a list of all their logs.
func (c *Client) status(ctx context.Context, broker int32) (klammapi.BrokerStatus, error) {
	s := klammapi.UnknownStatus()
	err := c.Conn.AskBroker(ctx, broker, "/status", &s)
	for try := 1; try < statusTries && kgo.IsRetryableBrokerErr(err) && !IsTimeout(err); try++ {
		err = c.Conn.AskBroker(ctx, broker, "/status", &s)
	}
	if !isNotKlamm(err) {
		return s, err
	}
	s.Runs = "Kafka"
	resp, err := c.Conn.readFrom(ctx, broker, kmsg.NewPtrDescribeLogDirsRequest())
	if err != nil {
		return s, err
	}
	for _, dir := range resp.(*kmsg.DescribeLogDirsResponse).Dirs {
		if dir.ErrorCode != 0 {
			s.FailedDirs = append(s.FailedDirs, dir.Dir)
			continue
		}
		bytes := klammapi.Bytes(0)
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				bytes += klammapi.Bytes(p.Size)
			}
		}
		s.AddDir(bytes, klammapi.Bytes(dir.UsableBytes), klammapi.Bytes(dir.TotalBytes))
	}
	return s, nil
}

// BrokerList returns the live brokers, and those that only appear in assignments. The latter have the address
// AwayAddress.
func (c *Client) BrokerList(ctx context.Context) ([]klammapi.Broker, error) {
	out, err := c.KnownBrokers(ctx)
	c.addStatus(ctx, out)
	return out, err
}

// KnownBrokers is BrokerList without the status of the brokers. It asks only one broker.
func (c *Client) KnownBrokers(ctx context.Context) ([]klammapi.Broker, error) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	counts, err := c.Counts(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]klammapi.Broker, len(cluster.hosts))
	for i, b := range cluster.hosts {
		out[i] = klammapi.Broker{ID: b.NodeID, Controller: b.NodeID == cluster.Controller, Address: fmt.Sprintf("%s:%d", b.Host, b.Port), Rack: deref(b.Rack), Bytes: -1, Free: -1, Total: -1}
	}
	for id := range counts.Brokers {
		if !slices.Contains(cluster.Brokers, id) {
			out = append(out, klammapi.Broker{ID: id, Address: klammapi.AwayAddress, Bytes: -1, Free: -1, Total: -1})
		}
	}
	for i := range out {
		if n := counts.Brokers[out[i].ID]; n != nil {
			out[i].Leads, out[i].Copies = n.Leads, n.Copies
		}
	}
	slices.SortFunc(out, func(a, b klammapi.Broker) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}

// addStatus asks all brokers at once.
func (c *Client) addStatus(ctx context.Context, brokers []klammapi.Broker) {
	var all sync.WaitGroup
	for i := range brokers {
		all.Go(func() { brokers[i] = c.WithStatus(ctx, brokers[i]) })
	}
	all.Wait()
}

// WithStatus asks a live broker for its status. Values that arrive too late stay unknown.
func (c *Client) WithStatus(ctx context.Context, b klammapi.Broker) klammapi.Broker {
	if !b.Away() {
		ctx, cancel := c.Conn.Soon(ctx)
		defer cancel()
		s, err := c.status(ctx, b.ID)
		b.Silent, b.Denied = IsTimeout(err) || IsDisconnected(err), Denied.Is(err)
		b.SetStatus(s)
	}
	return b
}
