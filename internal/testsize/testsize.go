// Package testsize chooses how many cases a test tries. "go test" tries a sample, so that it ends within a minute.
// "make test" and CI set KLAMM_TESTS=full.
package testsize

import "os"

// IsFull reports whether tests run at full size.
func IsFull() bool { return os.Getenv("KLAMM_TESTS") == "full" }

// Pick returns the value for the size of this run.
func Pick[T any](sample, full T) T {
	if IsFull() {
		return full
	}
	return sample
}
