package whole

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"klamm/internal/tools/ops"
)

// electUncleanly lets a broker lead everything that has missed the last seconds.
func (w *world) electUncleanly() {
	w.calmly(func() {
		if len(w.brokers()) == w.plan.replicationFactor() { // otherwise it lacks partitions
			w.loseAllBut(oneOf(w.brokers()), func() { w.sleep(aWhile(20 * time.Second)) })
		}
	})
}

// loseAllBut stops a broker during a step, and then elects it for all partitions while the others are down.
func (w *world) loseAllBut(behind *machine, missed func()) {
	defer w.schemas.mayLose()()
	behind.kill()
	goneAt := time.Now()
	missed()
	starts := w.killAllBut(behind)
	w.noteBlackout() // the same records may be lost
	behind.start()
	w.command("elect uncleanly", func(ctx context.Context, tools *ops.Client) error {
		if offline, _ := tools.ToElect(ctx, "", true); len(offline) > 0 { // the list below fails, too
			_, _ = tools.Elect(ctx, offline, true)
		}
		all, err := tools.Partitions(ctx, "")
		if len(all) == 0 || slices.ContainsFunc(all, func(p ops.PartitionState) bool { return int32(p.Leader) != behind.id }) {
			return cmp.Or(err, errors.New("it does not lead all partitions"))
		}
		return err
	})
	for _, t := range w.allTopics() {
		t.ledger.each(func(e *entry) { // as a leader it may have appended a batch that its successor got again
			if !e.sentAt.After(goneAt) && !e.answeredAt.Before(goneAt) {
				e.at = nowhere
			}
		})
	}
	w.inTurn(starts)
	w.awaitRecovery()
	w.lapseLatest()
	w.lastDamage.set(time.Now())
}
