//go:build interop

package interop

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestDeletionsInThreeProcesses deletes topics while brokers are dead or frozen, or the controller changes. All
// scenarios use one cluster, and each leaves it in order.
func TestDeletionsInThreeProcesses(t *testing.T) {
	t.Parallel()
	c := startPlane(t)
	c.play(t,
		scenario{"a broker is dead", deleteWithADeadBroker},
		scenario{"a broker is frozen", deleteWithAFrozenBroker},
		scenario{"the controller is killed", deleteAndKillTheController},
		scenario{"the same name twice and at once", deleteConcurrently},
		scenario{"through a broker that is not the controller", deleteThroughAnyBroker},
		scenario{"partitions are added meanwhile", addPartitionsMeanwhile},
		scenario{"deletion is switched off at run time", switchDeletionOff},
	)
	c.brokers[0].t = t
	if code := c.brokers[0].Stop(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// deleteAtOnce deletes a topic. A response that waited for an absent replica would have the error of a timeout.
func (c *plane) deleteAtOnce(topic string) {
	c.t.Helper()
	code, took := c.delete(topic, 20*time.Second)
	if code != 0 {
		c.t.Errorf("DeleteTopics: error %d after %v", code, took)
	}
	testcluster.Promise(c.t, "DeleteTopics", took, 5*time.Second)
}

// The answer comes within its timeout, and the name is free at once. Every live broker lists the replicas that the
// dead one must remove. The dead one removes them by topic id when it returns.
func deleteWithADeadBroker(c *plane) {
	c.createOnAll("gone", 4)
	c.write("gone", 4)
	controller := c.controller()
	victim := c.others(controller)[0]
	live := c.others(victim)
	c.brokers[victim].Kill()
	c.deleteAtOnce("gone")
	began := time.Now()
	if code := c.create("gone", []int32{int32(live[0] + 1), int32(live[1] + 1)}); code != 0 {
		c.t.Errorf("the name is not free: error %d after %v", code, time.Since(began))
	}
	for _, i := range live {
		c.awaitDeletionList(i, fmt.Sprintf("broker %d and its log dirs are back, it removes 4 replicas of gone", victim+1))
	}
	c.awaitISR("gone", 1, 2, victim)
	c.write("gone", 1, live[0])
	c.start(victim)
	c.awaitIdle(0, 1, 2)
	c.awaitNoFolders("gone", victim)
	for _, i := range live {
		if n := c.brokers[i].folders("gone"); n == 0 {
			c.t.Errorf("broker %d has lost the new topic", i+1)
		}
	}
	if got := command(c.t, "kcat", "-b", c.brokers[victim].Addr, "-C", "-t", "gone", "-e", "-q", "-o", "beginning").ok(c.t); got != "row\n" {
		c.t.Errorf("the new topic holds %q", got)
	}
	if code, _ := c.delete("gone", 10*time.Second); code != 0 {
		c.t.Errorf("deleting it: error %d", code)
	}
}

// A broker that was frozen during a deletion removes the topic when it continues, and does not change the next topic of
// that name.
func deleteWithAFrozenBroker(c *plane) {
	c.createOnAll("cold", 4)
	c.write("cold", 4)
	controller := c.controller()
	victim := c.others(controller)[0]
	live := c.others(victim)
	c.freeze(victim)
	seen, watch := startWatch(c, live[0])
	c.deleteAtOnce("cold")
	c.awaitForgotten("cold", live...)
	// Until its session expires, the deletion waits for the broker, and the table shows this for each replica.
	c.awaitDeletionList(live[1], "cold", fmt.Sprintf("broker %d: waiting for the broker's answer", victim+1))
	why := c.brokers[live[0]].deletionTool("why", "cold", "-o", "wide").ok(c.t)
	if !strings.Contains(why, "ReplicaDeletionSuccessful") || strings.Count(why, "ReplicaDeletionStarted") != 4 {
		c.t.Errorf("klamm deletion why:\n%s", why)
	}
	c.endSession(victim)
	for _, i := range live {
		c.awaitDeletionList(i, fmt.Sprintf("broker %d and its log dirs are back, it removes 4 replicas of cold", victim+1))
	}
	if code := c.create("cold", []int32{int32(live[0] + 1)}); code != 0 {
		c.t.Errorf("the name is not free: error %d", code)
	}
	c.write("cold", 1, live[0])
	left := fmt.Sprintf("broker %d and its log dirs are back, it removes 4 replicas of cold", victim+1)
	testcluster.Await(c.t, "the watch shows what the frozen broker has to remove", func() (bool, string) { return seen.contains(left), seen.tail(6) })
	c.thaw(victim)
	c.awaitIdle(0, 1, 2)
	c.awaitNoFolders("cold", victim)
	testcluster.Await(c.t, "the broker that was frozen knows the new topic only", func() (bool, string) {
		p := dialProtocol(c.t, c.brokers[victim].Addr).topic("cold").Partitions
		return len(p) == 1, fmt.Sprint(len(p), " partitions")
	})
	if n := c.brokers[live[0]].folders("cold"); n == 0 {
		c.t.Error("the new topic's folder is gone")
	}
	shown := watch()
	for _, text := range []string{"TOPIC", "cold", "deleting replicas", left, "No topic is being deleted."} {
		if !strings.Contains(shown, text) {
			c.t.Errorf("klamm deletion list --watch did not show %q:\n%s", text, shown)
		}
	}
	if code, _ := c.delete("cold", 10*time.Second); code != 0 {
		c.t.Errorf("deleting it: error %d", code)
	}
}

// startWatch runs `klamm deletion list --watch` at a broker. The returned function stops it and returns its output; out
// has the output until then.
func startWatch(c *plane, i int) (out *lines, stop func() string) {
	c.t.Helper()
	out = &lines{}
	cmd := exec.Command(testcluster.Binary(), "deletion", "list", "--watch=100ms", "-b", c.brokers[i].Addr)
	pipe, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	read := make(chan struct{})
	go func() { defer close(read); out.read(pipe, nil) }()
	return out, func() string {
		_ = cmd.Process.Signal(syscall.SIGINT)
		<-read
		if err := cmd.Wait(); err != nil {
			c.t.Errorf("klamm deletion list --watch: %v", err)
		}
		return out.tail(1000)
	}
}

// The controller is killed at several moments of a deletion. The next controller completes it without errors, also
// during a reassignment of the topic.
func deleteAndKillTheController(c *plane) {
	for _, after := range []time.Duration{0, 3 * time.Millisecond, 15 * time.Millisecond, 60 * time.Millisecond} {
		c.createOnAll("half", 20)
		c.write("half", 3)
		victim := c.controller()
		live := c.others(victim)
		_, watch := startWatch(c, live[0])
		p := dialProtocol(c.t, c.brokers[victim].Addr)
		answered := make(chan bool, 1)
		go func() {
			resp, err := p.try(deleteRequest(6, "half"))
			answered <- err == nil && resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode == 0
		}()
		<-time.After(after)
		c.brokers[victim].Kill()
		acknowledged := <-answered
		if next := c.controller(victim); next == victim {
			c.t.Errorf("the controller is %d, which was killed", next+1)
		}
		if !acknowledged { // the deletion may not have begun
			if code, _ := c.delete("half", 20*time.Second); code != 0 && code != 3 {
				c.t.Errorf("after %v, deleting again: error %d", after, code)
			}
		}
		c.awaitForgotten("half", live...)
		if code := c.create("half", []int32{int32(live[0] + 1)}); code != 0 {
			c.t.Errorf("after %v: the name is not free: error %d", after, code)
		}
		c.start(victim)
		c.awaitIdle(0, 1, 2)
		c.awaitNoFolders("half", victim, live[1])
		if shown := watch(); !strings.Contains(shown, "No topic is being deleted.") {
			c.t.Errorf("after %v, klamm deletion list --watch over the failover:\n%s", after, shown)
		}
		if code, _ := c.delete("half", 10*time.Second); code != 0 {
			c.t.Errorf("after %v, deleting the new topic: error %d", after, code)
		}
		for i, b := range c.brokers {
			if b.Log.Contains("the controller stopped because of a bug: its state is inconsistent. Please report this with the log") || b.Log.Contains("panic") {
				c.t.Fatalf("broker %d:\n%s", i+1, b.Log.Tail(30))
			}
		}
	}
}

// Several clients delete the same topic at the same time, and again afterwards. Each gets success or
// UNKNOWN_TOPIC_OR_PARTITION. After a success, the answering broker no longer knows the name.
func deleteConcurrently(c *plane) {
	controller := c.brokers[c.controller()]
	for range 5 {
		c.createOnAll("twice", 3)
		var wg sync.WaitGroup
		codes := make([]int16, 6)
		for i := range codes {
			wg.Go(func() {
				p := dialProtocol(c.t, controller.Addr)
				resp, err := p.try(deleteRequest(6, "twice"))
				if err != nil {
					c.t.Error(err)
					return
				}
				codes[i] = resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
				if codes[i] == 0 && p.topic("twice").ErrorCode != 3 {
					c.t.Error("success, and the name is in the metadata")
				}
			})
		}
		wg.Wait()
		succeeded := 0
		for _, code := range codes {
			switch code {
			case 0:
				succeeded++
			case 3:
			default:
				c.t.Errorf("error %d", code)
			}
		}
		if code, _ := c.delete("twice", 10*time.Second); succeeded == 0 || code != 3 {
			c.t.Errorf("%d successes, then error %d", succeeded, code)
		}
	}
	c.awaitNoFolders("twice", 0, 1, 2)
}

// A broker that is not the controller forwards the request.
func deleteThroughAnyBroker(c *plane) {
	c.createOnAll("asked", 2)
	other := c.brokers[c.others(c.controller())[0]]
	if code := dialProtocol(c.t, other.Addr).do(deleteRequest(6, "asked")).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode; code != 0 {
		c.t.Errorf("a broker that is not the controller answers %d", code)
	}
	c.awaitForgotten("asked", 0, 1, 2)
	if r := other.topics("--describe", "--topic", "asked"); r.exit == 0 {
		c.t.Errorf("the deleted topic is described:\n%s", r.stdout)
	}
}

// Partitions cannot be added while a deletion waits, and the topic is still deleted.
func addPartitionsMeanwhile(c *plane) {
	c.createOnAll("grown", 2)
	victim := c.others(c.controller())[0]
	c.freeze(victim)
	if code, _ := c.delete("grown", 10*time.Second); code != 0 {
		c.t.Errorf("DeleteTopics: error %d", code)
	}
	req := at(kmsg.NewPtrCreatePartitionsRequest(), 3)
	req.TimeoutMillis = 5000
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "grown", Count: 5}}
	if code := c.ask(req).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode; code != 17 && code != 3 {
		c.t.Errorf("CreatePartitions of a topic that is being deleted: error %d", code)
	}
	c.endSession(victim)
	c.awaitDeletionList(c.others(victim)[0], "No topic is being deleted.")
	c.thaw(victim)
	c.awaitIdle(0, 1, 2)
	c.awaitForgotten("grown", 0, 1, 2)
}

