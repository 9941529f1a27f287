package driver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/panics"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// loseFirstAnswers makes each distinct write fail with an unknown outcome at the first attempt. Writes with even
// numbers are applied, those with odd numbers are not.
func loseFirstAnswers(seen map[string]bool, lost *int) func(memstore.Call) memstore.Fault {
	return func(call memstore.Call) memstore.Fault {
		if call.Method != "Multi" && call.Method != "Batch" && call.Method != "DeleteTree" {
			return memstore.Fault{}
		}
		key := fmt.Sprint(call.Method, call.Paths)
		for _, op := range call.Ops {
			key += fmt.Sprint(op.Kind, op.Path, op.Version)
		}
		if seen[key] {
			return memstore.Fault{}
		}
		seen[key] = true
		*lost++
		if *lost%2 == 0 {
			return memstore.Fault{LoseAnswer: true}
		}
		return memstore.Fault{Err: coord.ErrUnknownOutcome}
	}
}

// frozenStore is a store that holds back the next Batch once it is armed, until it is released, whatever happens to the
// caller's context. It simulates the write of a process that is suspended at the worst moment.
type frozenStore struct {
	coord.Store
	armed   chan struct{} // closed: hold the next Batch
	reached chan struct{} // closed when it is held
	release chan struct{} // closed: let it go
	result  chan error
}

func (s *frozenStore) Batch(ctx context.Context, guard *coord.Guard, ops []coord.Op) ([]coord.OpResult, error) {
	select {
	case <-s.armed:
	default:
		return s.Store.Batch(ctx, guard, ops)
	}
	select {
	case <-s.reached:
		return s.Store.Batch(ctx, guard, ops) // only the first one is held
	default:
	}
	close(s.reached)
	<-s.release
	results, err := s.Store.Batch(context.WithoutCancel(ctx), guard, ops)
	s.result <- err
	return results, err
}

// frozenSession hides the end of a session until it is thawed.
type frozenSession struct {
	coord.Session
	done chan struct{}
}

func (s *frozenSession) Done() <-chan struct{} { return s.done }

// A controller that was suspended until after its session ended writes nothing more, and its successor keeps
// /controller.
func TestAWriteOfAFormerControllerIsFenced(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		store := &frozenStore{armed: make(chan struct{}), reached: make(chan struct{}), release: make(chan struct{}), result: make(chan error, 1)}
		session := &frozenSession{done: make(chan struct{})}
		one := c.addBroker(1, brokerOptions{
			store:   func(s coord.Store) coord.Store { store.Store = s; return store },
			session: func(s coord.Session) coord.Session { session.Session = s; return session },
		}).run()
		defer one.stop()
		synctest.Wait()
		two := c.start(2)
		defer two.stop()
		synctest.Wait()

		close(store.armed)
		c.createTopic("t", on12)
		<-store.reached // broker 1 is about to create the partition's state, and freezes
		c.engine.ExpireSession(session.ID())
		synctest.Wait()
		if id, epoch := c.controllerNode(); id != 2 || epoch != 2 || !two.IsActive() {
			t.Fatalf("controller %d, epoch %d", id, epoch)
		}
		before, _ := c.state("t", 0)
		if before.ControllerEpoch != 2 || before.Leader != 2 {
			t.Errorf("the new controller decided %v", before)
		}
		two.fake.take()

		close(store.release) // the frozen write reaches the store
		if err := <-store.result; !errors.Is(err, coord.ErrFenced) {
			t.Errorf("the write of the former controller ended with %v", err)
		}
		synctest.Wait()
		if after, _ := c.state("t", 0); !after.Equal(before) {
			t.Errorf("the state changed from %v to %v", before, after)
		}
		if one.IsActive() {
			t.Error("the former controller is still active")
		}
		for _, r := range two.fake.take() {
			if u, ok := r.(*kmsg.LeaderAndISRRequest); ok && u.ControllerEpoch == 1 {
				t.Error("the former controller sent leaderships that it could not write")
			}
		}

		close(session.done) // now broker 1 learns of it
		synctest.Wait()
		if one.IsActive() || one.ActiveControllerID() != 2 || !two.cache.Image().HasBroker(1) {
			t.Errorf("broker 1: active %t, controller %d", one.IsActive(), one.ActiveControllerID())
		}
		if id, epoch := c.controllerNode(); id != 2 || epoch != 2 {
			t.Errorf("the former controller changed the election: controller %d, epoch %d", id, epoch)
		}
		one.expectTopic("t", 1)
	})
}

