package ops

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
)

// Storage asks a broker for its summary. Those of Apache Kafka send a list of all their logs instead.
func (c *Client) Storage(ctx context.Context, broker int32) (s klammapi.Storage, err error) {
	if err := c.Conn.AskBroker(ctx, broker, "/storage", &s); err == nil {
		return s, nil
	}
	dirs, err := c.Conn.Admin.DescribeBrokerLogDirs(ctx, broker, nil)
	if err != nil {
		return s, c.Conn.Failed(fmt.Sprintf("ask broker %d for its log dirs", broker), err)
	}
	sizes := map[klammapi.StoredPartition]klammapi.Bytes{}
	for _, d := range dirs.Sorted() {
		s.Dirs = append(s.Dirs, logDirOf(d))
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if !p.IsFuture {
				sizes[klammapi.StoredPartition{Topic: p.Topic, Partition: p.Partition}] = klammapi.Bytes(p.Size)
			}
		})
	}
	all, err := c.Partitions(ctx, "")
	for _, x := range all {
		p := klammapi.StoredPartition{Topic: x.Topic, Partition: x.Partition}
		p.Bytes = sizes[p]
		s.Add(p, x.Leader == broker)
	}
	s.Finish()
	return s, err
}
