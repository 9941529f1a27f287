package group

import "testing"

func TestRecentSendersAreRememberedInBoundedMemory(t *testing.T) {
	var s senders
	for id := range int64(5 * sendersMax) {
		s.isLate(&Producer{ID: id, Conn: 9})
	}
	if n := len(s.recent) + len(s.earlier); n > 2*sendersMax {
		t.Errorf("%d producers are remembered", n)
	}
	if !s.isLate(&Producer{ID: 4*sendersMax - 1, Conn: 8}) {
		t.Error("a recent producer is forgotten")
	}
}
