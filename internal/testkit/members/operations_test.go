package members

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"klamm/internal/coord/etcdmember"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/stores"
	"klamm/internal/testkit/simtime"
)

// The operations follow the steps in docs/reference/etcd.md, and edit no file that these do not name.

// withoutMember is a broker that is decommissioned after its member was removed.
const withoutMember = 99

type operation struct {
	name             string
	members, clients int // that it needs at least
	run              func(*world)
}

var operations = []operation{
	{"add", 1, 1, func(w *world) { w.add(oneOf(w.clients())) }},
	{"join", 1, 1, func(w *world) { w.join(oneOf(w.clients()), withoutMember) }},
	{"remove", 2, 0, func(w *world) { w.remove(oneOf(w.members())) }},
	{"remove-stopped", 3, 0, func(w *world) { w.removeStopped(oneOf(w.members())) }},
	{"hand-over", 1, 1, func(w *world) { w.handOver(oneOf(w.members()), oneOf(w.clients())) }},
	{"replace", 3, 0, func(w *world) { w.replace(oneOf(w.members())) }},
	{"replace-by-commands", 3, 0, func(w *world) { w.replaceByCommands(oneOf(w.members())) }},
	{"readdress", 3, 0, func(w *world) { w.readdress(oneOf(w.members())) }},
	{"restart-all", 1, 0, (*world).restartAll},
}

func (w *world) addEntry(m *machine) {
	w.command(fmt.Sprint("members add ", m.entry()), "already", func(ctx context.Context, ms *etcdmember.Membership) error {
		return ms.Add(ctx, stores.MemberOf(m.entry()))
	})
	m.isMember = true
}

func (w *world) add(m *machine) {
	w.addEntry(m)
	if !slices.Contains(m.process.config.Etcd.Cluster, m.entry()) || !slices.Contains(m.file, m.entry()) || rand.N(2) == 0 {
		m.restart(m.stop, m.updateFile)
	}
}

// join lets a running broker start a member, as `klamm broker decommission` does.
func (w *world) join(m *machine, leaving cluster.BrokerID) {
	w.note("broker %v is asked to join", m)
	w.await(fmt.Sprintf("the new member of broker %v votes", m), func() error {
		p := m.process
		if p.host == nil {
			return fmt.Errorf("the broker does not serve: %v", p.problem)
		}
		roster := p.host.Now().Roster
		simtime.Enter(m.String(), p)
		w.must(roster.Join(m.id, klammapi.Succession{Leaving: int32(leaving), Address: m.entry().Addr}))
		simtime.Enter("operator", terminal{w: w, takesSteps: true})
		w.await("the attempt to join ends", func() error {
			if roster.Joining().Runs && p.host != nil {
				return errors.New("it copies the metadata")
			}
			return nil
		})
		failure := roster.Joining().Failure
		if failure != "" && w.isStrict {
			w.fail("broker %v cannot join a sound cluster: %s", m, failure)
		}
		listed, err := w.list()
		if !slices.ContainsFunc(listed, m.votesAs) {
			return fmt.Errorf("etcd lists %v, %v; the broker says %q", describe(listed), err, failure)
		}
		return nil
	})
	m.isMember = true
}

func (w *world) remove(m *machine) {
	defer w.checkNotes(time.Now())
	w.command(fmt.Sprint("members remove ", m), "there is no etcd member", func(ctx context.Context,
		ms *etcdmember.Membership) error {
		_, err := ms.Remove(ctx, m.String())
		return err
	})
	m.isMember = false
}

func (w *world) removeStopped(m *machine) { m.restart(m.stopOrKill, func() { w.remove(m) }) }

func (w *world) handOver(from, to *machine) {
	w.join(to, from.id)
	var listed []etcdmember.MemberInfo
	w.await("etcd lists its members", func() (err error) { listed, err = w.list(); return err })
	from.isMember = slices.ContainsFunc(listed, func(i etcdmember.MemberInfo) bool { return i.Name == from.String() })
	if from.isMember { // the successor removes one that does not answer
		w.remove(from)
	}
}

// replace puts a new machine in the place of a lost one.
func (w *world) replace(m *machine) {
	m.restart(m.kill, func() {
		w.must(os.RemoveAll(m.dir))
		m.hasRun, m.replaces = false, true
		m.port += rand.N(2)
	}, m.updateFile)
}

// replaceByCommands gives a broker a new member after the loss of its etcd.data.dir.
func (w *world) replaceByCommands(m *machine) {
	m.restart(m.kill, func() {
		w.must(os.RemoveAll(m.etcdDir()))
		w.remove(m)
		m.port += rand.N(2)
		w.addEntry(m)
	}, m.updateFile)
}

func (w *world) readdress(m *machine) {
	m.restart(m.stop, func() {
		m.port++
		for _, each := range w.machines {
			each.updateFile()
		}
	})
	for _, client := range w.clients() {
		if !w.findsMember(client.process.config) { // it has only known this one
			client.restart(client.stop)
		}
	}
}

func (w *world) restartAll() {
	var down, all sync.WaitGroup
	down.Add(len(w.machines))
	for _, m := range w.machines {
		all.Go(func() { m.restart(m.stopOrKill, down.Done, down.Wait, pause(3*time.Second)) })
	}
	all.Wait()
}

// restartThoseAside does what the doctor advises once a disk has space again.
func (w *world) restartThoseAside() {
	for _, m := range w.machines {
		if host := m.process.host; host != nil && m.fillers == 0 && host.Status().SteppedAside {
			m.restart(m.stop)
		}
	}
}

// guideAbsentBrokers updates the files of brokers that know no present member. A broker may only need that if it has
// been without a session since the given time, or if an edit of its file will replace its note.
func (w *world) guideAbsentBrokers(since time.Time) {
	for _, m := range w.machines {
		isEdited := !slices.Equal(m.file, m.process.config.Etcd.Cluster)
		findsMember := w.findsMember(m.config()) || !isEdited && w.namesMember(m.file)
		if (isEdited || !m.process.hasSessionSince(since)) && !findsMember {
			w.note("broker %v has missed the change of the members", m)
			m.restart(m.stop, m.updateFile)
		}
	}
}

func pause(limit time.Duration) func() { return func() { time.Sleep(aWhile(limit)) } }
