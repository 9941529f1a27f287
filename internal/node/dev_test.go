package node_test

import (
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestADevClusterOnlySyncsIfItIsAskedTo(t *testing.T) {
	for want, settings := range map[int64]map[string]string{math.MaxInt64: nil, 1: {"log.flush.interval.messages": "1"}} {
		configs, err := node.DevConfigs(node.DevOptions{Brokers: 1, Dir: t.TempDir(), Settings: settings, Log: quietLog()})
		if err != nil {
			t.Fatal(err)
		}
		if got := configs[0].LogDefaults.FlushMessages; got != want {
			t.Errorf("with %v, flush.messages is %d", settings, got)
		}
	}
}

// The first broker's web address shows deletions, whichever broker is the controller.
func TestADevClusterShowsDeletionsWhicheverBrokerControls(t *testing.T) {
	for _, web := range []string{"", "127.0.0.1:0"} {
		configs, err := node.DevConfigs(node.DevOptions{Brokers: 3, Dir: t.TempDir(), Web: web, Log: quietLog()})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range configs {
			if c.WebListen != web {
				t.Errorf("--web %q: broker %d serves %q", web, c.ID, c.WebListen)
			}
		}
	}
	c, stop := testbroker.Dev(t, t.TempDir(), 3, nil)
	defer stop()
	resp, err := http.Get(c.Web + "/api/v1/deletions")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK || strings.TrimSpace(string(body)) != "[]" {
		t.Errorf("deletions: %v, %s, %s", err, resp.Status, body)
	}
}

func TestTheWebAddressShowsDeletionsWhileTheControllerChanges(t *testing.T) {
	t.Parallel()
	c, stop := testbroker.Dev(t, t.TempDir(), 3, nil)
	defer stop()
	client, err := ops.Open(t.Context(), c.Bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for range 10 {
		moved := make(chan error, 1)
		go func() {
			_, _, err := client.MoveController(t.Context())
			moved <- err
		}()
		for len(moved) == 0 {
			if status, body, _ := testbroker.Get(t, c.Web+"/api/v1/deletions"); status != http.StatusOK {
				t.Fatal(status, body)
			}
		}
		if err := <-moved; err != nil {
			t.Fatal(err)
		}
	}
}

func TestADevClusterReplicatesAndKeepsItsDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, stop := testbroker.Dev(t, dir, 3, nil)
	if len(c.Bootstrap) != 3 || c.Web == "" {
		t.Errorf("endpoints %+v", c)
	}
	produce(t, c, 100)
	stop()
	c, stop = testbroker.Dev(t, dir, 3, nil)
	defer stop()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap...), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for n := 0; n < 100; {
		fs := cl.PollFetches(t.Context())
		if err := fs.Err0(); err != nil {
			t.Fatal(err)
		}
		fs.EachRecord(func(r *kgo.Record) {
			if want := fmt.Sprint("value ", n); string(r.Value) != want {
				t.Errorf("record %d is %q", n, r.Value)
			}
			n++
		})
	}
}

// produce writes records to a topic that is created by it, with a copy on every broker.
func produce(t *testing.T, c node.DevCluster, n int) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap...), kgo.AllowAutoTopicCreation(), kgo.RequiredAcks(kgo.AllISRAcks()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for i := range n {
		r := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: fmt.Append(nil, "value ", i)})
		if err := r.FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestADevClusterReportsWhyItCannotStart(t *testing.T) {
	for name, o := range map[string]node.DevOptions{
		"no broker":     {},
		"a wrong value": {Brokers: 1, Settings: map[string]string{"num.partitions": "many"}},
	} {
		o.Dir, o.Log = t.TempDir(), slog.New(slog.DiscardHandler)
		if err := node.RunDev(t.Context(), o); err == nil {
			t.Errorf("%s: started", name)
		}
	}
}

func TestADevClusterListensOnLoopbackOnly(t *testing.T) {
	c, stop := testbroker.Dev(t, t.TempDir(), 1, nil)
	defer stop()
	for _, addr := range append(c.Bootstrap, strings.TrimPrefix(c.Web, "http://")) {
		host, _, err := net.SplitHostPort(addr)
		if err != nil || !net.ParseIP(host).IsLoopback() {
			t.Errorf("%s: %v", addr, err)
		}
	}
}
