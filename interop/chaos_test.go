//go:build interop

package interop

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/testcluster"
)

// chaos makes processes, disks and the cluster's state fail in random order while clients work. Every fault leaves at
// least one complete replica of each partition.
type chaos struct {
	*trio
	faults []func(*chaos) string
	r      *rand.Rand
	load   *traffic
	state  clusterState // nil if no fault restores it
	saved  string       // an older copy of the state
	old    [3]string    // an older copy of each broker's log dir

	// afterFaults, if set, gets the group of the consumer protocol after the last round.
	afterFaults func(*watchedGroup)
}

// clusterState is the store of the brokers' state. It is saved and restored while all brokers are down.
type clusterState interface {
	save(dir string)
	restore(dir string)
}

// klammFaults are the faults of clusters of klamm alone. Each ends with all brokers started, and returns a description.
var klammFaults = []func(*chaos) string{
	(*chaos).breakProcesses, (*chaos).breakProcesses, (*chaos).breakProcesses,
	(*chaos).freezeProcesses,
	(*chaos).emptyLogDir,
	(*chaos).emptyLogDirWhileAllAreDown,
	(*chaos).keepOneAway,
	(*chaos).putOldLogDirBack,
	(*chaos).rollBackVolume,
	(*chaos).copyOlderFilesOver,
	(*chaos).removeSegments,
	(*chaos).restoreOldState,
	(*chaos).registerWrongAddress,
	(*chaos).cutPower, (*chaos).cutPower,
	(*chaos).fillDisk,
	(*chaos).hangDisk,
	(*chaos).undoAcrossFault,
}

func TestThreeBrokersSurviveChaosOnEtcd(t *testing.T) {
	t.Parallel()
	c := newTrio(t, chaosProperties...)
	(&chaos{trio: c, faults: klammFaults, state: &etcdState{c}}).run()
}

func TestThreeBrokersSurviveChaosOnZooKeeper(t *testing.T) {
	z := testcluster.StartZooKeeper(t)
	c := newTrioOn(t, z.Addr, chaosProperties...)
	(&chaos{trio: c, faults: klammFaults, state: zooKeeperBackups{z, t}}).run()
}

var chaosProperties = slices.Concat([]string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
	"log.cleaner.backoff.ms=500", "log.disk.hang.timeout.ms=5000"},
	watchedGroupProperties, queueProperties)

