//go:build !simtime

package simtime

import "testing"

// Available reports whether this binary has the changed runtime.
const Available = false

// Run skips the test, because this binary lacks the changed runtime.
func Run(t *testing.T, _ uint64, _ func(*testing.T)) {
	t.Helper()
	t.Skip("simulated time needs an overlay of Go's runtime: run this test with `make whole`")
}

// Enter does nothing.
func Enter(string, System) {}
