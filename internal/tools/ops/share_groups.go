package ops

import (
	"cmp"
	"context"

	"klamm/internal/klammapi"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A share group commits no offsets. In each partition it has a start offset, before which all records are done, and
// the broker tells how many of the later ones are not. Operations show the start offset in place of a commit.

// shareOffsetsOf returns the start offsets of a share group, and its lag in each partition. The lag is -1 if it is not
// known.
func (c *Client) shareOffsetsOf(ctx context.Context, broker int32, name string) (kadm.OffsetResponses, map[klammapi.Position]int64, error) {
	answer, err := c.Conn.readFrom(ctx, broker, shareOffsetsRequest([]string{name}))
	if err != nil {
		return nil, nil, err
	}
	offsets, lags := kadm.OffsetResponses{}, map[klammapi.Position]int64{}
	for _, g := range answer.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
		err = cmp.Or(err, kerr.ErrorForCode(g.ErrorCode))
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				at := kadm.Offset{Topic: t.Topic, Partition: p.Partition, At: p.StartOffset}
				offsets.Add(kadm.OffsetResponse{Offset: at, Err: kerr.ErrorForCode(p.ErrorCode)})
				lags[klammapi.Position{Topic: t.Topic, Partition: p.Partition}] = p.Lag
			}
		}
	}
	return offsets, lags, err
}

// correctShareLag leaves out the records after the start offset that are done. A partition without a start offset has
// no lag, because the group has not decided where it begins.
func correctShareLag(lag kadm.GroupLag, told map[klammapi.Position]int64) {
	for topic, partitions := range lag {
		for p, l := range partitions {
			if n, ok := told[klammapi.Position{Topic: topic, Partition: p}]; l.Err == nil && (l.Commit.At < 0 || ok && n >= 0) {
				l.Lag = max(n, 0)
				partitions[p] = l
			}
		}
	}
}

func shareOffsetsRequest(names []string) kmsg.Request {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range names {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	return req
}

// askShareOffsets is askCommits for share groups.
func (c *Client) askShareOffsets(ctx context.Context, broker int32, names []string) (map[string]groupCommits, error) {
	answer, err := c.Conn.readFrom(ctx, broker, shareOffsetsRequest(names))
	if err != nil {
		return nil, err
	}
	out := make(map[string]groupCommits, len(names))
	for _, g := range answer.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
		one := groupCommits{code: g.ErrorCode, told: map[string]toldLag{}}
		for _, t := range g.Topics {
			var sum toldLag
			for _, p := range t.Partitions {
				one.add(t.Topic, p.Partition, p.StartOffset, p.ErrorCode)
				sum.records += max(p.Lag, 0)
				sum.isPartial = sum.isPartial || p.ErrorCode != 0 || p.StartOffset >= 0 && p.Lag < 0
			}
			one.told[t.Topic] = sum
		}
		out[g.GroupID] = one
	}
	return out, nil
}

// toldLag is the lag of a share group in a topic, as its coordinator tells it.
type toldLag struct {
	records   int64
	isPartial bool
}

// seekShare sets the start offsets of a share group. With -1, share.auto.offset.reset decides again.
func (c *Client) seekShare(ctx context.Context, group string, steps []SeekStep) error {
	var offsets kadm.Offsets
	for _, s := range steps {
		if s.Next >= 0 || s.Was >= 0 {
			offsets.AddOffset(s.Topic, s.Partition, int64(s.Next), -1)
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	resp, err := c.Conn.Admin.AlterShareGroupOffsets(ctx, group, offsets)
	return Refused("reset the offsets of", "group "+group, cmp.Or(err, resp.Error()), "")
}

// forgetShare deletes the state of a share group in some topics.
func (c *Client) forgetShare(ctx context.Context, group string, topics []string) error {
	resp, err := c.Conn.Admin.DeleteShareGroupOffsets(ctx, group, topics...)
	return Refused("delete offsets of", "group "+group, cmp.Or(err, resp.Error()), "")
}
