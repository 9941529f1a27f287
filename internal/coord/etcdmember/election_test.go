package etcdmember

import (
	"testing"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// The test takes the steps of a restarted etcd, because the moment between the last two is too short to hit.
func TestASingleMemberIsElectedWhileItCompactsItsReplayedLog(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	one, last, log := uint64(1), uint64(101), raft.NewMemoryStorage()
	for i := range last {
		must(log.Append([]*raftpb.Entry{{Term: &one, Index: new(i + 1)}}))
	}
	must(log.SetHardState(&raftpb.HardState{Term: &one, Commit: &last}))
	member, err := raft.NewRawNode(&raft.Config{ID: one, ElectionTick: 5, HeartbeatTick: 1, Storage: log, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 1,
		Logger: etcdserver.NewRaftLoggerZap(loneServerConfig(t.TempDir(), quiet()).Logger)})
	must(err)
	replayed := member.Ready()
	member.ApplyConfChange(&raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &one})
	must(log.Compact(1))
	must(member.Campaign())
	member.Advance(replayed)

	for member.HasReady() {
		ready := member.Ready()
		must(log.Append(ready.Entries))
		member.Advance(ready)
	}
	if s := member.Status(); s.RaftState != raft.StateLeader || s.Applied != last+1 {
		t.Errorf("the member is %v, and has applied %d entries", s.RaftState, s.Applied)
	}
}
