package tools_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
)

// storedRate returns the throttle in the stored settings of a broker, which may be down.
func storedRate(s *testbroker.Cluster, id string) klammapi.Bytes {
	var reads coord.Reads
	settings := reads.Config(coord.BrokerConfigs, id)
	s.Check(reads.Do(s.Context(), s.Engine.Client()))
	return klammapi.ThrottleIn(settings.Value)
}

func wantPrinted(s *testbroker.Cluster, line string, code int, texts ...string) string {
	s.Helper()
	out, errs := s.First().Command(s, "", line, code)
	for _, text := range texts {
		if !strings.Contains(out+errs, text) {
			s.Fatalf("%s prints no %q:\n%s%s", line, text, out, errs)
		}
	}
	return out + errs
}

func TestABrokerThatDiesInItsDecommissionLeavesNothingBehind(t *testing.T) {
	s := testbroker.NewCluster(t, 1, 2, 3)
	s.Create("orders", []int32{3, 1})
	wantPrinted(s, "broker decommission 3 --yes", 0)
	wantPrinted(s, "broker list", 0, "being decommissioned")
	s.Create("late", []int32{1, 3})
	if storedRate(s, "3") == 0 {
		t.Fatal("the decommission has no throttle")
	}
	s.Stop(3)
	wantPrinted(s, "broker forget 3 --yes --wait", 0, "A new broker can then use the id 3", "Broker 3 is removed.")
	s.WantEnds("orders", 3)
	s.WantEnds("late", 3)
	if left := s.Ops().Unfinished(t.Context()); left.Balancing || left.Leaving != nil || storedRate(s, "3")+storedRate(s, "1") > 0 {
		t.Errorf("%+v is left, and the rates %v and %v", left, storedRate(s, "3"), storedRate(s, "1"))
	}
	wantPrinted(s, "broker describe 3", 3, "it was removed")
	wantPrinted(s, "broker forget 3 --yes", 3, "it was removed")
	s.First().AwaitPage(t, "/brokers/3/forget", "Broker 3 is removed.")
	s.Start(3)
	wantPrinted(s, "topic create wide -r 3", 0)
}

func TestNoFindingAsksForAForgottenBroker(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = map[string]string{"topic.deletion.offline.replicas": "wait"}
	s.Start(1, 2, 3)
	s.Create("only", []int32{3})
	s.Create("shared", []int32{3, 1})
	s.Stop(3)
	wantPrinted(s, "broker forget 3 --yes --wait", 7, "1 partition cannot move", "only-0")
	s.WantEnds("shared", 3)
	for line, code := range map[string]int{"cluster health": 1, "broker describe 3": 0, "broker list": 0} {
		if out := wantPrinted(s, line, code, "being removed"); strings.Contains(out, "Start") {
			t.Errorf("%s prints:\n%s", line, out)
		}
	}
	s.First().AwaitPage(t, "/api/v1/findings", "klamm broker forget 3 --wait")
	wantPrinted(s, "reassign cancel only --yes", 0)
	wantPrinted(s, "topic delete only --yes --timeout 1s", 6)
	s.First().AwaitPage(t, "/api/v1/findings", "Broker 3 was removed, so finish the deletion")
	wantPrinted(s, "deletion why only", 0, "deletion finish only --without 3")
	wantPrinted(s, "broker forget 3 --yes --wait", 0, "Broker 3 is removed.")
	wantPrinted(s, "cluster health --wait", 0)
}

func TestADecommissionEndsVisiblyUntilItIsCancelled(t *testing.T) {
	s := testbroker.NewCluster(t, 1, 2)
	s.Create("orders", []int32{2})
	wantPrinted(s, "broker decommission 2 --yes --wait", 0)
	wantPrinted(s, "broker describe 2", 0, "is decommissioned, so you can stop it")
	plan := `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[2]}]}`
	if _, errs := s.First().Command(t, plan, "reassign start - --dry-run", 0); !strings.Contains(errs, "decommissioned broker 2") {
		t.Errorf("a plan for it gets the warning %q", errs)
	}
	wantPrinted(s, "broker decommission 2 --cancel", 0)
	members, err := coord.ReadMembers(t.Context(), s.Engine.Client())
	if err != nil || len(members) != 2 {
		t.Errorf("the defaults of the kept broker do not count: %v, %v", members, err)
	}
}

// The removal of an etcd member interrupts the writes that follow it.
func TestADecommissionEndsAlthoughItsLastWritesAreInterrupted(t *testing.T) {
	for name, path := range map[string]string{"throttle": "/config/brokers/2", "mark": coord.KlammBrokerPath(2)} {
		t.Run(name, func(t *testing.T) {
			s := testbroker.NewCluster(t, 1, 2)
			s.ToolPrints("configs --alter --broker 2 --add-config "+klammapi.LeaderRateKey+"=1000", "Completed")
			var wasInterrupted atomic.Bool
			for _, store := range s.Stores {
				store.SetHook(func(c memstore.Call) (f memstore.Fault) {
					if slices.ContainsFunc(c.Ops, func(op coord.Op) bool { return op.Path == path }) &&
						!wasInterrupted.Swap(true) {
						f.Err = coord.ErrUnknownOutcome
					}
					return f
				})
			}
			wantPrinted(s, "broker decommission 2 --yes --wait", 0)
			wantPrinted(s, "broker describe 2", 0, "is decommissioned, so you can stop it")
			if rate := storedRate(s, "2"); rate != 0 || !wasInterrupted.Load() {
				t.Errorf("the throttle is %v, and a write was interrupted: %t", rate, wasInterrupted.Load())
			}
		})
	}
}

func TestAThrottleAlsoEndsOnABrokerThatIsDown(t *testing.T) {
	s := testbroker.NewCluster(t, 1, 2)
	s.ToolPrints("configs --alter --broker 2 --add-config log.cleaner.backoff.ms=77,"+klammapi.LeaderRateKey+"=1000", "Completed")
	s.Stop(2)
	wantPrinted(s, "reassign throttle off", 0)
	if rate := storedRate(s, "2"); rate != 0 {
		t.Errorf("the stopped broker has the rate %v", rate)
	}
	s.Start(2)
	wantPrinted(s, "config describe broker/2 log.cleaner.backoff.ms", 0, "77")
}
