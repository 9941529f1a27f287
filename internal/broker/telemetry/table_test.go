package telemetry

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

var start = time.Unix(1e9, 0)

func keyOf(user, id string) klammapi.ClientKey {
	return klammapi.ClientKey{Principal: "User:" + user, ID: id}
}

// pushBy returns a valid push of the nth instance of an application, whose interval is 30 seconds.
func pushBy(key klammapi.ClientKey, n int, after time.Duration) Push {
	p := Push{Instance: Instance{ClientKey: key}, Plan: Plan{ID: 7, Interval: 30 * time.Second}, SubscriptionID: 7, At: start.Add(after)}
	binary.BigEndian.PutUint64(p.InstanceID[:], uint64(n+1))
	return p
}

func valuesOf(r klammapi.Reported) (v Values) {
	for name, value := range r {
		v.join(indexOf[klammapi.ClientMetricPrefix+name], value)
	}
	return v
}

func TestTheEventsComeFirst(t *testing.T) {
	for i, m := range klammapi.ClientMetrics {
		if (m.Unit == klammapi.Events) != (i < klammapi.EventMetrics) {
			t.Errorf("%s has the index %d", m.Name, i)
		}
	}
}

func TestAPlanIsTheUnionOfTheSubscriptionsThatMatch(t *testing.T) {
	all := map[string]*config.Subscription{}
	plan := func(name string, settings map[string]string, client config.Selectee) Plan {
		s, err := config.ParseSubscription(settings)
		if err != nil {
			t.Fatal(err)
		}
		all[name] = s
		return PlanFor(all, &client)
	}
	till := config.Selectee{InstanceID: "a", ClientID: "till-1", Address: "10.0.0.1"}
	none := plan("others", map[string]string{"metrics": "*", "interval.ms": "100", "match": "client_id=till"}, till)
	if len(none.Metrics) > 0 || none.Interval != 5*time.Minute {
		t.Errorf("a pattern must match the whole id, but the plan is %v", none)
	}
	plan("slow", map[string]string{"metrics": "b,a"}, till)
	both := plan("tills", map[string]string{"metrics": "a", "interval.ms": "2000",
		"match": `client_id = till-\d+, client_source_address=10\..*`}, till)
	want := []string{"a", "b", "org.apache.kafka.consumer.connection.creation.total", "org.apache.kafka.producer.connection.creation.total"}
	if !slices.Equal(both.Metrics, want) || both.Interval != 2*time.Second || both.ID == none.ID {
		t.Errorf("got %v", both)
	}
	other := till
	other.InstanceID = "b"
	if PlanFor(all, &till).ID != both.ID || PlanFor(all, &other).ID == both.ID {
		t.Error("the id must follow from the plan and the instance")
	}
	if got := plan("all", map[string]string{"metrics": "c,*"}, till); !slices.Equal(got.Metrics, []string{"*"}) {
		t.Errorf("got %v", got)
	}
}

