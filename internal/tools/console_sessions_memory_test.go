package tools_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testsize"
)

// signedIn returns a browser with a new session of the user mira.
func newSession(t *testing.T, r *testbroker.Broker) *http.Client {
	jar, _ := cookiejar.New(nil)
	// A shared pool would close and open connections, and the broker's limit counts those until it sees their end.
	browser := &http.Client{Jar: jar, Transport: &http.Transport{MaxConnsPerHost: 1}}
	t.Cleanup(browser.CloseIdleConnections)
	resp, err := browser.PostForm(r.Web+"/login", url.Values{"user": {"mira"}, "password": {"m"}, "to": {"/audit"}})
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	_ = resp.Body.Close()
	return browser
}

// Each session kept its lists of all partitions until it ended.
func TestSessionsDoNotKeepTheirLists(t *testing.T) {
	testsize.SkipInSample(t, "it takes seconds of both processors")
	const sessions = 60 // an address may have 64 connections
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
		"sasl.mechanism.inter.broker.protocol": "PLAIN", "web.access": "full",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required username="mira" password="m" user_mira="m";`,
	}))
	admin := kadm.NewClient(r.Client(t, kgo.SASL(plain.Auth{User: "mira", Pass: "m"}.AsMechanism())))
	for i := range 20 {
		if _, err := admin.CreateTopic(t.Context(), 1000, 1, nil, fmt.Sprint("t", i)); err != nil {
			t.Fatal(err)
		}
	}
	var browsers []*http.Client
	for range sessions {
		browsers = append(browsers, newSession(t, r))
	}
	idle := liveHeap()
	loadInAll(t, browsers, r.Web+"/moves/plan?without=1")
	const most = 64 << 20 // the lists of one session take 7 MiB
	if !testcluster.Poll(t, func() bool { return liveHeap()-idle < most }) {
		t.Errorf("the sessions keep %d MiB", (liveHeap()-idle)>>20)
	}
}

// loadInAll loads a page in all browsers at the same time.
func loadInAll(t *testing.T, browsers []*http.Client, address string) {
	var all sync.WaitGroup
	for _, b := range browsers {
		all.Go(func() {
			resp, err := b.Get(address)
			if err != nil {
				t.Error(err)
				return
			}
			defer resp.Body.Close()
			if body, _ := io.ReadAll(resp.Body); !strings.Contains(string(body), "mira") { // a busy console names the user, too
				t.Errorf("%s is no page of the user: %.300s", address, body)
			}
		})
	}
	all.Wait()
}
