package members

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// machine has the files of a broker.
type machine struct {
	w        *world
	id       cluster.BrokerID
	dir      string
	port     int  // of its member
	isMember bool // as the operator wants it

	file     []config.EtcdMember // etcd.cluster
	replaces bool                // etcd.member.replace
	hasRun   bool                // with its present log dir

	fillers      int // programs that keep the disk of etcd full
	logFullUntil time.Time
	hangsUntil   time.Time
	power        sync.Mutex // held while the broker is down
	process      *process   // the latest
}

func (m *machine) String() string { return fmt.Sprint(m.id) }

// host is an address for documentation, which only exists in the simulated network.
func (m *machine) host() string    { return fmt.Sprint("192.0.2.", m.id) }
func (m *machine) logDir() string  { return filepath.Join(m.dir, "log") }
func (m *machine) etcdDir() string { return filepath.Join(m.dir, "etcd") }

func (m *machine) entry() config.EtcdMember {
	return config.EtcdMember{ID: m.id, Addr: fmt.Sprintf("%s:%d", m.host(), m.port)}
}

func (m *machine) updateFile() { m.file = m.w.setting() }

func (m *machine) config() *config.Broker {
	var members []string
	for _, e := range m.file {
		members = append(members, e.String())
	}
	c, _, err := config.FromProperties(map[string]string{"broker.id": m.String(), "log.dirs": m.logDir(),
		"listeners": "PLAINTEXT://" + m.host() + ":9092", "etcd.data.dir": m.etcdDir(),
		"etcd.cluster": strings.Join(members, ","), "etcd.member.replace": fmt.Sprint(m.replaces)})
	m.w.must(err)
	return c
}

func (m *machine) start() {
	m.w.note("broker %v starts with %v", m, m.file)
	ctx, cancel := context.WithCancel(context.Background())
	m.process = &process{m: m, config: m.config(), cancel: cancel, ended: make(chan struct{})}
	go m.process.run(ctx)
}

func (m *machine) stop() {
	m.w.note("broker %v stops", m)
	m.process.end()
}

// kill keeps the files as they are now. The process then stops without a network, and its further writes are dropped.
func (m *machine) kill() {
	m.w.note("broker %v is killed", m)
	image := m.dir + ".image"
	m.w.must(errors.Join(os.MkdirAll(m.dir, 0o700), os.CopyFS(image, os.DirFS(m.dir))))
	m.process.disconnect()
	for _, other := range m.w.machines {
		other.process.learnOfCrash(m.id)
	}
	m.process.end()
	m.w.must(errors.Join(os.RemoveAll(m.dir), os.Rename(image, m.dir)))
}

// restart ends the broker by stop or kill, takes some steps, and starts it. It does not wait until it serves.
func (m *machine) restart(end func(), meanwhile ...func()) {
	m.power.Lock()
	defer m.power.Unlock()
	end()
	for _, step := range meanwhile {
		step()
	}
	m.start()
}

func (m *machine) stopOrKill() { oneOf([]func(){m.stop, m.kill})() }

// disk is the real disk with the free space of the machine.
type disk struct {
	vfs.OSDisks
	m *machine
}

func (d disk) Usage(string) (vfs.Usage, error) {
	if d.m.fillers > 0 {
		return vfs.Usage{Total: 1 << 36, Usable: 1 << 20}, nil
	}
	return vfs.Usage{Total: 1 << 36, Usable: 1 << 35}, nil
}

// logDir is the real log dir, which takes no file while it is full.
type logDir struct {
	vfs.FS
	m *machine
}

func (d logDir) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if time.Now().Before(d.m.logFullUntil) {
		return nil, syscall.ENOSPC
	}
	return d.FS.OpenFile(name, flag, perm)
}