// run runs random faults under load. Each starts when all replicas are in sync. At the end, no acknowledged record
// may be lost, duplicated or out of order, each transaction must be whole, and replicas must be equal.
// KLAMM_INTEROP_SEED repeats a run, and KLAMM_INTEROP_ROUNDS makes it longer. SIGINT to this process alone ends the run
// after the current round, with all checks.
func (x *chaos) run() {
	t, c := x.t, x.trio
	seed := setting("KLAMM_INTEROP_SEED", rand.Uint64())
	t.Logf("KLAMM_INTEROP_SEED=%d", seed)
	x.r = rand.New(rand.NewPCG(seed, 3))
	c.loadEvery = 10 * loadEvery // the faults need few records, and the checks less time
	c.start(0, 1, 2)
	foreign := c.startForeignProducers()
	c.createTopic("n")
	c.createTopic(newcomersTopic)
	c.createCompacted(tableTopic)
	l := c.startLoad("n")
	x.load = l
	table := c.startTable()
	txns := c.startTransactions(seed)
	g, modern := l.watchGroup("workers"), l.watchGroup("consumers")
	g.join()
	modern.joinNew()
	g.awaitProgress("its start")
	modern.awaitProgress("its start")
	finishMixedGroup := x.startMixedGroup(modern)
	queue := x.startQueue("n")
	ctx, cancel := context.WithCancel(t.Context())
	var others sync.WaitGroup
	others.Go(func() { g.watch(ctx) })
	others.Go(func() { modern.watch(ctx) })
	admin := kadm.NewClient(c.client())
	others.Go(func() { changeTopics(ctx, admin, rand.New(rand.NewPCG(seed, 4))) })
	defer func() { cancel(); others.Wait() }()

	if x.state != nil {
		x.keepFirstCopies()
		// After that restart an ISR may lack a replica. Its partition then rightly waits for a member that stays away.
		c.awaitInSync("n", newcomersTopic, tableTopic, "librdkafka", "java", txns.source, txns.target)
		l.awaitProgress()
	}
	interrupted, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	rounds := 0
	for round := range int(setting("KLAMM_INTEROP_ROUNDS", 2)) {
		began := time.Now()
		took := ""
		stage := func(name string, do func()) {
			since := time.Now()
			do()
			took += fmt.Sprintf(" %s %.1fs", name, time.Since(since).Seconds())
		}
		var what string
		stage("fault", func() { what = x.faults[x.r.IntN(len(x.faults))](x) })
		t.Logf("%s round %d: %s", began.UTC().Format("15:04:05.000"), round+1, what)
		stage("in sync", func() {
			c.awaitInSync("n", newcomersTopic, tableTopic, "librdkafka", "java", txns.source, txns.target)
		})
		stage("records", func() { l.awaitProgress() })
		stage("transactions", func() { txns.awaitProgress() })
		stage("share group", func() { queue.awaitProgress() })
		stage("newcomer", func() { c.writeAsNewcomer(round) })
		l.wantEnds()
		t.Logf("%.1fs:%s", time.Since(began).Seconds(), took)
		if t.Failed() {
			t.Fatalf("round %d failed: %s", round+1, what)
		}
		if rounds++; interrupted.Err() != nil {
			break
		}
	}
	if x.afterFaults != nil {
		x.afterFaults(modern)
	}
	txns.finish()
	l.finish()
	l.readAgain()
	queue.finish()
	c.verifyNewcomers(rounds)
	table.finish()
	for _, p := range foreign {
		p.finish(client(t, c.brokers[0]))
	}
	c.compareReplicas(newcomersTopic)
	g.awaitProgress("the end of the load")
	modern.awaitProgress("the end of the load")
	finishMixedGroup()
	cancel()
	others.Wait()
	g.some(x.r).leave()
	modern.some(x.r).leave()
	c.wantTopicsCanChange()
	t.Logf("%d rounds passed", rounds)
}

// keepFirstCopies copies the state and the log dirs, so that each can be put back from the first round on.
func (x *chaos) keepFirstCopies() {
	x.saved = filepath.Join(x.t.TempDir(), "state")
	x.end(0, 1, 2)
	x.keepState()
	for i := range x.old {
		x.old[i] = filepath.Join(x.t.TempDir(), "log")
		x.keepLogDir(i)
	}
	x.start(0, 1, 2)
}

// someBrokers returns one, two or all brokers.
func (x *chaos) someBrokers() []int { return x.r.Perm(3)[:1+x.r.IntN(3)] }

// end kills brokers with SIGKILL or SIGTERM.
func (x *chaos) end(victims ...int) (how string) {
	s, how := syscall.SIGKILL, "kill -9"
	if x.r.IntN(2) == 0 {
		s, how = syscall.SIGTERM, "SIGTERM"
	}
	for _, v := range victims {
		x.brokers[v].Signal(s)
	}
	for _, v := range victims {
		select {
		case <-x.brokers[v].Exited:
		case <-time.After(60 * time.Second):
			x.t.Fatalf("broker %d still runs 60 s after %s\n%s", v+1, how, x.brokers[v].Log.Tail(40))
		}
	}
	return fmt.Sprintf("%s of brokers %v", how, ids(victims))
}

func ids(indices []int) (out []int) {
	for _, i := range indices {
		out = append(out, i+1)
	}
	return out
}

// pass waits for a random time. In one of three cases it is longer than the session timeout.
func (x *chaos) pass() { <-time.After(between(x.r, 0, 3*x.session/2)) }

func (x *chaos) breakProcesses() string {
	victims := x.someBrokers()
	what := x.end(victims...)
	if len(victims) == 3 && x.r.IntN(3) == 0 {
		x.keepState()
		what += ", state copied"
	} else if v := victims[0]; x.r.IntN(3) == 0 {
		x.keepLogDir(v)
		what += fmt.Sprintf(", log dir of broker %d copied", v+1)
	}
	if x.r.IntN(2) == 0 {
		x.pass()
	}
	x.start(victims...)
	return what
}

