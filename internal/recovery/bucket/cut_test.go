package bucket

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// takeCut takes all steps of a cut, and calls before ahead of each. A mark is "PARTITION EPOCH START-END".
func (r *rig) takeCut(before func()) (marks []string) {
	for step := range round.ResumeCommits + 1 {
		before()
		got, err := r.takeStep(r.t.Context(), round.CutRequest{Cut: 1, Step: step})
		r.must(err)
		if isPaused := r.pauses > 0; isPaused != (step < round.ResumeCommits) {
			r.t.Errorf("after step %d, commits are paused: %v", step, isPaused)
		}
		for _, m := range got {
			marks = append(marks, fmt.Sprintf("%s %d %d-%d", m.TopicPartition, m.Epoch, m.Start, m.End))
		}
	}
	return marks
}

const coordinatorMark = "__transaction_state-0 7 0-0"

func (r *rig) wantMarks(before func(), want ...string) {
	r.t.Helper()
	if got := r.takeCut(before); !slices.Equal(got, want) {
		r.t.Errorf("the marks are %q, want %q", got, want)
	}
}

// So a point has the records that its offsets refer to, and the schemas of its records.
func TestACutNotesOffsetsBeforeRecordsAndSchemasLast(t *testing.T) {
	r := newRig(t, nil)
	r.wantMarks(func() {
		r.produce("_schemas")
		r.produce("t")
		r.produce(cluster.GroupOffsetsTopic)
	}, "__consumer_offsets-0 3 0-2", "t-0 3 0-3", "_schemas-0 3 0-4", coordinatorMark)
}

func TestAMarkHasNeitherDeletedNorUnreplicatedRecords(t *testing.T) {
	r := newRig(t, nil)
	r.produce("t")
	r.produce("t")
	r.must(r.append("t").MaybeIncrementLogStartOffset(1, "a test"))
	r.wantMarks(func() {}, "t-0 3 1-2", coordinatorMark)
}

func TestALogThatMayLackRecordsGetsNoMark(t *testing.T) {
	unsettled, restored := newRig(t, nil), newRig(t, nil)
	unsettled.o.SettledLog = func(cluster.TopicPartition) (*commitlog.Log, cluster.LeaderEpoch) { return nil, 0 }
	restored.o.AwaitsMarkers = func(cluster.TopicID, int32) bool { return true }
	for _, r := range []*rig{unsettled, restored} {
		r.produce("t")
		r.wantMarks(func() {}, coordinatorMark)
	}
}

func TestOffsetsGetNoMarkWhileThoseOfARestoredTopicAreInTheTrash(t *testing.T) {
	r := newRig(t, nil)
	r.o.AwaitsOffsets = func(int32) bool { return true }
	r.produce("t")
	r.produce(cluster.GroupOffsetsTopic)
	r.wantMarks(func() {}, "t-0 3 0-1", coordinatorMark)
}

func TestOnlyTheNextStepOfTheLatestCutIsTaken(t *testing.T) {
	r := newRig(t, nil)
	for i, c := range []struct {
		cut     uint64
		step    round.Step
		isTaken bool
	}{
		{1, round.NoteOffsets, false}, // as after a restart
		{1, round.PauseCommits, true},
		{1, round.NoteRecords, false},
		{1, round.NoteOffsets, true},
		{1, round.NoteOffsets, false},
		{2, round.PauseCommits, true}, // of another controller
		{1, round.NoteRecords, false},
		{1, round.NoteOffsets, false},
		{2, round.NoteOffsets, true},
	} {
		_, err := r.takeStep(t.Context(), round.CutRequest{Cut: c.cut, Step: c.step})
		if (err == nil) != c.isTaken {
			t.Errorf("request %d, %+v: %v", i, c, err)
		}
	}
	if r.pauses != 1 {
		t.Errorf("%d pauses of commits have not ended, want only that of the latest cut", r.pauses)
	}
}

func TestRecordsThatAreDeletedAfterACutStayForItsRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.produce("t")
		log := r.produce("t")
		r.must(log.MaybeIncrementLogStartOffset(1, "a test"))
		r.takeCut(func() {})
		r.wantHolds(log)

		r.must(log.MaybeIncrementLogStartOffset(2, "a test"))
		time.Sleep(r.writer.Duration())
		r.wantHolds(log, retention.Hold{Reason: retention.BackupRunning, From: 1})

		time.Sleep(time.Millisecond)
		r.wantHolds(log)
	})
}
