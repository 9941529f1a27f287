package restore

import (
	"context"
	"testing"

	"klamm/internal/base/volume"
	"klamm/internal/broker/replica"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/logfile"
)

// offline returns the plan for a replica that stays without a leader.
func (r *rig) offline(log *commitlog.Log, saved archive.Partition) offlineReplica {
	o := offlineReplica{log: log, guard: func(step func() error) error { return step() },
		saved: replicaCopy{tp: first, id: topicID, cfg: log.Config()}}
	r.must(o.compare(saved))
	return o
}

// fill does for one replica what Filler.fill does for all.
func (r *rig) fill(o offlineReplica, skipDamaged bool) error {
	if NewFiller(FillerOptions{}).isDone(o) {
		return nil
	}
	d := &downloader{log: noLog, logs: r.logs, bucket: r.objects, point: r.newPoint(), class: volume.Produce,
		skipDamaged: skipDamaged, progress: new(progress)}
	return d.fillReplica(r.Context(), o)
}

// logWithHole returns a log that has lost the segment of one offset.
func (r *rig) logWithHole(words string, offset int64) *commitlog.Log {
	r.newLog(first, topicID, words)
	r.must(r.logs.Close(context.Background()))
	r.must(r.disk.Remove("t-0/" + logfile.Name(offset, logfile.LogSuffix)))
	r.restart()
	log, _ := r.logs.Get(first)
	if len(log.Holes()) != 1 {
		r.Fatalf("the log has the holes %v", log.Holes())
	}
	return log
}

func TestAFillKeepsTheLaterOfTwoHistories(t *testing.T) {
	for name, c := range map[string]struct{ log, saved, want string }{
		"an empty log":             {"", "c0 c1", "c0 c1"},
		"a lost end":               {"o0 o1", "c0 c1 c1 c2", "o0 o1 c1 c2"},
		"the same records":         {"o0 o1", "c0 c1", "o0 o1"},
		"more than the copy":       {"o0 o1 o1", "c0 c1", "o0 o1 o1"},
		"a later epoch in the log": {"o0 o2", "c0 c1 c1", "o0 o2"},
		"an end that was replaced": {"o0 o0 o0 o0", "c0 c1 c1", "o0 c1 c1"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.must(r.fill(r.offline(r.newLog(first, topicID, c.log), r.newCopy(c.saved)), false))
			r.wantLog(c.want)
		})
	}
}

// Compaction may have removed the tombstones for the log's records from the copy.
func TestAFillReplacesTheLogIfTheRestOfTheCopyIsCompacted(t *testing.T) {
	r := newRig(t)
	saved := r.newCopy("c0 c0 c0")
	saved.Extents[2].Gaps = true
	r.must(r.fill(r.offline(r.newLog(first, topicID, "o0"), saved), false))
	r.wantLog("c0 c0 c0")
}

func TestAFillBringsNoDeletedRecordBack(t *testing.T) {
	r := newRig(t)
	log := r.newLog(first, topicID, "o0 o0")
	r.must(log.MaybeIncrementLogStartOffset(2, "a test"))
	saved := r.newCopy("a0 b0 c0")
	saved.Extents[2].Gaps = true
	r.must(r.fill(r.offline(log, saved), false))
	r.wantLog("c0")
}

// That is the copy of a topic with bucket.copy=false.
func TestACopyWithoutRecordsOnlyMovesAnEmptyLog(t *testing.T) {
	for words, wantEnd := range map[string]int64{"": 9, "o0": 1} {
		r := newRig(t)
		log := r.newLog(first, topicID, words)
		r.must(r.fill(r.offline(log, archive.Partition{Span: archive.Span{Start: 9, End: 9}}), false))
		r.wantLog(words)
		if log.LogEndOffset() != wantEnd {
			t.Errorf("the log %q ends at %d, want %d", words, log.LogEndOffset(), wantEnd)
		}
	}
}

func TestAFillClosesAHoleAndKeepsTheRecordsBeyondTheCopy(t *testing.T) {
	r := newRig(t)
	log, saved := r.logWithHole("o0 o0 o0 o0 o0", 1), r.newCopy("c0 c0 c0")
	r.must(r.fill(r.offline(log, saved), false))
	r.wantLog("o0 c0 c0 o0 o0")
}

// The later commit has the same epoch, and would end the first transaction, too.
func TestASkippedObjectAbortsTheTransactionsThatMayHaveEndedInIt(t *testing.T) {
	for lost, want := range map[int]string{1: "t1 abort t1 t1 commit", 3: "t1 commit t1 - commit"} {
		r := newRig(t)
		var saved archive.Partition
		for offset, isMarker := range []bool{false, true, false, false, true} {
			b := record.NewBuilder(record.BuilderOptions{Transactional: true, ProducerID: 7})
			b.Append(1, nil, []byte("t"))
			batch, err := b.Build()
			r.must(err)
			if isMarker {
				batch = record.EndTxnMarker{ProducerID: 7, Type: record.Commit}.Batch()
			}
			record.Assign(batch, int64(offset), 1, -1)
			r.upload(&saved, batch)
		}
		r.lose(saved.Extents[lost])
		r.must(r.fill(r.offline(r.newLog(first, topicID, ""), saved), true))
		r.wantLog(want)
	}
}

func TestAFillGivesUpNoRecordForAnObjectThatIsMissing(t *testing.T) {
	r := newRig(t)
	log, saved := r.logWithHole("o0 o0 o0 o0 o0", 1), r.newCopy("c0 c0 c0")
	r.lose(saved.Extents[2])
	if err := r.fill(r.offline(log, saved), false); !archive.IsLost(err) {
		t.Errorf("the fill ends with %v", err)
	}
	r.wantLog("o0 - o0 o0 o0")

	r.must(r.fill(r.offline(log, saved), true))
	r.wantLog("o0 c0 o0 o0 o0")
}

func TestAFillLeavesAReplicaAloneThatHasALeaderAgain(t *testing.T) {
	r := newRig(t)
	o := r.offline(r.newLog(first, topicID, "o0 o0"), r.newCopy("c0 c1"))
	o.guard = func(func() error) error { return replica.ErrHasLeader }
	wantError(t, r.fill(o, false), replica.ErrHasLeader.Error())
	r.wantLog("o0 o0")
}
