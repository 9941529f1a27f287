package cli

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
)

const waitingDeletion = `{"topic":"orders","topicId":"AAAAAAAAAAAAAAAAAAAAAQ","phase":"blocked","queuedAt":"2026-01-01T00:00:00Z","attempts":2,
"reasons":[{"waitsFor":"broker is offline","broker":3,"liftedBy":"start of the broker","detail":"topic.deletion.offline.replicas=wait"}],
"replicas":[{"partition":0,"broker":1,"state":"ReplicaDeletionSuccessful","since":"2026-01-01T00:00:01Z"},
{"partition":0,"broker":3,"state":"OfflineReplica","since":"2026-01-01T00:00:02Z","attempts":2,"lastError":"KAFKA_STORAGE_ERROR","waitsFor":{"waitsFor":"broker is offline","broker":3,"liftedBy":"start of the broker"}}]}`

// The output names the broker that a deletion waits for, the waiting time, and the event that ends the wait.
func TestDeletionsReportWhyTheyWait(t *testing.T) {
	var d klammapi.Deletion
	if err := json.Unmarshal([]byte(waitingDeletion), &d); err != nil {
		t.Fatal(err)
	}
	left := []klammapi.Leftover{{Broker: 2, Topic: "old", Partitions: []int32{0, 1}, Since: d.QueuedAt}}
	for name, c := range map[string]struct {
		output string
		watch  time.Duration
		show   func(*input) *result
		want   []string
	}{
		"list":  {"table", 0, func(in *input) *result { return in.deletions([]klammapi.Deletion{d}, left) }, []string{"orders  blocked  5 min  1 of 2", "broker 3: broker is down (topic.deletion.offline.replicas=wait)", "broker 2 and its log dirs are back, it removes 2 replicas of old"}},
		"watch": {"table", time.Second, func(in *input) *result { return in.deletions([]klammapi.Deletion{d}, left) }, []string{"KAFKA_STORAGE_ERROR", "0 of 1"}},
		"idle":  {"table", 0, func(in *input) *result { return in.deletions(nil, nil) }, []string{"No topic is being deleted.\n"}},
		"why":   {"table", 0, func(in *input) *result { return in.explain(&d) }, []string{"orders: blocked for 5 min, 1 of 2 replicas are deleted.", "ends with  start of the broker", "1       1 of 1", "3       0 of 1"}},
		"wide":  {"wide", 0, func(in *input) *result { return in.explain(&d) }, []string{"ReplicaDeletionSuccessful", "OfflineReplica"}},
		"ended": {"table", 0, func(in *input) *result {
			at := d.QueuedAt.Add(12 * time.Millisecond)
			return in.explain(&klammapi.Deletion{Topic: "gone", QueuedAt: d.QueuedAt, EndedAt: &at, By: "User:mira"})
		}, []string{"gone was deleted 4 min 59 s ago by User:mira. It took 12 ms.\n"}},
		"json": {"json", 0, func(in *input) *result { return in.explain(&d) }, []string{`"topic": "orders"`, `"state": "OfflineReplica"`}},
	} {
		var out, errs bytes.Buffer
		in := &input{Env: testEnv(&out, &errs), globals: globals{output: c.output, watch: c.watch}}
		in.Now = func() time.Time { return d.QueuedAt.Add(5 * time.Minute) }
		in.Print(c.show(in))
		for _, want := range c.want {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s: %q is missing in\n%s", name, want, out.String())
			}
		}
	}
}

// The interval of --watch may follow a space, as for any other option.
func TestWatchTakesAnInterval(t *testing.T) {
	for text, want := range map[string]string{"topic list --watch 5s ord*": "topic list --watch=5s ord*", "topic list --watch orders": "topic list --watch orders", "topic list --watch": "topic list --watch"} {
		if got := strings.Join(joinDurations(tree(Env{}, "test", nil), strings.Fields(text)), " "); got != want {
			t.Errorf("%s became %s", text, got)
		}
	}
}
