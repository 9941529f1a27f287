package topics

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/growth"
)

func TestTheSearchForCollisionsCostsTheSameBesideManyTopics(t *testing.T) {
	growth.Flat(t, 100, func(others int) func(int) {
		m := New(Options{Store: memstore.New().Client(), Cache: metadata.New(slog.New(slog.DiscardHandler))})
		names := []string{"shop_eu.orders", "a_b_c_d_e.f"}
		for i := range others {
			names = append(names, fmt.Sprint("other.", i))
		}
		for _, name := range names {
			if err := coord.EnsurePath(t.Context(), m.Store, coord.TopicPath(name), nil); err != nil {
				t.Fatal(err)
			}
		}
		want := func(name, metric, other string) {
			if found, err := m.collisionCandidates(t.Context(), []string{"..", name}); err != nil || !slices.Equal(found[metric], []string{other}) {
				t.Fatalf("%s collides with %v, %v", name, found[metric], err)
			}
		}
		want("a.b.c.d.e.f", "a_b_c_d_e_f", names[1]) // it has too many spellings to read them
		return func(int) { want("shop.eu.orders", "shop_eu_orders", names[0]) }
	})
}

func TestNamesThatDifferInCaseCollideWhereFileNamesIgnoreIt(t *testing.T) {
	for _, ignores := range []bool{false, true} {
		m := New(Options{Store: memstore.New().Client(), Cache: metadata.New(slog.New(slog.DiscardHandler)), IgnoresCase: ignores})
		for _, name := range []string{"orders", "Shop.eu"} {
			if err := coord.EnsurePath(t.Context(), m.Store, coord.TopicPath(name), nil); err != nil {
				t.Fatal(err)
			}
		}
		for name, want := range map[string]bool{"Orders": ignores, "shop.eu": ignores, "Shop_eu": true, "shop_eu": false} {
			found, err := m.collisionCandidates(t.Context(), []string{name})
			if e := m.checkCollisions(name, found[collisionKey(name)]); err != nil || e.Failed() != want {
				t.Errorf("%s, with IgnoresCase %v: %v, %v", name, ignores, e, err)
			}
		}
	}
}

// Two brokers auto-create a topic at once. Producers take INVALID_TOPIC_EXCEPTION for final, and fail their records.
func TestATopicThatAppearsBetweenTwoReadsDoesNotCollideWithItself(t *testing.T) {
	if e := New(Options{}).checkCollisions("shop.orders", []string{"shop.orders"}); e.Code != cluster.TopicAlreadyExists {
		t.Errorf("got %v", e)
	}
}
