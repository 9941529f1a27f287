package round

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// newCalm returns a simulation that only the test changes, after three points.
func newCalm(t *testing.T) (*sim, *Writer, *archive.Point) {
	t.Parallel()
	s := newSim(t, 1)
	s.busy, s.history, s.room = false, 48*time.Hour, 1<<20
	w := s.newWriter()
	var p *archive.Point
	for range 3 {
		s.log("events").add("event", "kept")
		s.log("brief").add("event", "secret")
		p = s.whole(w)
	}
	return s, w, p
}

// refuses checks that a writer neither writes nor deletes.
func (s *sim) refuses(w *Writer, head *archive.Point, reason string) {
	s.t.Helper()
	before := maps.Clone(s.bucket)
	w.Horizon = func() time.Time { return s.now }
	_, err := w.Round(s.t.Context())
	_, collectErr := w.Collect(s.t.Context(), head)
	if err == nil || !strings.Contains(err.Error(), reason) || collectErr == nil || !maps.EqualFunc(before, s.bucket, bytes.Equal) {
		s.t.Fatalf("the round: %v, want %q; the collection: %v; %d objects of %d", err, reason, collectErr, len(s.bucket), len(before))
	}
	w.Horizon = s.horizon
}

func (s *sim) otherCluster(node coord.Bucket) *Writer {
	w := s.newWriter()
	w.Store = s.newStore()
	s.must(coord.UpdateBucket(s.t.Context(), w.Store, func(b *coord.Bucket) error { *b = node; return nil }))
	return w
}

func allow(archive.Key) error { return nil }

func TestOnlyTheOwnerWritesAndDeletes(t *testing.T) {
	s, original, p := newCalm(t)
	empty := s.otherCluster(coord.Bucket{})
	s.refuses(empty, p, "backup of another cluster")
	if empty.Adopt(t.Context(), allow) == nil {
		t.Error("an empty cluster has adopted the bucket")
	}
	node := Describe(p, "u", nil)
	setBack := s.otherCluster(node)
	node.Rebuild = &coord.Rebuild{}
	rebuilt := s.otherCluster(node)
	s.refuses(rebuilt, p, "only reads")
	later := s.whole(original)
	s.refuses(setBack, p, "does not know")

	puts := s.puts
	s.must(rebuilt.Adopt(t.Context(), allow))
	s.refuses(original, later, "taken over")
	s.cycle(rebuilt)
	s.checkPoints()
	if s.puts-puts != 3 {
		t.Errorf("%d writes, want the claim, a state and a point", s.puts-puts)
	}
}

func TestAnEmptiedBucketIsNotFilledUnasked(t *testing.T) {
	s, w, p := newCalm(t)
	clear(s.bucket) // like the mount point of a file system that is gone
	s.refuses(w, p, "has lost the newest restore point")
	s.must(w.Adopt(t.Context(), allow))
	s.must(s.checkPoint(s.whole(w).Key))

	clear(s.bucket)
	w.URL = "another one"
	s.must(s.checkPoint(s.whole(w).Key))
}

func TestALaterFormatStopsTheWriter(t *testing.T) {
	s, _, p := newCalm(t)
	s.bucket[string(p.Key)] = []byte("klamm bucket 3\n\xc4\x26\xaf\x92") // with its checksum
	s.refuses(s.newWriter(), p, "version 3")
}

func TestLostObjectsAreCopiedAgain(t *testing.T) {
	s, w, p := newCalm(t)
	for _, lose := range []func() archive.Key{
		func() archive.Key { return p.Topics["events"].Partitions[0].Extents[1].Object },
		func() archive.Key { return p.State },
		func() archive.Key { return p.Chain[1] },
	} {
		delete(s.bucket, string(lose()))
		if missing, _ := w.Collect(t.Context(), p); missing != 1 {
			t.Errorf("%d objects are missing, want 1", missing)
		}
		p = s.whole(w)
		s.must(s.checkPoint(p.Key))
	}
	s.bucket[string(p.Key)][30]++
	s.must(s.checkPoint(s.whole(s.newWriter()).Key))
}

