package streams

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/classic"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/grouprig"
)

var traceFlag = flag.Bool("streams.trace", false, "log the requests and the effects")

const (
	sessionMs   = 10_000
	rebalanceMs = 6000
	intervalMs  = 1000
)

// rig is a core with streams groups and classic ones.
type rig struct {
	*grouprig.Rig
	t        testing.TB
	kind     *kind
	settings Settings
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, settings: Settings{SessionTimeoutMs: sessionMs, HeartbeatIntervalMs: intervalMs}}
	r.Rig = grouprig.New(t, func(h group.Host) group.Kind {
		r.kind = New(Config{MaxSize: 10_000, Settings: func(string) Settings { return r.settings }})(h).(*kind)
		return r.kind
	}, classic.New(classic.Config{MinSessionTimeoutMs: 1, MaxSessionTimeoutMs: 60_000, MaxSize: 100}))
	r.Trace = *traceFlag
	return r
}

// deleteTopic returns the topic as it was.
func (r *rig) deleteTopic(name string) group.Topic {
	t, _ := r.View.ByName(name)
	r.View = r.View.With(name, 0)
	e := group.PartitionsDeleted{TopicIDs: map[string]cluster.TopicID{name: t.ID}}
	for p := range t.Partitions {
		e.Partitions = append(e.Partitions, cluster.TopicPartition{Topic: name, Partition: p})
	}
	r.Step(e)
	return t
}

// Check compares the indexes of the group with its members. That of the core calls it.
func (g *Group) Check() error {
	want := g.kind.newGroup(g.id)
	want.assignmentEpoch = g.assignmentEpoch
	for id, m := range g.Members {
		want.add(m)
		if id != m.id || m.epoch > g.epoch || m.SessionEnd == 0 || m.state == unrevoked && m.DueAt == 0 {
			return fmt.Errorf("member %s is %+v at epoch %d", id, m, g.epoch)
		}
	}
	isShared := func(n int) bool { return n != 1 }
	switch {
	case slices.ContainsFunc(slices.Collect(maps.Values(g.runners)), isShared):
		return fmt.Errorf("a task is active twice: %v", g.runners)
	case slices.ContainsFunc(slices.Collect(maps.Values(g.copies)), isShared):
		return fmt.Errorf("a process has a task twice: %v", g.copies)
	case !maps.Equal(want.runners, g.runners) || !maps.Equal(want.copies, g.copies) || !maps.Equal(want.Static, g.Static):
		return fmt.Errorf("has %v, %v and %v, want %v, %v and %v", g.runners, g.copies, g.Static, want.runners, want.copies,
			want.Static)
	case want.behind != g.behind || want.paused != g.paused || want.bytes != g.bytes:
		return fmt.Errorf("counts %d behind, %d paused and %d bytes, want %d, %d and %d", g.behind, g.paused, g.bytes,
			want.behind, want.paused, want.bytes)
	case want.targets != g.targets || want.taken != g.taken:
		return fmt.Errorf("counts %d targets and %d tasks, want %d and %d", g.targets, g.taken, want.targets, want.taken)
	}
	if g.endpoints.plan == nil {
		return nil
	}
	kept := *g // so that the check does not bring its list up to date
	want.plan, want.topology = g.plan, g.topology
	got, fresh := fmt.Sprint(kept.listEndpoints(), kept.endpoints.bytes), fmt.Sprint(want.listEndpoints(), want.endpoints.bytes)
	if got != fresh {
		return fmt.Errorf("has the endpoints %s, want %s", got, fresh)
	}
	return nil
}

// story is a rig whose appends have their result at once. Topics t and log have four partitions.
type story struct {
	*rig
	log      []group.Record
	topology func() *Topology
	told     map[string]HeartbeatResult // the last result of each member, with its last assignment
}

// counting returns a subtopology that reads t, and has its state in log.
func counting() *Topology {
	return &Topology{Subtopologies: []Subtopology{{ID: "0", Sources: []string{"t"}, Changelogs: []InternalTopic{{Name: "log"}}}}}
}

