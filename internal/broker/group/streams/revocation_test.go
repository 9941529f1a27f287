package streams

import (
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// loadWhileWaiting loads the log as it was when b still waited for the tasks 2 and 3. It then begins the reset for a
// lost end of partition 2.
func loadWhileWaiting(s *story, gotTasks bool) {
	s.t.Helper()
	s.want(s.joining("a"), "2: 0 1 2 3")
	s.want(s.joining("b"), "3:")
	s.want(s.beating("a"), "2: 0 1")
	s.want(s.beating("a"), "3: 0 1")
	kept := len(s.log)
	if gotTasks {
		s.want(s.beating("b"), "3: 2 3")
	}
	s.log = s.log[:kept]
	s.Load(s.log)
	ends := map[cluster.TopicPartition]cluster.LostEnd{{Topic: "t", Partition: 2}: {}}
	s.wantCode("reset", result[group.ResetResult](s, group.ResetPositions{Ends: ends}).Err, cluster.None)
}

func TestAMemberWhoseAssignmentWasLostFollowsAReset(t *testing.T) {
	for name, tellsTasks := range map[string]bool{"with its tasks": true, "without them": false} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			loadWhileWaiting(s, true)
			s.wantCode("the old position", s.commit("b", 3, 2, &group.Producer{ID: 1}), cluster.IllegalGeneration)
			e := s.beating("b")
			if !tellsTasks {
				e.Owned = Assignment{}
			}
			s.wantRefusal(e, cluster.FencedMemberEpoch)
			s.want(s.joining("b"), "3: 2 3")
			s.want(s.beating("b"), "3: 2 3")
		})
	}
}

func TestALoadedMemberThatStillWaitsOwesNothing(t *testing.T) {
	s := newStory(t)
	loadWhileWaiting(s, false)
	s.want(s.beating("b"), "3: 2 3")
}
