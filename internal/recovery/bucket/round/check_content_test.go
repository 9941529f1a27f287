package round

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// largeBackup has more objects than a sample.
type largeBackup struct {
	*sim
	head      *archive.Point
	objects   []archive.Key // with records of head, by offset
	sound     soundBucket   // the former content of spoiled objects
	written   map[archive.Key]time.Time
	downloads int
	readTime  time.Duration // of a download
}

func newLargeBackup(t *testing.T, objects int) *largeBackup {
	s, w, _ := newCalm(t)
	b := &largeBackup{sim: s, sound: soundBucket{}, written: map[archive.Key]time.Time{}}
	s.room = 1
	for range 10 {
		for range objects / 10 {
			s.log("events").add("event", "kept")
		}
		b.head = s.whole(w)
	}
	for _, e := range b.head.Topics["events"].Partitions[0].Extents {
		b.objects = append(b.objects, e.Object)
	}
	return b
}

// metered is the bucket of a largeBackup.
type metered struct {
	objstore.Store
	b *largeBackup
}

func (m metered) Get(ctx context.Context, key string) ([]byte, error) {
	if !isPoint(archive.Key(key)) {
		m.b.downloads++
		m.b.now = m.b.now.Add(m.b.readTime)
	}
	return m.Store.Get(ctx, key)
}

func (m metered) List(ctx context.Context, folder, after string) ([]objstore.Object, error) {
	all, err := m.Store.List(ctx, folder, after)
	for i, o := range all {
		all[i].Written = m.b.written[archive.Key(o.Key)]
	}
	return all, err
}

func (b *largeBackup) newController() *Writer {
	w := b.newWriter()
	w.Bucket = w.Bucket.Via(metered{w.Bucket.Store, b})
	return w
}

// spoil changes objects so that no list shows it.
func (b *largeBackup) spoil(keys ...archive.Key) {
	for _, key := range keys {
		b.sound[string(key)] = slices.Clone(b.bucket[string(key)])
		b.bucket[string(key)][30]++
	}
}

// lastInTurn returns the piece that samples reach last.
func (b *largeBackup) lastInTurn() (last archive.Key) {
	for _, key := range b.objects {
		if key.In(archive.Pieces) && key.Random() > last.Random() {
			last = key
		}
	}
	return last
}

func (b *largeBackup) wantAllFound(c coord.BucketCheck) {
	b.t.Helper()
	if d := c.Damage; d.Objects != len(b.sound) {
		b.t.Fatalf("the check finds %d of %d damaged objects", d.Objects, len(b.sound))
	}
}

func TestSamplesReachEachObjectAcrossRestarts(t *testing.T) {
	b := newLargeBackup(t, 2*sampleObjects)
	b.spoil(b.lastInTurn())
	if d := b.checked(b.newController(), b.head).Damage; d.Objects > 0 || b.downloads != 1+sampleObjects {
		t.Fatalf("the first sample has %d objects, and finds %+v", b.downloads, d)
	}
	for range len(b.bucket) / sampleObjects {
		b.checked(b.newController(), b.head)
	}
	b.wantAllFound(b.savedNode().Check)
}

func TestNoControllerVouchesBeforeAllDamageIsKnown(t *testing.T) {
	b := newLargeBackup(t, 300)
	b.spoil(b.objects[:200]...)
	b.readTime = stepTime / 100
	for step := 0; ; step++ {
		w := b.newController()
		c := b.checkedOnce(w, b.head)
		if c.Damage.InNewest == 0 || c.AtMs > 0 {
			b.wantAllFound(c)
			b.must(b.checkPoint(b.head.Key))
			break
		}
		if step > 20 {
			t.Fatalf("the check does not end: %+v", c.Damage.Full)
		}
		b.head = b.whole(w)
	}
}

