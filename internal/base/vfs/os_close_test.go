package vfs

import "testing"

// A log dir that failed is closed at once, and again when its broker stops.
func TestADirectoryCanBeClosedTwice(t *testing.T) {
	o, err := OpenOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := o.Close(); err != nil {
			t.Error(err)
		}
	}
}
