package consumer

import (
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// loadWhileWaiting makes the story of pair, but loads the log as it was when b still waited for t2 and t3. It then
// begins the reset for a lost end of t2.
func loadWhileWaiting(s *story, gotPartitions bool) {
	s.t.Helper()
	s.want(joining("a", "t"), "2: t0 t1 t2 t3")
	s.want(joining("b", "t"), "3:")
	s.want(s.beating("a"), "2: t0 t1")
	s.want(s.beating("a"), "3: t0 t1")
	kept := len(s.log)
	if gotPartitions {
		s.want(s.beating("b"), "3: t2 t3")
	}
	s.log = s.log[:kept]
	s.Load(s.log)
	ends := map[cluster.TopicPartition]cluster.LostEnd{{Topic: "t", Partition: 2}: {}}
	r := result[group.ResetResult](s, group.ResetPositions{Ends: ends})
	if r.Err != cluster.None {
		s.t.Fatal(r.Err)
	}
}

func TestAMemberWhoseAssignmentWasLostFollowsAReset(t *testing.T) {
	for name, tellsPartitions := range map[string]bool{"with its partitions": true, "without them": false} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			loadWhileWaiting(s, true)
			s.Ask(group.FetchOffsets{Group: "g", Partitions: []cluster.TopicPartition{{Topic: "t", Partition: 2}}}, func(any) {})
			records := len(s.log)
			result[group.CommitResult](s, commit("b", 3, 2))
			if len(s.log) != records {
				t.Error("the commit of the old position was stored")
			}
			e := s.beating("b")
			if !tellsPartitions {
				e.Owned = nil
			}
			s.wantRefusal(e, cluster.FencedMemberEpoch)
			s.want(joining("b", "t"), "3: t2 t3")
			s.want(s.beating("b"), "3: t2 t3")
		})
	}
}

func TestALoadedMemberThatStillWaitsOwesNothing(t *testing.T) {
	s := newStory(t)
	loadWhileWaiting(s, false)
	s.want(s.beating("b"), "3: t2 t3")
}
