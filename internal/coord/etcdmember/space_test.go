package etcdmember

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/coord"
	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/coord/etcdstore"
)

func TestAMemberWithANearlyFullDiskRefusesChangesAndServesReads(t *testing.T) {
	t.Parallel()
	e, err := Embedded(t.Context(), EmbeddedConfig{Dir: t.TempDir(), Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	e.unwatch() // this disk has space
	e.watch.Wait()
	var free int64
	w := newSpaceWatch(e)
	w.free = func() int64 { return free }
	look := func(bytes int64) {
		t.Helper()
		if free = bytes; w.look(t.Context()) != nil {
			t.Fatal("the free space is not watched")
		}
	}
	write := func(path string) error {
		_, err := e.Store().Multi(t.Context(), coord.Create(path, nil))
		return err
	}
	look(rules.SpaceMin)
	if err := write("/a"); err != nil {
		t.Fatal(err)
	}
	look(rules.SpaceMin - 1)
	if err := write("/b"); !errors.Is(err, coord.ErrUnavailable) {
		t.Errorf("a change on a full disk: %v", err)
	}
	if _, err := e.Store().Get(t.Context(), "/a"); err != nil {
		t.Errorf("a read on a full disk: %v", err)
	}
	look(rules.SpaceEnough)
	if err := write("/b"); err != nil {
		t.Errorf("a change when there is space again: %v", err)
	}
}

func TestAFullDiskIsNotTakenForDamagedData(t *testing.T) {
	failed := errors.New("failed to read WAL, cannot be repaired")
	for free, want := range map[int64]string{1 << 19: "no space left", 1 << 30: "may be corrupt"} {
		err := unreadable("/data", free, failed)
		if !strings.Contains(err.Error(), want) || !errors.Is(err, failed) {
			t.Errorf("%d bytes free: %v, want %q", free, err, want)
		}
	}
}

func TestAStartOnAFullDiskFailsWithNoSpaceLeft(t *testing.T) {
	usage := func() (vfs.Usage, error) { return vfs.Usage{Total: 1 << 30, Usable: StartBytes - 2_000_000}, nil }
	e := &Engine{dir: &dataDir{path: t.TempDir()}, volume: volume.New("/data", usage, nil)}
	if err := e.makeRoom(); err == nil || !strings.Contains(err.Error(), "needs 2000000 more bytes") {
		t.Errorf("the start says %v", err)
	}
}

// etcd creates its next log file in advance, with 64 MB by default. Without enough space it ended the process.
func TestTheNextLogFileNeedsLittleSpace(t *testing.T) {
	dir := t.TempDir()
	e := startEmbedded(t, dir)
	defer func() { _ = e.Close() }()
	files, err := filepath.Glob(filepath.Join(dir, "member", "wal", "*"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, f := range files {
		if fi, err := os.Stat(f); err == nil && fi.Size() > 8<<20 {
			t.Errorf("%s has %d bytes", f, fi.Size())
		}
	}
}

// A member without space blocks all changes of the cluster's state. Its alarm stayed if the member did not come back.
func TestTheAlarmOfAMemberThatIsGoneIsShownAndLifted(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"defragment", "remove", "wait"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			g := newGroup(t, 3)
			g.start(0, 1, 2)
			for _, e := range g.members {
				if way != "wait" { // without the leader's own remedy
					e.unwatch()
					e.watch.Wait()
				}
			}
			alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: uint64(g.members[2].server.MemberID()), Alarm: pb.AlarmType_NOSPACE}
			g.members[2].unwatch()
			g.members[2].watch.Wait()
			if _, err := g.members[2].server.Alarm(t.Context(), alarm); err != nil {
				t.Fatal(err)
			}
			g.stop(2)
			m := g.membership()
			members, err := m.List(t.Context())
			if way != "wait" && (err != nil || len(members) != 3 || members[0].Full || !members[2].Full) {
				t.Errorf("members %+v, %v", members, err)
			}
			switch way {
			case "remove":
				_, err = m.Remove(t.Context(), "3")
			case "defragment":
				err = m.Defragment(t.Context())
			default:
				for len(g.members[0].server.Alarms()) > 0 && t.Context().Err() == nil {
					time.Sleep(10 * time.Millisecond) // a poll: etcd has no watch for its alarms
				}
			}
			if err != nil {
				t.Errorf("%s: %v", way, err)
			}
			if _, err := g.members[0].store.Multi(t.Context(), coord.Create("/a", nil)); err != nil {
				t.Errorf("a change after %s: %v", way, err)
			}
		})
	}
}

// A member whose disk is full steps aside if the others have space. Nothing blocks the cluster's state, and the
// sessions, changes and watches of its broker continue. Only one member does so.
func TestAMemberWithAFullDiskStepsAside(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	leader := g.leader()
	victim, other := g.members[leader], g.members[(leader+1)%3]
	session, err := victim.store.OpenSession(t.Context(), 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	watcher := victim.store.NewWatcher()
	defer watcher.Close()
	watcher.Add("/a", coord.WatchNode)
	var refusal error
	fill := func(e *Engine) *spaceWatch {
		e.unwatch()
		e.watch.Wait()
		for !e.group.aside.returned.Load() { // a member that has just started does not step aside
			time.Sleep(10 * time.Millisecond) // there is no signal for it
		}
		w := newSpaceWatch(e)
		w.stepAside = func(ctx context.Context) error {
			refusal = e.stepAside(ctx)
			return refusal
		}
		w.free = func() int64 { return rules.SpaceMin - 1 }
		if err := w.look(t.Context()); err != nil {
			t.Fatal(err)
		}
		return w
	}
	if w := fill(victim); !w.aside || !victim.SteppedAside() || !w.full.Load() {
		t.Fatalf("the member has not stepped aside: %v", refusal)
	}
	for i, s := range []*etcdstore.Store{victim.store, other.store} {
		if _, err := s.Multi(t.Context(), coord.Create([]string{"/a", "/b"}[i], nil)); err != nil {
			t.Errorf("a change by store %d: %v", i, err)
		}
	}
	if _, err := watcher.Next(t.Context()); err != nil {
		t.Errorf("the watch ended: %v", err)
	}
	select {
	case <-session.Done():
		t.Error("the session has expired")
	case <-victim.Stopped():
		t.Error("the broker would stop")
	default:
	}
	if w := fill(other); w.aside || !w.full.Load() {
		t.Error("a second member has stepped aside")
	}
}
