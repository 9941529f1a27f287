package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/storage/logfile"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

// These operations leave the bucket with records that the cluster lacks.

func (w *world) adopt() {
	w.command("adopt the bucket", func(ctx context.Context, tools *ops.Client) error { return backup.Adopt(ctx, tools) })
}

// snapshot saves the store and all disks of a stopped cluster, and starts it again. The results put them back.
func (w *world) snapshot() (setStoreBack, setDisksBack func()) {
	w.eachBroker((*machine).shutDown)
	w.sleep(time.Minute) // no session is left
	engine, saved := w.store.engine.Clone(), map[*machine]disks{}
	w.eachBroker(func(m *machine) {
		older := m.allDisks()
		for i, d := range older {
			older[i] = d.withFiles(d.files.Clone())
		}
		saved[m] = older
	})
	w.eachBroker((*machine).start)
	w.awaitRecovery()
	return func() { w.store.engine = engine }, func() { w.eachBroker(func(m *machine) { m.setDisks(saved[m]) }) }
}

// returnToSnapshot sets the store and the disks back, and adopts the bucket. The applications pause, because no broker
// can see that their positions are from another history.
func (t *topic) returnToSnapshot() {
	w := t.w
	w.calmly(func() {
		for _, t := range w.allTopics() {
			if t.producers.stop() {
				defer t.startProducers()
			}
			if t.consumers.stop() {
				defer t.startConsumers()
			}
		}
		if w.schemas.adders.stop() {
			defer w.startSchemaAdders()
		}
		setStoreBack, setDisksBack := w.snapshot()
		late := &topic{w: w, name: fmt.Sprint("late-", t.name, t.ledger.newProducer()), ledger: &ledger{clock: w.clock}}
		w.command("create "+late.name, func(ctx context.Context, tools *ops.Client) error {
			wanted := ops.NewTopic{Name: late.name, Partitions: 1, Copies: w.plan.replicationFactor()}
			_, _ = tools.CreateTopic(ctx, wanted, false) // the last attempt may have succeeded
			return late.adopt(ctx)
		})
		late.produce(5)
		t.ledger.change(func(e *entry) { e.become(doubtful) }, t.produce(20)...)
		w.awaitPoint()
		w.eachBroker((*machine).kill)
		setStoreBack()
		setDisksBack()
		w.lastBlackout.set(time.Now())
		w.eachBroker((*machine).start)
		w.awaitRecovery()
		t.produce(1 + rand.N(60)) // at the same offsets, and often in the same leader epochs
		w.adopt()
		w.reach(snapshotAdopts)
		w.checkBackup(late)
		w.awaitFinding("records-only-in-backup")
		w.lapseLatest()
	})
}

// spoiling describes the damage to a point, and the restart of all brokers after it.
type spoiling struct {
	age         int  // of the point; 0 is the newest
	removes     bool // otherwise a byte is changed
	losesDisks  bool
	interrupted bool // the brokers end before they have confirmed the newest point
}

func (w *world) spoilPoint(s spoiling) {
	points := w.bucket.past().points()
	key := string(points[len(points)-1-s.age])
	w.note("  %s is spoiled, by removal: %v", key, s.removes)
	node := must(coord.ReadBucket(w.ctx, w.store.engine.Client()))
	w.bucket.mu.Lock()
	defer w.bucket.mu.Unlock()
	w.bucket.history.spoiled[key] = true
	if data := w.bucket.byKey[key]; s.removes {
		delete(w.bucket.byKey, key)
		if slices.Contains(node.Tried, key) { // nothing tells that from a write that has failed
			delete(w.bucket.history.written, key)
		}
	} else {
		data[len(data)/2]++
	}
}

func (w *world) restartWithSpoiledPoint(s spoiling) {
	w.calmly(func() {
		readable := w.awaitPoint()
		for range s.age + 1 {
			w.awaitPoint()
		}
		if s.interrupted {
			<-w.bucket.points
		}
		w.eachBroker((*machine).kill)
		if s.losesDisks {
			w.loseDisksSince(readable, w.brokers()...)
		}
		w.sleep(2 * time.Second) // for writes on their way
		w.spoilPoint(s)
		w.eachBroker((*machine).start)
		if s.losesDisks {
			w.awaitOffline()
		}
		if s.removes && s.age <= 1 { // the newest one may be unconfirmed
			w.adopt()
		}
		if s.losesDisks {
			w.fillWith(klammapi.BucketFill{SkipDamaged: true}) // the copy of an empty partition is unknown
			w.reach(fillFallsBack)
			w.recoverFromFill()
		}
		w.awaitRecovery()
		w.checkBackup()
		w.prune() // or the doctor would report the point until it expires
		w.awaitBackup("the end of the damage", func(b *klammapi.Bucket) bool { return b.Damaged == 0 })
	})
}

