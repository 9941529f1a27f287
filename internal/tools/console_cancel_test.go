package tools_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestADeletionThatWaitsIsCancelledInTheConsole(t *testing.T) {
	t.Parallel()
	engine := memstore.New()
	settings := map[string]string{"web.access": "full", "log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100", "topic.deletion.offline.replicas": "wait"}
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), settings), engine.Client())
	second := testbroker.Config(t, t.TempDir(), testbroker.Settings(settings, map[string]string{"broker.id": "2"}))
	absent := testbroker.StartOn(t, second, engine.Client())
	s, adm := r.Browser(t), kadm.NewClient(r.Client(t, kgo.MetadataMinAge(10*time.Millisecond)))
	await := func(what string, is func() bool) {
		t.Helper()
		if !testcluster.Poll(t, is) {
			t.Fatalf("%s: %s", what, testbroker.MainPart(s.Get("/deletions")))
		}
	}
	await("the topic is not created", func() bool {
		_, err := adm.CreateTopic(t.Context(), 1, 2, nil, "orders")
		return err == nil
	})
	s.Shows(s.Change("/topics/orders/record", "value", "survivor"), "Written")
	if err := absent.Stop(); err != nil {
		t.Fatal(err)
	}
	deleted := s.Shows(s.Change("/topics/orders/delete"), "Deleted orders.")
	await("the button is missing", func() bool { return strings.Contains(s.Get("/deletions"), "Cancel and restore") })
	preview := s.Shows(s.Follow(s.Get("/deletions"), "Cancel and restore"), "Broker 2")
	s.Shows(s.Confirm(s.Shows(s.Press(deleted, "Undo"), "Cancel the deletion of orders")), "Restored orders with 1 partition.", "Broker 2 is down")
	await("the record is missing", func() bool { return strings.Contains(s.Get("/topics/orders"), "survivor") })
	s.Shows(s.Press(preview, "Restore"), "Not done: the deletion of orders has ended")

	testbroker.StartOn(t, second, engine.Client())
	await("broker 2 does not catch up", func() bool {
		topics, err := adm.ListTopics(t.Context(), "orders")
		return err == nil && len(topics["orders"].Partitions[0].ISR) == 2
	})
}
