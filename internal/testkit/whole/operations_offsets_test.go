package whole

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// parkedOffset is the committed offset in partition 0 of a group that does not run. So the test knows it exactly.
type parkedOffset struct {
	offset    int64 // -1 for none
	writtenAt time.Time
}

func (t *topic) parkedGroup() string { return t.name + "-parked" }

// commit moves the parked group to the end.
func (t *topic) commit() {
	t.lastCommit.began = time.Now()
	defer func() { t.lastCommit.ended = time.Now() }()
	records := t.check().partitions[0]
	t.parked = parkedOffset{records[len(records)-1].Offset + 1, time.Now()}
	t.w.once(func() {
		t.w.request(fmt.Sprint("commit ", t.parked.offset, " for ", t.parkedGroup()), func(ctx context.Context, client *kgo.Client) error {
			// A consumer does that at its start. After a restore, its position would otherwise count as a former one.
			if _, err := committedOffset(ctx, client, t.parkedGroup(), t.name, 0); err != nil {
				return err
			}
			var offsets kadm.Offsets
			offsets.AddOffset(t.name, 0, t.parked.offset, -1)
			return kadm.NewClient(client).CommitAllOffsets(ctx, t.parkedGroup(), offsets)
		})
	})
}

// checkParkedOffset accepts errors, but no wrong offset, not even for a moment.
func (t *topic) checkParkedOffset() {
	got := t.offsetOf(t.parkedGroup())
	if got != t.parked.offset && !t.w.mayHaveLost(t.parked.writtenAt) {
		t.w.fail(wrongOffset, "%s has offset %d, want %d", t.parkedGroup(), got, t.parked.offset)
	}
	// A loss may lower the offset, but must leave it before all later records.
	if t.parked.offset < 0 || t.w.lostBetween(t.lastCommit.began, t.lastCommit.ended) {
		return
	}
	t.ledger.each(func(e *entry) {
		// A restore has not yet noted which records it has moved.
		mayBeInStandIn := t.mayHaveStandIn() && t.trashedAt.Load() != nil
		isLater := e.sentAt.After(t.lastCommit.ended) && e.outcome == confirmed && e.fate == kept && !mayBeInStandIn
		if isLater && e.place().partition == 0 && e.place().offset < got {
			t.w.fail(skipped, "%s has offset %d, beyond the later %s", t.parkedGroup(), got, t.ledger.describe(e))
		}
	})
}

// offsetOf returns a group's offset in partition 0.
func (t *topic) offsetOf(group string) (offset int64) {
	t.w.request("fetch the offset of "+group, func(ctx context.Context, client *kgo.Client) (err error) {
		offset, err = committedOffset(ctx, client, group, t.name, 0)
		return err
	})
	return offset
}

// committedOffset returns -1 if the group has none.
func committedOffset(ctx context.Context, client *kgo.Client, group, topic string, p int32) (int64, error) {
	req := kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{p}}}}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return 0, err
	}
	got := resp.Topics[0].Partitions[0]
	return got.Offset, kerr.ErrorForCode(got.ErrorCode)
}

func (t *topic) deleteGroupAndUndo() {
	t.commit()
	began := time.Now()
	t.w.once(func() {
		t.w.request("delete "+t.parkedGroup(), func(ctx context.Context, client *kgo.Client) error {
			resp, err := kadm.NewClient(client).DeleteGroup(ctx, t.parkedGroup())
			return except(cmp.Or(err, resp.Err), kerr.GroupIDNotFound)
		})
	})
	t.w.sleep(aWhile(20 * time.Second))
	t.w.undo("the deletion of "+t.parkedGroup(), began, func(e klammapi.UndoEntry) bool {
		return e.Kind == "offsets" && e.Group == t.parkedGroup()
	})
}

func (t *topic) resetGroupAndUndo() {
	t.commit()
	t.w.sleep(time.Second) // the commit may get an entry itself
	began := time.Now()
	t.w.once(func() {
		t.w.command("reset "+t.parkedGroup(), func(ctx context.Context, tools *ops.Client) error {
			return tools.Seek(ctx, t.parkedGroup(), []ops.SeekStep{{Topic: t.name, Was: klammapi.Count(t.parked.offset), Next: 0}})
		})
	})
	t.w.sleep(aWhile(20 * time.Second))
	reset := time.Now() // an undo makes an entry, too
	t.w.undo("the reset of "+t.parkedGroup(), began, func(e klammapi.UndoEntry) bool {
		return e.Kind == "reset" && e.Group == t.parkedGroup() && e.At.Before(reset) && e.Client == "klamm"
	})
}
