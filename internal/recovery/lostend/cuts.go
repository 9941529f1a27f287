package lostend

import (
	"context"
	"slices"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// A new leader cannot know of records that only its predecessor had. That replica sets them aside when it follows, and
// its broker enters the loss afterwards. The directory is the evidence until then, so replication never waits for the
// store. The loss needs no reconciliation, because consumers and transactions only rely on committed records.

// cutsEvery combines the partitions of a failover into one loss.
const cutsEvery = time.Second

var cutTask = background.Task{Name: "entry of truncated records",
	Effect: "klamm partition losses lacks acknowledged records that this broker has set aside."}

// reportCuts runs until ctx ends.
func (r *Reconciler) reportCuts(ctx context.Context) {
	var entered []cluster.LostEnd
	for wait.Sleep(ctx, cutsEvery) {
		cuts := r.Replicas.Cuts()
		if slices.Equal(cuts, entered) {
			continue
		}
		err := r.Register.enterCuts(ctx, cuts)
		r.failures.Note(cutTask, err)
		if err == nil {
			entered = cuts
		}
	}
}

// enterCuts stores those of the cuts that no loss reports yet.
func (r *Register) enterCuts(ctx context.Context, cuts []cluster.LostEnd) error {
	if len(cuts) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := r.read(ctx); err != nil {
		return err
	}
	cuts = r.view.Load().unreported(cuts)
	if len(cuts) == 0 {
		return nil
	}
	return r.enter(ctx, coord.Loss{AtMs: r.o.Clock.Stamp(), ReportOnly: true}, cuts)
}

// unreported returns the cuts that were not entered before, and that do not follow from the loss of a later leader.
func (v *view) unreported(cuts []cluster.LostEnd) []cluster.LostEnd {
	known := map[partitionKey][]cluster.LostEnd{}
	for _, l := range v.losses {
		for _, e := range l.ends {
			key := keyOf(e.TopicPartition, e.TopicID)
			known[key] = append(known[key], e)
		}
	}
	return slices.DeleteFunc(slices.Clone(cuts), func(cut cluster.LostEnd) bool {
		return slices.ContainsFunc(known[keyOf(cut.TopicPartition, cut.TopicID)], func(e cluster.LostEnd) bool {
			if e.Cause == cluster.LeaderChange { // another cut only reports the records that its own replica had
				return e.Epoch == cut.Epoch && e.End == cut.End
			}
			// A leader that came after these records has reported all offsets from its own end on.
			return e.Epoch >= cut.Epoch && e.End <= cut.End
		})
	})
}

// withCutsJoined returns the losses as users see them, in the same order. A leader that was elected uncleanly reports a
// loss from its log end offset on. But its last records may be ones that the ISR had replaced, and only the cuts of its
// followers show that. A cut that reaches the leader's offset is a part of that loss, and not due to acks=1.
func withCutsJoined(losses []*loss) (joined []*loss) {
	unclean := map[partitionKey]end{} // the latest of each partition so far
	for _, stored := range losses {
		l := new(*stored)
		l.ends = make([]cluster.LostEnd, 0, len(stored.ends)) // so that the pointers below stay valid
		for _, e := range stored.ends {
			key := keyOf(e.TopicPartition, e.TopicID)
			if to, ok := unclean[key]; ok && e.Cause == cluster.LeaderChange && to.loss.Dismissed == l.Dismissed &&
				to.Epoch >= e.Epoch && e.FormerEnd >= to.End {
				to.End, to.FormerEnd = min(to.End, e.End), max(to.FormerEnd, e.FormerEnd)
				continue
			}
			if l.ends = append(l.ends, e); e.Cause == cluster.UncleanElection {
				unclean[key] = end{&l.ends[len(l.ends)-1], l}
			}
		}
		joined = append(joined, l)
	}
	return joined
}
