package sim

import (
	"slices"
	"strings"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// lateCopies copies every request in flight to a broker, as if its connection broke now. The controller sends the
// request again on another connection.
func lateCopies(w *World, to cluster.BrokerID) (copies []flight) {
	n := w.Active()
	for _, req := range n.links[to] {
		copies = append(copies, flight{to: to, req: req, on: n.conns[to]})
	}
	n.connect(to)
	return copies
}

// deletedAndCreatedAgain deletes a topic and creates another one of the same name. Then the broker reads the requests
// on the connections that broke meanwhile. It returns the failures that the checks find, and the kinds of the late
// requests.
func deletedAndCreatedAgain(t *testing.T, o Options) (found string, kinds map[string]bool) {
	w := New(o)
	defer w.Close()
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(2, 3))
	var late []flight
	keep := func(request string) {
		if !w.RunUntil(request) {
			t.Fatalf("no controller sends %s", request)
		}
		for !slices.ContainsFunc(w.Active().links[2], func(e controller.Effect) bool { return strings.Contains(FormatEffect(e), request) }) {
			w.Step()
		}
		late = append(late, lateCopies(w, 2)...)
	}
	keep("LeaderAndIsr to 2")
	w.Settle()
	w.DeleteTopic("a")
	keep("UpdateMetadata to 2")
	keep("StopReplica to 2: a-0(le -2, delete)")
	w.Settle()
	w.CreateTopic("a", brokers(2, 3))
	w.Settle()
	kinds = map[string]bool{}
	for _, f := range late {
		kinds[strings.Fields(FormatEffect(f.req))[0]] = true
	}
	w.inFlight = late
	w.Settle()
	w.Final()
	return strings.Join(w.Failures(), "\n"), kinds
}

// A broker does not apply requests that it reads from a connection after the controller has replaced it. Kafka's
// brokers apply them: a StopReplica names a topic only by its name.
func TestRequestsOfABrokenConnectionAreNotApplied(t *testing.T) {
	found, kinds := deletedAndCreatedAgain(t, Options{})
	if found != "" {
		t.Error(found)
	}
	for _, kind := range []string{"LeaderAndIsr", "UpdateMetadata", "StopReplica"} {
		if !kinds[kind] {
			t.Errorf("no %s came late", kind)
		}
	}
	found, _ = deletedAndCreatedAgain(t, Options{Kafka: brokers(2)})
	if want := "broker 2 deletes a-0 of a topic that nobody asked to delete"; !strings.Contains(found, want) {
		t.Errorf("with a broker of Kafka's: %q is not among %q", want, found)
	}
}

// A broker can read an answered proposal again from a broken connection, after later ones. The copy must not succeed,
// and its answer must have the present state.
func TestAProposalThatIsReadLateDoesNotComeTrue(t *testing.T) {
	w := New(Options{})
	defer w.Close()
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(2, 3, 1))
	w.Settle()
	tp := partition("a", 0)
	var late controller.AlterPartition
	h := w.nodes[2].hosted[tp]
	w.propose(w.nodes[2], w.Active(), tp, brokers(2, 3))
	late = w.requests[h.proposed.token].Request.(controller.AlterPartition)
	w.Settle()
	w.ProposeISR(tp, 2)
	w.inFlight = []flight{{to: w.Active().id, asked: &late}}
	w.Settle()
	if isr := w.store.topics["a"].states[0].ISR; len(isr) != 1 || isr[0] != 2 {
		t.Errorf("the ISR is %v", isr)
	}
	w.CatchUp()
	w.Final()
	verify(t, w)
}

// The controller refuses a follower that is down, so the leader no longer waits for it. A late copy of that proposal
// must not add the follower after its restart, when it lacks acknowledged records. Kafka's followers send no broker
// epoch that would prevent this.
func TestALateCopyOfARefusedProposalAddsNoFollower(t *testing.T) {
	w := New(Options{Kafka: brokers(3)})
	defer w.Close()
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(2, 3))
	w.Settle()
	dies(3)(w)
	w.Settle()
	tp := partition("a", 0)
	w.faults.breaks = 100
	w.propose(w.nodes[2], w.Active(), tp, brokers(2, 3))
	late := w.inFlight
	w.faults.breaks, w.inFlight = 0, nil
	w.Settle()
	w.Produce(tp)
	w.Start(3)
	w.Settle()
	w.inFlight = late
	w.Settle()
	if isr := w.store.topics["a"].states[0].ISR; len(late) != 1 || !slices.Equal(isr, brokers(2)) {
		t.Errorf("after %d late copies the ISR is %v", len(late), isr)
	}
	w.CatchUp()
	w.Final()
	verify(t, w)
}
