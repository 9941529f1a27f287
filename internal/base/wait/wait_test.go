package wait

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

type job struct {
	Place
	at int64
}

// A queue behaves like a sorted list under random operations.
func TestAQueueGivesItemsInTheOrderOfTheirDeadlines(t *testing.T) {
	seed := rand.Uint64()
	r := rand.New(rand.NewPCG(seed, 0))
	var q Queue[*job]
	var jobs, queued []*job
	for range 50 {
		jobs = append(jobs, &job{})
	}
	drop := func(j *job) { queued = slices.DeleteFunc(queued, func(x *job) bool { return x == j }) }
	for step := range 20_000 {
		j := jobs[r.IntN(len(jobs))]
		switch op := r.IntN(100); {
		case op < 50:
			drop(j)
			j.at = r.Int64N(1000)
			queued = append(queued, j)
			q.Add(j, j.at)
		case op < 70:
			drop(j)
			q.Remove(j)
		case op < 99:
			now := r.Int64N(500)
			got, ok := q.Take(now)
			least := slices.MinFunc(append(queued, &job{at: now + 1}), func(a, b *job) int { return int(a.at - b.at) }).at
			if ok != (least <= now) || ok && got.at != least {
				t.Fatalf("seed %d, step %d: at %d it gives %+v, %v; the earliest deadline is %d", seed, step, now, got, ok, least)
			}
			if ok {
				drop(got)
			}
		default:
			odd := func(j *job) bool { return j.at%2 == 1 }
			q.Keep(odd)
			queued = slices.DeleteFunc(queued, func(j *job) bool { return !odd(j) })
		}
		if q.Len() != len(queued) {
			t.Fatalf("seed %d, step %d: %d items, want %d", seed, step, q.Len(), len(queued))
		}
		for _, j := range jobs {
			if j.Queued() != slices.Contains(queued, j) {
				t.Fatalf("seed %d, step %d: an item says that it is queued: %v", seed, step, j.Queued())
			}
		}
	}
}

func TestASleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		if !Sleep(ctx, 40*time.Second) || time.Since(began) != 40*time.Second {
			t.Errorf("a whole sleep of 40 s took %v", time.Since(began))
		}
		if Sleep(ctx, 40*time.Second) || time.Since(began) != time.Minute {
			t.Errorf("a sleep went on for %v after its context ended", time.Since(began)-time.Minute)
		}
	})
}

func TestASignalWakesOnceAndNeverBlocks(t *testing.T) {
	s := NewSignal()
	s.Set()
	s.Set()
	<-s
	select {
	case <-s:
		t.Error("two signals before the first receive wake twice")
	default:
	}
}