// hangBatches makes the store leave the broker's batches unanswered until the hook is replaced.
func (b *testBroker) hangBatches() {
	never := make(chan struct{})
	b.client.SetHook(func(call memstore.Call) memstore.Fault {
		if call.Method == "Batch" {
			return memstore.Fault{Wait: never}
		}
		return memstore.Fault{}
	})
}

func TestASessionThatEndsWithAWriteInFlightEndsTheTerm(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.start(1)
		defer one.stop()
		synctest.Wait()
		one.hangBatches()
		c.createTopic("t", []cluster.BrokerID{1})
		synctest.Wait()
		answers := 0
		one.Ask(controller.AllocateProducerIDs{}, func(r controller.Reply) {
			answers++
			if r.(controller.AllocateProducerIDsResult).Err != cluster.NotController {
				t.Errorf("answer %+v", r)
			}
		})
		c.engine.ExpireSession(one.session.Load().ID())
		synctest.Wait()
		if answers != 1 {
			t.Errorf("%d answers for the request that waited", answers)
		}
		one.client.SetHook(nil)
		advance(time.Minute)
		if _, epoch := c.controllerNode(); epoch < 2 || !one.IsActive() {
			t.Errorf("epoch %d, active %t", epoch, one.IsActive())
		}
		one.expectTopic("t", 1)
	})
}

// A change of a setting during the end of a session is not lost with the dropped events.
func TestASettingThatChangesAsTheSessionEndsHoldsForTheNextTerm(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.start(1)
		defer one.stop()
		synctest.Wait()
		c.createTopic("t", []cluster.BrokerID{1})
		synctest.Wait()
		one.hangBatches()
		c.createTopic("u", []cluster.BrokerID{1})
		synctest.Wait()
		one.SetTopicDeletion(false) // waits behind the event that hangs
		c.engine.ExpireSession(one.session.Load().ID())
		synctest.Wait()
		one.client.SetHook(nil)
		advance(time.Minute)
		c.deleteTopic("t")
		advance(time.Minute)
		if len(c.paths(coord.DeleteTopicPath("t"))) != 0 {
			t.Error("the marker is still there")
		}
		one.expectTopic("t", 1)
	})
}

// unknownEvent is an event that no core knows.
type unknownEvent struct{ controller.Event }

func init() { panics.Expect("unknownEvent") }

func TestABrokenCoreResignsAndStartsAgainAfterAPause(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.start(1)
		defer one.stop()
		synctest.Wait()
		c.createTopic("t", []cluster.BrokerID{1})
		synctest.Wait()
		answers := 0
		one.queue.putOwn(&item{event: unknownEvent{}})
		one.Ask(controller.AllocateProducerIDs{}, func(controller.Reply) { answers++ })
		synctest.Wait()
		if id, _ := c.controllerNode(); id != cluster.NoBroker || one.IsActive() || one.Metrics().CorePanics != 1 || answers != 1 {
			t.Errorf("controller %d, active %t, panics %d, %d answers", id, one.IsActive(), one.Metrics().CorePanics, answers)
		}
		if n := len(one.Status().Brokers); n != 0 {
			t.Errorf("%d senders are left", n)
		}
		c.createTopic("u", []cluster.BrokerID{1}) // while there is no core
		advance(900 * time.Millisecond)
		if one.IsActive() {
			t.Error("elected again before the pause was over")
		}
		advance(200 * time.Millisecond)
		if id, epoch := c.controllerNode(); id != 1 || epoch != 2 || !one.IsActive() {
			t.Errorf("controller %d, epoch %d, active %t", id, epoch, one.IsActive())
		}
		one.expectTopic("t", 1)
		one.expectTopic("u", 1)

		one.queue.putOwn(&item{event: unknownEvent{}}) // the next pause is twice as long
		advance(1900 * time.Millisecond)
		if one.IsActive() {
			t.Error("elected again before the longer pause was over")
		}
		advance(200 * time.Millisecond)
		if !one.IsActive() {
			t.Error("not elected again")
		}
	})
}