func (x *chaos) freezeProcesses() string { return x.freeze(x.someBrokers()...) }

func (x *chaos) freeze(victims ...int) string {
	for _, v := range victims {
		x.brokers[v].Freeze()
	}
	began := time.Now()
	x.pass()
	for _, v := range victims {
		x.brokers[v].Thaw()
	}
	return fmt.Sprintf("SIGSTOP of brokers %v for %v", ids(victims), time.Since(began).Round(time.Millisecond))
}

// removeFiles removes a broker's log dir, its visible entries, or the directories of its partitions. It returns the
// command.
func (x *chaos) removeFiles(v int) string {
	command := []string{`rm -r "$DIR"`, `rm -r "$DIR"/*`, `rm -r "$DIR"/*/`}[x.r.IntN(3)]
	sh := exec.Command("sh", "-c", command)
	sh.Env = append(os.Environ(), "DIR="+x.brokers[v].logDir())
	if out, err := sh.CombinedOutput(); err != nil {
		x.t.Fatalf("%s: %v: %s", command, err, out)
	}
	return command
}

func (x *chaos) emptyLogDir() string {
	v := x.r.IntN(3)
	what := x.end(v)
	how := x.removeFiles(v)
	x.start(v)
	return what + ", its log dir emptied by " + how
}

// emptyLogDirWhileAllAreDown starts a broker with an empty log dir together with those that have the records.
func (x *chaos) emptyLogDirWhileAllAreDown() string {
	v := x.r.IntN(3)
	what := x.end(0, 1, 2)
	how := x.removeFiles(v)
	x.start(0, 1, 2)
	return fmt.Sprintf("%s, log dir of broker %d emptied by %s", what, v+1, how)
}

func (x *chaos) putOldLogDirBack() string {
	v := x.r.IntN(3)
	all := x.r.IntN(2) == 0
	victims := []int{v}
	if all {
		victims = []int{0, 1, 2}
	}
	what := x.end(victims...)
	replaceDir(x.t, x.brokers[v].logDir(), x.old[v])
	x.start(victims...)
	return fmt.Sprintf("%s, log dir of broker %d exchanged for an older copy", what, v+1)
}

// keepOneAway kills all brokers. Two of them must accept records again before the third starts.
func (x *chaos) keepOneAway() string {
	order := x.r.Perm(3)
	for _, v := range order {
		x.brokers[v].Signal(syscall.SIGKILL)
	}
	for _, b := range x.brokers {
		<-b.Exited
	}
	absent := x.r.IntN(3)
	x.start(x.others(absent)...)
	x.load.awaitProgress()
	x.start(absent)
	return fmt.Sprintf("kill -9 of brokers %v, and broker %d stays away until the others accept records", ids(order), absent+1)
}

// rollBackVolume returns a broker's volume to a snapshot from shortly before all brokers were killed. That broker and
// another one start first.
func (x *chaos) rollBackVolume() string {
	order := x.r.Perm(3)
	rollBack := x.brokers[order[0]].snapshotVolume(x.t)
	x.load.awaitProgress()
	for _, b := range x.brokers {
		b.Kill()
	}
	rollBack()
	x.start(order[:2]...)
	<-time.After(between(x.r, 0, 3*x.session)) // sometimes long enough for an election without the third
	x.start(order[2])
	return fmt.Sprintf("kill -9 of all brokers, volume of broker %d rolled back, broker %d starts last", order[0]+1, order[2]+1)
}

// copyOlderFilesOver copies a broker's files of a few seconds ago over its log dir, while all brokers are down.
func (x *chaos) copyOlderFilesOver() string {
	v := x.r.IntN(3)
	putBack := x.brokers[v].snapshotFiles(x.t)
	x.load.awaitProgress()
	x.pass()
	what := x.end(0, 1, 2)
	putBack()
	x.start(0, 1, 2)
	return fmt.Sprintf("%s, older files copied over the log dir of broker %d", what, v+1)
}

func (x *chaos) restoreOldState() string {
	what := x.end(0, 1, 2)
	x.state.restore(x.saved)
	x.start(0, 1, 2)
	return what + ", older copy of the cluster's state restored"
}

