package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/coord/zkstore"
	"klamm/internal/testkit/testproc"
)

// clusterSize is the number of brokers in a cluster. The scripts that start Kafka use the same number.
const clusterSize = 3

// trio is a running cluster of three brokers.
type trio struct {
	members []*member
	extra   []string // pid files of further measured processes: ZooKeeper's
	stop    func() error
	// registry opens the store with the brokers' registrations. It is nil for KRaft, which has none.
	registry func(ctx context.Context) (registry, error)
}

// member is one broker of a trio.
type member struct {
	id      int32
	addr    string
	data    string // log dir
	pid     func() (int, error)
	restart func(ctx context.Context) error
	client  *kgo.Client // of this broker alone
}

// registry reads the registrations of brokers.
type registry interface {
	Get(ctx context.Context, path string) (coord.Node, error)
	Close() error
}

// clusterSystem is a system that can start a cluster of three brokers in an empty folder.
type clusterSystem interface {
	name() string
	startCluster(ctx context.Context, dir string) (*trio, error)
}

// clusterConfig has settings for all systems. Brokers do not balance leaderships by themselves, because that would
// disturb the measurement.
const clusterConfig = sharedConfig + "min.insync.replicas=2\ntransaction.state.log.min.isr=2\nauto.leader.rebalance.enable=false\nnum.partitions=1\n"

// zooKeeperEnv sets klamm's default session timeout with etcd, because Kafka's default is 18 s.
var zooKeeperEnv = []string{"SESSION=6000"}

func clusterSystems(o options) []clusterSystem {
	args := strings.Fields(o.args)
	return []clusterSystem{klammCluster{o.bin, args}, klammOnZooKeeper{o.bin, args}, kafkaZK{}, kafkaKRaft{}}
}

// klammCluster is three klamm processes with etcd inside.
type klammCluster struct {
	bin  string
	args []string
}

func (klammCluster) name() string { return "klamm" }

