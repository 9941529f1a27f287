package admin

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/klammapi"
)

func TestNotesOfHeldTopicsHideNames(t *testing.T) {
	if notes := heldNotes(nil, nil); notes != nil {
		t.Errorf("without such topics: %q", notes)
	}
	notes := heldNotes([]string{"damaged", "other"}, []string{"orders"})
	if len(notes) != 2 {
		t.Fatalf("notes %q", notes)
	}
	for i, want := range []string{"2 topics with retention and compaction paused .* for example damaged: " +
		"see the broker's log", "1 topic with retention and compaction paused .* for example orders: " +
		"set it again with klamm topic alter orders retention.ms=..."} {
		start, end, _ := strings.Cut(want, " .* ")
		n := notes[i]
		if !strings.HasPrefix(n.Text, start) || !strings.HasSuffix(n.Text, end) || !strings.HasPrefix(n.WithoutNames, start) ||
			strings.Contains(n.WithoutNames, "damaged") || strings.Contains(n.WithoutNames, "orders") {
			t.Errorf("note %q, without names %q", n.Text, n.WithoutNames)
		}
	}
}

func TestABrokerNamesOnlyTheHeldTopicsThatTheClientSees(t *testing.T) {
	own := New(Options{Held: func() (unknown, earlier []string) { return []string{"damaged", "secret"}, []string{"orders"} }})
	_, answer := own.Answer(t.Context(), klammapi.Call{Path: "/held", Sees: func(topic string) bool { return topic != "secret" }})
	var got klammapi.HeldTopics
	if err := json.Unmarshal(answer, &got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(klammapi.HeldTopics{Unknown: []string{"damaged"}, Earlier: []string{"orders"}}, got); diff != "" {
		t.Error(diff)
	}
}