func TestPushesGetKafkasErrors(t *testing.T) {
	table, shop := NewTable(nil), keyOf("shop", "till")
	table.Keep(pushBy(shop, 0, 0), Values{})
	last := pushBy(shop, 1, 0)
	last.Terminating = true
	table.Keep(last, Values{})
	for name, c := range map[string]struct {
		change func(*Push)
		want   cluster.ErrorCode
	}{
		"in time":           {func(*Push) {}, cluster.None},
		"early":             {func(p *Push) { p.At = start.Add(14 * time.Second) }, cluster.ThrottlingQuotaExceeded},
		"early and last":    {func(p *Push) { p.At, p.Terminating = start, true }, cluster.None},
		"early, new plan":   {func(p *Push) { p.At, p.Plan.ID, p.SubscriptionID = start, 8, 8 }, cluster.None},
		"old plan":          {func(p *Push) { p.Plan.ID = 8 }, cluster.UnknownSubscriptionID},
		"no instance id":    {func(p *Push) { p.InstanceID = [16]byte{} }, cluster.InvalidRequest},
		"after the last":    {func(p *Push) { p.Instance = last.Instance }, cluster.InvalidRequest},
		"another user's id": {func(p *Push) { p.Instance = Instance{keyOf("billing", "till"), last.InstanceID} }, cluster.None},
		"unknown codec":     {func(p *Push) { p.Codec = 5 }, cluster.UnsupportedCompressionType},
		"large":             {func(p *Push) { p.Size = 1001 }, cluster.TelemetryTooLarge},
	} {
		p := pushBy(shop, 0, 15*time.Second)
		c.change(&p)
		if got := table.Check(p, 1000); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestGaugesAreTheWorstOfLiveInstancesAndEventsAddUp(t *testing.T) {
	memory := budget.NewState(1 << 30)
	table, shop := NewTable(memory), keyOf("shop", "till-*")
	table.Keep(pushBy(shop, 0, 0), valuesOf(klammapi.Reported{latency: 900, klammapi.RecordsGivenUp: 1}))
	table.Keep(pushBy(shop, 0, 30*time.Second), valuesOf(klammapi.Reported{latency: 50, klammapi.RecordsGivenUp: 2}))
	table.Keep(pushBy(shop, 1, time.Minute), valuesOf(klammapi.Reported{latency: 3, klammapi.RecordsGivenUp: 4}))
	for _, c := range []struct {
		after time.Duration
		want  klammapi.Reported
	}{
		{120 * time.Second, klammapi.Reported{latency: 50, klammapi.RecordsGivenUp: 7}},
		{121 * time.Second, klammapi.Reported{latency: 3, klammapi.RecordsGivenUp: 7}},
		{151 * time.Second, klammapi.Reported{klammapi.RecordsGivenUp: 7}},
	} {
		table.Expire(start.Add(c.after))
		all, _ := table.Series()
		if got := all[Labels{"shop", "till-*"}]; *got != valuesOf(c.want) {
			t.Errorf("after %v: got %v, want %v", c.after, got.Reported(), c.want)
		}
	}
	table.Expire(start.Add(2 * time.Hour))
	if all, _ := table.Series(); len(all) != 1 || all[Labels{}].has != 0 || memory.Used() != 0 {
		t.Errorf("%v and %d bytes are left", all, memory.Used())
	}
}

func TestWithoutMemoryOnlyTheEventsCount(t *testing.T) {
	memory := budget.NewState(1 << 20)
	memory.Change("", budget.Offsets, 2<<20)
	table := NewTable(memory)
	for n := range 1000 {
		table.Keep(pushBy(keyOf("shop", "till"), n, 0), valuesOf(klammapi.Reported{klammapi.RecordsGivenUp: 1}))
	}
	all, instances := table.Series()
	if got := all[Labels{"shop", "till"}].Reported()[klammapi.RecordsGivenUp]; got != 1000 || instances > 100 {
		t.Errorf("%d instances are kept, and %v events", instances, got)
	}
}

func heapBytes() int64 {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestInventedInstancesKeepTheBoundsAndOnlyDisplaceTheirOwn(t *testing.T) {
	long := strings.Repeat("x", 90)
	for name, invent := range map[string]func(n int) klammapi.ClientKey{
		"instance ids": func(int) klammapi.ClientKey { return keyOf("eve", "a") },
		"client ids":   func(n int) klammapi.ClientKey { return keyOf("eve"+long+long+long, fmt.Sprint(long, n)) },
		"addresses": func(n int) klammapi.ClientKey {
			return klammapi.ClientKey{Principal: cluster.AnonymousPrincipal, Address: fmt.Sprint("10.", n/2), ID: fmt.Sprint(n)}
		},
	} {
		before, memory := heapBytes(), budget.NewState(1<<30)
		table, shop, values := NewTable(memory), keyOf("shop", "till"), valuesOf(klammapi.Reported{latency: 1, klammapi.RecordsGivenUp: 1})
		const invented = 100_000
		for n := range invented {
			if n == 1000 { // when all series are taken
				table.Keep(pushBy(shop, 0, 0), valuesOf(klammapi.Reported{latency: 5}))
			}
			table.Keep(pushBy(invent(n), n, time.Second), values)
		}
		used := heapBytes() - before
		all, instances := table.Series()
		t.Logf("%s: %d instances, counted as %d bytes, use %d", name, instances, memory.Used(), used)
		if instances > instancesMax || memory.Used() > bytesMax || used > bytesMax || len(all) > seriesMax+1 {
			t.Errorf("%s: %d instances, %d series, %d bytes counted and %d used", name, instances, len(all), memory.Used(), used)
		}
		if name == "addresses" { // they are as many owners, of which no one has much
			continue
		}
		if got := table.Gauges([]klammapi.ClientKey{shop})[shop].Reported(); got[latency] != 5 || all[Labels{"shop", "till"}] == nil {
			t.Errorf("%s: the other user has %v, and the series %v", name, got, all[Labels{"shop", "till"}])
		}
		if name == "client ids" && all[Labels{}].Reported()[klammapi.RecordsGivenUp] != invented-seriesMax {
			t.Errorf("the rest has %v", all[Labels{}].Reported())
		}
	}
}
