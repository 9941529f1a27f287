package klammapi

import (
	"slices"
	"strings"
	"testing"
)

func TestAGrantEndsAtItsPrefix(t *testing.T) {
	for _, c := range []struct {
		grant           Grant
		allowed, denied []string
	}{
		{Grant{Owner: []string{"pay.*"}, Consumer: []string{"orders"}},
			[]string{"alter-configs topic pay.a", "delete group pay.a", "write transactional-id pay.a", "read topic orders"},
			[]string{"describe topic payroll", "write topic orders", "read group user", "describe cluster kafka-cluster"}},
		{Grant{Streams: []string{"totals"}},
			[]string{"delete topic totals-a-repartition", "describe group totals", "write transactional-id totals-a-1"},
			[]string{"describe topic totals2-a-changelog", "read topic totals", "read group totals-eu",
				"write transactional-id totals2-a-1", "alter-configs topic totals-a-changelog"}},
		{Grant{Connect: []string{"etl"}},
			[]string{"describe-configs topic etl-configs", "read group etl", "read group connect-sink",
				"write transactional-id etl-source-0", "write transactional-id connect-cluster-etl"},
			[]string{"read topic connect-configs", "delete topic etl-offsets", "write transactional-id connect-cluster-etl2"}},
		{Grant{Connect: []string{"connect-cluster"}, Groups: []string{"connect-pay.*"}},
			[]string{"create topic connect-configs", "read group connect-cluster", "read group connect-pay.sink"},
			[]string{"read group connect-sink"}},
		{Grant{Consumer: []string{"orders"}}, []string{"read group user"}, []string{"read group user2"}},
	} {
		for _, question := range slices.Concat(c.allowed, c.denied) {
			w := strings.Fields(question)
			if got := c.grant.WithOwnGroup("user").Allows(w[0], w[1], w[2]); got != slices.Contains(c.allowed, question) {
				t.Errorf("%+v: %s is %v", c.grant, question, got)
			}
		}
	}
}

func TestOverlapsNameThoseWhoWouldShareAResource(t *testing.T) {
	added := Grant{Streams: []string{"totals"}}.ACLs("User:totals")
	present := slices.Concat(added,
		Grant{Streams: []string{"totals2"}, Consumer: []string{"totals-daily"}, Producer: []string{"*"}}.ACLs("User:apart"),
		Grant{Streams: []string{"totals-eu"}}.ACLs("User:eu"), Grant{Producer: []string{"tot*"}}.ACLs("User:wide"))
	want := []string{"The topic prefix totals-* overlaps with tot* (User:wide), totals-eu-* (User:eu).",
		"totals-* matches 1 topic already: totals-daily.",
		"The transactional-id prefix totals-* overlaps with totals-eu-* (User:eu)."}
	if got := Overlaps(added, present, []string{"totals", "totals-daily", "totals2-a"}); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
