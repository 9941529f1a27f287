package node

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testcluster"
)

func TestADeletionThatWaitsIsCancelledInTheConsole(t *testing.T) {
	t.Parallel()
	engine := memstore.New()
	settings := map[string]string{"web.access": "full", "log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100", "topic.deletion.offline.replicas": "wait"}
	r := startOn(t, configure(t, t.TempDir(), settings), engine.Client())
	second := configure(t, t.TempDir(), with(settings, map[string]string{"broker.id": "2"}))
	absent := startOn(t, second, engine.Client())
	s, adm := r.visitor(t), kadm.NewClient(r.client(t, kgo.MetadataMinAge(10*time.Millisecond)))
	await := func(what string, is func() bool) {
		t.Helper()
		if !testcluster.Poll(t, is) {
			t.Fatalf("%s: %s", what, mainPart(s.get("/deletions")))
		}
	}
	await("the topic is not created", func() bool {
		_, err := adm.CreateTopic(t.Context(), 1, 2, nil, "orders")
		return err == nil
	})
	s.shows(s.post("/topics/orders/produce", url.Values{"value": {"survivor"}}), "Written")
	s.check(absent.stop())
	s.post("/topics/orders/delete", url.Values{"name": {"orders"}})
	await("the button is missing", func() bool { return strings.Contains(s.get("/deletions"), "Cancel and restore") })
	preview := s.shows(s.follow(s.get("/deletions"), "Cancel and restore"), "Broker 2")
	s.shows(s.press(preview, "Restore"), "Restored orders with 1 partition.")
	await("the record is missing", func() bool { return strings.Contains(s.get("/topics/orders"), "survivor") })
	s.shows(s.press(preview, "Restore"), "Not done: this deletion has ended")

	startOn(t, second, engine.Client())
	await("broker 2 does not catch up", func() bool {
		topics, err := adm.ListTopics(t.Context(), "orders")
		return err == nil && len(topics["orders"].Partitions[0].ISR) == 2
	})
}
