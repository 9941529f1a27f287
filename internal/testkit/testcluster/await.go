package testcluster

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// Patience is the one deadline of all waits. It only ends a test that would hang, and says nothing about speed. To
// show that something does not wait for a timer, a test makes that timer longer than this.
const Patience = 3 * time.Minute

// Await polls a condition of other processes until it holds. If it never does, the test fails with the last state.
func Await(t testing.TB, what string, cond func() (holds bool, state string)) {
	t.Helper()
	var state string
	if !Poll(t, func() (holds bool) { holds, state = cond(); return holds }) {
		t.Fatalf("waited in vain until %s; last seen: %s", what, state)
	}
}

// AwaitNil is like Await for a check that returns an error.
func AwaitNil(t testing.TB, what string, check func() error) {
	t.Helper()
	Await(t, what, func() (bool, string) {
		err := check()
		return err == nil, fmt.Sprint(err)
	})
}

// Poll is like Await, but reports whether the condition has come true. Any goroutine may call it.
func Poll(t testing.TB, cond func() bool) bool {
	end := deadline(t)
	for pause := 2 * time.Millisecond; !cond(); pause = min(pause+pause/4, 100*time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

// deadline returns the end of a wait. It is before the timeout of go test, which would leave no time to keep the logs.
func deadline(t testing.TB) time.Time {
	const forCleanups = 10 * time.Second
	end := time.Now().Add(Patience)
	if limited, ok := t.(interface{ Deadline() (time.Time, bool) }); ok {
		if timeout, ok := limited.Deadline(); ok && timeout.Add(-forCleanups).Before(end) {
			return timeout.Add(-forCleanups)
		}
	}
	return end
}

// Timed reports whether this is the suite "promises", in which each test has an idle machine to itself.
func Timed() bool { return os.Getenv("KLAMM_TIMED") != "" }

// Promise compares a duration with the one that klamm promises. It does nothing unless the run is Timed, because
// elsewhere it would measure the load of the machine.
func Promise(t testing.TB, what string, took, limit time.Duration) {
	t.Helper()
	if !Timed() {
		return
	}
	t.Logf("promise: %s: %v of %v", what, took.Round(time.Millisecond), limit.Round(time.Millisecond))
	if took > limit {
		t.Errorf("%s has taken longer than promised", what)
	}
}
