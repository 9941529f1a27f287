package round

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/testkit/testsize"
)

var seedsFlag = flag.Uint64("round.seeds", testsize.Pick[uint64](10, 40), "how many random schedules to play")

// sim runs writers in a world, and checks each point against the world's history.
type sim struct {
	*world
	t       *testing.T
	name    string
	bucket  soundBucket
	store   coord.Store
	history time.Duration
	room    int64 // offsets in an object

	recordTime time.Duration // of the upload of one offset
	prunes     bool
	busy       bool // the world goes on between effects
	effects    int
	faultAt    func(effect int) fault
	late       []func() error

	before, after  map[time.Time]map[cluster.TopicID][]modelLog // the logs around each cut
	seen           map[archive.Key]bool
	prunedBelow    int64 // points below it may have been pruned
	puts, putBytes int
	uploaded       int64 // offsets
}

func newSim(t *testing.T, seed uint64) *sim {
	s := &sim{world: newWorld(seed), t: t, name: fmt.Sprint("seed ", seed), bucket: soundBucket{}, history: 90 * time.Second,
		room: 10, busy: true, faultAt: func(int) fault { return none }, seen: map[archive.Key]bool{},
		before: map[time.Time]map[cluster.TopicID][]modelLog{}, after: map[time.Time]map[cluster.TopicID][]modelLog{}}
	s.store = s.newStore()
	return s
}

func (s *sim) newStore() coord.Store {
	store := memstore.New().Client()
	s.must(coord.EnsurePath(s.t.Context(), store, coord.KlammPath, nil))
	return store
}

func (s *sim) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", s.name, err)
	}
}

func (s *sim) nextFault() fault {
	s.now = s.now.Add(time.Millisecond)
	for s.busy && s.rand.IntN(2) == 0 {
		s.step()
	}
	s.effects++
	return s.faultAt(s.effects)
}

func (s *sim) horizon() time.Time { return s.now.Add(-s.history) }

func (s *sim) newWriter() *Writer {
	p := &ports{soundBucket: s.bucket, sim: s}
	return &Writer{ClusterID: "c", URL: "u", Bucket: archive.Plain(p), Store: faultyStore{s.store, p}, Cluster: p, Serial: true,
		Now: func() time.Time { return s.now }, Horizon: s.horizon, Random: s.rand.Uint64,
		Interval: time.Minute}
}

// cycle runs a round and a collection, whatever their errors.
func (s *sim) cycle(w *Writer) {
	if p, _ := w.Round(s.t.Context()); p != nil {
		_, _ = w.Collect(s.t.Context(), p)
	}
}

func (s *sim) node() coord.Bucket {
	node, err := coord.ReadBucket(s.t.Context(), s.store)
	s.must(err)
	return node
}

func (s *sim) change(f func(*coord.Bucket)) {
	s.must(coord.UpdateBucket(s.t.Context(), s.store, func(b *coord.Bucket) error { f(b); return nil }))
}

func (s *sim) release() {
	s.change(func(b *coord.Bucket) {
		for i := range b.Kept {
			b.Kept[i].Released = true
		}
	})
}

func (s *sim) prune(topics ...string) {
	s.change(func(b *coord.Bucket) {
		b.Prune = cmp.Or(b.Prune, &coord.Prune{After: archive.Key(b.Point).Number(), Topics: topics, AtMs: s.now.UnixMilli()})
	})
}

// round writes a point a minute later, which may be partial.
func (s *sim) round(w *Writer) *archive.Point {
	s.t.Helper()
	s.now = s.now.Add(time.Minute)
	p, err := w.Round(s.t.Context())
	s.must(err)
	return p
}

// whole writes a point that must be whole.
func (s *sim) whole(w *Writer) *archive.Point {
	s.t.Helper()
	p := s.round(w)
	if !p.Key.IsWhole() {
		s.t.Fatalf("%s: %s is behind", s.name, p.Totals().FirstBehind)
	}
	return p
}

// run runs some cycles with faults. Then the backup must recover, and leave no object behind.
func (s *sim) run(cycles int) {
	w := s.newWriter()
	for range cycles {
		late := s.late
		s.late = nil
		if s.prunes && s.rand.IntN(4) == 0 {
			s.release()
			s.prune("events", "table")
		}
		s.cycle(w)
		for _, write := range late {
			s.must(write())
		}
		s.checkPoints()
		if w.Cluster.(*ports).crashed {
			w = s.newWriter()
		}
		s.now = s.now.Add(time.Minute)
	}
	s.busy, s.faultAt = false, func(int) fault { return none }
	s.recordTime = 0
	s.round(w) // it finds the last losses, and a recopy that has become too old
	s.release()
	s.now = s.now.Add(chainAge)
	s.verifyAfterCollection(w, s.whole(w))
}

func (s *sim) verifyAfterCollection(w *Writer, p *archive.Point) {
	s.t.Helper()
	_, err := w.Collect(s.t.Context(), p)
	s.must(err)
	s.checkPoints()
	r, err := archive.Verify(s.t.Context(), archive.Plain(s.bucket), func(int, int) {})
	if err != nil || len(r.Damage) > 0 || r.Points != 1 || r.Objects != len(s.bucket)-1 {
		s.t.Fatalf("%s: the bucket has %d objects, and the report is %+v, %v", s.name, len(s.bucket), r, err)
	}
}

