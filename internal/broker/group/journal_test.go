package group

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
)

// writing is an event whose kind writes records with these keys, and values of that size.
type writing struct {
	KindEvent
	keys  string
	bytes int
}

type writer struct {
	Host
	log *strings.Builder
}

func (writer) Load(int16, LoadRecord) {}

func (w writer) Handle(ev Event) bool {
	e := ev.(writing)
	for _, key := range e.keys {
		w.Open("g").Write(Record{Key: []byte{byte(key)}, Value: make([]byte, e.bytes)})
	}
	w.WhenStored("g", func(code cluster.ErrorCode) { fmt.Fprintf(w.log, "%s:%v ", e.keys, code) })
	return true
}

func TestAJournalWritesInOrderUntilItSucceeds(t *testing.T) {
	retry := TimerFired{Timer{Kind: timerRewrite, Group: "g"}}
	for name, c := range map[string]struct {
		events []Event
		want   string
	}{
		"changes share the next batch": {
			[]Event{writing{keys: "ab"}, writing{keys: "c"}, writing{}, writing{keys: "d"}, Appended{Append: 1}, Appended{Append: 2}, writing{}},
			"[ab] ab:NONE [cd] c:NONE :NONE d:NONE :NONE "},
		"a failed batch is repeated before later records": {
			[]Event{writing{keys: "a"}, writing{keys: "b"}, Appended{1, cluster.NotEnoughReplicas}, writing{keys: "c"}, retry, Appended{Append: 2}, writing{}},
			"[a] a:COORDINATOR_NOT_AVAILABLE b:COORDINATOR_NOT_AVAILABLE c:COORDINATOR_NOT_AVAILABLE [abc] :NONE "},
		"only a step that is too large is divided": {
			[]Event{writing{keys: "a"}, writing{keys: "bc", bytes: 250}, writing{keys: "defg", bytes: 250}, Appended{Append: 1}, Appended{Append: 2}, Appended{Append: 3}, Appended{Append: 4}},
			"[a] a:NONE [bc] bc:NONE [def] [g] defg:NONE "},
		"a record that is too large stalls the group until it is replaced": {
			[]Event{writing{keys: "a", bytes: 2000}, Appended{1, cluster.MessageTooLarge}, writing{keys: "ba"}, retry, Appended{2, cluster.MessageTooLarge}, retry, Appended{Append: 3}, writing{}},
			"[a] a:UNKNOWN_SERVER_ERROR ba:UNKNOWN_SERVER_ERROR [a] [ba] :NONE "},
		"the end of the term answers all": {
			[]Event{writing{keys: "a"}, writing{keys: "b"}, Unload{}},
			"[a] a:NOT_COORDINATOR b:NOT_COORDINATOR "},
	} {
		var log strings.Builder
		core := New(Config{BatchBytesMax: func() int { return 1000 }}, func(h Host) Kind { return writer{h, &log} })
		for _, ev := range append([]Event{Loaded{}}, c.events...) {
			for _, e := range core.Step(0, ev) {
				if a, ok := e.(Append); ok {
					var keys []byte
					for _, r := range a.Records {
						keys = append(keys, r.Key...)
					}
					fmt.Fprintf(&log, "[%s] ", keys)
				}
			}
		}
		if got := log.String(); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}
