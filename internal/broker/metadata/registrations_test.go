package metadata

import (
	"context"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

func TestARegistrationEndsInTheStoreOrInTheMetadata(t *testing.T) {
	type epochs = map[cluster.BrokerID]cluster.BrokerEpoch
	announce := func(c *Cache, ids ...int32) {
		req := &kmsg.UpdateMetadataRequest{}
		for _, id := range ids {
			req.LiveBrokers = append(req.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: id, Host: "host", Port: id})
		}
		c.Apply(req)
	}
	for name, change := range map[string]func(*Cache){
		"it has left the store":    func(c *Cache) { c.NoteEpochs(epochs{1: 10}) },
		"it has another epoch":     func(c *Cache) { c.NoteEpochs(epochs{1: 10, 2: 21}) },
		"it has left the metadata": func(c *Cache) { announce(c, 1) },
	} {
		c := New(slog.New(slog.DiscardHandler))
		announce(c, 1, 2)
		first, second := c.Registration("PLAINTEXT", "host:1"), c.Registration("PLAINTEXT", "host:2")
		c.NoteEpochs(epochs{1: 10, 2: 20}) // the store may be read after the metadata has arrived
		if second.Err() != nil {
			t.Fatal("the first epoch has ended a registration")
		}
		change(c)
		if first.Err() != nil || context.Cause(second) != ErrUnregistered {
			t.Errorf("%s: broker 1 has %v, and broker 2 %v", name, first.Err(), context.Cause(second))
		}
		if isOver := c.Registration("PLAINTEXT", "host:2").Err() != nil; isOver == c.Image().HasBroker(2) {
			t.Errorf("%s: the context for a new connection has ended: %v", name, isOver)
		}
	}
}
