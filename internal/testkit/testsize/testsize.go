// Package testsize chooses how many cases a test tries. "go test" tries a sample, so that it ends within a minute.
// "make test" and "make interop" set KLAMM_TESTS=full. "make interop-long" sets KLAMM_TESTS=long, which adds the tests
// that are too slow for every change.
package testsize

import (
	"os"
	"runtime/debug"
	"testing"
)

// Tests have small heaps, so the collector would run all the time. A full run keeps the setting that brokers have.
func init() {
	if !IsFull() && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}

// IsFull reports whether tests run at full size.
func IsFull() bool { return os.Getenv("KLAMM_TESTS") == "full" || IsLong() }

// IsLong reports whether the tests run that CI has no time for.
func IsLong() bool { return os.Getenv("KLAMM_TESTS") == "long" }

// SkipUnlessLong skips a test of the interop folder in CI. cost says why the test is slow.
func SkipUnlessLong(t testing.TB, cost string) {
	t.Helper()
	if !IsLong() {
		t.Skip(cost + ": make interop-long runs it")
	}
}

// SkipInSample skips a test unless tests run at full size. cost says why the test is slow.
func SkipInSample(t testing.TB, cost string) {
	t.Helper()
	if !IsFull() {
		t.Skip(cost + ": make test runs it")
	}
}

// Pick returns the value for the size of this run.
func Pick[T any](sample, full T) T {
	if IsFull() {
		return full
	}
	return sample
}
