package mover

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testsize"
)

// simulate runs a test in simulated time, so the sleeps in this file take no real time and always end alike.
func simulate(t *testing.T, name string, run func(*world)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { run(newWorld(t)) })
	})
}

// begin asks broker 3 for a move. The brokers write eagerly for the time that a move takes without faults.
func (w *world) begin() {
	w.t.Helper()
	w.eager.Store(true)
	w.work.Go(func() {
		time.Sleep(time.Second)
		w.eager.Store(false)
	})
	w.must(w.ask(3, false))
}

// at makes something happen once, right after a record has got a state.
func (w *world) at(s move.State, do func()) {
	do = sync.OnceFunc(do)
	w.locked(func() {
		w.onRecord = func(_ string, r move.Record) {
			if r.State == s {
				do()
			}
		}
	})
}

// inPhase makes something happen once, right after a broker has reported a phase.
func (w *world) inPhase(id cluster.BrokerID, p move.Phase, do func()) {
	do = sync.OnceFunc(do)
	w.locked(func() {
		w.onReport = func(of cluster.BrokerID, r move.Report) {
			if of == id && r.Phase == p {
				do()
			}
		}
	})
}

// heal ends all faults, checks the state, and checks that another move succeeds.
func (w *world) heal() {
	w.t.Helper()
	w.locked(func() { w.onRecord, w.onReport, w.onWrite = nil, nil, nil })
	for engine := range w.engines {
		w.switchOff(engine, false)
		for id := range cluster.BrokerID(simBrokers) {
			w.cut(id+1, engine, false)
		}
	}
	for id := range cluster.BrokerID(simBrokers) {
		p, dead := w.process(id+1), false
		if w.locked(func() { dead = p.dead }); dead {
			w.start(id + 1)
		}
	}
	w.awaitEnd(1, 2, 3)
	time.Sleep(2 * simSession) // the sessions of the faults end
	before := w.awaitEnd(1, 2, 3)
	w.check()
	w.begin()
	if after := w.awaitEnd(1, 2, 3); after.Generation != before.Generation+1 {
		w.t.Fatalf("the next move has failed: %+v", after.Last)
	}
	w.check()
}

// A crash is a row of the table in docs/internals/moves.md. Broker 1 is the mover.
type crash struct {
	name    string
	arrange func(*world)
	// running are the brokers that see the end of the move while the fault lasts; none if it waits for the fault's end.
	running []cluster.BrokerID
	moved   bool
	reason  string // a part of it, if the move is taken back
}

var (
	all        = []cluster.BrokerID{1, 2, 3}
	allButOne  = []cluster.BrokerID{2, 3}
	allButTwo  = []cluster.BrokerID{1, 3}
	longFreeze = time.Minute
)

