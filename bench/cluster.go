//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testproc"
)

// A cluster is the running servers of one system.
type cluster struct {
	system
	*results // of the present turn
	layout   layout
	opts     options

	dir      string
	port     int // the first of a hundred
	brokers  []*broker
	store    *testproc.Process // ZooKeeper, or nil
	startup  time.Duration     // until all brokers had a first record
	names    int               // see newName
	prepared map[string]bool   // see once
	turnName string            // of a turn that counts; "" in a warm-up
}

type broker struct {
	*testproc.Process
	id              int32
	addr, dir, data string
	command         []string
	client          *kgo.Client // its seed is this broker
}

// lastPort is free, because the benchmark has its own network.
var lastPort = 10_000

func newCluster(o options, s system, l layout) *cluster {
	return &cluster{system: s, layout: l, opts: o}
}

// do runs some work with a time limit.
func (c *cluster) do(ctx context.Context, w work) error {
	ctx, cancel := context.WithTimeout(ctx, turnTimeout)
	defer cancel()
	if err := w(ctx, c); err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	return nil
}

// once prepares something that turns share, unless the cluster has it. So a run of few loads prepares little.
func (c *cluster) once(name string, prepare func() error) error {
	if c.prepared[name] {
		return nil
	}
	err := prepare()
	c.prepared[name] = err == nil
	return err
}

// start starts the cluster in a new directory. The caller must call remove, also after an error.
func (c *cluster) start(ctx context.Context) error {
	lastPort = 10_000 + (lastPort-10_000+100)%20_000
	c.port, c.prepared = lastPort, map[string]bool{}
	return c.do(ctx, func(ctx context.Context, c *cluster) (err error) {
		if c.dir, err = os.MkdirTemp(cmp.Or(c.opts.dataDir, c.opts.dir), ""); err != nil {
			return err
		}
		if c.isLimit {
			return c.startLimit(ctx)
		}
		for id := range int32(c.layout.brokers) {
			if err := c.addBroker(ctx, id+1); err != nil {
				return err
			}
		}
		if err := c.startZooKeeper(ctx); err != nil {
			return err
		}
		began := time.Now()
		if err := launch(ctx, c.brokers...); err != nil {
			return err
		}
		hasAll := func(v view) bool { return len(v.brokers) == len(c.brokers) }
		if _, err := eachUntil(ctx, c.brokers, 5*time.Millisecond, []string{"first"}, hasAll); err != nil {
			return err
		}
		err = c.createWritten(ctx, topicSpec{partitions: 1}, "first")
		c.startup = time.Since(began)
		return err
	})
}

func (c *cluster) addBroker(ctx context.Context, id int32) (err error) {
	dir := filepath.Join(c.dir, fmt.Sprint(id))
	b := &broker{id: id, addr: fmt.Sprint(loopback, ":", c.port+int(id)), dir: dir, data: filepath.Join(dir, "data")}
	c.brokers = append(c.brokers, b)
	if b.client, err = rawClient(b.addr); err != nil {
		return err
	}
	if err := writeLines(b.config(), c.configOf(b)...); err != nil {
		return err
	}
	args := strings.Fields(strings.ReplaceAll(c.opts.args, "%d", fmt.Sprint(id)))
	b.command = append([]string{c.bin, "serve", b.config()}, args...)
	if c.isProfiled() {
		b.command = append(b.command, "--pprof")
	}
	if c.release != "" {
		b.command = c.java(c.release, "1G", "kafka.Kafka", b.config()) // the heap of kafka-server-start.sh
	}
	if c.isKRaft() {
		_, err = output(ctx, c.java(c.release, "256M", "-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format",
			"-t", "klammBenchmark0000000w", "-c", b.config())...)
	}
	return err
}

func (b *broker) config() string { return filepath.Join(b.dir, "server.properties") }
func (b *broker) log() string    { return filepath.Join(b.dir, "server.log") }

func writeLines(path string, lines ...string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

func (c *cluster) startZooKeeper(ctx context.Context) error {
	if !c.zooKeeper {
		return nil
	}
	zk := &broker{dir: filepath.Join(c.dir, "zookeeper"), addr: fmt.Sprint(loopback, ":", c.port)}
	zk.command = c.java(kafka3.release, "512M", "org.apache.zookeeper.server.quorum.QuorumPeerMain", zk.config())
	err := writeLines(zk.config(), "tickTime=2000", "dataDir="+zk.dir, fmt.Sprint("clientPort=", c.port), "admin.enableServer=false")
	if err == nil {
		err = launch(ctx, zk)
	}
	c.store = zk.Process
	return err
}

// launch starts brokers, and waits until they accept connections.
func launch(ctx context.Context, brokers ...*broker) (err error) {
	for _, b := range brokers {
		if b.Process, err = startProcess(b.log(), b.command...); err != nil {
			return err
		}
	}
	for _, b := range brokers {
		err := await(ctx, 5*time.Millisecond, func() (bool, error) {
			if !b.Running() {
				return false, fmt.Errorf("%s has ended:\n%s", b.command[0], testproc.EndOf(b.log()))
			}
			conn, err := net.Dial("tcp", b.addr)
			return err == nil && conn.Close() == nil, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func startProcess(log string, command ...string) (*testproc.Process, error) {
	cmd := exec.Command(command[0], command[1:]...)
	// The terminal's interrupt reaches only the benchmark, and no server outlives that.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return testproc.Start(cmd, log)
}

// processes returns the servers that run.
func (c *cluster) processes() (all []*testproc.Process) {
	for _, b := range c.brokers {
		if b.Running() {
			all = append(all, b.Process)
		}
	}
	if c.store.Running() {
		all = append(all, c.store)
	}
	return all
}

// remove kills the servers and deletes their data.
func (c *cluster) remove() {
	for _, p := range c.processes() {
		p.Kill()
	}
	for _, b := range c.brokers {
		if b.client != nil {
			b.client.Close()
		}
	}
	if !c.opts.keepData {
		_ = os.RemoveAll(c.dir) // the end of the run tries again
	}
	c.brokers, c.store = nil, nil
}

// admin returns a client without limits by ACLs.
func (c *cluster) admin() *kgo.Client { return c.brokers[0].client }

// newName returns a name for a topic or a group. No other one begins with it.
func (c *cluster) newName() string {
	c.names++
	return fmt.Sprintf("%s%06d", appPrefix, c.names)
}
