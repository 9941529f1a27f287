package members

import (
	"context"
	"sync"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
)

// Without help, the others would wait for at least half a second.
func TestACrashedLeaderIsReplacedBeforeTheElectionTimeout(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3}, func(w *world) {
		for range 10 {
			leader := w.leader()
			store := w.broker(int(leader.id)%3 + 1).process.host.Now().Store
			var restarted sync.WaitGroup
			restarted.Go(func() { leader.restart(leader.kill, func() { time.Sleep(2 * time.Second) }) })
			began := time.Now()
			time.Sleep(time.Millisecond)
			_, err := store.Children(context.Background(), "/")
			took := time.Since(began)
			w.note("a read took %v", took)
			if err != nil || took > 200*time.Millisecond {
				w.fail("a read took %v: %v", took, err)
			}
			restarted.Wait()
			w.check()
		}
	})
}

func TestAMemberThatHasJoinedWithoutARestartReportsThatItStepsAside(t *testing.T) {
	simulate(t, setup{brokers: 4, members: 3}, func(w *world) {
		m := w.broker(4)
		w.join(m, cluster.NoBroker)
		m.fillers++
		time.Sleep(3 * time.Second)
		if s := m.process.host.Status(); !s.SteppedAside || !s.Full {
			w.fail("the broker reports %+v", s)
		}
		m.fillers--
	})
}

func TestABrokerKeepsItsSessionWhileTheDiskOfItsMemberHangs(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3}, func(w *world) {
		m := w.broker(int(w.leader().id)%3 + 1)
		since := m.process.registered
		m.hangDisk(10 * time.Second)
		if p := m.process; p.registered != since || time.Since(p.wrote) > 2*time.Second {
			w.fail("the broker has lost its session, or does not write: %v", p.problem)
		}
	})
}

// The controller may not reach such a broker either.
func TestABrokerThatIsCutOffFromTheLeaderLosesItsSession(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3}, func(w *world) {
		leader := w.leader()
		m := w.broker(int(leader.id)%3 + 1)
		m.cutOff(10*time.Second, leader)
		if !m.process.registered.IsZero() {
			w.fail("the broker has a session")
		}
	})
}
