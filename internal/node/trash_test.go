package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

func restoreWith(value string) map[string]*string { return map[string]*string{"trash.restore": &value} }

func createWith(t *testing.T, adm *kadm.Client, name string, config map[string]*string) error {
	t.Helper()
	r, err := adm.CreateTopic(t.Context(), -1, -1, config, name)
	if err != nil && r.Err == nil {
		t.Fatal(err)
	}
	if err != nil {
		return fmt.Errorf("%w (%s)", err, r.ErrMessage)
	}
	return nil
}

func deleteTopicNamed(t *testing.T, adm *kadm.Client, name string) {
	t.Helper()
	if _, err := adm.DeleteTopic(t.Context(), name); err != nil {
		t.Fatal(err)
	}
}

// readValues reads n records from the topic's start.
func readValues(t *testing.T, r *running, topic string, n int, opts ...kgo.Opt) (out []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	cl := r.client(t, append(opts, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	for len(out) < n {
		f := cl.PollFetches(ctx)
		if err := f.Err0(); err != nil {
			t.Fatalf("%v after %v", err, out)
		}
		f.EachRecord(func(r *kgo.Record) { out = append(out, fmt.Sprintf("%d-%d %s", r.Partition, r.Offset, r.Value)) })
	}
	return out
}

func TestADeletedTopicIsRestoredByCreateTopics(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg := func() *running {
		return start(t, configure(t, dir, map[string]string{"log.trash.retention.ms": "3600000", "log.segment.delete.delay.ms": "0", "log.initial.task.delay.ms": "1"}))
	}
	r := cfg()
	adm := kadm.NewClient(r.client(t))
	day := "86400001"
	if _, err := adm.CreateTopic(t.Context(), 2, 1, map[string]*string{"retention.ms": &day}, "orders"); err != nil {
		t.Fatal(err)
	}
	cl := r.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range 5 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 1, Value: fmt.Append(nil, "first ", i)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	want := readValues(t, r, "orders", 5)
	before, err := adm.ListTopics(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	deleteTopicNamed(t, adm, "orders")
	// The name is free. The next topic with this name is another one.
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	if err := r.client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("second")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := createWith(t, adm, "orders", restoreWith("latest")); !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("onto a name that is taken: %v", err)
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	r = cfg()
	adm = kadm.NewClient(r.client(t))
	id := cluster.TopicID(before["orders"].ID).String()
	if err := createWith(t, adm, "old-orders", restoreWith("latest")); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("a name that no deleted topic had: %v", err)
	}
	if err := createWith(t, adm, "old-orders", restoreWith(id)); err != nil {
		t.Fatal(err)
	}
	if err := createWith(t, adm, "older-orders", restoreWith(id)); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("restored twice: %v", err)
	}
	if got := readValues(t, r, "old-orders", 5); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the records are %v, were %v", got, want)
	}
	if got := readValues(t, r, "orders", 1); fmt.Sprint(got) != "[0-0 second]" {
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
	r := startOn(t, configure(t, t.TempDir(), map[string]string{"log.trash.retention.ms": "1"}), engine.Client())
	adm := kadm.NewClient(r.client(t))
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	store := engine.Client()
	w := store.NewWatcher()
	defer w.Close()
	w.Add(coord.TrashPath, coord.WatchChildren)
	deleteTopicNamed(t, adm, "t")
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
	if err := createWith(t, adm, "t", restoreWith("latest")); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("restored: %v", err)
	}
}

// The state nodes of a large topic do not fit into the write that restores it.
func TestALargeTopicIsRestored(t *testing.T) {
	t.Parallel()
	r := start(t, configure(t, t.TempDir(), map[string]string{"log.trash.retention.ms": "3600000", "log.initial.task.delay.ms": "1"}))
	adm := kadm.NewClient(r.client(t))
	if _, err := adm.CreateTopic(t.Context(), coord.StatesAtOnce+1, 1, nil, "large"); err != nil {
		t.Fatal(err)
	}
	cl := r.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, p := range []int32{0, 500, coord.StatesAtOnce} {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "large", Partition: p, Value: fmt.Append(nil, "record ", p)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		deleteTopicNamed(t, adm, "large")
		if err := createWith(t, adm, "large", restoreWith("latest")); err != nil {
			t.Fatal(err)
		}
		got := readValues(t, r, "large", 3)
		slices.Sort(got)
		if want := []string{"0-0 record 0", "1000-0 record 1000", "500-0 record 500"}; !slices.Equal(got, want) {
			t.Fatalf("records %q, want %q", got, want)
		}
	}
}
