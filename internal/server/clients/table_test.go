package clients

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"klamm/internal/broker/telemetry"
	"klamm/internal/klammapi"
)

const second = moment(time.Second)

func TestAClientThatInventsIDsOnlyDisplacesItself(t *testing.T) {
	all := newTable(10)
	for n := range 4 {
		all.get(klammapi.ClientKey{Principal: "User:shop", ID: fmt.Sprint(n)}, second)
	}
	for n := range moment(100) {
		all.get(klammapi.ClientKey{Principal: "User:flood", ID: fmt.Sprint(n)}, 2*second+n)
	}
	shop, flood := len(all.byOwner["User:shop"]), all.byOwner["User:flood"]
	if shop != 4 || len(flood) != 6 || flood[0].key.ID != "94" {
		t.Errorf("shop has %d rows, and the flood %d from id %s on", shop, len(flood), flood[0].key.ID)
	}
}

func TestARowStaysForADayOrWhileItIsConnected(t *testing.T) {
	all := newTable(10)
	all.get(klammapi.ClientKey{ID: "gone"}, second)
	all.get(klammapi.ClientKey{ID: "idle"}, second).connections = 1
	if n := len(all.all(moment(keptFor))); n != 2 {
		t.Errorf("%d rows before the day is over", n)
	}
	if left := all.all(moment(keptFor) + 2*second); len(left) != 1 || left[0].key.ID != "idle" {
		t.Errorf("%d rows afterwards", len(left))
	}
}

// A tenth of the rows is filled, with names of the lengths that take the most memory.
func TestFullTablesStayWithin16MiB(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, length := range []int{17, 33, 49, 65, 1000} {
		name := func(n, most int) string { return clip(fmt.Sprint(n, strings.Repeat("x", length)), most) }
		before, g := heap(), New(Options{})
		for _, all := range []*table{g.admitted, g.refused} {
			for n := range all.most / 10 {
				now := moment(n+1) * moment(time.Hour)
				r := all.get(klammapi.ClientKey{Principal: name(n, principalMax), ID: name(n, clientIDMax)}, now)
				r.events = &telemetry.Counts{}
				for i := range 33 {
					now += moment(topicIdle)
					r.noteTopic(&r.writes, name(i, 249), now)
					r.noteTopic(&r.reads, name(i, 249), now)
					r.groups.add(name(i, nameMax), now, groupsMax, 0)
					r.hosts.add(name(i, 39), now, hostsMax, 0)
					r.software.add(name(i, 60), now, softwareMax, 0)
					r.lookups.add("PLAINTEXT", name(i, 60), now)
				}
				for i := range symptomsMax + 1 {
					r.addSymptom(occurrence{SymptomKey: klammapi.SymptomKey{Subject: name(i, 1000)},
						detail: name(i, 1000)}, now)
					r.addRefusal(refusal{attempt: attempt{subject: name(i, 1000)}, detail: name(i, 1000)}, now, g.holds)
				}
			}
		}
		if used := 10 * (heap() - before); used > 16<<20 {
			t.Errorf("with names of %d bytes, the tables take %.1f MiB", length, float64(used)/(1<<20))
		}
		runtime.KeepAlive(g)
	}
}

func TestTheRateIsThatOfTheLastMinute(t *testing.T) {
	var r rate
	now := moment(time.Hour)
	first := now
	for range 300 {
		now += second
		r.add(1000, now)
		if got := r.perSecond(first, now+second/2); got < 600 || got > 1100 {
			t.Fatalf("after %v: %v a second", now.since(first), got)
		}
	}
	if got := r.perSecond(first, now+61*second); got != 0 {
		t.Errorf("a minute after the last record: %v a second", got)
	}
}

func TestNewSymptomsDoNotDisplaceAConstantOne(t *testing.T) {
	var s seen
	for n := range moment(100) {
		s.addSymptom(missingTopic("orders", "h"), second+n)
		s.addSymptom(missingTopic(fmt.Sprint("t", n), "h"), second+n)
	}
	if list := s.symptoms; len(list) > symptomsMax || list[0].Subject != "orders" || list[0].count != 100 {
		t.Errorf("%d symptoms, of which the first is %+v", len(list), list[0])
	}
}
