package merge

import (
	"context"
	"testing"
	"time"

	"klamm/internal/broker/txn"
	"klamm/internal/coord"
)

func TestAnOpenTransactionIsOnlyCopiedWithItsOwnCommitMarker(t *testing.T) {
	const producer, epoch = 7, 5
	standIn := deletedTopic{TrashNode: coord.TrashNode{TrashedTopic: coord.TrashedTopic{Topic: "t", TopicID: standInID}}}
	first := coord.TrashedMarkerPath(standIn.TrashedTopic, producer)
	later := coord.LaterMarkerPath(standIn.TrashedTopic, producer, epoch+1)
	type markers = map[string]coord.TrashedMarker
	for name, c := range map[string]struct {
		saved          markers
		verdict        txn.Verdict // of the coordinators
		commits, waits bool
	}{
		"it has committed":            {saved: markers{first: {Epoch: epoch, Commit: true}}, commits: true},
		"it has aborted":              {saved: markers{first: {Epoch: epoch}}},
		"a later transaction commits": {saved: markers{first: {Epoch: epoch + 2, Commit: true}}},
		"an earlier one has committed": {saved: markers{first: {Epoch: epoch, RaisesEpoch: true, Commit: true}},
			verdict: txn.Undecided, waits: true},
		"it commits after an earlier one": {saved: markers{first: {Epoch: epoch, RaisesEpoch: true},
			later: {Epoch: epoch + 1, RaisesEpoch: true, Commit: true}}, commits: true},
		"its coordinator still has it": {verdict: txn.Undecided, waits: true},
		"no coordinator has it":        {verdict: txn.MustAbort},
		// One marker counts for all partitions, which may end in different transactions.
		"a coordinator remembers a commit": {verdict: txn.MustCommit},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r rig) {
				r.reserve()
				r.put(coord.TrashedTopicPath(standInID), coord.EncodeTrashedTopic(standIn.TrashedTopic))
				for path, m := range c.saved {
					m.ProducerID = producer
					r.put(path, coord.EncodeTrashedMarker(m))
				}
				r.o.Judge = func(context.Context, []txn.Open) ([]txn.Verdict, error) { return []txn.Verdict{c.verdict}, nil }
				ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
				defer cancel()
				commits, err := r.awaitOutcome(ctx, standIn, txn.Open{ProducerID: producer, Epoch: epoch})
				if commits != c.commits || (err != nil) != c.waits {
					r.t.Errorf("it commits: %t; error: %v", commits, err)
				}
			})
		})
	}
}
