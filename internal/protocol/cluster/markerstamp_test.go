package cluster

import "testing"

func TestAnAttemptIsLateAfterALaterOneOfItsTerm(t *testing.T) {
	written := MarkerStamp{LeaderEpoch: 1, Term: 2, BrokerEpoch: 30, Number: 40}
	for _, c := range []struct {
		attempt string
		stamp   MarkerStamp
		late    bool
	}{
		{"an earlier one", MarkerStamp{1, 2, 30, 39}, true},
		{"the same", written, true},
		{"the next", MarkerStamp{1, 2, 30, 41}, false},
		{"one before the coordinator restarted", MarkerStamp{1, 2, 29, 1000}, true},
		{"the first after it has restarted", MarkerStamp{1, 2, 31, 1}, false},
		{"the first of another coordinator", MarkerStamp{1, 3, 10, 1}, false},
		{"one in the next leader epoch", MarkerStamp{2, 2, 10, 1}, false},
	} {
		if got := c.stamp.IsLate(written); got != c.late {
			t.Errorf("%s is late: %v", c.attempt, got)
		}
	}
}
