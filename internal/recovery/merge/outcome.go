package merge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/txn"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const (
	// outcomePoll is the pause between two reads of a saved marker.
	outcomePoll = 100 * time.Millisecond
	// pollsPerVerdict is the number of these reads after which the coordinators are asked again.
	pollsPerVerdict = 10
)

// awaitOutcome reports whether a transaction commits that was open when the stand-in was deleted. Its coordinator saves
// the marker in the trash. Without one, the transaction is aborted, because the restored topic has the name by now.
func (j *job) awaitOutcome(ctx context.Context, standIn deletedTopic, open txn.Open) (commits bool, _ error) {
	isOpen := fmt.Errorf("a transaction of producer %d is still open in the newer topic, and its coordinator has not "+
		"aborted it yet", open.ProducerID)
	node := coord.TrashedMarkerPath(standIn.TrashedTopic, open.ProducerID)
	for polls := 0; ; polls++ {
		var reads coord.Reads
		marker, r := reads.TrashedMarker(standIn.TopicID, path.Base(node)), reads.Reservation(j.name)
		if err := reads.Do(ctx, j.o.Store); err != nil {
			return false, err
		}
		later := coord.LaterMarkerPath(standIn.TrashedTopic, open.ProducerID, open.Epoch+1)
		if marker.Value.RaisesEpoch && marker.Value.Epoch <= open.Epoch && node != later { // it has ended an earlier one
			node = later
			continue
		}
		if marker.Exists() { // if the log has lost its end, the marker may be that of a later transaction
			return marker.Value.Commit && cluster.MarkerCanEnd(marker.Value.Epoch, open.Epoch), marker.Err
		}
		if polls%pollsPerVerdict == 0 {
			if err := j.abort(ctx, node, standIn, open); err != nil {
				return false, err
			}
		}
		j.note(isOpen)
		if !r.Value.Needs(standIn.TopicID) || !j.o.IsController() || !wait.Sleep(ctx, outcomePoll) {
			return false, isOpen
		}
	}
}

// abort asks the coordinators to abort the transactions of the stand-in. For one that no coordinator will end, as after
// a power cut, it saves the marker itself. That cannot be a commit, because the marker counts for all partitions, which
// may end in different transactions.
func (j *job) abort(ctx context.Context, node string, standIn deletedTopic, open txn.Open) error {
	if verdicts, _ := j.o.Judge(ctx, []txn.Open{open}); verdicts[0] == txn.Undecided { // so it is after an error
		return nil
	}
	abort := coord.TrashedMarker{ProducerID: open.ProducerID, Epoch: open.Epoch, Partitions: slices.Sorted(maps.Keys(standIn.Holder))}
	_, err := j.o.Store.Multi(ctx, coord.Create(node, coord.EncodeTrashedMarker(abort)))
	if errors.Is(err, coord.ErrNodeExists) {
		return nil // the coordinator has just ended it
	}
	if err == nil {
		j.o.Log.Warn("aborted a transaction in the newer topic, because no coordinator has it any more",
			"topic", j.name, "producer_id", open.ProducerID)
	}
	return err
}