func (k klammCluster) startCluster(ctx context.Context, dir string) (*trio, error) {
	port, err := basePort()
	if err != nil {
		return nil, err
	}
	var etcd, urls []string
	for id := 1; id <= clusterSize; id++ {
		etcd = append(etcd, fmt.Sprintf("%d@127.0.0.1:%d", id, port+10+id))
		urls = append(urls, fmt.Sprint("http://127.0.0.1:", port+10+id))
	}
	t := &trio{registry: func(ctx context.Context) (registry, error) {
		c, err := etcdstore.Dial(ctx, etcdstore.ClientConfig{Endpoints: urls, Own: true, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			return nil, err
		}
		return etcdRegistry{c.Store(), c}, nil
	}}
	return t, k.startMembers(ctx, t, dir, port, func(id int) string {
		return fmt.Sprintf("etcd.cluster=%s\netcd.data.dir=%s\n", strings.Join(etcd, ","), filepath.Join(dir, fmt.Sprint("etcd", id)))
	})
}

type etcdRegistry struct {
	coord.Store
	client *etcdstore.Client
}

func (e etcdRegistry) Close() error { return e.client.Close() }

// startMembers writes three configurations and starts a process for each. The caller must stop the trio, even after an
// error.
func (k klammCluster) startMembers(ctx context.Context, t *trio, dir string, port int, engine func(id int) string) error {
	var running []*testproc.Process
	also := t.stop
	t.stop = func() error {
		var errs []error
		for _, p := range running {
			p.Signal(syscall.SIGTERM)
		}
		for _, p := range running {
			if err := p.Wait(); err != nil && !p.WasKilled() {
				errs = append(errs, err)
			}
		}
		if also != nil {
			errs = append(errs, also())
		}
		return errors.Join(errs...)
	}
	for i := range clusterSize {
		id := i + 1
		m := &member{id: int32(id), addr: fmt.Sprint("127.0.0.1:", port+id), data: filepath.Join(dir, fmt.Sprint("data", id))}
		conf := filepath.Join(dir, fmt.Sprintf("server%d.properties", id))
		text := fmt.Sprintf("broker.id=%d\nlisteners=PLAINTEXT://%s\nlog.dirs=%s\nweb.listen=\noffsets.topic.replication.factor=3\n%s%s",
			id, m.addr, m.data, clusterConfig, engine(id))
		if err := os.WriteFile(conf, []byte(text), 0o644); err != nil {
			return err
		}
		running = append(running, nil)
		m.restart = func(context.Context) (err error) {
			running[i], err = startProcess(filepath.Join(dir, fmt.Sprintf("klamm%d.log", id)), k.bin, append([]string{"serve", conf}, k.argsOf(id)...)...)
			return err
		}
		m.pid = func() (int, error) { return running[i].Pid(), nil }
		if err := m.restart(ctx); err != nil {
			running = running[:i]
			return err
		}
		t.members = append(t.members, m)
	}
	return nil
}

// argsOf returns the additional arguments, with the broker's id for %d. So each broker can have its own web address.
func (k klammCluster) argsOf(id int) []string {
	var out []string
	for _, a := range k.args {
		out = append(out, strings.ReplaceAll(a, "%d", strconv.Itoa(id)))
	}
	return out
}

func startProcess(logFile, bin string, args ...string) (*testproc.Process, error) {
	cmd := exec.Command(bin, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // the terminal's interrupt reaches only this program
	return testproc.Start(cmd, logFile)
}

// klammOnZooKeeper is three klamm processes with their state in the ZooKeeper of Kafka's release.
type klammOnZooKeeper struct {
	bin  string
	args []string
}

func (klammOnZooKeeper) name() string { return "klamm-zk" }

func (k klammOnZooKeeper) startCluster(ctx context.Context, dir string) (*trio, error) {
	port, err := basePort()
	if err != nil {
		return nil, err
	}
	s := script{file: zooKeeperScript, env: zooKeeperEnv}
	if err := s.run(ctx, "start-zk", dir, strconv.Itoa(port)); err != nil {
		return nil, err
	}
	t := &trio{extra: []string{filepath.Join(dir, "zk", "pid")}, registry: zooKeeperRegistry(port),
		stop: func() error { return s.run(context.Background(), "stop", dir) }}
	return t, klammCluster(k).startMembers(ctx, t, dir, port, func(int) string {
		return fmt.Sprintf("zookeeper.connect=127.0.0.1:%d\nzookeeper.session.timeout.ms=6000\n", port)
	})
}

func zooKeeperRegistry(port int) func(context.Context) (registry, error) {
	return func(ctx context.Context) (registry, error) {
		s, err := zkstore.Open(ctx, zkstore.Options{Connect: fmt.Sprint("127.0.0.1:", port), Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			return nil, err
		}
		return s, nil
	}
}

func (kafkaZK) startCluster(ctx context.Context, dir string) (*trio, error) {
	port, err := basePort()
	if err != nil {
		return nil, err
	}
	s := script{file: zooKeeperScript, env: zooKeeperEnv, config: clusterConfig}
	t := &trio{extra: []string{filepath.Join(dir, "zk", "pid")}, registry: zooKeeperRegistry(port)}
	return t, s.startTrio(ctx, t, dir, port, 0, "b", "start-broker")
}

func (kafkaKRaft) startCluster(ctx context.Context, dir string) (*trio, error) {
	port, err := basePort()
	if err != nil {
		return nil, err
	}
	s := script{file: kraftScript, config: clusterConfig}
	t := &trio{}
	return t, s.startTrio(ctx, t, dir, port, 1, "n", "start-node")
}

// startTrio starts three of Kafka's brokers with their script. The first one has the given id.
func (s script) startTrio(ctx context.Context, t *trio, dir string, port, first int, prefix, restart string) error {
	t.stop = func() error { return s.run(context.Background(), "stop", dir) }
	for i := range clusterSize {
		id := first + i
		folder := filepath.Join(dir, fmt.Sprint(prefix, id))
		t.members = append(t.members, &member{id: int32(id), addr: fmt.Sprint("127.0.0.1:", port+1+i), data: filepath.Join(folder, "data"),
			pid: func() (int, error) { return readPid(filepath.Join(folder, "pid")) },
			restart: func(ctx context.Context) error {
				return s.run(ctx, restart, strconv.Itoa(id), dir, strconv.Itoa(port))
			}})
	}
	return s.run(ctx, "start", strconv.Itoa(clusterSize), dir, strconv.Itoa(port))
}

// asServer returns the cluster as one server, with the CPU time and the memory of all its processes.
func (t *trio) asServer() *server {
	s := &server{addr: t.members[0].addr}
	for _, m := range t.members {
		if pid, err := m.pid(); err == nil {
			s.pids = append(s.pids, pid)
		}
	}
	for _, f := range t.extra {
		if pid, err := readPid(f); err == nil {
			s.pids = append(s.pids, pid)
		}
	}
	return s
}

// open connects to each broker.
func (t *trio) open() (err error) {
	for _, m := range t.members {
		if m.client, err = rawClient(m.addr); err != nil {
			return err
		}
	}
	return nil
}

func (t *trio) close() error {
	for _, m := range t.members {
		if m.client != nil {
			m.client.Close()
		}
	}
	return t.stop()
}

// settle waits until the brokers have finished the work of earlier steps.
func (t *trio) settle(ctx context.Context) {
	for end := time.Now().Add(8 * time.Second); time.Now().Before(end) && ctx.Err() == nil; {
		if t.asServer().cpuOver(ctx, 500*time.Millisecond) < 15 {
			return
		}
	}
}
