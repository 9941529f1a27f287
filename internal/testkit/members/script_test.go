package members

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"klamm/internal/coord/etcdmember"
	"klamm/internal/klammapi"
	"klamm/internal/stores"
	"klamm/internal/testkit/simtime"
)

// Without help, the others would wait for at least half a second.
func TestACrashedLeaderIsReplacedBeforeTheElectionTimeout(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3}, func(w *world) {
		for range 10 {
			leader := w.leader()
			var restarted sync.WaitGroup
			restarted.Go(func() { leader.restart(leader.kill, func() { time.Sleep(2 * time.Second) }) })
			time.Sleep(time.Millisecond)
			w.readsAtOnce(w.next(leader))
			restarted.Wait()
			w.check()
		}
	})
}

func TestAMemberThatHasJoinedWithoutARestartReportsThatItStepsAside(t *testing.T) {
	simulate(t, setup{brokers: 4, members: 3}, func(w *world) {
		m := w.broker(4)
		w.join(m, withoutMember)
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
		m := w.next(w.leader())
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
		m := w.next(leader)
		m.cutOff(10*time.Second, leader)
		if !m.process.registered.IsZero() {
			w.fail("the broker has a session")
		}
	})
}

func TestAnAddedMemberStaysListedWhileItCannotStart(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3, replaces: true}, func(w *world) {
		m := w.broker(3)
		w.remove(m)
		w.check()
		w.addEntry(m)
		m.fillDisk(10 * time.Second)
	})
}

// In a new cluster, etcd refuses the removal for five seconds.
func TestAMemberThatIsElectedDuringItsRemovalHandsOver(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3}, func(w *world) {
		leader := w.leader()
		m := w.next(leader)
		go func() {
			time.Sleep(time.Second)
			leader.transferLeadership(m)
		}()
		w.remove(m)
		time.Sleep(20 * time.Millisecond)
		w.readsAtOnce(leader)
	})
}

func TestAnElectionAtAnyStepDoesNotEndARemoval(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3}, func(w *world) {
		for step := range 30 {
			m := oneOf(w.machines)
			time.Sleep(5 * time.Second) // or the first steps would be refused attempts
			w.round(operation{name: "remove", run: func(w *world) { w.remove(m) }}, func() int { return step }, election)
			w.join(m, withoutMember)
		}
	})
}

func TestABrokerLearnsOfItsRemovalWithoutAQuorum(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3}, func(w *world) {
		w.removeStopped(w.broker(1))
		w.broker(2).cutOff(10*time.Second, w.machines...)
	})
}

// The new member refuses the messages for the former one at its address. The sender must not take that for its removal.
func TestAMemberThatHasMissedAReplacementKeepsRunning(t *testing.T) {
	simulate(t, setup{brokers: 5, members: 5, replaces: true}, func(w *world) {
		behind, replaced := w.broker(1), w.broker(2)
		behind.restart(behind.stop, func() {
			replaced.restart(replaced.kill, func() { w.must(os.RemoveAll(replaced.etcdDir())) })
			time.Sleep(30 * time.Second)
		})
		behind.cutOff(10*time.Second, w.machines[2:]...)
		w.check()
		if s := behind.process.host.Status(); s.Place != klammapi.StoreHere {
			w.fail("the broker reports %+v", s)
		}
	})
}

// Its old data only names members that cannot tell it of its removal any more.
func TestABrokerIsAddedAgainAfterAllItsFormerPeersHaveLeft(t *testing.T) {
	simulate(t, setup{brokers: 4, members: 3}, func(w *world) {
		m := w.broker(1)
		w.removeStopped(m)
		w.check()
		w.handOver(w.broker(2), w.broker(4))
		w.remove(w.broker(3))
		m.restart(m.stop, func() { w.addEntry(m) }, m.updateFile)
	})
}

func TestTheOnlyMemberStaysUntilItsOwnBrokerHasNotedTheSuccessor(t *testing.T) {
	simulate(t, setup{brokers: 2, members: 1}, func(w *world) {
		go w.broker(1).fillLogDir(20 * time.Second)
		w.handOver(w.broker(1), w.broker(2))
	})
}

// The leader sends a snapshot to the listed address, and the others run with their former files.
func TestAMemberThatIsFarBehindReturnsAtANewAddress(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3}, func(w *world) {
		m := w.broker(1)
		m.restart(m.stop, func() {
			time.Sleep(5 * time.Second)
			w.broker(2).writeMuch()
			w.broker(2).writeMuch()
			m.port++
			m.updateFile()
		})
	})
}

