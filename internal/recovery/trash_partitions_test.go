package recovery_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func (s *site) createAndDelete(name string, partitions int32) {
	s.Helper()
	_, err := s.Admin().CreateTopic(s.Context(), partitions, 1, nil, name)
	s.Check(err)
	s.Delete(name)
}

func (s *site) awaitTrash(want ...string) {
	s.Helper()
	c := s.Ops()
	s.Await(fmt.Sprint("the trash has ", want), func() bool {
		deleted, err := c.DeletedTopics(s.Context())
		var names []string
		for _, topic := range deleted {
			names = append(names, topic.Topic)
		}
		slices.Sort(names)
		return err == nil && slices.Equal(names, want)
	})
}

// A deleted topic with 7 partitions counts as 2.
func TestTheOldestDeletedTopicsGiveWayToNewPartitions(t *testing.T) {
	s := newSite(t)
	s.Settings = map[string]string{"klamm.partitions.max": "13"}
	s.Start(1)
	var deleted []string
	for i := range 10 {
		name := fmt.Sprint("t", i)
		_, err := s.Admin().CreateTopic(t.Context(), 7, 1, nil, name)
		s.Check(err)
		s.awaitTrash(deleted[max(i-3, 0):]...)
		s.Delete(name)
		deleted = append(deleted, name)
	}
	s.awaitTrash("t6", "t7", "t8", "t9")
	testbroker.AwaitAudited(t, s.Ops(), "broker 1: remove deleted topic t0 for good, because klamm.partitions.max is reached")

	_, err := s.Admin().CreateTopic(t.Context(), 7, 1, nil, "t6")
	s.Check(err)
	s.restore(ops.Restore{Topic: "t9"}) // above the limit, and at no cost for the next restore
	s.awaitTrash("t6", "t7", "t8")
}

// The older topic shows when the trash has judged the creations, because only the last one needs its room.
func TestTopicsThatReplaceDeletedOnesPurgeNothing(t *testing.T) {
	s := newSite(t)
	s.Settings = map[string]string{"klamm.partitions.max": "100"}
	s.Start(1)
	s.createAndDelete("older", 39)
	var names []string
	for i := range 9 {
		names = append(names, fmt.Sprint("t", i))
	}
	create := func(partitions int32, names ...string) {
		for _, name := range names {
			_, err := s.Admin().CreateTopic(t.Context(), partitions, 1, nil, name)
			s.Check(err)
		}
	}
	create(10, names...)
	for _, name := range names {
		s.Delete(name)
	}
	create(10, names...)
	create(1, "new")
	s.awaitTrash(names...)
}

// The allowance for replaced topics is 40, and each deletion counts as 10. The trash has room for 40 more.
func TestANameThatIsUsedAgainAndAgainDoesNotFillTheTrash(t *testing.T) {
	s := newSite(t)
	s.Settings = map[string]string{"klamm.partitions.max": "20"}
	s.Start(1)
	s.createAndDelete("mistake", 9)
	_, err := s.Admin().CreateTopic(t.Context(), 1, 1, nil, "mistake")
	s.Check(err)
	for range 12 {
		s.createAndDelete("test", 9)
	}
	_, err = s.Admin().CreateTopic(t.Context(), 9, 1, nil, "test")
	s.Check(err)
	s.awaitTrash(append([]string{"mistake"}, slices.Repeat([]string{"test"}, 7)...)...)
}

func TestProtectedAndDisplacedTopicsKeepTheirRoomInTheTrash(t *testing.T) {
	s := newSite(t)
	s.Settings = map[string]string{"klamm.partitions.max": "20"}
	s.Start(1)
	s.createAndDelete("kept", 7)
	s.setBrokers("deletion.protection.topics", "kept")
	s.createAndDelete("swapped", 1)
	_, err := s.Admin().CreateTopic(t.Context(), 7, 1, nil, "swapped")
	s.Check(err)
	s.restore(ops.Restore{Topic: "swapped", Swap: true})
	s.createAndDelete("young", 7)

	_, err = s.Admin().CreateTopic(t.Context(), 15, 1, nil, "large")
	s.Check(err)
	s.awaitTrash("kept", "swapped")
	_, err = s.Admin().CreateTopic(t.Context(), 1, 1, nil, "more")
	if !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a creation in the room of topics that stay: %v", err)
	}
}

func TestALockedTrashKeepsItsRoom(t *testing.T) {
	s := newSite(t)
	s.Settings = map[string]string{"klamm.partitions.max": "8", "log.trash.locked": "true"}
	s.Start(1)
	s.createAndDelete("kept", 7)
	if _, err := s.Admin().CreateTopic(t.Context(), 8, 1, nil, "large"); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a creation in the room of a locked trash: %v", err)
	}
}