// After delete.topic.enable=false is set while the brokers run (KIP-688), deletions are refused at once, with the
// error code of each version. The tool fails.
func switchDeletionOff(c *plane) {
	c.createOnAll("kept", 1)
	c.setForAll("delete.topic.enable", "false")
	// The topic does not exist, because the deletion of another one would begin if the change is not applied yet.
	testcluster.Await(c.t, "deletion is refused", func() (bool, string) {
		code := c.ask(deleteRequest(6, "unknown")).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
		return code == 73, fmt.Sprint("error ", code)
	})
	if code := c.ask(deleteRequest(2, "kept", "unknown")).(*kmsg.DeleteTopicsResponse).Topics[1].ErrorCode; code != 42 {
		c.t.Errorf("version 2: error %d", code)
	}
	if r := c.brokers[0].topics("--delete", "--topic", "kept"); r.exit == 0 || !strings.Contains(r.stderr+r.stdout, "deletion is disabled") && !strings.Contains(r.stderr+r.stdout, "TopicDeletionDisabled") {
		c.t.Errorf("klamm topics --delete: %+v", r)
	}
	c.awaitISR("kept", 1, 3)
	c.write("kept", 1)
	c.setForAll("delete.topic.enable", "true")
	testcluster.Await(c.t, "deletion works again", func() (bool, string) {
		code, _ := c.delete("kept", 10*time.Second)
		return code == 0, fmt.Sprint("error ", code)
	})
}

