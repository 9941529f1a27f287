package node_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestProducersAndOffsetsCountAfterARestart(t *testing.T) {
	t.Parallel()
	const producers, groups = 300, 40
	dir := t.TempDir()
	r := testbroker.Start(t, testbroker.Config(t, dir, nil))
	cl := r.Client(t)
	topic, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "t")
	if err != nil {
		t.Fatal(err)
	}
	for id := range int64(producers) {
		b := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: id})
		b.Append(time.Now().UnixMilli(), nil, nil)
		testbroker.WriteBatch(t, cl, topic, b)
	}
	for i := range groups {
		if err := kadm.NewClient(cl).CommitAllOffsets(t.Context(), fmt.Sprint(i), kadm.Offsets{"t": {0: {Topic: "t", At: 1}}}); err != nil {
			t.Fatal(err)
		}
	}
	cl.Close()
	if err := r.Stop(); err != nil {
		t.Fatal(err)
	}
	r = testbroker.Start(t, testbroker.Config(t, dir, nil))
	admin := kadm.NewClient(r.Client(t))
	for i := range groups { // waits for the loads
		if got, err := admin.FetchOffsets(t.Context(), fmt.Sprint(i)); err != nil || got["t"][0].At != 1 {
			t.Fatal(got, err)
		}
	}
	same := r.Gauge(t, `klamm_state_memory_bytes{kind="producers"}`) == producers*producer.EntryBytes
	if offsets := r.Gauge(t, `klamm_state_memory_bytes{kind="offsets"}`); !same || offsets < groups*1000 {
		t.Errorf("the producers count: %v; the offsets count as %d bytes", same, offsets)
	}
}

func TestTheOperatorSeesTheLimitOfTheStateComing(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	admin := kadm.NewClient(r.Client(t))
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		if err := admin.CommitAllOffsets(t.Context(), fmt.Sprint(i), kadm.Offsets{"t": {0: {Topic: "t", At: 1}}}); err != nil {
			t.Fatal(err)
		}
	}
	used := r.Gauge(t, `klamm_state_memory_bytes{kind="offsets"}`)
	for most, code := range map[int]string{used * 10 / 9: "limit-near", used / 2: "limit-reached"} {
		if _, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "klamm.state.memory.max", Value: new(strconv.Itoa(most))}}); err != nil {
			t.Fatal(err)
		}
		if !testcluster.Poll(t, func() bool { return r.Gauge(t, "klamm_state_memory_max_bytes") == most }) {
			t.Fatal("the limit does not change")
		}
		_, findings := r.Get(t, "/api/v1/findings")
		_, metrics := r.Get(t, "/metrics")
		for _, want := range []string{code, "klamm.state.memory.max", "for offsets", "client is 127.0.0.1", "offsets.retention.minutes"} {
			if !strings.Contains(findings, want) {
				t.Errorf("the findings lack %q: %s", want, findings)
			}
		}
		if !strings.Contains(metrics, `klamm_limit_near{client="127.0.0.1",kind="offsets",limit="klamm.state.memory.max"`) {
			t.Error("no metric names the limit")
		}
	}
}
