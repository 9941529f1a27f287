package recovery_test

import (
	"strings"
	"testing"
)

func TestTheToolsSayWhyRecordsAreStillThere(t *testing.T) {
	s := newWaysSite(t, nil)
	if out, _ := s.First().Command(t, "", "topic describe t", 0); strings.Contains(out, "oldest") {
		t.Errorf("a healthy topic has a note about its retention:\n%s", out)
	}
	s.klamm("topic describe t -o wide", 0, "The oldest segment is deleted when its newest record expires.")
	s.klamm("topic truncate t --yes", 0, "Undo within")
	s.klamm("topic describe t -o json", 0, `"code": "undo"`)
	v := s.First().Browser(t)
	v.Shows(v.Get("/topics/t?tab=partitions"), "because a change can still be undone", "Partition 0 on broker 1")
}
