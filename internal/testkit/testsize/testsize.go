// Package testsize chooses how many cases a test tries. "go test" tries a sample. With KLAMM_TESTS=full, which
// "make release-check" sets, it tries all.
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
func IsFull() bool { return os.Getenv("KLAMM_TESTS") == "full" }

// SkipInSample skips a test unless tests run at full size. cost says why the test is slow.
func SkipInSample(t testing.TB, cost string) {
	t.Helper()
	if !IsFull() {
		t.Skip(cost + ": KLAMM_TESTS=full runs it")
	}
}

// Pick returns the value for the size of this run.
func Pick[T any](sample, full T) T {
	if IsFull() {
		return full
	}
	return sample
}