func TestKnownDamageCostsOnlySamplesAndEndsWhenTheObjectsAreBack(t *testing.T) {
	b := newLargeBackup(t, 300)
	b.spoil(b.objects[:100]...)
	b.wantAllFound(b.checked(b.newController(), b.head))
	b.downloads = 0
	b.wantAllFound(b.checked(b.newController(), b.head))
	if b.downloads != 1+sampleObjects+unsoundRereads {
		t.Errorf("the next check downloads %d objects", b.downloads)
	}
	maps.Copy(b.bucket, b.sound)
	clear(b.sound)
	b.wantAllFound(b.checkedOnce(b.newController(), b.head))
}

func TestMoreDamageThanTheNodeCanName(t *testing.T) {
	b := newLargeBackup(t, unsoundMax+10)
	b.spoil(b.objects...)
	w := b.newController()
	b.wantAllFound(b.checked(w, b.head))
	if c := b.checkedOnce(w, b.head); c.Damage.Full != nil || len(c.Damage.Unsound) != unsoundMax {
		t.Errorf("the node has %d names, and the full check %+v", len(c.Damage.Unsound), c.Damage.Full)
	}
	b.wantAllFound(b.checked(b.newController(), b.head))
}

func TestTheseSignsLeadToDamageOutsideTheSample(t *testing.T) {
	for name, sign := range map[string]func(*largeBackup, archive.Key){
		"another size":  func(b *largeBackup, k archive.Key) { b.bucket[string(k)] = append(b.bucket[string(k)], 0) },
		"a later write": func(b *largeBackup, k archive.Key) { b.written[k] = b.now },
		"a short object": func(b *largeBackup, _ archive.Key) {
			b.spoil(b.objects[0])
			b.bucket[string(b.objects[0])] = []byte("k")
		},
		"the damage that an earlier release has noted": func(b *largeBackup, _ archive.Key) {
			b.change(func(node *coord.Bucket) { node.Check.Damage.Objects = 1 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newLargeBackup(t, 300)
			b.spoil(b.lastInTurn())
			sign(b, b.lastInTurn())
			b.wantAllFound(b.checked(b.newController(), b.head))
		})
	}
}

func TestADamagedPointHidesNoObjectOfTheNewestOne(t *testing.T) {
	b := newLargeBackup(t, 300)
	b.spoil(b.lastInTurn())
	b.spoil(b.head.Chain...)
	b.spoil(b.head.Key)
	w := b.newController()
	for range 3 {
		_, _ = w.Collect(t.Context(), b.head) // it may delete nothing
	}
	if w.IsCheckingAll() || !w.lost[b.lastInTurn()] {
		t.Errorf("%+v", b.savedNode().Check.Damage)
	}
}

func TestACopiedBucketCostsOneMoreSample(t *testing.T) {
	b := newLargeBackup(t, 300)
	for _, key := range b.objects {
		b.written[key] = b.now
	}
	if d := b.checked(b.newController(), b.head).Damage; d.Objects > 0 || b.downloads != 1+2*sampleObjects {
		t.Errorf("%d downloads find %+v", b.downloads, d)
	}
}

func TestAFullCheckReadsAgainWhatChangesMeanwhile(t *testing.T) {
	b := newLargeBackup(t, 300)
	b.spoil(b.head.State)
	w := b.newController()
	b.checkedOnce(w, b.head)
	if full := b.checkedOnce(w, b.head).Damage.Full; full == nil || full.Unread > 0 {
		t.Fatalf("after its step: %+v", full)
	}
	b.spoil(b.lastInTurn())
	b.written[b.lastInTurn()] = b.now
	b.wantAllFound(b.checked(w, b.head))
}

func TestAFullCheckPassesAnObjectThatItMayNotRead(t *testing.T) {
	b := newLargeBackup(t, 300)
	b.spoil(b.objects[:100]...)
	w := b.newController()
	b.checkedOnce(w, b.head)
	rules := withRules(w)
	rules.isForbidden = func(key archive.Key) bool { return key == b.head.State }
	for range 2 {
		if _, err := w.Collect(t.Context(), b.head); !errors.As(err, new(CheckError)) || !w.IsCheckingAll() {
			t.Fatalf("the check ends with %v", err)
		}
		b.wantAllFound(b.savedNode().Check)
	}
	rules.isForbidden = nil
	b.wantAllFound(b.checked(w, b.head))
}
