package driver

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// requests has one request of each type.
var requests = map[string]controller.Request{
	"AlterPartition":      controller.AlterPartition{Broker: 1},
	"FinishDeletion":      controller.FinishDeletion{Topic: "t", Without: 2},
	"AllocateProducerIDs": controller.AllocateProducerIDs{Broker: 1},
	"ControlledShutdown":  controller.ControlledShutdown{Broker: 2, BrokerEpoch: cluster.NoBrokerEpoch},
	"AlterPartitionReassignments": controller.AlterPartitionReassignments{
		Partitions: []controller.PartitionReassignment{{TopicPartition: cluster.TopicPartition{Topic: "t"}, Target: on1}}},
	"ListPartitionReassignments": controller.ListPartitionReassignments{All: true},
	"CountReplicas":              controller.CountReplicas{Broker: 1},
	"ElectLeaders":               controller.ElectLeaders{Partitions: []cluster.TopicPartition{{Topic: "t"}}},
	"UpdateFeatures":             controller.UpdateFeatures{Updates: []controller.FeatureUpdate{{Feature: "f", Level: 1, Type: controller.UpgradeFeature}}},
}

// reply makes a request and returns its reply.
func reply[R controller.Reply](b *testBroker, r controller.Request) R {
	b.c.t.Helper()
	var replies []controller.Reply
	b.Ask(r, func(r controller.Reply) { replies = append(replies, r) })
	synctest.Wait()
	if len(replies) != 1 {
		b.c.t.Fatalf("%T has %d replies", r, len(replies))
	}
	return replies[0].(R)
}

// askAll makes one request of each kind and returns how often each was answered so far.
func (b *testBroker) askAll() map[string]*int {
	answers := map[string]*int{}
	for name, r := range requests {
		n := new(int)
		answers[name] = n
		b.Ask(r, func(v controller.Reply) {
			if v == nil {
				b.c.t.Errorf("%s is answered with nothing", name)
			}
			*n++
		})
	}
	return answers
}

func wantEach(t *testing.T, when string, answers map[string]*int, want int) {
	t.Helper()
	for name, n := range answers {
		if *n != want {
			t.Errorf("%s: %s has %d answers, want %d", when, name, *n, want)
		}
	}
}

// hold keeps the owner busy until the returned function is called.
func (b *testBroker) hold() (release func()) {
	gate := make(chan struct{})
	b.queue.putOwn(&item{query: func() { <-gate }})
	synctest.Wait()
	return func() { close(gate); synctest.Wait() }
}

// W3, W19: a request gets exactly one answer, even if it is dropped.
func TestEveryKindOfRequestIsAnsweredWhateverDropsIt(t *testing.T) {
	for _, name := range requestTypes(t) {
		if requests[name] == nil {
			t.Errorf("request %s is not tried", name)
		}
	}
	small := func(o *Options) { o.Limits.EventQueue = 1 }
	for _, c := range []struct {
		name   string
		config func(*Options)
		// drop causes the loss of the requests that ask makes. It returns their answers and the number of answers to
		// each before release.
		drop func(b *testBroker, ask func() map[string]*int) map[string]*int
	}{
		{"the session expires while they wait", nil, func(b *testBroker, ask func() map[string]*int) map[string]*int {
			release := b.hold()
			defer release()
			answers := ask()
			b.c.engine.ExpireSession(b.session.Load().ID())
			synctest.Wait()
			wantEach(b.c.t, "while the owner is still busy", answers, 1)
			return answers
		}},
		{"the broker stops while they wait", nil, func(b *testBroker, ask func() map[string]*int) map[string]*int {
			release := b.hold()
			answers := ask()
			b.cancel()
			synctest.Wait()
			wantEach(b.c.t, "while the owner is still busy", answers, 1)
			release()
			return answers
		}},
		{"another broker is the controller by the time they are looked at", nil, func(b *testBroker, ask func() map[string]*int) map[string]*int {
			release := b.hold()
			b.queue.putOwn(&item{event: controller.Expire{}})
			answers := ask()
			wantEach(b.c.t, "before", answers, 0)
			release()
			return answers
		}},
		{"the core breaks before it sees them", nil, func(b *testBroker, ask func() map[string]*int) map[string]*int {
			release := b.hold()
			b.queue.putOwn(&item{event: unknownEvent{}})
			answers := ask()
			release()
			return answers
		}},
		{"the queue is full", small, func(b *testBroker, ask func() map[string]*int) map[string]*int {
			release := b.hold()
			defer release()
			b.queue.offer(controller.TopicUncleanLeaderElectionEnable{})
			answers := ask()
			wantEach(b.c.t, "at once", answers, 1)
			return answers
		}},
		{"the driver has ended", nil, func(b *testBroker, ask func() map[string]*int) map[string]*int {
			b.cancel()
			synctest.Wait()
			return ask()
		}},
		{"nothing drops them", nil, func(_ *testBroker, ask func() map[string]*int) map[string]*int {
			return ask()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, cl *testCluster) {
				b := cl.addBroker(1, brokerOptions{config: c.config}).run()
				defer b.stop()
				synctest.Wait()
				cl.createTopic("t", on1)
				synctest.Wait()
				answers := c.drop(b, b.askAll)
				synctest.Wait()
				wantEach(t, "at last", answers, 1)
				if len(b.replies.mu.waiting) != 0 {
					t.Errorf("%d callers are kept", len(b.replies.mu.waiting))
				}
			})
		})
	}
}

// requestTypes lists the types of the core that are requests: those with the method request.
func requestTypes(t *testing.T) (names []string) {
	t.Helper()
	files, err := filepath.Glob("../*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range files {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil && f.Name.Name == "request" && !strings.HasSuffix(path, "_test.go") {
				names = append(names, fmt.Sprint(f.Recv.List[0].Type))
			}
		}
	}
	if len(names) < 7 {
		t.Fatalf("requests %v", names)
	}
	return names
}