var crashes = []crash{
	{"nobody", func(*world) {}, all, true, ""},
	{"the mover, before the copy", func(w *world) { w.at(move.Preparing, func() { w.kill(1) }) }, allButOne, true, ""},
	{"the mover, during the copy", func(w *world) { w.at(move.Filling, func() { w.kill(1) }) }, allButOne, true, ""},
	{"the mover, after the freeze", func(w *world) { w.at(move.Leaving, func() { w.kill(1) }) }, allButOne, false, "not decided"},
	{"the mover, after the seal", func(w *world) { w.at(move.Filled, func() { w.kill(1) }) }, allButOne, false, "not decided"},
	{"the mover is frozen after the seal", func(w *world) { w.at(move.Filled, func() { w.freeze(1, longFreeze) }) }, allButOne, false, "not decided"},
	{"the mover, after the decision", func(w *world) { w.at(move.Gone, func() { w.kill(1) }) }, allButOne, true, ""},
	{"another broker, before the freeze", func(w *world) { w.inPhase(2, move.Opened, func() { w.kill(2) }) }, allButTwo, true, ""},
	{"another broker, before it holds its calls", func(w *world) { w.at(move.Leaving, func() { w.kill(2) }) }, allButTwo, false, "broker 2 has stopped"},
	{"another broker, when it holds its calls", func(w *world) { w.inPhase(2, move.Holding, func() { w.kill(2) }) }, allButTwo, true, ""},
	{"a broker is frozen over the whole move", func(w *world) { w.freeze(2, longFreeze) }, allButTwo, true, ""},
	{"a broker is down all the time", func(w *world) { w.kill(2); time.Sleep(2 * simSession) }, allButTwo, true, ""},
	{"the source, before the freeze", func(w *world) { w.at(move.Preparing, func() { w.outage("zookeeper", 3*time.Second) }) }, all, true, ""},
	{"the source, before the decision", func(w *world) { w.at(move.Leaving, func() { w.outage("zookeeper", longFreeze) }) }, nil, false, ""},
	{"the source, after the arrival", func(w *world) { w.at(move.Here, func() { w.switchOff("zookeeper", true) }) }, all, true, ""},
	{"the target, from the start", func(w *world) { w.switchOff("etcd", true) }, all, false, "cannot open"},
	{"the target, during the copy", func(w *world) { w.at(move.Filling, func() { w.switchOff("etcd", true) }) }, all, false, "cannot copy"},
	{"the target, during the freeze", func(w *world) { w.at(move.Leaving, func() { w.switchOff("etcd", true) }) }, all, false, "cannot copy"},
	{"the target, after the decision", func(w *world) { w.at(move.Gone, func() { w.outage("etcd", longFreeze) }) }, nil, true, ""},
	{"the broker that was asked", func(w *world) { w.at(move.Preparing, func() { w.kill(3) }) }, []cluster.BrokerID{1, 2}, true, ""},
	{"the link of a broker to the target", func(w *world) { w.cut(2, "etcd", true) }, all, false, "broker 2 cannot take part"},
	{"the link of a broker to the source", func(w *world) { w.inPhase(2, move.Holding, func() { w.cut(2, "zookeeper", true) }) }, all, true, ""},
	{"the operator aborts", func(w *world) {
		w.at(move.Filled, func() { w.must(w.process(2).agent.Load().Abort(w.t.Context(), "User:ann")) })
	}, all, false, "User:ann has aborted it"},
}

// outage switches a store off for a time.
func (w *world) outage(engine string, d time.Duration) {
	w.switchOff(engine, true)
	w.work.Go(func() {
		time.Sleep(d)
		w.switchOff(engine, false)
	})
}

func TestEachRowOfTheTableOfCrashes(t *testing.T) {
	for _, c := range crashes {
		simulate(t, c.name, func(w *world) {
			c.arrange(w)
			if err := w.ask(3, false); err != nil && c.running[len(c.running)-1] == 3 {
				w.t.Fatal(err)
			}
			w.eager.Store(true)
			time.Sleep(time.Second)
			w.eager.Store(false)
			r := w.awaitEnd(c.running...)
			if r.Last.Moved != c.moved || !strings.Contains(r.Last.Reason, c.reason) {
				w.t.Errorf("the move has ended with %+v", r.Last)
			}
			w.locked(func() {
				for _, id := range c.running {
					if w.returned[id] > 0 {
						w.t.Errorf("broker %d has lost its registration", id)
					}
				}
			})
			w.heal()
		})
	}
}

func TestBrokersStartOnTheTargetWhileTheSourceIsOff(t *testing.T) {
	for name, when := range map[string]func(*world, func()){
		"they have switched":            func(w *world, do func()) { w.begin(); w.awaitEnd(all...); time.Sleep(time.Second); do() },
		"they have not seen the result": func(w *world, do func()) { w.at(move.Here, do); w.begin(); time.Sleep(time.Second) },
	} {
		simulate(t, name, func(w *world) {
			when(w, func() {
				for _, id := range all {
					w.kill(id)
				}
				w.switchOff("zookeeper", true)
			})
			for _, id := range all {
				w.start(id)
			}
			if r := w.awaitEnd(all...); r.Generation != 1 {
				w.t.Errorf("the record is %+v", r)
			}
			w.heal()
		})
	}
}