// checkPoints checks the points of the history that have ever existed, and the newest whole one.
func (s *sim) checkPoints() {
	s.t.Helper()
	listed, _ := archive.List(s.t.Context(), s.bucket, archive.Points, 0)
	for _, key := range listed {
		s.seen[key] = true
	}
	node := s.node()
	if head, _, err := archive.Names(s.t.Context(), archive.Plain(s.bucket), archive.Key(node.Point)); err == nil {
		s.prunedBelow = head.PrunedBelow
	}
	for _, k := range node.Kept {
		if !k.Released {
			s.must(s.checkPoint(archive.Key(k.Point)))
		}
	}
	hasWhole := false
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(s.seen))) {
		if (key.IsWhole() && !hasWhole || !key.Time().Before(s.horizon())) && key.Number() >= s.prunedBelow {
			if err := s.checkPoint(key); err != nil {
				s.t.Fatalf("%s: %s: %v", s.name, key, err)
			}
		}
		hasWhole = hasWhole || key.IsWhole()
	}
}

func (s *sim) checkPoint(key archive.Key) error {
	p, err := archive.Load(s.t.Context(), archive.Plain(s.bucket), key)
	if err != nil || p.State == "" {
		return err
	}
	counts, committed := map[string]int{}, 0
	for tp, saved := range p.All() {
		got, err := s.read(tp, saved)
		if err == nil && !saved.Behind {
			err = s.compare(p, tp, got)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", tp, err)
		}
		for _, e := range got {
			counts[e.key]++
			if e.key == "offset" {
				committed, _ = strconv.Atoi(e.value)
			}
		}
	}
	for name, n := range counts {
		if txn, ok := strings.CutPrefix(name, "commit "); ok && key.IsWhole() && (n != 2 || counts["txn "+txn] != 2) {
			return fmt.Errorf("transaction %s is torn", txn)
		}
	}
	if end := p.Topics["accounts"].Partitions[0].End; key.IsWhole() && int64(committed) > end {
		return fmt.Errorf("the group is at %d, and the log ends at %d", committed, end)
	}
	return archive.Exists(s.t.Context(), s.bucket, p.State)
}

func (s *sim) read(tp cluster.TopicPartition, p archive.Partition) (got []entry, err error) {
	err = p.Read(s.t.Context(), archive.Plain(s.bucket), tp, nil, func(batches []byte) error {
		return archive.EachBatch(batches, func(b record.Batch) error {
			return b.ForEach(0, func(r *record.Record) error {
				got = append(got, entry{r.Offset, string(r.Key), string(r.Value)})
				return nil
			})
		})
	})
	return got, err
}

// compare checks that a copy has the true records, and all that were acknowledged before the cut.
func (s *sim) compare(p *archive.Point, tp cluster.TopicPartition, got []entry) error {
	t := p.Topics[tp.Topic]
	saved, after := t.Partitions[tp.Partition], s.after[p.Key.Time()][t.ID][tp.Partition]
	if logs := s.before[p.Key.Time()][t.ID]; logs != nil {
		before := logs[tp.Partition]
		if saved.End < before.end() && before.uncleanElections == after.uncleanElections {
			return fmt.Errorf("it ends at %d, and %d records were acknowledged", saved.End, before.end())
		}
		hasMoved := before.startMoves != after.startMoves
		if !hasMoved && (saved.Start < before.start || saved.Start > max(before.start, s.log(tp.Topic).floor)) {
			return fmt.Errorf("it starts at %d, and the log at %d", saved.Start, before.start)
		}
	}
	want := after.all[saved.Start:saved.End]
	if tp.Topic == "table" && maps.Equal(table(got), table(want)) || slices.Equal(got, want) {
		return nil
	}
	return fmt.Errorf("it has %v, want %v", got, want)
}

func table(entries []entry) map[string]string {
	values := map[string]string{}
	for _, e := range entries {
		values[e.key] = e.value
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	return values
}

func TestEachFaultAtEachEffect(t *testing.T) {
	t.Parallel()
	const cycles = 5 // the first points expire
	clean := newSim(t, 1)
	clean.run(cycles)
	for f := refusal; f < faults; f++ {
		for at := 1; at <= clean.effects; at += testsize.Pick(17, 1) {
			s := newSim(t, 1)
			s.name = fmt.Sprintf("fault %d at effect %d", f, at)
			s.faultAt = func(effect int) fault { return map[int]fault{at: f}[effect] }
			s.run(cycles)
		}
	}
}

func TestRandomFaults(t *testing.T) {
	t.Parallel()
	for seed := range *seedsFlag {
		s := newSim(t, seed)
		s.prunes = seed%4 >= 2
		if seed%2 == 1 { // uploads take several rounds
			s.room, s.recordTime = 3, 2*time.Second
		}
		if seed%3 > 0 {
			s.deleteRetention = 6 * time.Minute
		}
		s.faultAt = func(int) fault {
			if s.rand.IntN(25) > 0 {
				return none
			}
			return fault(s.rand.IntN(int(faults)))
		}
		s.run(20)
	}
}
