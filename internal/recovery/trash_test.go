package recovery_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
)

func restoreWith(value string) map[string]*string { return map[string]*string{"trash.restore": &value} }

func TestADeletedTopicIsRestoredByCreateTopics(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg := func() *testbroker.Broker {
		return testbroker.Start(t, testbroker.Config(t, dir, map[string]string{"log.trash.retention.ms": "3600000", "log.segment.delete.delay.ms": "0", "log.initial.task.delay.ms": "1"}))
	}
	r := cfg()
	adm := kadm.NewClient(r.Client(t))
	day := "86400001"
	if _, err := adm.CreateTopic(t.Context(), 2, 1, map[string]*string{"retention.ms": &day}, "orders"); err != nil {
		t.Fatal(err)
	}
	cl := r.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range 5 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 1, Value: fmt.Append(nil, "first ", i)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	want := r.ReadValues(t, "orders", 5)
	before, err := adm.ListTopics(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	testbroker.DeleteTopic(t, adm, "orders")
	// The name is free. The next topic with this name is another one.
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	if err := r.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("second")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := testbroker.CreateTopic(t, adm, "orders", restoreWith("latest")); !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("onto a name that is taken: %v", err)
	}
	if err := r.Stop(); err != nil {
		t.Fatal(err)
	}
	r = cfg()
	adm = kadm.NewClient(r.Client(t))
	id := cluster.TopicID(before["orders"].ID).String()
	if err := testbroker.CreateTopic(t, adm, "old-orders", restoreWith("latest")); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("a name that no deleted topic had: %v", err)
	}
	if err := testbroker.CreateTopic(t, adm, "old-orders", restoreWith(id)); err != nil {
		t.Fatal(err)
	}
	if err := testbroker.CreateTopic(t, adm, "older-orders", restoreWith(id)); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("restored twice: %v", err)
	}
	if got := r.ReadValues(t, "old-orders", 5); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the records are %v, were %v", got, want)
	}
	if got := r.ReadValues(t, "orders", 1); fmt.Sprint(got) != "[0-0 second]" {
		t.Errorf("the topic that took the name has %v", got)
	}
	after, err := adm.ListTopics(t.Context(), "old-orders")
	if err != nil || cluster.TopicID(after["old-orders"].ID).String() != id {
		t.Errorf("the id is %v, was %s, %v", after["old-orders"].ID, id, err)
	}
	configs, err := adm.DescribeTopicConfigs(t.Context(), "old-orders")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range configs[0].Configs {
		if c.Key == "retention.ms" && c.MaybeValue() != day {
			t.Errorf("retention.ms is %s", c.MaybeValue())
		}
	}
}

func TestADeletedTopicWhoseTimeIsOverCannotBeRestored(t *testing.T) {
	engine := memstore.New()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{"log.trash.retention.ms": "1"}), engine.Client())
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	store := engine.Client()
	w := store.NewWatcher()
	defer w.Close()
	w.Add(coord.TrashPath, coord.WatchChildren)
	testbroker.DeleteTopic(t, adm, "t")
	for gone := false; !gone; {
		if _, err := w.Next(t.Context()); err != nil {
			t.Fatal(err)
		}
		names, err := store.Children(t.Context(), coord.TrashPath)
		if err != nil {
			t.Fatal(err)
		}
		gone = len(names) == 0
	}
	if err := testbroker.CreateTopic(t, adm, "t", restoreWith("latest")); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("restored: %v", err)
	}
}

// The state nodes of a large topic do not fit into the write that restores it.
func TestALargeTopicIsRestored(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"log.trash.retention.ms": "3600000", "log.initial.task.delay.ms": "1"}))
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopic(t.Context(), coord.StatesAtOnce+1, 1, nil, "large"); err != nil {
		t.Fatal(err)
	}
	cl := r.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, p := range []int32{0, 500, coord.StatesAtOnce} {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "large", Partition: p, Value: fmt.Append(nil, "record ", p)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		testbroker.DeleteTopic(t, adm, "large")
		if err := testbroker.CreateTopic(t, adm, "large", restoreWith("latest")); err != nil {
			t.Fatal(err)
		}
		got := r.ReadValues(t, "large", 3)
		slices.Sort(got)
		if want := []string{"0-0 record 0", "1000-0 record 1000", "500-0 record 500"}; !slices.Equal(got, want) {
			t.Fatalf("records %q, want %q", got, want)
		}
	}
}
