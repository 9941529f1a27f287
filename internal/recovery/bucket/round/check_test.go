package round

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// ruled is a bucket with the rules that its owner may set. A nil rule is about no object.
type ruled struct {
	objstore.Store
	isArchived, isForbidden, isLocked, isRefused func(archive.Key) bool
}

func withRules(w *Writer) *ruled {
	r := &ruled{Store: w.Bucket.Store}
	w.Bucket = w.Bucket.Via(r)
	return r
}

func applies(rule func(archive.Key) bool, key string) bool {
	return rule != nil && rule(archive.Key(key))
}

func everything(archive.Key) bool { return true }

func (r *ruled) Put(ctx context.Context, key string, data []byte) error {
	if applies(r.isRefused, key) {
		return errFault
	}
	return r.Store.Put(ctx, key, data)
}

func (r *ruled) Delete(ctx context.Context, key string) error {
	if applies(r.isLocked, key) {
		return errFault
	}
	return r.Store.Delete(ctx, key)
}

func (r *ruled) Get(ctx context.Context, key string) ([]byte, error) {
	if applies(r.isForbidden, key) {
		return nil, errFault
	}
	return r.Store.Get(ctx, key)
}

func (r *ruled) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	if applies(r.isArchived, key) {
		return fmt.Errorf("%s: %w", key, objstore.ErrArchived)
	}
	return r.Store.ReadAt(ctx, key, dst, position)
}

func (r *ruled) List(ctx context.Context, folder, after string) ([]objstore.Object, error) {
	all, err := r.Store.List(ctx, folder, after)
	for i, o := range all {
		if applies(r.isArchived, o.Key) {
			all[i].StorageClass = "GLACIER"
		}
	}
	return all, err
}

func (s *sim) savedNode() coord.Bucket {
	node, err := coord.ReadBucket(s.t.Context(), s.store)
	s.must(err)
	return node
}

// checked collects until the extent of any damage is known.
func (s *sim) checked(w *Writer, p *archive.Point) coord.BucketCheck {
	s.t.Helper()
	for range 100 {
		if c := s.checkedOnce(w, p); c.Damage.Full == nil {
			return c
		}
	}
	s.t.Fatal("the check does not end")
	return coord.BucketCheck{}
}

func (s *sim) checkedOnce(w *Writer, p *archive.Point) coord.BucketCheck {
	s.t.Helper()
	_, err := w.Collect(s.t.Context(), p)
	s.must(err)
	return s.savedNode().Check
}

func (s *sim) wishPrune(p *archive.Point) {
	s.must(coord.UpdateBucket(s.t.Context(), s.store, func(b *coord.Bucket) error {
		b.Prune = &coord.Prune{After: p.Key.Number(), AtMs: s.now.UnixMilli()}
		return nil
	}))
}

func TestDamageIsRepairedAndReportedUntilItsPointsExpire(t *testing.T) {
	for name, damage := range map[string]func(*sim, *ruled, string){
		"missing": func(s *sim, _ *ruled, key string) { delete(s.bucket, key) },
		"short":   func(s *sim, _ *ruled, key string) { s.bucket[key] = s.bucket[key][:20] },
		"damaged": func(s *sim, _ *ruled, key string) { s.bucket[key][30]++ },
		"archive": func(_ *sim, r *ruled, key string) {
			r.isArchived = func(k archive.Key) bool { return string(k) == key }
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, w, p := newCalm(t)
			damage(s, withRules(w), string(p.Topics["events"].Partitions[0].Extents[1].Object))
			if d := s.checked(w, p).Damage; d.Objects != 1 || d.InNewest != 1 || !strings.Contains(d.Example, name) {
				t.Fatalf("at first: %+v", d)
			}
			p = s.whole(w)
			s.must(s.checkPoint(p.Key))
			next := s.newWriter()
			next.Bucket = w.Bucket
			if d := s.checked(next, p).Damage; d.Objects != 1 || d.InNewest != 0 {
				t.Fatalf("after the repair: %+v", d)
			}
			s.now = s.now.Add(s.history)
			if d := s.checked(next, s.whole(next)).Damage; d.Objects != 0 {
				t.Fatalf("after the history: %+v", d)
			}
		})
	}
}

func TestAnObjectThatMayNotBeReadIsNeitherSoundNorLost(t *testing.T) {
	s, w, p := newCalm(t)
	withRules(w).isForbidden = func(key archive.Key) bool { return key.In(archive.Tails) }
	lost, err := w.Collect(t.Context(), p)
	if c := s.savedNode().Check; lost > 0 || !errors.As(err, new(CheckError)) || c.AtMs != 0 || c.Damage.Objects > 0 {
		t.Errorf("%d are lost, %v, %+v", lost, err, c)
	}
}

