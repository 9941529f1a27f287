package recovery_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func (r *shareReader) finish(broker int, want string, offsets ...int64) {
	r.Helper()
	r.wantNext(broker, want)
	for _, offset := range offsets {
		r.accept(broker, offset)
	}
}

// electUnclean waits until a broker leads the first partition of a topic.
func (s *site) electUnclean(topic string, leader int32) {
	s.Helper()
	adm := s.Admin()
	s.Await("an unclean election", func() bool {
		_, err := adm.ElectLeaders(s.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{topic: {0: {}}})
		s.Check(err)
		ends, err := adm.ListEndOffsets(s.Context(), topic)
		topics, _ := adm.ListTopics(s.Context(), topic)
		return err == nil && ends.Error() == nil && topics[topic].Partitions[0].Leader == leader
	})
}

// In each case the log grows past the group's former start before the group returns.
func TestAShareGroupGetsEveryNewRecordAfterItsLogHasLostItsEnd(t *testing.T) {
	t.Parallel()
	t.Run("an unclean election", func(t *testing.T) {
		s := newSite(t, 1)
		s.Create("first", []int32{1})
		s.readAsShareGroup("first", 1) // the state has its only replica there
		s.Start(2, 3)
		s.Create("jobs", []int32{2, 3})
		r := s.readAsShareGroup("jobs", 1)
		s.Stop(3)
		s.Produce("jobs", 0)
		r.finish(2, "0-5*1", 0, 2, 3, 4)
		s.Stop(2)
		s.Start(3)
		s.electUnclean("jobs", 3)
		s.Produce("jobs", 0)
		s.Produce("jobs", 0)
		r.cl = s.First().Client(s)
		r.finish(3, "1-1*2", 1)
		r.wantNext(3, "3-8*1")
		s.Stop(3)
		s.Start(3)
		r.cl = s.First().Client(s)
		r.wantNext(3, "3-8*2")
	})
	for name, c := range map[string]struct {
		lose func(segment string) error
		want string
	}{
		"a lost directory": {func(segment string) error { return os.RemoveAll(filepath.Dir(segment)) }, "0-5*1"},
		"a torn end":       {func(segment string) error { return os.Truncate(segment, 100) }, "1-6*1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			s.Create("jobs", []int32{1})
			r := s.readAsShareGroup("jobs", 1)
			r.finish(1, "0-2*1", 0, 1, 2)
			s.Stop(1)
			s.Check(c.lose(s.dirs(1, "jobs-0/*.log")[0]))
			s.Start(1)
			s.electUnclean("jobs", 1)
			s.Produce("jobs", 0)
			s.Produce("jobs", 0)
			r.cl = s.First().Client(s)
			r.wantNext(1, c.want)
		})
	}
}

func TestAShareGroupGetsNothingAgainAfterItsLeaderHasHadSeveralEpochs(t *testing.T) {
	s := newSite(t, 1, 2)
	s.Create("jobs", []int32{2})
	r := s.readAsShareGroup("jobs", 1)
	r.finish(2, "0-2*1", 0, 1, 2)
	s.Move("jobs", 2, 1)
	s.Produce("jobs", 0)
	r.finish(2, "3-5*1", 3, 4)
	s.Move("jobs", 1)
	r.wantNext(1, "5-5*2")
}

func TestTheDoctorReportsOffsetsThatTheLogDoesNotHave(t *testing.T) {
	s := newSite(t, 1)
	s.Create("orders", []int32{1})
	at := func(offset int64) (o kadm.Offsets) { o.AddOffset("orders", 0, offset, -1); return o }
	_, err := s.Admin().DeleteRecords(t.Context(), at(2))
	s.Check(err)
	for offset := range int64(5) {
		s.Check(s.Admin().CommitAllOffsets(t.Context(), "billing", at(offset)))
		s.AwaitFinding("group-missed-records", offset < 2)
		s.AwaitFinding("group-beyond-end", offset > 3)
	}
}
