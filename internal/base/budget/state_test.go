package budget

import (
	"fmt"
	"testing"
)

func fill(s *State, client string, k Kind, continues bool) (added int64) {
	for s.Admits(client, k, continues) {
		s.Change(client, k, mib)
		added += mib
	}
	return added
}

func TestOneClientMayUseAllStateAndThenGivesWay(t *testing.T) {
	s := NewState(320 * mib)
	for _, step := range []struct {
		what, client string
		kind         Kind
		continues    bool
		want         int64
	}{
		{"the only client", "a", Offsets, false, 320},
		{"its running groups", "a", Offsets, true, 20},
		{"another client", "b", Offsets, false, 10},
		{"new members of the first", "a", Members, false, 10},
		{"members that join again", "a", Members, true, 10},
	} {
		if got := fill(s, step.client, step.kind, step.continues) / mib; got != step.want {
			t.Errorf("%s added %d MiB, want %d", step.what, got, step.want)
		}
	}
	if s.LargestClient() != "a" || s.Refusals() != 5 {
		t.Errorf("the largest client is %q after %d refusals", s.LargestClient(), s.Refusals())
	}
}

func TestLoadedOffsetsLeaveRoomForOtherKinds(t *testing.T) {
	s := NewState(320 * mib)
	s.Change("", Offsets, 1000*mib)
	if s.LargestClient() != "" || fill(s, "a", Offsets, true) > 0 || fill(s, "a", Members, false) == 0 || fill(s, "a", Producers, false) == 0 {
		t.Errorf("%d bytes of members and %d of producers were admitted", s.Of(Members), s.Of(Producers))
	}
}

func TestStateThatHasGoneCountsForNoClient(t *testing.T) {
	s := NewState(320 * mib)
	fill(s, "a", Offsets, false)
	s.Change("", Offsets, -s.Used())
	s.LargestClient()
	for i := range 10 * clientsMax {
		s.Change(fmt.Sprint(i), Offsets, 1)
	}
	if s.Change("b", Offsets, mib); s.LargestClient() != "b" || len(s.added) > clientsMax {
		t.Errorf("the largest of %d clients is %q", len(s.added), s.LargestClient())
	}
}
