package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/ops"
)

// This file has steps that several scripts share.

// commitFor commits an offset in partition 0. Unlike commit, it writes no record.
func (t *topic) commitFor(group string, offset int64) {
	t.w.request(fmt.Sprint("commit ", offset, " for ", group), func(ctx context.Context, client *kgo.Client) error {
		var offsets kadm.Offsets
		offsets.AddOffset(t.name, 0, offset, -1)
		return kadm.NewClient(client).CommitAllOffsets(ctx, group, offsets)
	})
}

// truncateAll deletes all records, and returns them.
func (t *topic) truncateAll() []*kgo.Record {
	starts, gone := map[int32]int64{}, slices.Concat(t.check().partitions...)
	for _, r := range gone {
		starts[r.Partition] = r.Offset + 1
	}
	t.truncateAt(starts, gone)
	return gone
}

// restoreAs restores the topic under a name, which it has from then on.
func (t *topic) restoreAs(name string) {
	t.name = name
	t.restoreWith(ops.Restore{As: name})
}

type partitionState = kmsg.MetadataResponseTopicPartition

// awaitPartitions waits until a condition holds for each partition, and returns their states.
func (t *topic) awaitPartitions(what string, holds func(partitionState) bool) (all []partitionState) {
	t.w.request(what, func(ctx context.Context, client *kgo.Client) error {
		listed, err := t.describe(ctx, client)
		all = listed.Partitions
		for _, p := range all {
			if !holds(p) {
				return fmt.Errorf("partition %d has leader %d, replicas %v and ISR %v", p.Partition, p.Leader, p.Replicas, p.ISR)
			}
		}
		return err
	})
	return all
}

func (t *topic) states() []partitionState {
	return t.awaitPartitions("describe "+t.name, func(partitionState) bool { return true })
}

// moveTo reassigns both partitions, and waits for that.
func (t *topic) moveTo(replicas ...int32) {
	t.assign(map[int32][]int32{0: replicas, 1: replicas})
	t.awaitPartitions("await the reassignment", func(p partitionState) bool { return slices.Equal(p.Replicas, replicas) })
}

func (w *world) controller() (m *machine) {
	w.request("find the controller", func(ctx context.Context, client *kgo.Client) error {
		listed, err := kadm.NewClient(client).BrokerMetadata(ctx)
		if err != nil || listed.Controller < 0 {
			return cmp.Or(err, errors.New("there is none"))
		}
		m = w.broker(listed.Controller)
		return nil
	})
	return m
}

func (w *world) awaitFinding(code string) {
	w.command("see the finding "+code, func(ctx context.Context, tools *ops.Client) error {
		state, err := tools.Examine(ctx)
		if err == nil && !slices.ContainsFunc(state.Findings(), func(f finding.Finding) bool { return f.Code == code }) {
			err = fmt.Errorf("the doctor finds %v", state.Findings())
		}
		return err
	})
}