func TestABrokerThatIsFrozenOverTwoMovesCannotWriteWithItsOldVersions(t *testing.T) {
	simulate(t, "", func(w *world) {
		w.freeze(2, longFreeze)
		for want := range 2 {
			w.begin()
			if r := w.awaitEnd(allButTwo...); r.Generation != want+1 {
				w.t.Fatalf("the move has ended with %+v", r.Last)
			}
		}
		w.heal()
		if n := w.process(2).agent.Load().Store().Switches(); n != 2 {
			w.t.Errorf("its relay has switched %d times: want once after its sleep, and once for the last move", n)
		}
	})
}

func TestABrokerWithAnOlderNoteAsksTheStoreInItsConfiguration(t *testing.T) {
	simulate(t, "", func(w *world) {
		w.begin()
		w.awaitEnd(all...)
		time.Sleep(time.Second)
		var older move.Note
		w.locked(func() { older = w.notes[2] })
		w.begin()
		w.awaitEnd(all...)
		w.kill(2)
		w.switchOff("etcd", true)
		w.locked(func() { w.notes[2] = older })
		w.start(2)
		w.awaitEnd(all...)
		w.check()
	})
}

func TestADryRunAndAnAbortLeaveTheTargetEmpty(t *testing.T) {
	simulate(t, "", func(w *world) {
		w.must(w.ask(3, true))
		if last := w.awaitEnd(all...).Last; last.Moved || last.Reason != "" || last.Nodes == 0 {
			w.t.Errorf("the dry run has ended with %+v", last)
		}
		if nodes := w.engines["etcd"].Dump(); len(nodes) > 0 {
			w.t.Errorf("the dry run has written %s", nodes[0].Path)
		}
		w.at(move.Filled, func() { w.must(w.process(2).agent.Load().Abort(w.t.Context(), "a test")) })
		w.begin()
		w.awaitEnd(all...)
		w.await("the target is empty", func() bool { return len(w.engines["etcd"].Dump()) == 0 })
		w.check()
	})
}

func TestAMoveIsRefusedWithItsReason(t *testing.T) {
	registration := func(klamm *coord.KlammRegistration) []byte {
		return coord.EncodeBroker(coord.BrokerNode{Endpoints: []cluster.Endpoint{{Listener: "PLAINTEXT", Host: "kafka7", Port: 9092}}, Klamm: klamm})
	}
	stranger := coord.Topic{Partitions: map[int32]cluster.ReplicaAssignment{0: {Replicas: []cluster.BrokerID{7}}}}
	for reason, c := range map[string]struct {
		engine, path string
		data         []byte
	}{
		"broker 7 (kafka7:9092) runs Kafka":       {"zookeeper", coord.BrokerPath(7), registration(nil)},
		"broker 7 (kafka7:9092) runs klamm 0.2.0": {"zookeeper", coord.BrokerPath(7), registration(&coord.KlammRegistration{Version: 3})},
		"broker 7 has last run klamm 0.2.0":       {"zookeeper", coord.KlammBrokerPath(7), coord.EncodeKlammBroker(coord.KlammBroker{Supports: 3})},
		"broker 7 has replicas":                   {"zookeeper", coord.TopicPath("old"), coord.EncodeTopic(stranger)},
		"migrating to KRaft":                      {"zookeeper", coord.MigrationPath, nil},
		"has other contents, such as /brokers":    {"etcd", coord.TopicPath("theirs"), nil},
		"belongs to the cluster another":          {"etcd", coord.EnginePath, move.Record{Cluster: "another", State: move.Gone, Move: &move.Move{ID: "m"}}.Encode()},
	} {
		simulate(t, reason, func(w *world) {
			w.must(coord.EnsurePath(w.t.Context(), w.engines[c.engine].Client(), c.path, c.data))
			before := len(w.engines["etcd"].Dump())
			got := fmt.Sprint(w.ask(3, false))
			if r := w.awaitEnd(all...); r.Last != nil {
				got = r.Last.Reason
			}
			if !strings.Contains(got, reason) {
				w.t.Errorf("the reason is %q", got)
			}
			if now := len(w.engines["etcd"].Dump()); now != before {
				w.t.Errorf("the target had %d nodes, and now has %d", before, now)
			}
		})
	}
}

