package members

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/etcdstore"
)

// A fault strikes a machine, and returns when it is over.
type fault struct {
	name       string
	isElection bool // it strikes the leader, and commands must not notice it
	run        func(*machine)
}

var election = fault{"election", true, func(m *machine) { m.cutOff(1200*time.Millisecond, m.w.machines...) }}

var faults = []fault{
	election,
	{"transfer", true, func(m *machine) { m.transferLeadership(oneOf(m.w.members())) }},
	{"restart", false, func(m *machine) { m.restart(m.stop, pause(10*time.Second)) }},
	{"kill", false, func(m *machine) { m.restart(m.kill, pause(10*time.Second)) }},
	{"cut", false, func(m *machine) { m.cutOff(aWhile(15*time.Second), m.w.machines...) }},
	{"link", false, func(m *machine) { m.cutOff(aWhile(15*time.Second), oneOf(m.w.machines)) }},
	{"full", false, func(m *machine) { m.fillDisk(aWhile(15 * time.Second)) }},
	{"full-log-dir", false, func(m *machine) { m.fillLogDir(aWhile(30 * time.Second)) }},
	{"burst", false, (*machine).writeMuch},
	{"hang", false, func(m *machine) { m.hangDisk(aWhile(10 * time.Second)) }},
}

func (m *machine) cutOff(d time.Duration, from ...*machine) {
	m.w.note("broker %v is cut off from %v for %v", m, from, d)
	for _, other := range from {
		if other != m {
			defer m.w.net.Cut(m.host(), other.host())()
			defer m.w.net.Cut(other.host(), m.host())()
		}
	}
	time.Sleep(d)
}

func (m *machine) fillDisk(d time.Duration) {
	m.w.note("the disk of broker %v is full for %v", m, d)
	m.fillers++
	time.Sleep(d)
	m.fillers--
	time.Sleep(3 * time.Second) // its member may be about to step aside
	m.w.restartThoseAside()
}

func (m *machine) fillLogDir(d time.Duration) {
	m.w.note("the log dir of broker %v is full for %v", m, d)
	m.logFullUntil = time.Now().Add(d)
	time.Sleep(d)
}

func (m *machine) hangDisk(d time.Duration) {
	m.w.note("the disk of broker %v hangs for %v", m, d)
	m.hangsUntil = time.Now().Add(d)
	time.Sleep(d)
}

// transferLeadership does nothing unless the machine has the leader.
func (m *machine) transferLeadership(to *machine) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	client, err := etcdstore.NewRemote(etcdstore.ClientConfig{Endpoints: []string{"http://" + m.entry().Addr}, Log: quiet})
	m.w.must(err)
	defer client.Close()
	list, err := client.MemberList(ctx)
	if err != nil {
		return
	}
	for _, member := range list.Members {
		if member.Name == to.String() {
			_, err = client.MoveLeader(ctx, member.ID)
			m.w.note("broker %v transfers the leadership to %v: %v", m, to, err)
		}
	}
}

func (w *world) leader() (leader *machine) {
	w.await("etcd has a leader", func() error {
		listed, err := w.list()
		for _, i := range listed {
			if id, err := strconv.Atoi(i.Name); err == nil && i.Leader {
				leader = w.broker(id)
				return nil
			}
		}
		return fmt.Errorf("etcd lists %v, %v", describe(listed), err)
	})
	return leader
}

// writeMuch makes etcd shorten its log, so that members that are new or behind need a snapshot.
func (m *machine) writeMuch() {
	host := m.process.host
	if host == nil {
		return
	}
	m.w.note("broker %v writes much", m)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() {
			for range 25 {
				_, _ = host.Now().Store.Multi(ctx, coord.Set(coord.BrokerIDsPath, nil, coord.AnyVersion))
			}
		})
	}
	all.Wait()
}
