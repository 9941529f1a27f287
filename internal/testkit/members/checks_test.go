package members

import (
	"context"
	"fmt"
	"slices"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/stores"
)

// check waits until each broker has found the cluster, and etcd has the members that the operator wants. Then each
// broker must read all acknowledged writes.
func (w *world) check() {
	w.awaitWrites()
	w.awaitMembers()
	for _, m := range w.machines {
		want := w.acknowledged
		var names []string
		w.await(fmt.Sprintf("broker %v reads", m), func() (err error) {
			names, err = m.process.host.Now().Store.Children(context.Background(), "/")
			return err
		})
		for _, name := range want {
			if _, found := slices.BinarySearch(names, name); !found {
				w.fail("an acknowledged write is lost: broker %v does not find %s", m, name)
			}
		}
	}
}

func (w *world) awaitWrites() {
	since := time.Now()
	for _, m := range w.machines {
		w.await(fmt.Sprintf("broker %v has a session and writes", m), func() error {
			if p := m.process; p.registered.IsZero() || p.wrote.Before(since) {
				return fmt.Errorf("its last error: %v", p.problem)
			}
			return nil
		})
	}
}

func (w *world) awaitMembers() {
	w.await("all members vote", func() error {
		w.restartThoseAside()
		listed, err := w.list()
		if err == nil && !slices.EqualFunc(w.members(), listed, (*machine).votesAs) {
			err = fmt.Errorf("etcd lists %v, want %v", describe(listed), w.setting())
		}
		return err
	})
}

func (m *machine) votesAs(i etcdmember.MemberInfo) bool {
	return i.Name == m.String() && i.Addr == m.entry().Addr && !i.Learner && !i.Full && i.Err == nil
}

func describe(listed []etcdmember.MemberInfo) (out []string) {
	for _, i := range listed {
		m := stores.DescribeMember(i)
		out = append(out, fmt.Sprintf("%s@%s (%s, %s)", m.Broker, m.Address, m.Role, m.State))
	}
	return out
}

// readsAtOnce fails if a broker has to wait for the timeout of an election.
func (w *world) readsAtOnce(m *machine) {
	began := time.Now()
	_, err := m.process.host.Now().Store.Children(context.Background(), "/")
	took := time.Since(began)
	w.note("a read took %v", took)
	if err != nil || took > 200*time.Millisecond {
		w.fail("broker %v cannot read at once: %v", m, err)
	}
}

// checkNotes fails if a broker that has been running since the given time would not find the cluster after a kill.
func (w *world) checkNotes(since time.Time) {
	for _, m := range w.machines {
		if p := m.process; !p.isKilled && p.hasSessionSince(since) && !w.findsMember(p.config) {
			w.fail("broker %v would know no member at its next start", m)
		}
	}
}

func (w *world) findsMember(file *config.Broker) bool {
	c, err := stores.AtItsStore(file)
	w.must(err)
	return w.namesMember(c.Etcd.Cluster)
}

func (w *world) namesMember(setting []config.EtcdMember) bool {
	return slices.ContainsFunc(w.members(), func(m *machine) bool { return slices.Contains(setting, m.entry()) })
}
