//go:build interop

package zookeeper

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"
)

// finding is a finding from the JSON output of klamm doctor.
type finding struct {
	Code, Severity, Subject, What, Why string
	Evidence                           []struct{ Where, Value string }
}

// names reports whether the evidence has a path, a prefix or a suffix of one.
func (f finding) names(part string) bool {
	return slices.ContainsFunc(f.Evidence, func(e struct{ Where, Value string }) bool { return strings.Contains(e.Where, part) })
}

// findings reads a report and returns the findings by code and subject.
func (c *cluster) findings(report string) map[string]finding {
	c.Helper()
	var r struct{ Findings []finding }
	if err := json.Unmarshal([]byte(report), &r); err != nil {
		c.Fatalf("%v in\n%s", err, report)
	}
	out := map[string]finding{}
	for _, f := range r.Findings {
		out[f.Code+" "+f.Subject] = f
	}
	return out
}

// doctor runs `klamm doctor -o json`. It returns the findings above information, and the exit code.
func (c *cluster) doctor(args ...string) (found map[string]string, exit int) {
	c.Helper()
	all, exit := c.examine(args...)
	found = map[string]string{}
	for key, f := range all {
		if f.Severity != "info" {
			found[key] = f.What
		}
	}
	return found, exit
}

// examine is doctor with all findings and all their fields.
func (c *cluster) examine(args ...string) (map[string]finding, int) {
	c.Helper()
	out, exit := c.klamm("", append([]string{"doctor", "--zookeeper", c.zk, "--pause", "500ms", "-o", "json"}, args...)...)
	return c.findings(out), exit
}

// klamm runs a klamm command until it exits.
func (c *cluster) klamm(stdin string, args ...string) (stdout string, exit int) {
	c.Helper()
	cmd := exec.Command(testcluster.Binary(), args...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.Stdin = &out, &errs, strings.NewReader(stdin)
	_ = cmd.Run() // the exit code has the result
	if exit = cmd.ProcessState.ExitCode(); exit > 2 || exit < 0 || errs.Len() > 0 {
		c.Logf("klamm %s: exit %d\n%s", strings.Join(args, " "), exit, errs.String())
	}
	return out.String(), exit
}

// TestDoctorNamesTheCauseAndTheCure examines a healthy Kafka cluster. Then it examines one with a failed disk, a
// deletion that waits for a dead broker, replicas that remain on that broker, useless nodes, and controllers that hang
// or are cut off. It repairs everything that can be repaired.
func TestDoctorNamesTheCauseAndTheCure(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kafka, kafka)
	step := func(what string) { c.step("%s", what) }
	disks := []string{filepath.Join(c.brokers[1].Dir, "disk1"), filepath.Join(c.brokers[1].Dir, "disk2")}
	c.brokers[1].Set("log.dirs=" + strings.Join(disks, ",") + "\nreplica.high.watermark.checkpoint.interval.ms=300\n")
	c.brokers[0].Set("log.segment.delete.delay.ms=600000\n")
	toZooKeeper := c.brokers[0].linkToZooKeeper()
	c.start(0, 1)
	step("two Kafka brokers serve")
	c.createTopic("kept", 2, nil)
	c.createTopic("stuck", 2, nil)
	c.awaitISR("kept")
	c.awaitISR("stuck")
	c.createAssigned("doomed", 1, 0) // a broker uses its log dirs in turn, so this is in the same one as the third
	c.createAssigned("moved", 1, 0)
	c.createAssigned("alone", 1)
	c.wantFindings("healthy", 0)
	step("healthy")

	c.moveController(0)
	mend := c.failsDisk(disks, "alone", "doomed")
	step("a failed disk, and a deletion that waits for it")

	c.kill(1)
	mend()
	testcluster.Await(c, "the dead broker is missed", func() (bool, string) {
		_, err := c.store.Get(t.Context(), coord.BrokerPath(1))
		return err != nil, ""
	})
	c.deleteTopic("stuck")
	if _, err := c.store.Multi(t.Context(),
		coord.Create(coord.ConfigEntityPath(coord.TopicConfigs, "never"), []byte(`{"version":1,"config":{"retention.ms":"1"}}`))); err != nil {
		t.Fatal(err)
	}
	found := c.wantFindings("a dead broker", 2, "deletion-stuck topic stuck", "deletion-stuck topic doomed", "no-leader topic alone", "broker-down broker 1", "config-without-topic topic never")
	for _, topic := range []string{"stuck", "doomed"} {
		if what := found["deletion-stuck topic "+topic]; !strings.Contains(what,
			"it has replicas on broker 1, which is not registered") {
			t.Error(what)
		}
	}
	step("stuck, and the cause named")
	c.movesAwayFromTheDead("moved", 1, disks)
	step("the replica that was moved away is named, and what is deleted, and put aside as told")

	if out, exit := c.klamm("n\n", "doctor", "repair", "--zookeeper", c.zk, "--pause", "100ms"); exit != 1 || !strings.Contains(out, "Nothing was written.") {
		t.Errorf("repair that is not wanted: exit %d\n%s", exit, out)
	}
	if out, exit := c.klamm("", "doctor", "repair", "--yes", "--zookeeper", c.zk, "--pause", "100ms"); exit != 0 || !strings.Contains(out, "1 of 1 done.") {
		t.Errorf("repair: exit %d\n%s", exit, out)
	}
	step("repaired")
	c.brokers[1].Set("zookeeper.session.timeout.ms=12000\n") // longer than klamm doctor waits for an answer
	c.start(1)
	c.awaitGone("stuck")
	c.awaitGone("doomed")
	c.awaitISR("kept")
	c.wantFindings("after all", 0)
	step("the deletions have ended")

	c.losesControllers(toZooKeeper)
	step("a controller that hangs and one that is cut off are named, and that controllers do not stay")
	c.endsCrashLoop()
	step("a crash loop of controllers ended")
	c.migrates()
	step("migrated to etcd and back, and served by klamm from etcd")
}

