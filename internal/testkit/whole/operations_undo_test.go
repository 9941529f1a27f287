package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// truncate deletes a random part of each partition with DeleteRecords, and returns those records.
func (t *topic) truncate() (gone []*kgo.Record) {
	starts := map[int32]int64{}
	for p, records := range t.check().partitions {
		n := 1 + rand.N(len(records))
		starts[int32(p)], gone = records[n-1].Offset+1, append(gone, records[:n]...)
	}
	t.truncateAt(starts, gone)
	return gone
}

func (t *topic) truncateAt(starts map[int32]int64, gone []*kgo.Record) {
	began := time.Now()
	t.w.once(func() {
		t.w.command(fmt.Sprint("truncate ", t.name, " ", starts), func(ctx context.Context, tools *ops.Client) error {
			_, err := tools.TruncateTopic(ctx, t.name, starts)
			return err
		})
	})
	t.ledger.change(func(e *entry) { e.fate, e.wasHidden = deleted, true }, gone...)
	t.ledger.each(func(e *entry) { // one that its leader has lost would be deleted now, so that needs no report
		e.wasHidden = e.wasHidden || e.isLeaderAck && e.outcome != confirmed && e.at.offset < starts[e.at.partition]
	})
	t.latest.lapse(0)
	if t.w.lastBlackout.after(began) { // other records may have got the offsets
		t.ledger.doubtSince(began)
		t.ledger.eachSince(began, func(e *entry) {
			e.wasHidden = e.wasHidden || e.place() == nowhere || e.place().offset < starts[e.place().partition]
		})
	}
}

// undo takes back the open changes since a time that match.
func (w *world) undo(what string, since time.Time, matches func(klammapi.UndoEntry) bool) {
	w.once(func() {
		w.command("undo "+what, func(ctx context.Context, tools *ops.Client) error {
			list, err := tools.UndoEntries(ctx, klammapi.UndoRequest{})
			for _, e := range list.Entries { // the newest first
				isOpen := e.State == "open" || e.State == "applying"
				if err == nil && isOpen && !e.At.Before(since.Truncate(time.Millisecond)) && matches(e) {
					_, err = tools.Undo(ctx, e.ID, false)
				}
			}
			return err
		})
	})
}

// undoRecords takes back the changes of the topic. It returns false if a full disk has made them final.
func (t *topic) undoRecords(since time.Time) (undone bool) {
	t.settled.change(func() { t.settled.records = nil }) // a group whose offset is hidden follows auto.offset.reset
	t.w.undo("the changes of "+t.name, since, func(e klammapi.UndoEntry) bool { return e.OfRecords() && e.Topic == t.name })
	undone = true
	if t.w.lastFullDisk.after(since) {
		t.w.calmly(func() {
			t.w.command("read the audit log", func(ctx context.Context, tools *ops.Client) error {
				undone = !t.gaveWay(ctx, tools, since) || len(t.givenUp(since)) > 0
				return nil
			})
		})
	}
	return undone
}

// givenUp returns the floors that full disks have put into the topic's entries since a time, or nil if one is purged.
func (t *topic) givenUp(since time.Time) map[int32]int64 {
	node, err := t.w.store.engine.Client().Get(t.w.ctx, coord.UndoPath+"/topic-"+t.id.String())
	if err != nil {
		return nil
	}
	floors := map[int32]int64{}
	for _, e := range must(coord.DecodeUndoSubject(node.Data)).Entries {
		if e.HasEnded() && e.UntilMs >= since.UnixMilli() {
			return nil
		}
		for p, floor := range e.GivenUpBelow[t.id.String()] {
			floors[p] = max(floors[p], floor)
		}
	}
	return floors
}

// doubtGivenUp excuses the records below these floors, and no others.
func (t *topic) doubtGivenUp(since time.Time) {
	floors := t.givenUp(since)
	t.ledger.each(func(e *entry) {
		at := e.place()
		if e.fate != deleted && (len(floors) > 0 && at == nowhere || at != nowhere && at.offset < floors[at.partition]) {
			e.become(doubtful)
		}
	})
}

// meanwhile does something else with a topic that has hidden records. It returns false if the topic has not survived.
func (t *topic) meanwhile(more ...func()) bool {
	id := t.id
	t.w.sleep(aWhile(time.Minute))
	oneOf(append(more, func() {}, t.reassign, t.moveToLogDir, t.deleteAndRestore))()
	return t.id == id
}

// unhide tells the ledger that an undo has brought records back.
func (t *topic) unhide(records []*kgo.Record) {
	t.ledger.change(func(e *entry) { e.fate = kept }, records...)
}

func (t *topic) truncateAndUndo() {
	began := time.Now()
	gone := t.truncate()
	wasHit := t.w.lastBlackout.after(began) // the records are only durable when the deletion has succeeded
	t.check()
	if t.meanwhile(t.downloadCopy) && t.undoRecords(began) {
		if t.unhide(gone); wasHit {
			t.ledger.change(func(e *entry) { e.become(doubtful) }, gone...)
		}
		t.doubtGivenUp(began)
	} else {
		t.purgeAndCreate()
	}
}

func (t *topic) truncateAndPurge() {
	t.truncate()
	t.purgeRecords()
}

func (t *topic) purgeRecords() {
	t.w.once(func() {
		t.w.command("purge the records of "+t.name, func(ctx context.Context, tools *ops.Client) error {
			_, err := tools.PurgeUndo(ctx, klammapi.UndoRequest{Topic: t.name})
			if ops.NotFound.Is(err) {
				return nil
			}
			return err
		})
	})
}

// misconfigureAndUndo changes a setting so that records are removed.
func (t *topic) misconfigureAndUndo() {
	began, mistakes := time.Now(), []string{"retention.ms=1", "retention.bytes=1"}
	if !t.ledger.compacted {
		mistakes = append(mistakes, "cleanup.policy=compact")
	}
	t.awaitWrites() // compaction only waits in partitions that have records
	mistake := oneOf(mistakes)
	t.alter(mistake)
	changed := time.Now()
	isUndone := t.meanwhile() && t.undoRecords(began)
	// A power cut of all can take these records again.
	mayBeCompacted := mistake == "cleanup.policy=compact" && t.w.hadBlackout(began, changed.Add(unsyncedFor))
	if isUndone && !mayBeCompacted {
		t.ledger.each(func(e *entry) { e.wasHidden = true })
		t.latest.lapse(0)
		t.doubtGivenUp(began)
	} else {
		t.purgeAndCreate()
	}
}
