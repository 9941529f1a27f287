package auditlog

import (
	"slices"
	"testing"

	"klamm/internal/klammapi"
)

func TestTheThrottlesOfOneUserAreOneLineOfTheAuditLog(t *testing.T) {
	throttle := klammapi.Change{By: "a", What: "set leader.replication.throttled.rate=1 of broker 1", Routine: true}
	refused, others := throttle, throttle
	refused.Refused, others.By = "no", "b"
	deletion := klammapi.Change{By: "a", What: "delete topic leader.replication.throttled.rate"}
	folded := klammapi.Change{By: "a", What: "change 3 settings of replication throttles", Routine: true}
	got := FoldThrottles([]klammapi.Change{throttle, throttle, throttle, others, throttle, refused, throttle, deletion})
	if want := []klammapi.Change{folded, others, throttle, refused, throttle, deletion}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
