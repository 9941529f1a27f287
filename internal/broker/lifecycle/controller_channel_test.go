package lifecycle

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/wire"
	"klamm/internal/protocol/wire/wiretest"
)

// A frozen controller keeps its connections open but does not answer. Pending requests end when the next controller is
// known, or after controller.socket.timeout.ms if it stays the same.
func TestControllerChannelLeavesAFrozenController(t *testing.T) {
	for name, tc := range map[string]struct {
		next int32 // the controller that is announced after a second
		want time.Duration
	}{
		"another controller is announced": {1, time.Second},
		"the same one stays":              {0, 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := wiretest.NewNet()
				frozen, err := net.Listen("frozen:9093")
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = frozen.Close() }()
				log := slog.New(slog.DiscardHandler)
				cache := metadata.New(log)
				ctx, cancel := context.WithCancel(t.Context())
				ended := make(chan struct{})
				go func() { defer close(ended); _ = cache.Run(ctx) }()
				defer func() { cancel(); <-ended }()
				ch := NewControllerChannel(ControllerChannelOptions{Log: log, Cache: cache, Listener: "INTERNAL", SocketTimeout: 30 * time.Second,
					Dial: func(ctx context.Context, addr string) (*wire.ClientConn, error) {
						return wire.Dial(ctx, addr, wire.ClientConfig{Dial: net.Dial, ClientID: "1"})
					}})
				defer func() { _ = ch.Close() }()
				cache.Apply(knownController(0, "frozen"))
				failed := make(chan error, 1)
				begin := time.Now()
				go func() {
					_, err := ch.Request(t.Context(), kmsg.NewPtrAllocateProducerIDsRequest())
					failed <- err
				}()
				<-time.After(time.Second)
				host := "frozen"
				if tc.next != 0 {
					host = "b1"
				}
				cache.Apply(knownController(tc.next, host))
				select {
				case err := <-failed:
					if took := time.Since(begin); err == nil || took != tc.want {
						t.Errorf("ended after %v with %v, want an error after %v", took, err, tc.want)
					}
				case <-time.After(time.Hour):
					t.Error("the request still waits for the frozen controller after an hour")
				}
			})
		})
	}
}

func knownController(id int32, host string) *kmsg.UpdateMetadataRequest {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version, req.ControllerID = 8, id
	req.LiveBrokers = []kmsg.UpdateMetadataRequestLiveBroker{{ID: id, Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{Port: 9093, Host: host, ListenerName: "INTERNAL"}}}}
	return req
}

func TestControllerChannelRequestsEndWithTheirContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.NewTextHandler(io.Discard, nil))
		ch := NewControllerChannel(ControllerChannelOptions{Log: log, Cache: metadata.New(log), Listener: "INTERNAL", SocketTimeout: 30 * time.Second})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := ch.Request(ctx, kmsg.NewPtrAllocateProducerIDsRequest()); err == nil {
			t.Error("no error without a controller")
		}
	})
}
