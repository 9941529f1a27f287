package tools_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testsize"
)

// startWithTinyRecords starts a broker with the least memory for clients. Its topic t has a batch that takes about 40
// times its size when it is decoded. The first record names a schema.
func startWithTinyRecords(t *testing.T, records int, registry string) (r *testbroker.Broker, writeAgain func()) {
	return startWithMemory(t, 64<<20, records, registry)
}

func startWithMemory(t *testing.T, memory, records int, registry string) (r *testbroker.Broker, writeAgain func()) {
	r = testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"klamm.client.memory.max": fmt.Sprint(memory), "web.schema.registry.url": registry}))
	cl := r.Client(t)
	topic, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "t")
	if err != nil {
		t.Fatal(err)
	}
	write := func() {
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(time.Now().UnixMilli(), nil, append([]byte{0, 0, 0, 0, 1}, make([]byte, 100<<10)...))
		for range records {
			b.Append(time.Now().UnixMilli(), nil, nil)
		}
		testbroker.WriteBatch(t, cl, topic, b)
	}
	write()
	return r, write
}

func liveHeap() int64 {
	runtime.GC()
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// peakHeap returns the most by which the live heap has grown during a call.
func peakHeap(call func()) (peak int64) {
	before, done := liveHeap(), make(chan struct{})
	go func() {
		defer close(done)
		call()
	}()
	for {
		select {
		case <-done:
			return peak
		default:
			peak = max(peak, liveHeap()-before)
		}
	}
}

var ranOutOfTime = regexp.MustCompile("This page retries by itself|The console is busy")

func TestManyPagesWithRecordsStayWithinTheClientsMemory(t *testing.T) {
	testsize.SkipInSample(t, "it collects garbage for five seconds")
	const pages, memory = 40, 64 << 20
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	r, _ := startWithTinyRecords(t, 50_000, silent.URL) // all pages wait for the schema at the same time
	bodies := make([]string, pages)
	peak := peakHeap(func() {
		var all sync.WaitGroup
		for i := range bodies {
			all.Go(func() {
				// The collections slow the broker down. A page that runs out of time retries by itself, and so does this.
				for try := 0; try == 0 || try < 10 && ranOutOfTime.MatchString(bodies[i]); try++ {
					if resp, err := http.Get(r.Web + "/topics/t?from=oldest&filter=nothing"); err == nil {
						body, _ := io.ReadAll(resp.Body)
						bodies[i] = string(body)
						resp.Body.Close()
					}
				}
			})
		}
		all.Wait()
	})
	if peak > 2*memory { // the heap also has the allocations made during a collection
		t.Errorf("the pages took %d MiB, and clients may use %d", peak>>20, memory>>20)
	}
	for _, body := range bodies {
		if !strings.Contains(body, "Checked ") && !strings.Contains(body, "klamm.client.memory.max") {
			t.Errorf("a page has neither records nor the setting: %s", testbroker.MainPart(body))
		}
	}
	if used := clientMemory(t, r); used > 1<<20 {
		t.Errorf("%d bytes count afterwards", used)
	}
	if _, body := r.Get(t, "/topics/t?from=oldest&filter=nothing&as=text"); !strings.Contains(body, "Checked ") {
		t.Errorf("a later page has no records: %s", testbroker.MainPart(body))
	}
}

func TestAPageAndATailNameTheSettingIfABatchDoesNotFit(t *testing.T) {
	t.Parallel()
	r, writeAgain := startWithTinyRecords(t, 90_000, "")
	if _, body := r.Get(t, "/topics/t"); !strings.Contains(body, "klamm.client.memory.max") {
		t.Errorf("the page lacks the setting: %.500s", testbroker.MainPart(body))
	}
	resp, err := http.Get(r.Web + "/topics/t/tail")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan() && !strings.Contains(lines.Text(), "event: rows"); {
		if strings.Contains(lines.Text(), "klamm.client.memory.max") {
			return
		}
		if strings.Contains(lines.Text(), "Shows new records") { // the tail begins with the records after its start
			writeAgain()
		}
	}
	t.Error("the tail shows the records, or ends without the setting")
}

func TestARecordIsDecodedOnlyWithMemoryForIt(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		// Each zero of the record becomes a long name.
		_ = json.NewEncoder(w).Encode(map[string]string{
			"schema": `{"type":"record","name":"R","fields":[{"name":"` + strings.Repeat("x", 50_000) + `","type":["R"]}]}`})
	}))
	defer registry.Close()
	r, _ := startWithMemory(t, 32<<20, 0, registry.URL)
	if _, body := r.Get(t, "/topics/t"); !strings.Contains(body, "klamm.client.memory.max") || strings.Contains(body, "cannot decode") {
		t.Errorf("the page does not say that the record needs too much memory: %.500s", testbroker.MainPart(body))
	}
}

// clientMemory returns the metric of the memory that clients use.
func clientMemory(t *testing.T, r *testbroker.Broker) int {
	return r.Gauge(t, "klamm_client_memory_bytes")
}