func TestTheSizeIsThatOfAllObjects(t *testing.T) {
	s, w, _ := newCalm(t)
	s.now = s.now.Add(s.history)
	s.checked(w, s.whole(w))
	for range 3 {
		want := len(slices.Concat(slices.Collect(maps.Values(s.bucket))...))
		if got := s.savedNode().Check.Size.Bytes; got != int64(want) {
			t.Fatalf("%d bytes, want %d", got, want)
		}
		s.log("events").add("event", "kept")
		s.whole(w)
		s.must(w.Measure(t.Context()))
	}
}

func TestObjectsGoWhenTheirLocksEnd(t *testing.T) {
	const lock = 14 * time.Minute
	s, w, p := newCalm(t)
	s.history = 4 * time.Minute
	written := map[string]time.Time{}
	withRules(w).isLocked = func(key archive.Key) bool { return s.now.Sub(written[string(key)]) < lock }
	cycle := func() error {
		s.log("events").add("event", "kept")
		p = s.whole(w)
		for key := range s.bucket {
			if written[key].IsZero() {
				written[key] = s.now
			}
		}
		_, err := w.Collect(t.Context(), p)
		r, verifyErr := archive.Verify(t.Context(), archive.Plain(s.bucket), func(int, int) {})
		if verifyErr != nil || len(r.Damage) > 0 || s.now.Sub(r.Oldest.Time()) > lock+2*s.history {
			t.Fatalf("%+v, %v", r, verifyErr)
		}
		return err
	}
	for range 40 {
		s.must(cycle())
	}
	s.create("brief", 1)
	s.wishPrune(p)
	if err := cycle(); !errors.Is(err, ErrPruneLocked) || s.savedNode().Prune == nil {
		t.Fatalf("a prune of locked objects: %v", err)
	}
	s.now = s.now.Add(lock)
	if err := cycle(); err != nil || s.savedNode().Prune != nil || s.has("secret") {
		t.Fatalf("after the lock: %v", err)
	}
}

func TestABucketThatNeverDeletesIsReported(t *testing.T) {
	s, w, _ := newCalm(t)
	withRules(w).isLocked = everything
	s.now = s.now.Add(s.history)
	if s.checked(w, s.whole(w)).Refused.Example == "" {
		t.Error("the refusal is not noted")
	}
	s.now = s.now.Add(lockHistories * s.history)
	if _, err := w.Collect(t.Context(), s.whole(w)); !strings.Contains(fmt.Sprint(err), "s3:DeleteObject") {
		t.Error(err)
	}
}

func TestAPruneMakesRoomInAFullBucket(t *testing.T) {
	s, w, _ := newCalm(t)
	s.now = s.now.Add(tailAge) // each partition gets a piece
	p := s.whole(w)
	rules := withRules(w)
	rules.isRefused = isPoint
	s.log("events").add("event", "orphan")
	if _, err := w.Round(t.Context()); err == nil || !s.has("orphan") || w.IsFull(t.Context()) {
		t.Fatalf("the round has left nothing: %v", err)
	}
	rules.isRefused = everything
	s.create("brief", 1)
	before := maps.Clone(s.bucket)
	if err := w.MakeRoom(t.Context(), p); err == nil || !w.IsFull(t.Context()) || !maps.EqualFunc(before, s.bucket, bytes.Equal) {
		t.Fatalf("without a prune: %v", err)
	}
	s.wishPrune(p)
	s.must(w.MakeRoom(t.Context(), p))
	if s.has("secret") || s.has("orphan") {
		t.Error("the bucket still has the deleted topic or the failed upload")
	}
	for tp, saved := range p.All() {
		if _, err := s.read(tp, saved); err != nil && tp.Topic != "brief" {
			t.Error(err)
		}
	}
	s.must(archive.Exists(t.Context(), s.bucket, p.State))
	rules.isRefused = nil
	p = s.whole(w)
	s.prunedBelow = p.PrunedBelow
	s.verifyAfterCollection(w, p)
}

func TestNoRoundConfirmsUploadsThatAPruneHasDeleted(t *testing.T) {
	t.Parallel()
	for at, met := 1, true; met; at++ {
		s := newSim(t, 1)
		s.busy, met = false, false
		w := s.newWriter()
		p := s.whole(w)
		s.log("events").add("event", "kept")
		s.wishPrune(p)
		s.effects, s.name = 0, fmt.Sprint("at effect ", at)
		s.faultAt = func(effect int) fault {
			if effect == at {
				met = true
				s.must(s.newWriter().MakeRoom(t.Context(), p))
			}
			return none
		}
		if _, err := w.Round(t.Context()); !errors.Is(err, errFenced) {
			s.must(err)
		}
		s.must(s.checkPoint(archive.Key(s.savedNode().Point)))
	}
}
