package tools_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/fuzz"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testsize"
)

// FuzzWebAndOwnRequests sends fuzzed addresses to the console and the web API of a running broker, and fuzzed requests
// of klamm's own protocol. Each must get an answer.
func FuzzWebAndOwnRequests(f *testing.F) {
	testsize.SkipInSample(f, "it starts a broker and requests most pages")
	for _, address := range []string{
		"/", "/topics?filter=t*&sort=size&page=2&all=1", "/topics/t?tab=records&partition=0&from=-5&as=hex&filter=n%3E1+%26%26+key+matches+'k'",
		"/topics/t?tab=settings", "/topics/t/tail?from=0", "/topics/t/delete", "/topics/new?name=a&n=3&copies=1&keep=7d", "/brokers/1?tab=logs&q=a",
		"/groups?state=empty", "/groups/g", "/groups/g/seek?to=earliest&topic=t", "/moves/plan?only=t&without=1&rate=10MB", "/trash/x", "/selected/delete?t=t",
		"/access/rules?who=User:a&may=read&topic=t*&host=10.0.0.0/8", "/access/quotas?user=a&rate=1MB", "/audit?who=a&last=3", "/settings?key=a",
		"/topics/q/tail", "/find?q=t", "/live?page=/topics", "/login?to=/", "/metrics", "/api/v1/topics/t",
	} {
		f.Add(address, "", false)
	}
	for path, body := range map[string]string{
		"/topics": `{"text":"t","patterns":["t*"],"limit":1}`, "/ages": `[{"topic":"t","partition":0,"offset":1}]`, "/trends": `{"groups":["g"]}`,
		"/ahead":       `[{"topic":"t","partition":0,"offset":-1}]`,
		"/trash/purge": `{"topicId":"iXSowKrDRC-SdTPijpkHgQ"}`, klammapi.QueuedChangesPath + "?last=3": "",
		klammapi.StoredChangesPath + "?last=3&before=2": "", "/topics/t/writers": "", "/waiting/1": "",
		"/topics/t/deletion": "", "/deletions/t/without/2": "", "/brokers/2/leftovers": "",
		"/deliveries": `{"group":"g","topics":["t"]}`,
	} {
		f.Add(path, body, true)
	}
	r := startWithRecords(f, map[string]string{"auto.create.topics.enable": "false"})
	f.Fuzz(func(t *testing.T, path, body string, isOwn bool) {
		fuzz.LimitAllocations(t, pageAllowance, len(path)+len(body))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if isOwn {
			askOwn(ctx, t, r, &wire.OwnRequest{Path: path, Body: []byte(body)})
		} else {
			askWeb(ctx, t, r, path)
		}
		if log := r.Log.Take(); strings.Contains(log, "panic") {
			t.Error(log)
		}
	})
}

// pageAllowance has room for the templates that a first page parses, and for the broker's work in the background.
const pageAllowance = 32 << 20

// startWithRecords starts a broker with the topic t and offsets of the group g.
func startWithRecords(t testing.TB, properties map[string]string) *testbroker.Broker {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), properties))
	cl := r.Client(t)
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 1, -1)
	_, errTopic := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "t")
	errRecord := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte(`{"n":2}`)}).FirstErr()
	if err := errors.Join(errTopic, errRecord, kadm.NewClient(cl).CommitAllOffsets(t.Context(), "g", offsets)); err != nil {
		t.Fatal(err)
	}
	return r
}

func askOwn(ctx context.Context, t *testing.T, r *testbroker.Broker, req *wire.OwnRequest) {
	if len(req.Path) > math.MaxInt16 {
		return // it cannot be encoded
	}
	conn, err := wire.Dial(ctx, r.Addr, wire.ClientConfig{ClientID: "fuzz"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Request(ctx, req)
	if err != nil || !json.Valid(resp.(*wire.OwnResponse).Body) {
		t.Errorf("the answer is %+v, %v", resp, err)
	}
}

// The fuzz test waits only briefly for streams, so it rarely sees their end.
func TestTheTailOfAnUnknownTopicEndsWithItsReason(t *testing.T) {
	t.Parallel()
	resp, err := http.Get(startWithRecords(t, nil).Web + "/topics/unknown/tail")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(text), "unknown") {
		t.Errorf("%q, %v", text, err)
	}
}

// askWeb requests an address. The server closes the connection if a handler panics, so that causes an error.
func askWeb(ctx context.Context, t *testing.T, r *testbroker.Broker, address string) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.Web+"/"+strings.TrimPrefix(address, "/"), http.NoBody)
	if err != nil || len(address) > 32<<10 {
		return
	}
	// Streams have no end, and their first bytes can take seconds.
	isStream := strings.HasSuffix(req.URL.Path, "/live") || strings.HasSuffix(req.URL.Path, "/tail")
	if isStream {
		short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
		defer cancel()
		req = req.WithContext(short)
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err == nil {
		defer resp.Body.Close()
		_, err = io.Copy(io.Discard, resp.Body)
	}
	if err != nil && !(isStream && errors.Is(err, context.DeadlineExceeded)) {
		t.Error(err)
	}
}
