package node_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/node"
	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// namesOf requests the names of all topics from a broker, on a new connection.
func namesOf(ctx context.Context, addr string) (brokers int, topics []string, err error) {
	c, err := wire.Dial(ctx, addr, wire.ClientConfig{ClientID: "test"})
	if err != nil {
		return 0, nil, err
	}
	defer c.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 9
	resp, err := c.Request(ctx, req)
	if err != nil {
		return 0, nil, err
	}
	for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
		topics = append(topics, *topic.Topic)
	}
	return len(resp.(*kmsg.MetadataResponse).Brokers), topics, nil
}

func TestABrokerThatStartsNamesAllTopicsInItsFirstAnswer(t *testing.T) {
	dir, addr := t.TempDir(), testport.Address(t)
	cfg := testbroker.Config(t, dir, map[string]string{"listeners": "PLAINTEXT://" + addr})
	r := testbroker.Start(t, cfg)
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopics(t.Context(), 1, 1, nil, "one", "two", "three"); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		r = testbroker.Begin(t, node.Options{Config: cfg})
		answered := 0
		for served := false; !served; {
			select {
			case <-r.Serving:
				served = true
			case <-r.Ended:
				t.Fatalf("the broker did not start: %v\n%s", r.Stop(), r.Log)
			default:
			}
			brokers, topics, err := namesOf(t.Context(), addr)
			if err != nil {
				continue // it does not listen yet
			}
			answered++
			if brokers != 1 || len(topics) != 3 {
				t.Fatalf("answer %d after the start names %d brokers and the topics %q", answered, brokers, topics)
			}
		}
		if answered == 0 {
			t.Error("no answer: nothing is tested")
		}
	}
}

func TestABrokerWithoutASessionIsNotReadyAndThenNamesNoDeletedTopic(t *testing.T) {
	t.Parallel()
	engine := memstore.New()
	client, admin := engine.Client(), engine.Client()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{"broker.session.timeout.ms": "1000"}), client)
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopics(t.Context(), 1, 1, nil, "kept", "gone"); err != nil {
		t.Fatal(err)
	}
	if status, body := r.Get(t, "/readyz"); status != http.StatusOK {
		t.Fatalf("not ready: %s", body)
	}
	await := func(what string, cond func() bool) {
		t.Helper()
		for end := time.Now().Add(30 * time.Second); !cond(); { // without a pause, so that the next step follows at once
			if time.Now().After(end) {
				t.Fatalf("not seen in 30 s: %s\n%s", what, r.Log)
			}
		}
	}
	client.Disconnect()
	if !testcluster.Poll(t, func() bool {
		status, body := r.Get(t, "/readyz")
		return status == http.StatusServiceUnavailable && strings.Contains(body, "no session with the metadata store") && strings.Contains(body, "\nnext: ")
	}) {
		t.Fatalf("the broker is still ready\n%s", r.Log)
	}
	if !testcluster.Poll(t, func() bool {
		_, err := admin.Get(t.Context(), coord.BrokerPath(1))
		return errors.Is(err, coord.ErrNoNode)
	}) {
		t.Fatalf("the store has not ended the session\n%s", r.Log)
	}
	if err := admin.DeleteTree(t.Context(), nil, coord.TopicPath("gone")); err != nil {
		t.Fatal(err)
	}
	client.Reconnect()
	await("the broker registers again", func() bool {
		_, body := r.Get(t, "/readyz") // the store knows of the registration before the broker does
		return !strings.Contains(body, "no session with the metadata store")
	})
	brokers, topics, err := namesOf(t.Context(), r.Addr)
	if err != nil || brokers != 1 || !slices.Equal(topics, []string{"kept"}) {
		t.Errorf("the first answer names %d brokers and the topics %q, %v", brokers, topics, err)
	}
	await("the broker is ready again", func() bool { status, _ := r.Get(t, "/readyz"); return status == http.StatusOK })
}
