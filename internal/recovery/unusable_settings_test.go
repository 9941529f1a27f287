package recovery_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/testkit/testbroker"
)

// An edit of the file made a broker ignore all stored defaults, among them retention and the protection of topics.
func TestNothingIsDeletedWhileStoredDefaultsContradictTheFile(t *testing.T) {
	t.Parallel()
	s := newStores(t, 1)
	s.create("t", 1)
	s.produce("t", 2)
	setMinLag := func(ms string) {
		got, err := kadm.NewClient(s.client()).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.cleaner.min.compaction.lag.ms", Value: &ms}})
		if err != nil || got[0].Err != nil {
			t.Fatal(got, err)
		}
	}
	setMinLag("2000")
	s.stop()
	s.c, s.stop = testbroker.Dev(t, s.dir, 1, map[string]string{"log.cleaner.max.compaction.lag.ms": "1000"})
	s.end("t") // waits for the leader

	adm := kadm.NewClient(s.client())
	truncate := func(ctx context.Context) error {
		got, err := adm.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 1}}})
		return errors.Join(err, got.Error())
	}
	if err := truncate(t.Context()); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("the deletion of records: %v", err)
	}
	if _, err := adm.DeleteTopic(t.Context(), "t"); !errors.Is(err, kerr.PolicyViolation) {
		t.Fatalf("the deletion of the topic: %v", err)
	}
	if _, body := (&testbroker.Broker{Web: s.c.Web}).Get(t, "/readyz"); !strings.Contains(body,
		"retention and compaction paused") {
		t.Errorf("/readyz does not report the topic:\n%s", body)
	}

	setMinLag("0")
	s.await("the deletion of records after the repair", func(ctx context.Context) bool { return truncate(ctx) == nil })
	if _, err := adm.DeleteTopic(t.Context(), "t"); err != nil {
		t.Errorf("the deletion of the topic after the repair: %v", err)
	}
}
