package recovery_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/coord/migrate"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

// migrated returns another store with the state of a stopped cluster, as klamm migrate leaves it.
func migrated(t *testing.T, from coord.Store) coord.Store {
	t.Helper()
	state, err := migrate.Read(t.Context(), from, nil)
	if err != nil {
		t.Fatal(err)
	}
	to := memstore.New().Client()
	if _, err := migrate.Copy(t.Context(), state, to, nil); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestADeletedTopicIsRestoredAfterAMigration(t *testing.T) {
	cfg := testbroker.Config(t, t.TempDir(), map[string]string{"log.trash.retention.ms": "3600000", "log.segment.delete.delay.ms": "0", "log.initial.task.delay.ms": "1"})
	before := memstore.New().Client()
	r := testbroker.StartOn(t, cfg, before)
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopics(t.Context(), 1, 1, nil, "orders", "kept"); err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"orders", "kept"} {
		if err := r.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("of " + topic)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	testbroker.DeleteTopic(t, adm, "orders")
	if err := r.Stop(); err != nil { // the deletion may not be complete
		t.Fatal(err)
	}
	r = testbroker.StartOn(t, cfg, migrated(t, before))
	adm = kadm.NewClient(r.Client(t))
	err := testbroker.CreateTopic(t, adm, "orders", restoreWith("latest"))
	// The broker may not have reported its records yet, or the deletion continues.
	for deadline := time.Now().Add(20 * time.Second); err != nil && time.Now().Before(deadline); {
		err = testbroker.CreateTopic(t, adm, "orders", restoreWith("latest"))
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, r.Log)
	}
	for _, topic := range []string{"orders", "kept"} {
		if got := r.ReadValues(t, topic, 1); fmt.Sprint(got) != "[0-0 of "+topic+"]" {
			t.Errorf("%s has %v", topic, got)
		}
	}
}

// A broker of Apache Kafka removes the data of deleted topics when it starts on a klamm broker's disk. An empty topic
// in the place of the deleted one would look as if it had been restored.
func TestADeletedTopicWithoutItsDataIsNotRestored(t *testing.T) {
	dir := t.TempDir()
	cfg := testbroker.Config(t, dir, map[string]string{"log.trash.retention.ms": "3600000", "log.initial.task.delay.ms": "1"})
	store := memstore.New().Client()
	r := testbroker.StartOn(t, cfg, store)
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	if err := r.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("lost")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	testbroker.DeleteTopic(t, adm, "orders")
	reported := func() bool { // the broker has reported its replicas of the topic
		topics, _, err := new(coord.TrashCache).Read(t.Context(), store)
		if err != nil || len(topics) != 1 {
			return false
		}
		_, err = store.Get(t.Context(), coord.TrashReportPath(topics[0].TopicID, 1))
		return err == nil
	}
	if !testcluster.Poll(t, reported) {
		t.Fatalf("the broker does not report the deleted topic:\n%s", r.Log)
	}
	found, err := filepath.Glob(filepath.Join(dir, "data", "orders-0.*-delete"))
	if err != nil || len(found) != 1 {
		t.Fatalf("the data of the deleted topic is in %v, %v", found, err)
	}
	if err := r.Stop(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(found[0]); err != nil {
		t.Fatal(err)
	}
	r = testbroker.StartOn(t, cfg, store)
	adm = kadm.NewClient(r.Client(t))
	// The broker looks for its data after the start.
	if !testcluster.Poll(t, func() bool { return strings.Contains(r.Log.String(), "no longer on this broker's disks") }) {
		t.Fatalf("the broker does not notice that the data is gone:\n%s", r.Log)
	}
	if err := testbroker.CreateTopic(t, adm, "orders", restoreWith("latest")); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("restored without its records: %v", err)
	}
}
