package txn

import "testing"

// The clock of the former coordinator may have been ahead. Its open transactions must still time out, because nobody
// can read the committed records after their first ones.
func TestATransactionFromTheFutureTimesOut(t *testing.T) {
	const now, future = 1_000_000, 1 << 50
	s := newStatus()
	s.state, s.producerID, s.epoch, s.timeoutMs, s.startMs, s.updatedMs = Ongoing, 7, 1, 60_000, future, future
	r := stateRecord("id", &s, plain)
	c := New(Config{ExpirationMs: future})
	c.Step(now, LoadRecord(r))
	found := false
	for _, e := range c.Step(now, Loaded{Epoch: 1}) {
		if timer, ok := e.(StartTimer); ok && timer.Timer.Kind == TimerTimeout {
			if found = true; timer.At > now+60_000 {
				t.Errorf("the transaction times out at %d", timer.At)
			}
		}
	}
	if !found {
		t.Error("the transaction has no timeout")
	}
}
