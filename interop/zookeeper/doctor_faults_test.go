//go:build interop

package zookeeper

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"
)

// failsDisk replaces a log dir of broker 1 by a file, so that all its operations fail. Then it deletes a topic with a
// replica there. mend restores the dir.
func (c *cluster) failsDisk(disks []string, leaderless, deleted string) (mend func()) {
	c.Helper()
	disk := diskOf(disks, leaderless)
	if disk == "" || diskOf(disks, deleted) != disk {
		c.Fatalf("%s is in %q, %s in %q", leaderless, disk, deleted, diskOf(disks, deleted))
	}
	if err := os.Rename(disk, disk+".away"); err != nil {
		c.Fatal(err)
	}
	if err := os.WriteFile(disk, nil, 0o600); err != nil {
		c.Fatal(err)
	}
	want := []string{"log-dir-failed broker 1", "replicas-behind broker 1", "no-leader topic " + leaderless}
	found := c.wantFindings("a failed disk", 2, want...)
	for finding, cause := range map[string]string{want[1]: "It has failed log dirs",
		want[2]: "Log dirs have failed on broker 1"} {
		if !strings.Contains(found[finding], cause) {
			c.Errorf("%s: %s", finding, found[finding])
		}
	}
	c.deleteTopic(deleted)
	stuck := "deletion-stuck topic " + deleted
	found = c.wantFindings("a deletion that waits for a disk", 2, append(want, stuck)...)
	if !strings.Contains(found[stuck], "log dirs have failed on broker 1") {
		c.Errorf("%s: %s", stuck, found[stuck])
	}
	return func() {
		if err := os.Remove(disk); err != nil {
			c.Fatal(err)
		}
		if err := os.Rename(disk+".away", disk); err != nil {
			c.Fatal(err)
		}
	}
}

// diskOf returns the log dir of a topic's first partition.
func diskOf(disks []string, topic string) string {
	i := slices.IndexFunc(disks, func(d string) bool { _, err := os.Stat(filepath.Join(d, topic+"-0")); return err == nil })
	if i < 0 {
		return ""
	}
	return disks[i]
}

// movesAwayFromTheDead is W20: a replica is moved from a dead broker, whose data remains. With the broker's log dirs,
// klamm doctor finds it. With those of broker 0, it also finds directories of deleted topics. The replica is moved
// away, as in the finding.
func (c *cluster) movesAwayFromTheDead(topic string, dead int32, disks []string) {
	c.Helper()
	c.moveTo(topic, 0)
	alive := filepath.Join(c.brokers[0].Dir, "data")
	for _, gone := range []string{"stuck", "doomed"} {
		c.awaitDeleteDir(0, gone)
	}
	disk := diskOf(disks, topic)
	found, _ := c.examine("--log-dirs", strings.Join(append(slices.Clone(disks), alive), ","))
	for _, d := range disks {
		if f, there := found["stray-directories "+d]; there != (d == disk) || there && (len(f.Evidence) != 1 || !f.names(topic+"-0")) {
			c.Errorf("in %s of broker %d is %+v", d, dead, f)
		}
	}
	deleted := found["deleted-directories "+alive]
	for _, gone := range []string{"stuck-0.", "stuck-1.", "doomed-0."} {
		if !deleted.names(gone) {
			c.Errorf("%s is not among the deleted directories %+v", gone, deleted)
		}
	}
	if deleted.Severity != "info" || len(deleted.Evidence) != 3 {
		c.Errorf("deleted directories: %+v", deleted)
	}
	if err := os.Rename(filepath.Join(disk, topic+"-0"), filepath.Join(c.dir, topic+"-0")); err != nil {
		c.Fatal(err)
	}
}

// losesControllers freezes the controller, broker 1, until broker 0 takes over. Then it cuts broker 0 off from
// ZooKeeper until broker 1 is the controller again. klamm doctor finds the frozen controller, the old one that still
// acts as the controller, and, while it runs during all of this, the repeated elections.
func (c *cluster) losesControllers(toZooKeeper *link) {
	c.Helper()
	c.moveController(1)
	c.createAssigned("waits", 0)
	c.wantFindings("before", 0)
	looked := make(chan string, 1)
	go func() {
		out, _ := exec.Command(testcluster.Binary(), "doctor", "--zookeeper", c.zk, "--pause", "25s", "-o", "json").Output() // findings cause an exit code
		looked <- string(out)
	}()

	before := c.registration(1)
	c.signal(1, syscall.SIGSTOP)
	c.multi(coord.Create(coord.DeleteTopicPath("waits"), nil))
	found, exit := c.doctor("--bootstrap-server", c.brokers[0].Addr, "--deletion-grace", "1ms")
	if what := found["deletion-stuck topic waits"]; exit != 2 || len(found) != 2 || found["controller-silent controller"] == "" || !strings.Contains(what, "the controller, broker 1, does not answer") {
		c.Errorf("a frozen controller: exit %d, %v", exit, found)
	}
	testcluster.Await(c, "broker 0 takes over", func() (bool, string) { return c.controller() == 0, "" })
	c.signal(1, syscall.SIGCONT)
	c.awaitGone("waits")
	testcluster.Await(c, "broker 1 registers again", func() (bool, string) { return c.registration(1) > before, "" })
	c.awaitISR("kept")

	toZooKeeper.cut()
	testcluster.Await(c, "broker 1 takes over", func() (bool, string) { return c.controller() == 1, "" })
	// Broker 1 does not know that the topic was deleted while it was frozen.
	const stale = "topic-only-at-broker broker 1"
	want := []string{"broker-down broker 0", "controller-zombie broker 0", "no-leader topic moved", stale}
	testcluster.Await(c, "the zombie is named", func() (bool, string) {
		found, exit := c.doctor("--bootstrap-server", c.brokers[1].Addr+","+c.brokers[0].Addr)
		return exit == 2 && slices.Equal(sortedKeys(found), want), strings.Join(sortedKeys(found), "\n")
	})
	toZooKeeper.mend()

	report := <-looked
	f := c.findings(report)["controller-flapping controller"]
	if !strings.HasPrefix(f.What, "2 elections in ") || !strings.Contains(f.Why, "the sessions of the controllers expired") {
		c.Errorf("the finding for two elections is %+v\n%s", f, report)
	}
	testcluster.Await(c, "broker 0 registers again", func() (bool, string) { return c.registration(0) > 0, "" })
	c.awaitMembers()
	c.wantFindings("after the controllers", 2, stale)
	c.stop(1)
	c.start(1)
	c.awaitISR("kept")
	c.wantFindings("after a restart of broker 1", 0)
}
