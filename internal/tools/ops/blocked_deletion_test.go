package ops

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
)

func TestADeletionThatEndsWithoutAnOfflineBrokerIsNotBlocked(t *testing.T) {
	for detail, want := range map[string]bool{"": false, "topic.deletion.offline.replicas=wait": true} {
		offline := klammapi.DeletionReason{WaitsFor: "broker is offline", Broker: new(int32(1)), Detail: detail}
		slow := klammapi.DeletionReason{WaitsFor: "waiting for the broker's answer", Broker: new(int32(2))}
		d := &klammapi.Deletion{Topic: "t", TopicID: "id", Reasons: []klammapi.DeletionReason{offline, slow},
			Replicas: []klammapi.ReplicaDeletion{{Broker: 1, WaitsFor: &offline}, {Broker: 2, WaitsFor: &slow}}}
		if isBlocked(d) != want {
			t.Errorf("with the detail %q: want blocked: %t", detail, want)
		}
	}
}

func TestASlowControllerDoesNotHideThatADeletionIsBlocked(t *testing.T) {
	blocked := klammapi.Deletion{Topic: "orders",
		Reasons: []klammapi.DeletionReason{{WaitsFor: "log dir is offline", Broker: new(int32(1))}}}
	for delay, want := range map[time.Duration]string{
		0:               "orders is marked for deletion",
		5 * time.Second: "orders is marked for deletion",
		time.Minute:     "has not said in time",
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			err := blockedDeletion(ctx, []string{"orders"}, func(ctx context.Context) ([]klammapi.Deletion, error) {
				wait.Sleep(ctx, delay)
				return []klammapi.Deletion{blocked}, ctx.Err()
			})
			if !TimedOut.Is(err) || !strings.Contains(err.Error(), want) {
				t.Errorf("with an answer after %v: %v, want %q", delay, err, want)
			}
		})
	}
}
