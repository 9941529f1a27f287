package streams

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/testkit/grouprig"
)

// joinOfTwo repartitions t, and joins the result with u.
func joinOfTwo() *Topology {
	return &Topology{Subtopologies: []Subtopology{
		{ID: "0", Sources: []string{"t"}, RepartitionSinks: []string{"r"}},
		{ID: "1", Sources: []string{"u"}, RepartitionSources: []InternalTopic{{Name: "r"}},
			Changelogs:   []InternalTopic{{Name: "log", Settings: []KeyValue{{"cleanup.policy", "compact"}}}},
			Copartitions: []Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}}},
	}}
}

func TestAPlanFollowsFromTheTopologyAndTheTopics(t *testing.T) {
	type parts = []Subtopology
	repartition := func(name string) []InternalTopic { return []InternalTopic{{Name: name}} }
	for name, c := range map[string]struct {
		topics string // names and partitions
		change func(parts)
		want   string
	}{
		"ready":                  {"t 4 u 2 r 2 log 2", nil, "[4 2]"},
		"no internal topics":     {"t 4 u 2", nil, "status 3 [log 2 r 2]"},
		"no source":              {"t 4", nil, "status 1 []"},
		"a wrong changelog":      {"t 4 u 2 r 2 log 3", nil, "status 2 []"},
		"the writer decides":     {"t 4 u 2", func(s parts) { s[1].Copartitions = nil }, "status 3 [log 4 r 4]"},
		"stated":                 {"t 4 u 2", func(s parts) { s[1].Copartitions, s[1].RepartitionSources[0].Partitions = nil, 7 }, "status 3 [log 7 r 7]"},
		"stated and joined":      {"t 4 u 2", func(s parts) { s[1].RepartitionSources[0].Partitions = 7 }, "status 2 []"},
		"unequal sources":        {"t 4 u 2", func(s parts) { s[1].Sources, s[1].Copartitions[0].Sources = []string{"t", "u"}, []int16{0, 1} }, "status 2 []"},
		"a source as changelog":  {"t 4 u 2 r 2", func(s parts) { s[1].Changelogs[0].Name = "u" }, "[4 2]"},
		"a writer with a big id": {"t 4", func(s parts) { s[0].ID, s[1].Sources, s[1].Copartitions = "2", nil, nil }, "status 3 [log 4 r 4]"},
		"a foreign key":          {"t 4 u 2", func(s parts) { s[0].RepartitionSources, s[1].RepartitionSinks = repartition("back"), []string{"back"} }, "status 3 [back 4 log 2 r 2]"},
		"no writer":              {"t 4 u 2", func(s parts) { s[0].RepartitionSinks = nil }, "STREAMS_INVALID_TOPOLOGY"},
		"too many tasks":         {"t 4 u 2", func(s parts) { s[1].Copartitions, s[1].RepartitionSources[0].Partitions = nil, 1<<31-1 }, "status 2 []"},
		"too long for a record":  {"t 4 u 2 r 2 log 2", func(s parts) { s[0].ID = strings.Repeat("x", 300_000) }, "status 2 []"},
	} {
		view, given := &grouprig.View{}, joinOfTwo()
		for topics := strings.NewReader(c.topics); topics.Len() > 0; {
			var topic string
			var partitions int32
			if _, err := fmt.Fscan(topics, &topic, &partitions); err != nil {
				t.Fatal(err)
			}
			view = view.With(topic, partitions)
		}
		if c.change != nil {
			c.change(given.Subtopologies)
		}
		p := newPlan(newTopology(*given), view, 1<<20)
		got := fmt.Sprint(p.tasks)
		if p.err != nil {
			got = p.err.Code.String()
		} else if p.status != nil {
			var missing []any
			for _, topic := range p.missing {
				missing = append(missing, topic.Name, topic.Partitions)
			}
			got = fmt.Sprint("status ", p.status.Code, " ", missing)
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// BenchmarkAJoinWithTheLargestTopology has a chain of subtopologies that fills a record, with its source at the end.
func BenchmarkAJoinWithTheLargestTopology(b *testing.B) {
	const n = 20_000
	chain := &Topology{Subtopologies: []Subtopology{{ID: fmt.Sprint(n), Sources: []string{"one"}}}}
	for i := n - 1; i > 0; i-- {
		topic := fmt.Sprint("r", i)
		chain.Subtopologies[n-1-i].RepartitionSinks = []string{topic}
		chain.Subtopologies = append(chain.Subtopologies, Subtopology{ID: fmt.Sprint(i), RepartitionSources: []InternalTopic{{Name: topic}}})
	}
	for b.Loop() {
		s := newStory(b)
		s.View, s.topology = s.View.With("one", 1), func() *Topology { return chain }
		s.want(s.joining("a"), "2: !3")
	}
}