// endsCrashLoop requests the preferred leader of a partition that no broker can lead. Every Kafka controller fails on
// this request. The repair must succeed between two elections.
func (c *cluster) endsCrashLoop() {
	c.Helper()
	ghost := coord.TopicPath("ghost")
	if _, err := c.store.Multi(c.Context(), coord.Create(ghost, []byte(`{"version":1,"partitions":{"0":[9]}}`))); err != nil {
		c.Fatal(err)
	}
	testcluster.Await(c, "the controller has seen the topic", func() (bool, string) {
		n, err := c.store.Get(c.Context(), ghost)
		return err == nil && n.Stat.Version > 0, fmt.Sprint(err) // the controller has given the topic an id
	})
	if _, err := c.store.Multi(c.Context(),
		coord.Create(coord.PreferredElectionPath, []byte(`{"version":1,"partitions":[{"topic":"ghost","partition":0}]}`)),
		coord.Delete(coord.ControllerPath, coord.AnyVersion)); err != nil {
		c.Fatal(err)
	}
	testcluster.Await(c, "the crash loop is found", func() (bool, string) {
		found, _ := c.doctor()
		return found["election-crash-loop "+coord.PreferredElectionPath] != "" && found["controller-flapping controller"] != "", fmt.Sprint(found)
	})
	if out, exit := c.klamm("", "doctor", "repair", "--yes", "--zookeeper", c.zk, "--pause", "100ms"); exit != 0 || !strings.Contains(out, "1 of 1 done.") {
		c.Errorf("repair: exit %d\n%s", exit, out)
	}
	testcluster.Await(c, "only the ghost is left", func() (bool, string) {
		found, _ := c.doctor()
		return len(found) == 2 && found["ghost-topic topic ghost"] != "" && found["broker-unknown broker 9"] != "", fmt.Sprint(found)
	})
	if err := c.store.DeleteTree(c.Context(), nil, ghost); err != nil {
		c.Fatal(err)
	}
}

// migrates stops the cluster, and copies its state to etcd and back, under another chroot. Then klamm serves the topic
// that Kafka has written, with its state in etcd.
func (c *cluster) migrates() {
	c.Helper()
	dir := filepath.Join(c.dir, "etcd")
	there := []string{"zookeeper-to-etcd", "--zookeeper", c.zk, "--etcd-data-dir", dir}
	if _, exit := c.klamm("", append([]string{"migrate"}, there...)...); exit != 1 {
		c.Errorf("a running cluster was copied")
	}
	c.stop(1)
	c.stop(0) // the last one in sync
	sums := map[string]bool{}
	for _, args := range [][]string{
		append(slices.Clone(there), "--dry-run"), there, there, append(slices.Clone(there), "--verify"),
		{"etcd-to-zookeeper", "--zookeeper", c.zk + "/back/again", "--etcd-data-dir", dir, "--dry-run"},
		{"etcd-to-zookeeper", "--zookeeper", c.zk + "/back/again", "--etcd-data-dir", dir},
	} {
		sums[c.migrate(args...)] = true
	}
	if len(sums) != 1 {
		c.Errorf("checksums: %v", sums)
	}

	b := c.brokers[0]
	b.configure("etcd.data.dir=" + dir)
	b.Program = klamm
	b.Launch()
	b.Await("klamm leads what Kafka created", func() (bool, string) {
		topics, err := c.admin.ListTopics(c.Context(), "kept")
		if err != nil {
			return false, err.Error()
		}
		kept := topics["kept"]
		for _, p := range kept.Partitions {
			if p.Leader != 0 {
				return false, fmt.Sprint(kept)
			}
		}
		return len(kept.Partitions) == 2, fmt.Sprint(kept)
	})
}