func (t *topic) spoilPoints() {
	t.w.restartWithSpoiledPoint(spoiling{age: rand.N(3), removes: rand.N(2) == 0, losesDisks: rand.N(3) > 0,
		interrupted: rand.N(3) == 0})
}

// loseSegmentsAndFill leaves one broker its disks, but for a segment of each partition. Together with the backup, it
// has all records.
func (t *topic) loseSegmentsAndFill() {
	w := t.w
	w.calmly(func() {
		if len(w.brokers()) > w.plan.replicationFactor() {
			return // it would lack partitions
		}
		all := w.shuffledBrokers()
		for range 3 {
			t.awaitWrites()
			w.sleep(11 * time.Second) // beyond segment.ms
		}
		sealed := map[int32][]segmentFile{}
		for p := range t.partitions {
			sealed[p] = t.segmentsOn(all[0], p)
		}
		w.sleep(writeBackInterval)
		point := w.awaitPoint()
		t.produce(6)
		all[0].kill()
		if w.plan.hasOldTransactions {
			t.mayAbortLastCommit(point)
		}
		if !t.ledger.compacted { // otherwise a segment may have grown beyond the point
			point = time.Now()
		}
		w.loseDisksSince(point, all[1:]...)
		for p := range t.partitions {
			left := slices.DeleteFunc(sealed[p][:len(sealed[p])-1], func(s segmentFile) bool { return !t.isListed(s, p) })
			if len(left) > 0 {
				s := oneOf(left)
				w.note("  broker %d loses %s", all[0].id, s.name)
				must(0, s.files.Remove(s.name))
				w.reach(fillMeetsHole)
			}
		}
		w.eachBroker((*machine).start)
		w.sleep(30 * time.Second)
		w.fillWithInterruption()
		w.recoverFromFill()
	})
}

// mayAbortLastCommit allows the loss of the one commit that may lack its markers: a producer only begins its next
// transaction after them. The election after a fill is unclean, and an epoch with an abort proves no commit.
func (t *topic) mayAbortLastCommit(since time.Time) {
	last := map[int][]int{} // by producer
	t.ledger.eachSince(since, func(e *entry) {
		if e.transaction != nil && e.outcome != notCommitted {
			last[e.producer] = e.transaction
		}
	})
	t.ledger.eachSince(since, func(e *entry) {
		if slices.Contains(last[e.producer], e.number) && e.fate == kept {
			e.become(unsynced)
		}
	})
}

// hasNoteAbout reports whether the note of a leader about lost segments names a record, or its transaction.
func (t *topic) hasNoteAbout(e *entry) bool {
	return e.isAtAny(func(at position) bool {
		for _, about := range t.notesOfLostSegments(at.partition) {
			var segments, from, to, producer int64
			must(fmt.Sscanf(about, "segments: %d\noffset: %d\nnext intact offset: %d", &segments, &from, &to))
			if from <= at.offset && at.offset < to {
				return true
			}
			for line := range strings.Lines(about) {
				n, _ := fmt.Sscanf(line, "aborted: producer %d from offset %d", &producer, &from)
				if n == 2 && e.transaction != nil && producer == e.producerID && from <= at.offset && at.offset < to {
					return true
				}
			}
		}
		return false
	})
}

func (t *topic) notesOfLostSegments(partition int32) (all []string) {
	dir := fmt.Sprint(t.name, "-", partition)
	for _, m := range t.w.brokers() {
		for _, d := range m.allDisks() {
			entries, _ := d.files.ReadDir(dir) // at most one disk has it
			for _, e := range entries {
				about, _ := vfs.ReadFile(d.files, path.Join(dir, e.Name(), logfile.About))
				if strings.HasPrefix(e.Name(), logfile.LostPrefix) && len(about) > 0 {
					all = append(all, string(about))
				}
			}
		}
	}
	return all
}

// isListed reports whether a start would miss a segment. It leaves its list while compaction replaces it.
func (t *topic) isListed(s segmentFile, partition int32) bool {
	dir, name := path.Split(s.name)
	base, _, _ := logfile.ParseName(name)
	entries, _ := s.files.ReadDir(path.Clean(dir)) // the replica may have moved
	for _, e := range entries {
		if logfile.IsSegmentList(e.Name()) {
			listed := logfile.DecodeSegmentList(t.id, partition, must(vfs.ReadFile(s.files, dir+e.Name())))
			return slices.ContainsFunc(listed, func(l logfile.ListedSegment) bool { return l.Base == base })
		}
	}
	return false
}
