package ops

import (
	"net"
	"sync"
	"testing"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/stubbroker"
)

// The client closes a connection when any of its requests times out, and that fails the others.
func TestABrokerIsSilentAlsoIfTheConnectionEndsFirst(t *testing.T) {
	var first sync.Once
	c, err := Open(t.Context(), []string{stubbroker.Start(t, func(conn net.Conn) { first.Do(func() { _ = conn.Close() }) })})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Conn.SetBrokerTimeout(300 * time.Millisecond)
	brokers := []klammapi.Broker{{ID: 4}}
	if c.addStatus(t.Context(), brokers); !brokers[0].Silent {
		t.Errorf("%+v counts as up", brokers[0])
	}
}
