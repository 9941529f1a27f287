package bucket

import (
	"reflect"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
)

func TestAPruneIsRefusedWhereItCouldEraseTheOnlyCopy(t *testing.T) {
	for want, change := range map[string]func(*config.Broker, *coord.Bucket){
		"log.trash.locked forbids":    func(cfg *config.Broker, _ *coord.Bucket) { cfg.TrashLocked = true },
		"only reads it until":         func(_ *config.Broker, b *coord.Bucket) { b.Rebuild = &coord.Rebuild{} },
		"is being pruned already":     func(_ *config.Broker, b *coord.Bucket) { b.Prune = &coord.Prune{AtMs: 1} },
		"has no restore point yet":    func(_ *config.Broker, b *coord.Bucket) { b.Point = "" },
		klammapi.PruneWaitsForRelease: func(_ *config.Broker, b *coord.Bucket) { b.Kept = make([]coord.KeptPoint, 1) },
	} {
		r := newRig(t, func(cfg *config.Broker, b *coord.Bucket) {
			b.Point = string(somePoint)
			change(cfg, b)
		})
		before := r.Stored()
		wantError(t, r.Prune(t.Context(), klammapi.BucketPrune{}), want)
		r.must(r.Refresh(t.Context()))
		if after := r.Stored(); !reflect.DeepEqual(after, before) {
			t.Errorf("%s: the store has %+v", want, after)
		}
	}
}

func TestAPruneBeginsWhenEachKeptPointIsReleased(t *testing.T) {
	other := archive.NewPointKey(4, 0, time.Unix(30, 0), true)
	r := newRig(t, func(_ *config.Broker, b *coord.Bucket) {
		b.Point, b.Kept = string(somePoint), []coord.KeptPoint{{Point: string(other)}, {Point: string(somePoint)}}
	})
	for _, kept := range []archive.Key{other, somePoint} {
		wantError(t, r.Prune(t.Context(), klammapi.BucketPrune{}), klammapi.PruneWaitsForRelease)
		r.must(r.Release(t.Context(), klammapi.BucketRelease{Points: []time.Time{kept.Time()}}))
	}
	wantError(t, r.Prune(t.Context(), klammapi.BucketPrune{Topics: []string{"typo"}}), "there is no topic typo")
	r.must(r.Prune(t.Context(), klammapi.BucketPrune{Topics: []string{"t"}}))
	if p := r.Stored().Prune; p == nil || p.After != somePoint.Number() || len(p.Topics) != 1 {
		t.Errorf("the prune is %+v", p)
	}
}

func TestAPruneCanBeCancelledUntilItDeletes(t *testing.T) {
	for isFinal, want := range map[bool]string{false: "", true: "it is too late"} {
		r := newRig(t, func(_ *config.Broker, b *coord.Bucket) { b.Prune = &coord.Prune{Final: isFinal} })
		wantError(t, r.CancelPrune(t.Context()), want)
		if got := r.Stored(); (got.Prune != nil) != isFinal || got.PruneCancelled == isFinal {
			t.Errorf("final: %v, and the store has %+v", isFinal, got)
		}
	}
}
