package merge

import (
	"errors"
	"strings"
	"testing"

	"klamm/internal/protocol/record"
)

func TestOnlyCommittedRecordsOfTheStandInAreRead(t *testing.T) {
	withRig(t, func(r rig) {
		plain := func(key string) []byte { return batchOf(r.t, record.BuilderOptions{}, 1, key) }
		inTxn := func(producer int64, key string) []byte {
			return batchOf(r.t, record.BuilderOptions{ProducerID: producer, Idempotent: true, Transactional: true}, 1, key)
		}
		commit := record.EndTxnMarker{ProducerID: 1, Type: record.Commit, TimestampMs: 1000}
		abort := record.EndTxnMarker{ProducerID: 2, Type: record.Abort, TimestampMs: 1000}
		r.trashStandIn(plain("a"), inTxn(1, "b"), inTxn(2, "X"), commit.Batch(), abort.Batch(), inTxn(3, "c"), plain("d"))

		q := readRequest{Source: source{TopicID: standInID}, End: 7}
		resp, batches, err := r.read(q, make([]byte, readBytes))
		r.check(err)
		if got := r.keysIn(batches); got != "ab" || resp.Next != 5 || resp.OpenProducer == nil || *resp.OpenProducer != 3 {
			r.t.Fatalf("up to the open transaction: %q, %+v", got, resp)
		}
		for commits, want := range map[bool]string{true: "cd", false: "d"} {
			q.Offset, q.Commits = 5, map[int64]bool{3: commits}
			resp, batches, err = r.read(q, make([]byte, readBytes))
			r.check(err)
			if got := r.keysIn(batches); got != want || resp.Next != 7 || resp.AtEnd {
				r.t.Errorf("it commits: %t; got %q, %+v", commits, got, resp)
			}
		}
		q.Offset = 7
		if resp, _, err := r.read(q, make([]byte, readBytes)); err != nil || !resp.AtEnd {
			r.t.Errorf("at the end: %+v, %v", resp, err)
		}
	})
}

// Either would pass for the end of the stand-in, and the merge would finish without its last records.
func TestAReplicaThatIsGoneOrShorterThanReportedIsNotRead(t *testing.T) {
	withRig(t, func(r rig) {
		q := readRequest{Source: source{TopicID: standInID}, End: 3}
		if _, _, err := r.read(q, make([]byte, readBytes)); !errors.Is(err, errNotHeld) {
			r.t.Errorf("without a directory: %v", err)
		}
		r.trashStandIn(batchOf(r.t, record.BuilderOptions{}, 1, "a", "b"))
		_, _, err := r.read(q, make([]byte, readBytes))
		if err == nil || !strings.Contains(err.Error(), "ends at offset 2 instead of 3") {
			r.t.Errorf("with a shorter log: %v", err)
		}
	})
}
