//go:build interop

package guides

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/clientprops"
)

// applications are the producer shop and the group billing, with the files that klamm has written for them.
type applications struct {
	t    *testing.T
	dir  string
	sent int
	stop func()

	mu      sync.Mutex
	acked   []acknowledgement
	refused []error
	read    map[string]bool // by the group
}

type acknowledgement struct {
	*kgo.Record
	at time.Time
}

// client returns a client for a file of client properties. The caller must close it.
func (a *applications) client(file string, options ...kgo.Opt) *kgo.Client {
	a.t.Helper()
	file = filepath.Join(a.dir, file)
	login, err := clientprops.Options(file)
	must(a.t, err)
	seeds := kgo.SeedBrokers(strings.Split(clientprops.Brokers(file), ",")...)
	own := []kgo.Opt{seeds, kgo.AlwaysRetryEOF(), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(time.Second)}
	client, err := kgo.NewClient(slices.Concat(login, own, options)...)
	must(a.t, err)
	return client
}

// start runs both applications until stop is called. A group without offsets begins at reset.
func (a *applications) start(reset kgo.Offset) {
	ctx, cancel := context.WithCancel(a.t.Context())
	producer := a.client("shop/java.properties", kgo.WithContext(ctx), kgo.DefaultProduceTopic("orders"))
	consumer := a.client("billing/java.properties", kgo.WithContext(ctx), kgo.ConsumeTopics("orders"),
		kgo.ConsumerGroup("billing"), kgo.ConsumeResetOffset(reset), kgo.AutoCommitInterval(time.Second))
	var both sync.WaitGroup
	both.Go(func() { a.produce(ctx, producer) })
	both.Go(func() { a.consume(ctx, consumer) })
	a.stop = func() {
		cancel()
		both.Wait()
	}
	a.t.Cleanup(a.stop)
}

func (a *applications) produce(ctx context.Context, client *kgo.Client) {
	defer client.Close()
	for ; wait.Sleep(ctx, 20*time.Millisecond); a.sent++ {
		r := kgo.KeyStringRecord(fmt.Sprint("customer-", a.sent%47), fmt.Sprintf(`{"order": %d, "total": 12}`, a.sent))
		client.Produce(ctx, r, func(r *kgo.Record, err error) {
			a.mu.Lock()
			defer a.mu.Unlock()
			if err == nil {
				a.acked = append(a.acked, acknowledgement{r, time.Now()})
			} else if ctx.Err() == nil {
				a.refused = append(a.refused, err)
			}
		})
	}
}

func (a *applications) consume(ctx context.Context, client *kgo.Client) {
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.read[string(r.Value)] = true
		})
	}
}

// awaitProgress waits until 100 more records are acknowledged, and the group has read all up to those.
func (a *applications) awaitProgress() {
	a.t.Helper()
	a.mu.Lock()
	want := len(a.acked) + 100
	a.mu.Unlock()
	testcluster.Await(a.t, "the applications continue", func() (bool, string) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.refused) > 0 {
			a.t.Fatalf("%d records were refused, the first with: %v", len(a.refused), a.refused[0])
		}
		if len(a.acked) < want {
			return false, fmt.Sprintf("%d of %d records are acknowledged", len(a.acked), want)
		}
		for _, r := range a.acked[:want] {
			if !a.read[string(r.Value)] {
				return false, fmt.Sprintf("the group lacks %s at %d/%d", r.Value, r.Partition, r.Offset)
			}
		}
		return true, ""
	})
}

// forgetSince gives up the records that were acknowledged after a restore point began. They may return, or not.
func (a *applications) forgetSince(point time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := len(a.acked)
	a.acked = slices.DeleteFunc(a.acked, func(r acknowledgement) bool { return !r.at.Before(point) })
	a.t.Logf("%d of %d acknowledged records are newer than the restore point", all-len(a.acked), all)
}

// wantAllIn checks that each acknowledged record is there once, at its offset. Each line has a record's partition,
// offset and value.
func (a *applications) wantAllIn(lines string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	places := map[string][]string{}
	for line := range strings.Lines(lines) {
		place, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		places[value] = append(places[value], place)
	}
	for _, r := range a.acked {
		want, got := fmt.Sprintf("%d/%d", r.Partition, r.Offset), places[string(r.Value)]
		if !slices.Equal(got, []string{want}) {
			a.t.Fatalf("%s was acknowledged at %s, and is at %v", r.Value, want, got)
		}
	}
	a.t.Logf("the topic has all %d acknowledged records", len(a.acked))
}
