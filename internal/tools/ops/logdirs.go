package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/klammapi"

	"github.com/twmb/franz-go/pkg/kadm"
)

// LogDirs returns the log dirs of one broker, or of all brokers if broker is negative.
func (c *Client) LogDirs(ctx context.Context, broker int32) ([]klammapi.LogDir, error) {
	all, err := c.Conn.Admin.DescribeAllLogDirs(ctx, nil)
	if err != nil && len(all) == 0 {
		return nil, c.Conn.Failed("ask for the log dirs", err)
	}
	out := []klammapi.LogDir{}
	all.Each(func(d kadm.DescribedLogDir) {
		if broker >= 0 && d.Broker != broker {
			return
		}
		out = append(out, logDirOf(d))
	})
	if len(out) == 0 && broker >= 0 {
		return out, c.notRunning(ctx, broker)
	}
	slices.SortFunc(out, func(a, b klammapi.LogDir) int {
		return cmp.Or(cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Dir, b.Dir))
	})
	return out, nil
}

func logDirOf(d kadm.DescribedLogDir) klammapi.LogDir {
	l := klammapi.LogDir{Broker: d.Broker, Dir: d.Dir, Bytes: klammapi.Bytes(d.Size()), Free: klammapi.Bytes(d.UsableBytes)}
	if d.Err != nil {
		l.Error, l.Bytes, l.Free = lastCause(d.Err), -1, -1
	}
	d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
		if p.IsFuture {
			l.Arriving++
		} else {
			l.Partitions++
		}
	})
	return l
}

// MoveToLogDir makes a broker move partitions of a topic to another of its log dirs; nil for all partitions that it
// has. It returns the number of partitions to move. With dry it only counts them.
func (c *Client) MoveToLogDir(ctx context.Context, topic string, partitions []int32, broker int32, dir string, dry bool) (int, error) {
	if _, err := c.TopicDetail(ctx, topic); err != nil {
		return 0, err
	}
	dirs, err := c.Conn.Admin.DescribeBrokerLogDirs(ctx, broker, nil)
	if err != nil {
		return 0, c.brokerFailed(ctx, broker, fmt.Sprintf("ask broker %d for its log dirs", broker), err)
	}
	if _, ok := dirs[dir]; !ok {
		return 0, missing(fmt.Sprintf("log dir of broker %d", broker), dir, slices.Sorted(maps.Keys(dirs)))
	}
	set := kadm.TopicsSet{}
	n := 0
	for _, d := range dirs {
		for p, at := range d.Topics[topic] {
			if d.Dir != dir && !at.IsFuture && (len(partitions) == 0 || slices.Contains(partitions, p)) {
				set.Add(topic, p)
				n++
			}
		}
	}
	if n == 0 || dry {
		return n, nil
	}
	req := kadm.AlterReplicaLogDirsReq{}
	req.Add(dir, set)
	resp, err := c.Conn.Admin.AlterBrokerReplicaLogDirs(ctx, broker, req)
	if err != nil {
		return 0, c.Conn.Failed("move partitions", err)
	}
	for _, r := range resp.Sorted() {
		if r.Err != nil {
			return 0, Refused("move", fmt.Sprintf("partition %d of %s", r.Partition, r.Topic), r.Err, "")
		}
	}
	return n, nil
}