func TestAnotherBrokerTakesOverFromABrokenCore(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one, two := c.startTwo()
		// The store is unreachable when the core fails: /controller is removed as soon as possible.
		one.client.Disconnect()
		one.queue.putOwn(&item{event: unknownEvent{}})
		synctest.Wait()
		if two.IsActive() {
			t.Fatal("two controllers")
		}
		advance(1500 * time.Millisecond)
		one.client.Reconnect()
		advance(10 * time.Second)
		if id, epoch := c.controllerNode(); id != 2 || epoch != 2 || !two.IsActive() || one.IsActive() || one.ActiveControllerID() != 2 {
			t.Errorf("controller %d, epoch %d; broker 1 knows %d", id, epoch, one.ActiveControllerID())
		}
	})
}

// The controller resigned because of such a broker, and so did each of its successors.
func TestABrokerTooFarBehindCostsItselfOnly(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.addBroker(1, brokerOptions{config: func(o *Options) { o.Limits.BrokerQueue = 20 }}).run()
		defer one.stop()
		synctest.Wait()
		two := c.start(2)
		defer two.stop()
		synctest.Wait()
		two.fake.setHold(true) // broker 2 is frozen, its session is not
		for i := range 25 {
			c.createTopic(fmt.Sprintf("t%d", i), on12)
			synctest.Wait()
		}
		advance(30 * time.Second)
		if one.Metrics().QueueOverflows == 0 {
			t.Fatal("no overflow")
		}
		one.expectTopic("t24", 1)
		two.fake.setHold(false)
		advance(60 * time.Second)
		if id, epoch := c.controllerNode(); id != 1 || epoch != 1 {
			t.Errorf("controller %d, epoch %d: the controller has resigned", id, epoch)
		}
		for i := range 25 {
			one.expectTopic(fmt.Sprintf("t%d", i), 1)
			two.expectTopic(fmt.Sprintf("t%d", i), 1)
		}
	})
}

// TestADriverMayBeStoppedBeforeAnyStoreCall stops the controller before its k-th call to the store, for every k of a
// run with an election, a creation and a deletion. All goroutines must end, and the next controller must finish the
// work.
func TestADriverMayBeStoppedBeforeAnyStoreCall(t *testing.T) {
	total, cut := 0, 0
	for k := 0; k == 0 || k <= total; k++ {
		bubble(t, func(t *testing.T, c *testCluster) {
			one := c.addBroker(1, brokerOptions{})
			calls := 0
			one.client.SetHook(func(memstore.Call) memstore.Fault {
				calls++
				if calls == k {
					return memstore.Fault{Wait: make(chan struct{})} // until the call's context ends
				}
				return memstore.Fault{}
			})
			one.run()
			synctest.Wait()
			c.createTopic("kept", on12)
			c.createTopic("gone", on12, on21)
			synctest.Wait()
			c.deleteTopic("gone")
			synctest.Wait()
			switch {
			case k == 0:
				total = calls
			case calls < k:
				one.stop()
				return // events that came together took this life fewer calls
			default:
				cut++
			}
			answers := 0
			one.Ask(controller.AllocateProducerIDs{}, func(controller.Reply) { answers++ })
			synctest.Wait()
			one.stop()
			if answers != 1 {
				t.Errorf("stopped before call %d of %d: %d answers", k, total, answers)
			}
			if id, err := coord.ActiveController(t.Context(), c.admin); err != nil || id != cluster.NoBroker {
				t.Errorf("stopped before call %d: controller is %d, %v", k, id, err)
			}
			two := c.start(2)
			synctest.Wait()
			again := c.addBroker(1, brokerOptions{}).run()
			advance(time.Minute)
			two.expectTopic("kept", 1)
			two.expectGone("gone")
			again.expectTopic("kept", 1)
			again.stop()
			two.stop()
		})
		if t.Failed() {
			t.Fatalf("failed at call %d of %d", k, total)
		}
	}
	if cut < 20 {
		t.Errorf("only %d calls were cut", cut)
	}
}

