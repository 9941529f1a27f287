package budget

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func workBeside(other string) *Work {
	w := new(Work)
	w.SetShare(0.1)
	w.NoteActive(other)
	w.NoteActive("greedy")
	return w
}

func TestAClientGetsItsShareOfTheProcessorsWhileAnotherIsActive(t *testing.T) {
	for other, want := range map[string]time.Duration{"mira": 4 * time.Second, "greedy": 0} {
		synctest.Test(t, func(t *testing.T) {
			w, began := workBeside(other), time.Now()
			for range 51 {
				delay, _ := w.Spend("greedy", 10*time.Millisecond)
				time.Sleep(delay) // advances synctest's clock
			}
			if took := time.Since(began); took != want || (w.Ahead() == 1) != (want > 0) {
				t.Errorf("beside %s, half a second of work took %v, and %d clients are ahead", other, took, w.Ahead())
			}
			if delay, isBusy := w.Spend("mira", time.Second); delay != 0 || isBusy {
				t.Errorf("another client waits for %v", delay)
			}
		})
	}
}

func TestDelaysForWorkAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := workBeside("mira")
		w.Charge("greedy", time.Hour)
		for cost, want := range map[time.Duration]time.Duration{time.Second: workDelayMax, 50 * time.Microsecond: 20 * time.Millisecond} {
			if delay, _ := w.Spend("greedy", cost); delay != want {
				t.Errorf("a request of %v waits for %v, want %v", cost, delay, want)
			}
		}
		for i := range 3 * workersMax {
			w.Charge(strconv.Itoa(i), time.Hour)
		}
		if len(w.workers) > workersMax {
			t.Errorf("%d clients are remembered", len(w.workers))
		}
	})
}

func TestAnExpensiveAnswerDelaysOnlyItsKindAndOnlyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const kind, cost = 9, 80 * time.Millisecond
		w := workBeside("mira")
		if w.Settle("greedy", kind, 0, cost); w.Expect("greedy", kind) != 0 {
			t.Error("an answer within the share has consequences")
		}
		w.Settle("greedy", kind, 0, cost)
		if w.Expect("greedy", kind) != cost || w.Expect("greedy", kind+1) != 0 || w.Expect("mira", kind) != 0 {
			t.Error("the cost is not expected for just this client and kind")
		}
		began := time.Now()
		for w.Expect("greedy", kind) != 0 && time.Since(began) < time.Minute {
			w.Spend("greedy", cost)
			time.Sleep(100 * time.Millisecond) // advances synctest's clock
			w.Settle("greedy", kind, cost, 0)
		}
		if took := time.Since(began); took != 20*cost {
			t.Errorf("with cheap requests, the expectation lasted %v", took)
		}
	})
}
