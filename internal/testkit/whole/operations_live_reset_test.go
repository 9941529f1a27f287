package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const resetIsIgnored violationKind = "a group does not read again from where it was reset to"

// resetRunningGroup moves one of the groups to a random record of each partition. That is forward if it lags.
func (t *topic) resetRunningGroup() {
	// A share group has no positions, and one with latest has no promise for older records.
	groups := slices.DeleteFunc(t.groups(), func(g groupType) bool { return g == shareGroup || g == latestGroup })
	g := oneOf(groups)
	if g == processorGroup { // for the records that are written meanwhile, also during the check
		defer t.mayProcessAgain(time.Now())
	}
	var again [][]*kgo.Record
	for _, records := range t.check().partitions {
		n := rand.N(len(records))
		t.ledger.change(func(e *entry) { e.mayBePassedBy[g] = true }, records[:n]...)
		again = append(again, records[n:])
	}
	t.readAgain(g, again)
}

// readAgain resets a group to the first of some records in each partition, and waits until it has got them all.
func (t *topic) readAgain(g groupType, partitions [][]*kgo.Record) {
	began, all, wasRead := time.Now(), slices.Concat(partitions...), map[int]bool{}
	t.ledger.change(func(e *entry) {
		wasRead[e.number] = e.readBy[g]
		e.readBy[g], e.committedBy[g] = false, false
		e.isReprocessed = e.isReprocessed || g == processorGroup
	}, all...)
	var steps []ops.SeekStep
	for _, records := range partitions {
		steps = append(steps, ops.SeekStep{Topic: t.name, Partition: records[0].Partition, Next: klammapi.Count(records[0].Offset)})
	}
	t.resetLive(g, steps)
	t.w.await(resetIsIgnored, "group "+t.group(g), func(context.Context) error {
		if t.w.lastBlackout.after(began) { // it may have taken the reset
			t.ledger.change(func(e *entry) { e.readBy[g] = e.readBy[g] || wasRead[e.number] }, all...)
			return nil
		}
		return t.ledger.unreadOf(g, began, func(e *entry) bool {
			_, isReset := wasRead[e.number]
			return isReset
		})
	})
}

// resetLive is `klamm group reset-offsets --live`, without its wait for the members.
func (t *topic) resetLive(g groupType, steps []ops.SeekStep) {
	t.w.once(func() {
		t.w.command(fmt.Sprint("reset ", t.group(g), " live"), func(ctx context.Context, tools *ops.Client) error {
			isRunning, err := tools.SeekLive(ctx, t.group(g), steps)
			t.w.detail("%s is reset to %v: running=%v err=%v", t.group(g), steps, isRunning, err)
			if isRunning && err == nil {
				t.w.reach(runningGroupIsReset)
			}
			return err
		})
	})
}