// askedStore counts the reads.
type askedStore struct {
	coord.Store
	asked *atomic.Int64
}

func (s askedStore) Get(ctx context.Context, path string) (coord.Node, error) {
	s.asked.Add(1)
	return s.Store.Get(ctx, path)
}

func TestOnlyABrokerThatMayBeTheControllerReadsTheNodeWhenItStops(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		start := func(id cluster.BrokerID) (*testBroker, *atomic.Int64) {
			asked := &atomic.Int64{}
			b := c.addBroker(id, brokerOptions{store: func(s coord.Store) coord.Store { return askedStore{s, asked} }}).run()
			synctest.Wait()
			return b, asked
		}
		one, _ := start(1)
		two, asked := start(2)
		before := asked.Load()
		two.stopDriver()
		if n := asked.Load() - before; n != 0 {
			t.Errorf("a broker beside the controller read %d nodes when it stopped", n)
		}
		one.stopDriver() // the session lives on
		if id, _ := c.controllerNode(); id != cluster.NoBroker {
			t.Errorf("broker %d stopped and is the controller", id)
		}
		two.die()
		one.die()
	})
}

// An operator, or a tool, has removed the permission to write the nodes of one topic.
func TestATopicWhoseNodesCannotBeDeletedDelaysNoOther(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.start(1)
		defer one.stop()
		c.createTopic("bad", []cluster.BrokerID{1})
		c.createTopic("good", []cluster.BrokerID{1})
		synctest.Wait()
		one.client.DenyWrites(coord.PartitionPath(cluster.TopicPartition{Topic: "bad"}))
		c.deleteTopic("bad")
		c.deleteTopic("good")
		advance(time.Second)
		if _, err := c.admin.Get(t.Context(), coord.TopicPath("good")); !errors.Is(err, coord.ErrNoNode) {
			t.Errorf("the other topic of the same deletion is still there: %v", err)
		}
		c.createTopic("next", []cluster.BrokerID{1})
		synctest.Wait()
		if state, ok := c.state("next", 0); !ok || state.Leader != 1 {
			t.Errorf("a topic created meanwhile has the state %+v", state)
		}
		why, err := one.Deletions(t.Context())
		if err != nil || len(why) != 1 || why[0].Name != "bad" || !strings.Contains(why[0].LastError, "permission") {
			t.Errorf("the deletion is explained by %+v, %v", why, err)
		}
		if p := one.Problems(); len(p) != 1 || p[0].Topic != "bad" || !strings.Contains(p[0].Reason, "permission") {
			t.Errorf("problems: %+v", p)
		}

		one.client.DenyWrites()
		advance(time.Minute) // the longest pause between two tries
		if _, err := c.admin.Get(t.Context(), coord.TopicPath("bad")); !errors.Is(err, coord.ErrNoNode) {
			t.Errorf("the topic is still there after its nodes may be deleted again: %v", err)
		}
		if p := one.Problems(); len(p) != 0 {
			t.Errorf("problems afterwards: %+v", p)
		}
	})
}