func TestAKafkaBrokerThatRegistersDuringTheFreezeEndsTheMove(t *testing.T) {
	simulate(t, "", func(w *world) {
		s := w.engines["zookeeper"].Client()
		session, err := s.OpenSession(w.t.Context(), simSession)
		w.must(err)
		w.at(move.Leaving, func() {
			_, err := coord.RegisterBroker(w.t.Context(), s, session, 7, coord.BrokerNode{}, coord.RegisterOptions{})
			w.must(err)
		})
		w.begin()
		if last := w.awaitEnd(all...).Last; last.Moved || !strings.Contains(last.Reason, "runs Kafka") {
			w.t.Errorf("the move has ended with %+v", last)
		}
		w.check()
	})
}

func TestATargetWithoutRoomIsRefused(t *testing.T) {
	simulate(t, "", func(w *world) {
		w.locked(func() {
			w.onWrite = func(_ *process, engine string) (f memstore.Fault) {
				if engine == "etcd" {
					f.Err = coord.ErrFull
				}
				return f
			}
		})
		w.begin()
		if last := w.awaitEnd(all...).Last; !strings.Contains(last.Reason, "too little room") {
			w.t.Errorf("the move has ended with %+v", last)
		}
		w.heal()
	})
}

// writesOfAMove is above the number of writes that the agents make for a move.
const writesOfAMove = 36

// TestAFaultAtEachWriteOfAMove does not know whether the move succeeds. One store must count, with all that was
// acknowledged.
func TestAFaultAtEachWriteOfAMove(t *testing.T) {
	const lasts = 15 * time.Second
	faults := []struct {
		name string
		do   func(w *world, writer cluster.BrokerID, engine string) memstore.Fault
	}{
		{"its answer is lost", func(*world, cluster.BrokerID, string) memstore.Fault { return memstore.Fault{LoseAnswer: true} }},
		{"the writer is killed", func(w *world, id cluster.BrokerID, _ string) (f memstore.Fault) { w.kill(id); return f }},
		{"the writer is frozen", func(w *world, id cluster.BrokerID, _ string) (f memstore.Fault) { w.freeze(id, lasts); return f }},
		{"the writer is cut off", func(w *world, id cluster.BrokerID, at string) (f memstore.Fault) { w.cut(id, at, true); return f }},
		{"the store fails", func(w *world, _ cluster.BrokerID, at string) (f memstore.Fault) { w.switchOff(at, true); return f }},
		{"another broker restarts", func(w *world, id cluster.BrokerID, _ string) (f memstore.Fault) {
			w.kill(id%simBrokers + 1)
			w.start(id%simBrokers + 1)
			return f
		}},
		{"all are killed", func(w *world, _ cluster.BrokerID, _ string) (f memstore.Fault) {
			for _, id := range all {
				w.kill(id)
			}
			return f
		}},
	}
	every := testsize.Pick(11, 1)
	for i := 0; i < 2*len(faults)*writesOfAMove; i += every {
		fault, isBack, write := faults[i/writesOfAMove%len(faults)], i >= len(faults)*writesOfAMove, int32(i%writesOfAMove+1)
		simulate(t, fmt.Sprintf("%s at write %d, back %t", fault.name, write, isBack), func(w *world) {
			if isBack {
				w.begin()
				w.awaitEnd(all...)
			}
			var writes atomic.Int32
			w.must(w.ask(3, false))
			w.locked(func() {
				w.onWrite = func(p *process, engine string) (f memstore.Fault) {
					if writes.Add(1) == write {
						return fault.do(w, p.id, engine)
					}
					return f
				}
			})
			w.eager.Store(true)
			time.Sleep(time.Second)
			w.eager.Store(false)
			time.Sleep(lasts)
			w.heal()
		})
	}
}