func newStory(t testing.TB) *story {
	s := &story{rig: newRig(t), topology: counting, told: map[string]HeartbeatResult{}}
	s.OnAppend = func(a group.Append) {
		s.log = append(s.log, a.Records...)
		s.Step(group.Appended{Append: a.ID})
	}
	s.View = s.View.With("t", 4).With("log", 4)
	s.Load(nil)
	return s
}

func result[R any](s *story, r group.Request) (out R) {
	s.t.Helper()
	s.Ask(r, func(v any) { out = v.(R) })
	if len(s.Open) > 0 {
		s.t.Fatalf("%+v waits", r)
	}
	return out
}

// reported returns the lists of a heartbeat.
func reported(a Assignment) (out Assignment) {
	for role := range a {
		out[role] = append([]TaskIDs{}, a[role]...)
	}
	return out
}

// joining returns a join. The first letter of the id is the process.
func (s *story) joining(id string) Heartbeat {
	return Heartbeat{Group: "g", MemberID: id, RebalanceTimeoutMs: rebalanceMs, Topology: s.topology(), Process: new(id[:1]),
		Owned: reported(Assignment{})}
}

// beating returns the heartbeat of a member that owns what it was told.
func (s *story) beating(id string) Heartbeat {
	last := s.told[id]
	return Heartbeat{Group: "g", MemberID: id, Epoch: last.Epoch, RebalanceTimeoutMs: -1, Owned: reported(*last.Assignment),
		EndpointEpoch: last.EndpointEpoch}
}

func leaving(id string) Heartbeat { return Heartbeat{Group: "g", MemberID: id, Epoch: -1} }

// send returns the error, or the epoch, the partitions of the tasks and the statuses: "3: 0 1 (2) !5". Standbys are in
// parentheses.
func (s *story) send(e Heartbeat) string {
	s.t.Helper()
	r := result[HeartbeatResult](s, e)
	if r.Err.Failed() {
		return r.Err.Code.String()
	}
	if r.Assignment == nil {
		r.Assignment = s.told[e.MemberID].Assignment
	}
	s.told[e.MemberID] = r
	var out strings.Builder
	fmt.Fprint(&out, r.Epoch, ":")
	for role, format := range []string{" %d", " (%d)"} {
		for _, ids := range r.Assignment[role] {
			for _, p := range ids.Partitions {
				fmt.Fprintf(&out, format, p)
			}
		}
	}
	for _, status := range r.Statuses {
		fmt.Fprint(&out, " !", status.Code)
	}
	return out.String()
}

func (s *story) want(e Heartbeat, want string) {
	s.t.Helper()
	if got := s.send(e); got != want {
		s.t.Fatalf("%s at epoch %d: %s, want %s", e.MemberID, e.Epoch, got, want)
	}
}

// wantRefusal also checks that nothing has changed.
func (s *story) wantRefusal(e Heartbeat, code cluster.ErrorCode) {
	s.t.Helper()
	before, records := fmt.Sprint(s.describe()), len(s.log)
	s.want(e, code.String())
	if after := fmt.Sprint(s.describe()); after != before || len(s.log) != records {
		s.t.Fatalf("%v has written %d records, and changed\n%s to\n%s", code, len(s.log)-records, before, after)
	}
}

func (s *story) describe() Description { return result[Description](s, Describe{Group: "g"}) }

// settle sends heartbeats until the group is stable.
func (s *story) settle(members ...string) {
	s.t.Helper()
	for range 4 {
		for _, id := range members {
			s.send(s.beating(id))
		}
	}
	if d := s.describe(); d.State != group.Stable {
		s.t.Fatalf("%+v", d)
	}
}

func (s *story) commit(member string, epoch, partition int32, txn *group.Producer) cluster.ErrorCode {
	t, _ := s.View.ByName("t")
	o := group.CommitOffset{TopicPartition: cluster.TopicPartition{Topic: "t", Partition: partition}, TopicID: t.ID, Offset: 9,
		CommitTimestamp: -1, ExpireTimestamp: -1}
	e := group.Commit{Group: "g", MemberID: member, Generation: epoch, Offsets: []group.CommitOffset{o}, Txn: txn}
	return result[group.CommitResult](s, e).Errs[0]
}

func (s *story) wantCode(what string, got, want cluster.ErrorCode) {
	s.t.Helper()
	if got != want {
		s.t.Errorf("%s: %v, want %v", what, got, want)
	}
}
