package budgets

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/config/topicrule"
	"klamm/internal/protocol/cluster"
)

func TestABudgetRefusesItsTopicsUntilBytesAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := topicrule.NewSet(map[string]topicrule.Limits{"pay.*": {topicrule.BytesMax: 100},
			"pay.big*": {topicrule.BytesMax: 1000}, "pay.free": {topicrule.BytesMax: topicrule.None}})
		sizes := map[string]int64{"pay.a": 40, "pay.b": 50, "pay.big1": 500, "pay.free": 9000, "other": 9000}
		b := &Budgets{Broker: 2, Rules: func() *topicrule.Set { return rules }, Sizes: maps.All(sizes)}
		want := func(isAdmitted bool, topics ...string) {
			t.Helper()
			for _, topic := range topics {
				if e := b.Admit(topic, 20); e.Failed() == isAdmitted {
					t.Errorf("%s gets %v", topic, e)
				}
			}
		}
		want(true, "pay.a") // the last batch may exceed the budget
		want(false, "pay.a", "pay.b", "pay.new")
		want(true, "pay.big1", "pay.free", "other", "new")
		e := b.Admit("pay.a", 1)
		if e.Code != cluster.KafkaStorageError || !strings.Contains(e.Message, "pay.* has bytes.max=100, and its topics have 110 B on broker 2") {
			t.Errorf("the refusal is %v", e)
		}

		sizes["pay.b"] = 0
		time.Sleep(recountAfter) // on the clock of synctest
		want(true, "pay.new")
		sizes["pay.b"] = 70      // as a follower
		time.Sleep(recountAfter) // on the clock of synctest
		want(false, "pay.a")
		rules = rules.With("pay.*", topicrule.Limits{topicrule.BytesMax: 200})
		want(true, "pay.a")
		if used := b.Used(rules); !maps.Equal(used, map[string]int64{"pay.*": 110, "pay.big*": 500}) {
			t.Errorf("the use is %v", used)
		}
	})
}

func TestWithoutABudgetNothingIsCounted(t *testing.T) {
	for _, rules := range []*topicrule.Set{nil, topicrule.NewSet(map[string]topicrule.Limits{"*": {topicrule.ReplicasMin: 3}})} {
		b := &Budgets{Rules: func() *topicrule.Set { return rules }} // a call of Sizes would panic
		if e := b.Admit("t", 1); e.Failed() || b.Used(rules) != nil {
			t.Errorf("got %v", e)
		}
	}
}

// Each rule has a budget and ten topics.
func BenchmarkAdmit(b *testing.B) {
	for _, n := range []int{0, 1000, 10_000} {
		b.Run(fmt.Sprint("rules=", n), func(b *testing.B) {
			limits, sizes := map[string]topicrule.Limits{}, map[string]int64{}
			for i := range n {
				prefix := fmt.Sprint("team", i, strings.Repeat("x", i%20), ".")
				limits[prefix+"*"] = topicrule.Limits{topicrule.BytesMax: 1 << 60}
				for j := range 10 {
					sizes[fmt.Sprint(prefix, j)] = 1000
				}
			}
			rules := topicrule.NewSet(limits)
			budgets := &Budgets{Rules: func() *topicrule.Set { return rules }, Sizes: maps.All(sizes)}
			for b.Loop() {
				budgets.Admit("team20.1", 100)
			}
		})
	}
}