func TestAnUnreadablePointStopsAllDeletions(t *testing.T) {
	s, w, p := newCalm(t)
	orphan := string(archive.NewKey(archive.Pieces, 1, 0))
	s.bucket[orphan], s.bucket["pieces/of-another-program"] = []byte("x"), []byte("x")
	damaged := s.bucket[string(p.Chain[0])]
	damaged[30]++
	if _, err := w.Collect(t.Context(), p); !errors.Is(err, archive.ErrDamaged) || s.bucket[orphan] == nil {
		t.Errorf("with damage: %v", err)
	}
	damaged[30]--
	if _, err := w.Collect(t.Context(), p); err != nil || s.bucket[orphan] != nil || s.bucket["pieces/of-another-program"] == nil {
		t.Errorf("without damage: %v", err)
	}
}

func (s *sim) has(text string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.bucket)), func(o []byte) bool { return bytes.Contains(o, []byte(text)) })
}

func TestADeletedTopicLeavesWithTheHistory(t *testing.T) {
	s, w, last := newCalm(t)
	s.create("brief", 1)
	for end := s.now.Add(s.history + tailAge + 2*chainAge); s.now.Before(end); s.now = s.now.Add(chainAge / 2) {
		p := s.whole(w)
		_, err := w.Collect(t.Context(), p)
		s.must(err)
		_, gone := p.FindGone("brief")
		if isKept := last.Key.Time().After(s.horizon()); isKept != (gone.Last == last.Key) || isKept && !s.has("secret") {
			t.Fatalf("after %v the topic is in %q", s.now.Sub(last.Key.Time()), gone.Last)
		}
	}
	if s.has("secret") || !s.has("kept") {
		t.Error("the bucket has the wrong records")
	}
}

func TestPruneErasesDeletedTopicsAndRecords(t *testing.T) {
	s, w, _ := newCalm(t)
	l := s.log("table")
	for range 20 {
		l.add("key", "secret")
	}
	l.add("key", "public")
	p := s.whole(w)
	l.start = 20
	s.create("brief", 1)
	s.must(coord.UpdateBucket(t.Context(), s.store, func(b *coord.Bucket) error {
		b.Prune = &coord.Prune{After: p.Key.Number(), Topics: []string{"table"}}
		return nil
	}))
	p = s.whole(w)
	s.prunedBelow = p.PrunedBelow
	s.verifyAfterCollection(s.newWriter(), p)
	if node, _ := coord.ReadBucket(t.Context(), s.store); node.Prune != nil || s.has("secret") {
		t.Errorf("the wish is %v, and the records are there: %v", node.Prune, s.has("secret"))
	}
}

func TestALongFirstCopyKeepsItsProgress(t *testing.T) {
	s, w, _ := newCalm(t)
	for range 400 {
		s.log("table").add("key", "value")
	}
	s.room, s.puts = 10, 0
	s.recordTime = time.Second / 2
	for rounds := 1; ; rounds, w = rounds+1, s.newWriter() {
		p, err := w.Round(t.Context())
		s.must(err)
		if p.Key.IsWhole() {
			if rounds == 1 || s.puts != 40+rounds {
				t.Errorf("%d rounds with %d writes", rounds, s.puts)
			}
			return
		}
		if rounds == 10 {
			t.Fatal("it does not end")
		}
	}
}

func TestSlowPartitionsCostFewRequests(t *testing.T) {
	const rounds = 130
	t.Parallel()
	cost := func(partitions int) (puts, bytes, extents int) {
		s := newSim(t, 1)
		s.busy, s.history, s.room = false, 48*time.Hour, 1<<20
		s.create("slow", partitions)
		w := s.newWriter()
		for range rounds {
			for _, l := range s.topics["slow"].logs {
				l.add("key", "value")
			}
			for _, p := range s.whole(w).All() {
				extents = max(extents, len(p.Extents))
			}
		}
		return s.puts, s.putBytes, extents
	}
	_, few, _ := cost(20)
	puts, many, extents := cost(200)
	if most := 3*rounds + 200*rounds/tailsMin; puts > most || many > 11*few || extents > 2*tailsMin+3 {
		t.Errorf("%d writes, want at most %d; %d bytes against %d for a tenth; %d extents", puts, most, many, few, extents)
	}
}
