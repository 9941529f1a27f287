package topicrule

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestTheLongestMatchCountsForEachLimit(t *testing.T) {
	s := NewSet(map[string]Limits{
		"*":          {ReplicasMin: 2, RetentionMax: 1000},
		"pay.*":      {ReplicasMin: 3, BytesMax: 5},
		"pay.audit*": {RetentionMax: None},
		"pay.audit":  {RetentionMax: 7},
		"gone*":      {},
	})
	for _, c := range []struct {
		topic string
		key   Key
		want  Limit
	}{
		{"other", ReplicasMin, Limit{"*", ReplicasMin, 2}},
		{"pay", ReplicasMin, Limit{"*", ReplicasMin, 2}},
		{"pay.", ReplicasMin, Limit{"pay.*", ReplicasMin, 3}},
		{"pay.audit2", ReplicasMin, Limit{"pay.*", ReplicasMin, 3}},
		{"pay.in", RetentionMax, Limit{"*", RetentionMax, 1000}},
		{"pay.audit2", RetentionMax, Limit{}},
		{"pay.audit", RetentionMax, Limit{"pay.audit", RetentionMax, 7}},
		{"pay.in", PartitionsMax, Limit{}},
		{"__consumer_offsets", ReplicasMin, Limit{}},
		{"_schemas", RetentionMax, Limit{}},
		{"pay.app-KSTREAM-AGGREGATE-STATE-STORE-0000000002-repartition", RetentionMax, Limit{}},
		{"pay.app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic", RetentionMax, Limit{}},
		{"pay.app-join-subscription-response-topic", RetentionMax, Limit{}},
		{"pay.app-by-shop-repartition", BytesMax, Limit{"pay.*", BytesMax, 5}},
	} {
		if got := s.Of(c.topic, c.key); got != c.want {
			t.Errorf("%s of %s is %+v, want %+v", c.key, c.topic, got, c.want)
		}
	}
	if len(s.All()) != 4 || NewSet(map[string]Limits{"a": {BytesMax: 1}}).With("a", nil) != nil {
		t.Error("a rule without limits exists")
	}
}

func TestATopicThatBreaksALimitMayOnlyApproachIt(t *testing.T) {
	l := Limit{"pay.*", RetentionMax, 30}
	for _, c := range []struct {
		before, after int64
		isAllowed     bool
	}{{7, 30, true}, {7, 31, false}, {90, 90, true}, {90, 60, true}, {60, 90, false}, {Forever, Forever, true}, {0, 31, false}} {
		e := l.CheckChange("pay.in", c.before, c.after)
		if e.Failed() == c.isAllowed || e.Failed() && (e.Code != cluster.PolicyViolation || !strings.Contains(e.Message, "pay.*")) {
			t.Errorf("from %d to %d: %v", c.before, c.after, e)
		}
	}
}

func TestABadChangeIsNamed(t *testing.T) {
	good := Change{Set: Limits{BytesMax: 1}}
	for _, pattern := range []string{"*", "a", ".*", "..*", "pay.*", "__*", strings.Repeat("x", 249) + "*"} {
		if err := good.Check(pattern); err != nil {
			t.Errorf("%s: %v", pattern, err)
		}
	}
	for _, pattern := range []string{"", ".", "**", "*.dlq", "a*b*", "a/b", "a b*", "__consumer_offsets", strings.Repeat("x", 250)} {
		if good.Check(pattern) == nil {
			t.Errorf("%q is accepted", pattern)
		}
	}
	for want, c := range map[string]Change{
		"did you mean replicas.min":    {Set: Limits{"replica.min": 3}},
		"did you mean bytes.max":       {Unset: []Key{"byte.max"}},
		"bytes.max must be above 0":    {Set: Limits{BytesMax: 0}},
		"partitions.max must be above": {Set: Limits{PartitionsMax: -2}},
		"replicas.min must be at most": {Set: Limits{ReplicasMin: 40_000}},
	} {
		if err := c.Check("a"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", c, err, want)
		}
	}
}

func TestALimitOfALaterReleaseLeavesTheOthersInForce(t *testing.T) {
	want := Limits{ReplicasMin: 3, RetentionMax: None}
	stored := want.Stored()
	stored["topics.max"], stored["bytes.max"] = "5", "much"
	if got, skipped := FromStored(stored); !maps.Equal(got, want) || !slices.Equal(skipped, []string{"bytes.max", "topics.max"}) {
		t.Errorf("got %v, and skipped %q", got, skipped)
	}
}

func TestTheCommandOfAChange(t *testing.T) {
	from, to := Limits{ReplicasMin: 3, RetentionMax: 90_000}, Limits{ReplicasMin: 3, BytesMax: 1 << 30}
	for got, want := range map[string]string{
		Command("pay.*", nil, from): "klamm rule set 'pay.*' replicas.min=3 retention.max=90s",
		Command("pay.*", from, nil): "klamm rule delete 'pay.*'",
		Command("t", from, to):      "klamm rule set t bytes.max=1GiB && klamm rule delete t retention.max",
		Command("t", to, to):        "",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
