package console

import (
	"testing"
	"time"

	"klamm/internal/klammapi"
)

// The pace of moves is measured from the first look on, and again when new moves begin.
func TestThePaceOfMovesStartsAgainWithNewMoves(t *testing.T) {
	var m movePace
	start := time.Unix(1000, 0)
	for _, c := range []struct {
		second     int
		left, want klammapi.Bytes
	}{{0, 1000, 0}, {10, 500, 50}, {20, 0, 0}, {30, 4000, 0}, {40, 3000, 100}} {
		if got := m.measure(c.left, start.Add(time.Duration(c.second)*time.Second)); got != c.want {
			t.Errorf("after %d s: %d a second, want %d", c.second, got, c.want)
		}
	}
}