// keepLogDir copies the log dir of a stopped broker.
func (x *chaos) keepLogDir(v int) { replaceDir(x.t, x.old[v], x.brokers[v].logDir()) }

// keepState copies the state of a stopped cluster.
func (x *chaos) keepState() {
	if err := os.RemoveAll(x.saved); err != nil {
		x.t.Fatal(err)
	}
	x.state.save(x.saved)
}

// registerWrongAddress starts a broker with an unreachable address. The other brokers serve its partitions.
func (x *chaos) registerWrongAddress() string {
	v := x.r.IntN(3)
	what := x.end(v)
	b := x.brokers[v]
	wrong := exec.Command(testcluster.Binary(), "serve", filepath.Join(b.Dir, "server.properties"), "--override", "advertised.listeners=PLAINTEXT://127.0.0.1:1")
	wrong.Dir, wrong.Env = b.Dir, testcluster.Env()
	if err := wrong.Start(); err != nil {
		x.t.Fatal(err)
	}
	defer func() { _ = wrong.Process.Kill(); _ = wrong.Wait() }()
	testcluster.Await(x.t, "the wrong address is registered", func() (bool, string) {
		for _, known := range x.metadata().Brokers {
			if int(known.NodeID) == v+1 && known.Port == 1 {
				return true, ""
			}
		}
		return false, "the broker is not there"
	})
	x.pass()
	_ = wrong.Process.Kill()
	_ = wrong.Wait()
	x.start(v)
	return what + ", then registered with a wrong address for a while"
}

// replaceDir replaces a directory by a copy of another.
func replaceDir(t *testing.T, dir, by string) {
	t.Helper()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	command(t, "cp", "-a", by, dir).ok(t)
}

// etcdState is the data of the brokers' etcd members.
type etcdState struct{ c *trio }

func (s *etcdState) each(do func(b *broker, name string)) {
	for i, b := range s.c.brokers {
		do(b, fmt.Sprint("etcd", i+1))
	}
}

func (s *etcdState) save(dir string) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		s.c.t.Fatal(err)
	}
	s.each(func(b *broker, name string) {
		replaceDir(s.c.t, filepath.Join(dir, name), filepath.Join(b.Dir, "etcd"))
	})
}

func (s *etcdState) restore(dir string) {
	s.each(func(b *broker, name string) {
		replaceDir(s.c.t, filepath.Join(b.Dir, "etcd"), filepath.Join(dir, name))
	})
}

// changeTopics creates, moves and deletes topics until ctx ends. Some names are used again. Requests may fail
// meanwhile.
func changeTopics(ctx context.Context, adm *kadm.Client, r *rand.Rand) {
	policy := "compact"
	for ctx.Err() == nil {
		try, done := context.WithTimeout(ctx, 10*time.Second)
		name := fmt.Sprint("changing-", r.IntN(3))
		switch r.IntN(3) {
		case 0:
			_, _ = adm.CreateTopic(try, int32(1+r.IntN(5)), int16(1+r.IntN(3)), map[string]*string{"cleanup.policy": &policy}, name)
		case 1:
			_, _ = adm.DeleteTopic(try, name)
		default:
			var move kadm.AlterPartitionAssignmentsReq
			var to []int32
			for _, i := range r.Perm(3)[:1+r.IntN(3)] {
				to = append(to, int32(i+1))
			}
			move.Assign(name, 0, to)
			_, _ = adm.AlterPartitionAssignments(try, move)
		}
		done()
		select {
		case <-ctx.Done():
		case <-time.After(between(r, 0, time.Second)):
		}
	}
}

// wantTopicsCanChange checks that topics can still be created and deleted.
func (c *trio) wantTopicsCanChange() {
	c.t.Helper()
	c.createTopic("after")
	c.brokers[1].topics("--delete", "--topic", "after").ok(c.t)
	testcluster.Await(c.t, "a topic is deleted", func() (bool, string) {
		left, _ := filepath.Glob(filepath.Join(c.brokers[0].Dir, "data", "after-?"))
		return len(left) == 0, fmt.Sprint(left)
	})
}

// number returns the beginning of the values in these tests.
func number(n int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