func TestAnAddedMemberStartsAlthoughItOnlyReachesOneThatIsBehind(t *testing.T) {
	simulate(t, setup{brokers: 4, members: 3}, func(w *world) {
		time.Sleep(10 * time.Second) // etcd adds no member to a cluster that has just formed
		m, leader := w.broker(4), w.leader()
		behind := slices.DeleteFunc(w.members(), func(o *machine) bool { return o == leader })[0]
		others := slices.DeleteFunc(w.members(), func(o *machine) bool { return o == behind })
		var cuts sync.WaitGroup
		cuts.Go(func() { behind.cutOff(8*time.Second, others...) })
		w.must(w.ask(func(ctx context.Context, ms *etcdmember.Membership) error {
			ms.SetEndpoints([]string{"http://" + leader.entry().Addr})
			return ms.Add(ctx, stores.MemberOf(m.entry()))
		}))
		m.isMember = true
		cuts.Go(func() { m.cutOff(8*time.Second, others...) })
		m.restart(m.stop, m.updateFile)
		cuts.Wait()
	})
}

// Its file still names its former member, whose data it sets aside before it adds the new one.
func TestARemovedMemberThatStopsWhileItJoinsAgainIsAClient(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 3}, func(w *world) {
		m := w.broker(3)
		w.remove(m)
		time.Sleep(500 * time.Millisecond) // too short for the broker to note the new list
		// While its port is taken, the broker gets no further than to set the data aside.
		port, err := w.net.Listen(m.entry().Addr)
		w.must(err)
		roster := m.process.host.Now().Roster
		simtime.Enter(m.String(), m.process)
		w.must(roster.Join(m.id, klammapi.Succession{Leaving: withoutMember, Address: m.entry().Addr}))
		simtime.Enter("operator", terminal{w: w})
		time.Sleep(50 * time.Millisecond)
		_, err = os.Stat(filepath.Join(m.etcdDir(), "left"))
		w.must(err)
		m.restart(m.stop, func() { w.must(port.Close()) })
	})
}

// A successor first removes a member that does not respond, but not one without which there is no quorum.
func TestASuccessorJoinsAlthoughTheOnlyMemberRespondsLate(t *testing.T) {
	for delay := time.Millisecond; delay < 8*time.Millisecond; delay += 500 * time.Microsecond {
		simulate(t, setup{brokers: 2, members: 1}, func(w *world) {
			var cut sync.WaitGroup
			cut.Go(func() {
				time.Sleep(delay)
				w.broker(1).cutOff(1200*time.Millisecond, w.broker(2))
			})
			w.isStrict = true
			w.handOver(w.broker(1), w.broker(2))
			cut.Wait()
		})
	}
}

// The file of broker 3 names broker 1 all the time, and its note names broker 2.
func TestABrokerFindsMembersThatHaveChangedBackWhileItWasAway(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 1}, func(w *world) {
		first, second, m := w.broker(1), w.broker(2), w.broker(3)
		w.handOver(first, second)
		time.Sleep(5 * time.Second) // until all have noted the removal
		m.restart(m.stop, func() { w.handOver(second, first) })
		w.check()

		w.handOver(first, second)
		time.Sleep(5 * time.Second) // until all have noted the removal
		var cut sync.WaitGroup
		cut.Go(func() { m.cutOff(time.Minute, first, second) })
		time.Sleep(2 * sessionTimeout)
		w.handOver(second, first)
		cut.Wait()
	})
}

// Broker 1 founds another etcd at the address in the file of broker 3, with the same cluster id as the first one.
func TestABrokerIgnoresAnotherEtcdAtTheAddressInItsFile(t *testing.T) {
	simulate(t, setup{brokers: 3, members: 1}, func(w *world) {
		first, second, m := w.broker(1), w.broker(2), w.broker(3)
		w.handOver(first, second)
		time.Sleep(5 * time.Second) // until all have noted the removal
		acknowledged := w.acknowledged
		second.restart(second.stop, func() {
			m.stop()
			first.restart(first.stop, func() { w.must(os.RemoveAll(first.dir)); first.hasRun = false })
			m.start()
			time.Sleep(time.Minute)
			if first.process.host == nil || m.process.host != nil {
				w.fail("broker 1 has %v, and broker 3 has %v", first.process.problem, m.process.problem)
			}
			first.stop()
			w.must(os.RemoveAll(first.dir))
		})
		w.acknowledged = acknowledged // without the writes to the other etcd
		first.updateFile()
		first.start()
	})
}
