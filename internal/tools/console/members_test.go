package console

import (
	"reflect"
	"testing"
	"time"

	"klamm/internal/klammapi"
)

// Every broker has seen an election, and only one of them knows the epoch. A broker that is elected twice has two
// terms.
func TestControllersHaveOneTermForEachElection(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	all := memberChanges(map[int32]klammapi.BrokerHistory{
		1: {Members: []klammapi.MemberChange{{At: at(0), Kind: klammapi.Elected, Broker: 1, Epoch: 1}, {At: at(101), Kind: klammapi.Elected, Broker: 2}, {At: at(900), Kind: klammapi.Elected, Broker: 2}}},
		2: {Members: []klammapi.MemberChange{{At: at(1), Kind: klammapi.Elected, Broker: 1}, {At: at(100), Kind: klammapi.Elected, Broker: 2, Epoch: 2}, {At: at(500), Kind: klammapi.Left, Broker: 3, Leaders: 4}, {At: at(899), Kind: klammapi.Elected, Broker: 2, Epoch: 3}}},
	})
	want := []term{{1, 1, at(0), at(100)}, {2, 2, at(100), at(899)}, {2, 3, at(899), at(1000)}}
	if got := termsOf(all, at(1000)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Broker 3 restarts and finds controller 1, which is then killed and takes its list with it.
func TestAControllerThatABrokerFindsAtItsStartIsNoElection(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	all := memberChanges(map[int32]klammapi.BrokerHistory{
		2: {Members: []klammapi.MemberChange{{At: at(0), Kind: klammapi.Elected, Broker: 1, Found: true},
			{At: at(900), Kind: klammapi.Elected, Broker: 2, Epoch: 2}}},
		3: {Members: []klammapi.MemberChange{{At: at(500), Kind: klammapi.Elected, Broker: 1, Found: true},
			{At: at(901), Kind: klammapi.Elected, Broker: 2}}},
	})
	want := []happening{{At: at(900), What: "Broker 2 became the controller, epoch 2."}}
	if got := happenings(nil, all, 10); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	terms := []term{{1, 0, at(0), at(900)}, {2, 2, at(900), at(1000)}}
	if got := termsOf(all, at(1000)); !reflect.DeepEqual(got, terms) {
		t.Errorf("got %v, want %v", got, terms)
	}
}

func TestChangesAreShownAsSentences(t *testing.T) {
	for _, c := range []struct {
		change klammapi.Change
		want   happening
	}{
		{klammapi.Change{By: "User:ci-cleanup", What: "delete topic orders", Topic: "orders"}, happening{Who: "ci-cleanup", What: "deleted topic", Topic: "orders", Link: "/deletions"}},
		{klammapi.Change{By: "User:ANONYMOUS", From: "10.0.0.7", Client: "klamm", What: "set retention.ms of topic orders to 1"}, happening{Who: "10.0.0.7", What: "set retention.ms of topic orders to 1"}},
		{klammapi.Change{By: "User:ANONYMOUS", From: "10.0.0.7", Client: "checkout", What: "move the offsets of group g", Refused: "no"}, happening{Who: "checkout", What: "wanted to move the offsets of group g", Refused: true}},
	} {
		if got := told(c.change); got != c.want {
			t.Errorf("got %+v, want %+v", got, c.want)
		}
	}
}

func TestDurationsHaveTwoDigits(t *testing.T) {
	for d, want := range map[time.Duration]string{390 * time.Microsecond: "0.4 ms", 87720 * time.Microsecond: "88 ms", 1234 * time.Millisecond: "1.2 s", 95 * time.Second: "1 min 35 s", 0: "0 ms"} {
		if got := short(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}

func TestChangesAreToldInThePastTense(t *testing.T) {
	for what, want := range map[string]string{
		"delete topic t": "deleted topic t", "reset the offsets": "reset the offsets", "forget broker 1": "forgot broker 1",
	} {
		if got := past(what); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
