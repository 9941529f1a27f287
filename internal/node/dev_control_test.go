package node_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/devcontrol"
	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func mustControl(t *testing.T, c node.DevCluster, action devcontrol.Action, id int32) {
	t.Helper()
	if err := c.Control.Do(t.Context(), action, id); err != nil {
		t.Fatalf("%s %d: %v", action, id, err)
	}
}

// expectPage sends a request with pairs of header names and values, and returns the page after redirects.
func expectPage(t *testing.T, status int, method, address string, headers ...string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, address, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	req.Host, req.Close = req.Header.Get("Host"), true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != status {
		t.Fatalf("%s %s %q: %v, status %d, want %d\n%s", method, address, headers, err, resp.StatusCode, status, page)
	}
	return string(page)
}

func TestEachDevBrokerIsKilledAndStoppedUnderAProducer(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, stop := testbroker.Dev(t, dir, 3, nil)
	defer stop()
	produce(t, c, 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap...), kgo.ConsumeTopics("t"), kgo.DefaultProduceTopic("t"),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	written := 1
	writeDuring := func(action devcontrol.Action, id int32) {
		done := make(chan error, 1)
		go func() { done <- c.Control.Do(t.Context(), action, id) }()
		for last := false; !last; written++ {
			last = len(done) > 0
			if err := client.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint("value ", written))).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		if err := <-done; err != nil {
			t.Fatalf("%s %d: %v", action, id, err)
		}
	}
	for _, action := range []devcontrol.Action{devcontrol.Kill, devcontrol.Stop} {
		for _, b := range c.Control.Brokers() {
			writeDuring(action, b.ID)
			_, err := os.Stat(filepath.Join(dir, fmt.Sprint("broker-", b.ID), ".kafka_cleanshutdown"))
			if (err == nil) != (action == devcontrol.Stop) {
				t.Errorf("the mark of a clean shutdown after %s %d: %v", action, b.ID, err)
			}
			expectPage(t, http.StatusOK, http.MethodGet, c.Web+"/brokers")
			if problem := node.PresenceProblem(c, b.ID%3+1); strings.Contains(problem, "have started") {
				t.Errorf("another broker is not ready: %s", problem)
			}
			writeDuring(devcontrol.Start, b.ID)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for read := 0; read < written; {
		for _, r := range client.PollFetches(ctx).Records() {
			if string(r.Value) != fmt.Sprint("value ", read) {
				t.Fatalf("record %d is %q", read, r.Value)
			}
			read++
		}
		if ctx.Err() != nil {
			t.Fatalf("read %d of %d records", read, written)
		}
	}
}

func TestOnlyAStopOfADevBrokerIsAControlledShutdown(t *testing.T) {
	t.Parallel()
	c, stop := testbroker.Dev(t, t.TempDir(), 3, nil)
	defer stop()
	produce(t, c, 1)
	first := (&testbroker.Broker{Addr: c.Bootstrap[0]}).Client(t).SeedBrokers()[0]
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), first)
	if err != nil {
		t.Fatal(err)
	}
	controller := metadata.ControllerID
	client, err := ops.Open(t.Context(), c.Bootstrap[controller-1:controller])
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, action := range []devcontrol.Action{devcontrol.Kill, devcontrol.Stop} {
		mustControl(t, c, action, controller%3+1)
		history, err := client.Transitions(t.Context(), klammapi.TransitionsQuery{Topic: "t"})
		if err != nil || strings.Contains(fmt.Sprint(history.Events), "ControlledShutdown") != (action == devcontrol.Stop) {
			t.Errorf("after %s: %v, %v", action, history.Events, err)
		}
		page := expectPage(t, http.StatusOK, http.MethodGet, c.Web+"/transitions?topic=t")
		for _, want := range []string{"OfflineReplica: 1,", "OnlineReplica: 2,", "OnlineReplica -&gt; OfflineReplica",
			"<title>OfflineReplica to ReplicaDeletionStarted</title>"} {
			if !strings.Contains(page, want) {
				t.Errorf("after %s, the page lacks %q", action, want)
			}
		}
		mustControl(t, c, devcontrol.Start, controller%3+1)
	}
}

func TestTheButtonsOfADevCluster(t *testing.T) {
	t.Parallel()
	c, stop := testbroker.Dev(t, t.TempDir(), 1, nil)
	defer stop()
	const kill, restart = "/dev/brokers/1/kill", "/dev/brokers/1/start"
	expectPage(t, http.StatusForbidden, http.MethodPost, c.Web+kill, "Sec-Fetch-Site", "same-site")
	expectPage(t, http.StatusForbidden, http.MethodPost, c.Web+kill, "Origin", "http://other.example")
	expectPage(t, http.StatusMisdirectedRequest, http.MethodPost, c.Web+kill, "Host", "rebound.example")
	expectPage(t, http.StatusNotFound, http.MethodGet, c.Web+kill)
	expectPage(t, http.StatusConflict, http.MethodPost, c.Web+"/dev/brokers/2/kill")
	if !strings.Contains(expectPage(t, http.StatusOK, http.MethodGet, c.Web+"/brokers"), kill) {
		t.Error("a broker that is up has no button")
	}
	if !strings.Contains(expectPage(t, http.StatusServiceUnavailable, http.MethodPost, c.Web+kill), restart) {
		t.Error("without a broker, there is no button to start one")
	}
	other, err := net.Listen("tcp", c.Bootstrap[0])
	if err != nil {
		t.Fatal(err)
	}
	if page := expectPage(t, http.StatusConflict, http.MethodPost, c.Web+restart); !strings.Contains(page, "port is taken") {
		t.Errorf("the failed start is not explained:\n%s", page)
	}
	_ = other.Close()
	expectPage(t, http.StatusOK, http.MethodPost, c.Web+restart)
}

func TestOtherConsolesCannotStopBrokers(t *testing.T) {
	t.Parallel()
	readOnly, stop := testbroker.Dev(t, t.TempDir(), 1, map[string]string{"web.access": "read"})
	defer stop()
	served := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full"}))
	for address, status := range map[string]int{readOnly.Web: http.StatusForbidden, served.Web: http.StatusNotFound} {
		expectPage(t, status, http.MethodPost, address+"/dev/brokers/1/kill")
		if strings.Contains(expectPage(t, http.StatusOK, http.MethodGet, address+"/brokers"), "/dev/brokers/") {
			t.Errorf("the console that answers with %d has the buttons", status)
		}
	}
}