// setForAll sets a config for all brokers.
func (c *plane) setForAll(key, value string) {
	c.t.Helper()
	req := at(kmsg.NewPtrIncrementalAlterConfigsRequest(), 1)
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType = kmsg.ConfigResourceTypeBroker
	r.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}
	req.Resources = append(req.Resources, r)
	if got := c.ask(req).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; got.ErrorCode != 0 {
		c.t.Fatalf("set %s=%s: error %d", key, value, got.ErrorCode)
	}
}

// One of two log dirs of a broker fails. Other brokers lead its partitions, and the partitions in the other dir
// continue. Nothing is created again in the other dir. A deletion completes without the failed replicas and lists them,
// and the name is free. After a restart with the dir, only the old replicas are removed.
func TestOneOfTwoLogDirsFails(t *testing.T) {
	t.Parallel()
	c := startPlane(t)
	const victim = 2
	b := c.brokers[victim]
	// The dir is moved to a small file system, which can fail.
	if code := b.Stop(); code != 0 {
		t.Fatalf("exit code %d", code)
	}
	dir := filepath.Join(b.Dir, "b")
	failing := testcluster.NewExt4(t, dir, 64<<20)
	c.start(victim)
	c.createOnAll("split", 4)
	c.write("split", 4)
	inA, inB := b.partitionsIn("a", "split"), b.partitionsIn("b", "split")
	if len(inA) != 2 || len(inB) != 2 {
		t.Fatalf("partitions in a: %v, in b: %v", inA, inB)
	}

	failing.Break()
	for _, p := range inB {
		commandInput(t, strings.Repeat("x", 100_000)+"\n", "kcat", "-b", c.brokers[0].Addr, "-P", "-t", "split", "-p", p, "-X", "message.timeout.ms=20000", "-X", "message.max.bytes=900000").ok(t)
	}
	testcluster.Await(t, "the partitions of the failed dir have left the ISR, and only they", func() (bool, string) {
		state, good := "", true
		for _, p := range dialProtocol(t, c.brokers[0].Addr).topic("split").Partitions {
			want := 3
			if strings.Contains(strings.Join(inB, " "), fmt.Sprint(p.Partition)) {
				want = 2
			}
			good = good && len(p.ISR) == want && p.Leader > 0 && (want == 3 || p.Leader != victim+1)
			state += fmt.Sprintf("%d: leader %d ISR %v; ", p.Partition, p.Leader, p.ISR)
		}
		return good, state
	})
	c.write("split", 4)
	if got := b.partitionsIn("a", "split"); len(got) != 2 {
		t.Errorf("partitions were created again in the good dir: %v", got)
	}

	controller := c.controller()
	c.deleteAtOnce("split")
	c.awaitForgotten("split", 0, 1, 2)
	for _, i := range []int{controller, victim} {
		c.awaitDeletionList(i, "No topic is being deleted.", fmt.Sprintf("broker %d and its log dirs are back, it removes 2 replicas of split", victim+1))
	}
	testcluster.Await(t, "the broker's metrics count what it has to remove", func() (bool, string) {
		_, body := b.Get("/metrics")
		return strings.Contains(body, "\nklamm_log_deleted_topics_to_remove 1\n"), "not yet"
	})
	// The name is also free on the broker with the failed dir.
	c.createOnAll("split", 4)
	c.write("split", 4)
	if got := b.partitionsIn("a", "split"); len(got) != 4 {
		t.Errorf("the new topic's partitions in the good dir: %v", got)
	}
	failing.Repair()
	if code := b.Stop(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	c.start(victim)
	c.awaitIdle(0, 1, 2)
	testcluster.Await(t, "what is left is the new topic's", func() (bool, string) {
		a, n := b.partitionsIn("a", "split"), b.folders("split")
		return len(a) == 4 && n == 4, fmt.Sprintf("%v in a, %d folders in all", a, n)
	})
	c.awaitISR("split", 4, 3)
	if got := command(t, "kcat", "-b", b.Addr, "-C", "-t", "split", "-e", "-q", "-o", "beginning").ok(t); got != "row\nrow\nrow\nrow\n" {
		t.Errorf("the new topic holds %q", got)
	}
}

// partitionsIn returns a topic's partitions in one of the log dirs.
func (b *broker) partitionsIn(dir, topic string) (out []string) {
	b.t.Helper()
	entries, err := os.ReadDir(filepath.Join(b.Dir, dir))
	if err != nil {
		b.t.Fatal(err)
	}
	for _, e := range entries {
		if p, ok := strings.CutPrefix(e.Name(), topic+"-"); ok && !strings.Contains(p, ".") {
			out = append(out, p)
		}
	}
	return out
}

// A broker whose last log dir has failed stops with an error that names the cause.
func TestABrokerWithoutALogDirStops(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	failing := testcluster.NewExt4(t, dir, 64<<20)
	b := startBroker(t, "log.dirs="+filepath.Join(dir, "only"))
	b.topics("--create", "--topic", "t").ok(t)
	failing.Break()
	commandInput(t, strings.Repeat("x", 100_000)+"\n", "kcat", "-b", b.Addr, "-P", "-t", "t", "-X", "message.timeout.ms=3000")
	select {
	case <-b.Exited:
	case <-time.After(30 * time.Second):
		t.Fatalf("the broker still runs\n%s", b.Log.Tail(20))
	}
	if code := b.Cmd.ProcessState.ExitCode(); code == 0 {
		t.Error("exit code 0")
	}
	if !b.Log.Contains("every log dir has failed") {
		t.Errorf("the log does not tell why:\n%s", b.Log.Tail(20))
	}
}
