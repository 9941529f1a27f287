//go:build interop

package interop

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

// copyLogDir copies the log dir of a running broker at one instant, and returns the path of the copy.
func (b *broker) copyLogDir(t *testing.T) string {
	t.Helper()
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	b.Freeze()
	defer b.Thaw()
	testcluster.Await(t, "the log dir is copied", func() (bool, string) { // a file can vanish before all threads stop
		err := os.RemoveAll(snapshot)
		if err == nil {
			err = os.CopyFS(snapshot, os.DirFS(b.logDir()))
		}
		return err == nil, fmt.Sprint(err)
	})
	return snapshot
}

// snapshotFiles is like snapshotVolume, but the returned function copies the files over the present ones, and removes
// none.
func (b *broker) snapshotFiles(t *testing.T) (putBack func()) {
	t.Helper()
	snapshot := b.copyLogDir(t)
	return func() {
		t.Helper()
		if out, err := exec.Command("cp", "-R", snapshot+"/.", b.logDir()).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
}

// snapshotVolume copies the log dir of a running broker. The returned function puts the copy back while the broker is
// down. meta.properties keeps its inode, as it does when a volume is rolled back.
func (b *broker) snapshotVolume(t *testing.T) (rollBack func()) {
	t.Helper()
	snapshot := b.copyLogDir(t)
	return func() {
		t.Helper()
		const meta = "meta.properties"
		err := os.Rename(filepath.Join(b.logDir(), meta), filepath.Join(snapshot, meta))
		if err := errors.Join(err, os.RemoveAll(b.logDir()), os.Rename(snapshot, b.logDir())); err != nil {
			t.Fatal(err)
		}
	}
}

// wantNoLeaders fails if a partition of the topic gets a leader, in the time after which the controller stops waiting
// for killed brokers.
func (c *trio) wantNoLeaders(topic string) {
	c.t.Helper()
	<-time.After(c.session + 7*time.Second) // no event shows that an election does not happen
	for _, p := range c.metadata(topic).Topics[topic].Partitions {
		if p.Leader >= 0 {
			c.t.Errorf("broker %d leads partition %d", p.Leader, p.Partition)
		}
	}
}

// No controller waits for replicas outside of the ISR, so the broker must notice the rollback by itself.
func TestTheLastInSyncReplicaDoesNotLeadAfterARollback(t *testing.T) {
	t.Parallel()
	c := newTrioOn(t, testcluster.StartZooKeeper(t).Addr)
	c.start(0, 1, 2)
	c.createTopic("n")
	var a acked
	c.writeNumbers("n", &a)
	rollBack := c.brokers[0].snapshotVolume(t)
	c.writeNumbers("n", &a)
	c.brokers[1].Stop()
	c.brokers[2].Stop()
	c.brokers[0].Kill()
	rollBack()
	c.start(0)
	c.wantNoLeaders("n")
	for _, args := range []string{"doctor", "partition list --leaderless", "partition elect n --unclean --dry-run"} {
		r := c.brokers[0].klamm(append(strings.Fields(args), "--bootstrap-server", c.brokers[0].Addr)...)
		said := strings.Join(strings.Fields(r.stdout+r.stderr), " ")
		for _, want := range []string{"n-0 waits:", "Start broker 2 and broker 3", "elect broker 1 by an unclean leader election", "end offset 100"} {
			if !strings.Contains(said, want) {
				t.Errorf("klamm %s does not say %q:\n%s", args, want, said)
			}
		}
	}
	c.start(1, 2)
	c.verifyEach("n", &a)
}
