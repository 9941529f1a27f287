package auditlog

import (
	"context"
	"net"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/stubbroker"
	"klamm/internal/tools/ops"
)

func TestNoUndoHitsALaterTopicOfTheSameName(t *testing.T) {
	history := []struct {
		what, topic, id, undo, refused string
		stays                          bool
	}{
		{what: "create topic orders", topic: "orders", refused: "TOPIC_ALREADY_EXISTS"},
		{what: "restore topic orders", topic: "orders", id: "A", undo: "klamm topic delete orders", stays: true},
		{what: "set segment.ms=1", topic: "orders", id: "B", undo: "klamm config unset topic/orders segment.ms"},
		{what: "create topic orders automatically", topic: "orders", undo: "klamm topic delete orders"},
		{what: "delete topic orders", topic: "orders", undo: "klamm trash restore thEn8qVlSjex1oyq-zzrLQ", stays: true},
		{what: "set flush.ms=1", topic: "orders", id: "A", undo: "klamm config unset topic/orders flush.ms", stays: true},
		{what: "create topic clicks", topic: "clicks", undo: "klamm topic delete clicks", stays: true},
	}
	var changes []klammapi.Change
	for _, h := range history {
		changes = append(changes, klammapi.Change{What: h.what, Topic: h.topic, TopicID: h.id, Undo: h.undo, Refused: h.refused})
	}
	dropOutdatedUndos(changes)
	for i, h := range history {
		if stays := changes[i].Undo != ""; stays != h.stays {
			t.Errorf("%q has the undo %q", h.what, changes[i].Undo)
		}
	}
}

func TestTheAuditLogWaitsForItsOnlyBroker(t *testing.T) {
	c, err := ops.Open(t.Context(), []string{stubbroker.Start(t, func(net.Conn) {})})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*lateBroker)
	defer cancel()
	if changes, err := NewReader(c).Select(ctx, klammapi.ChangeQuery{Last: 10}); !ops.TimedOut.Is(err) {
		t.Errorf("no broker has answered, and the audit log has %v: %v", changes, err)
	}
}