// Each refusal concerns one node. The controller's event thread must not repeat any of these operations.
func TestWritesThatAreRefusedDoNotStopTheController(t *testing.T) {
	for _, path := range []string{coord.FeaturePath, coord.ReassignPartitionsPath, coord.ProducerIDBlockPath, coord.ConfigEntityPath(coord.TopicConfigs, "bad"),
		coord.TopicPath("bad"), coord.DeleteTopicPath("bad"), coord.PartitionStatePath(cluster.TopicPartition{Topic: "bad"}), coord.LeftoversPath} {
		t.Run(strings.ReplaceAll(path, "/", "_"), func(t *testing.T) {
			bubble(t, func(t *testing.T, c *testCluster) {
				one := c.addBroker(1, brokerOptions{})
				one.client.DenyWrites(path)
				one.run()
				defer one.stop()
				c.createTopic("bad", []cluster.BrokerID{1})
				synctest.Wait()
				c.deleteTopic("bad")
				advance(time.Second)
				c.createTopic("next", []cluster.BrokerID{1})
				synctest.Wait()
				if state, ok := c.state("next", 0); !ok || state.Leader != 1 {
					t.Errorf("a topic created meanwhile has the state %+v", state)
				}
			})
		})
	}
}

// If a whole read is refused, the event ends and is retried until the read is allowed.
func TestAListThatMayNotBeReadIsReadLater(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.start(1)
		defer one.stop()
		synctest.Wait()
		var refuse atomic.Bool
		refuse.Store(true)
		one.client.SetHook(func(call memstore.Call) memstore.Fault {
			if refuse.Load() && call.Method == "Children" && call.Paths[0] == coord.TopicsPath {
				return memstore.Fault{Err: coord.ErrNoPermission}
			}
			return memstore.Fault{}
		})
		c.createTopic("t", []cluster.BrokerID{1})
		advance(time.Second)
		if p := one.Problems(); len(p) != 1 || !one.IsActive() {
			t.Errorf("problems: %+v, active: %v", p, one.IsActive())
		}
		refuse.Store(false)
		advance(time.Minute)
		if state, ok := c.state("t", 0); !ok || state.Leader != 1 {
			t.Errorf("the topic has the state %+v", state)
		}
		if p := one.Problems(); len(p) != 0 {
			t.Errorf("problems afterwards: %+v", p)
		}
	})
}

func TestAControllerWithoutReadPermissionResigns(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.addBroker(1, brokerOptions{})
		one.client.SetHook(func(call memstore.Call) memstore.Fault {
			if call.Method == "Children" && call.Paths[0] == coord.TopicsPath {
				return memstore.Fault{Err: coord.ErrNoPermission}
			}
			return memstore.Fault{}
		})
		one.run()
		defer one.stop()
		synctest.Wait()
		two := c.start(2)
		defer two.stop()
		advance(time.Minute)
		if id, _ := c.controllerNode(); id != 2 || !two.IsActive() {
			t.Errorf("the controller is broker %d", id)
		}
	})
}

// A broker with a wrong port in advertised.listeners is registered, and the controller cannot reach it.
func TestABrokerThatCannotBeReachedDoesNotBlockTheDeletionsOfOthers(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.start(1)
		defer one.stop()
		synctest.Wait()
		c.addBroker(4, brokerOptions{noFace: true})
		for _, name := range []string{"first", "second"} {
			c.createTopic(name, []cluster.BrokerID{1})
			synctest.Wait()
			c.deleteTopic(name)
			advance(map[string]time.Duration{"first": 6 * time.Second, "second": 100 * time.Millisecond}[name])
			one.expectGone(name)
		}
		if p := one.Problems(); len(p) != 1 || !strings.Contains(p[0].Reason, "broker 4 is registered, but the controller cannot reach it") {
			t.Errorf("problems: %+v", p)
		}
		told := false
		one.AfterAnswers(func() { told = true })
		if !told {
			t.Error("a creation waits for the broker that cannot be reached")
		}
	})
}
