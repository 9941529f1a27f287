package tools_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

func TestToolsWaitOnlyOnceForANamedBrokerThatIsSilent(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	silent := listenSilently(t)
	c, err := ops.Open(t.Context(), []string{silent.Addr().String(), r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Conn.Cluster(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2900*time.Millisecond) // less than the wait for one broker
	defer cancel()
	if _, err := c.Conn.Cluster(ctx); err != nil {
		t.Error(err)
	}
}

// The client begins with any of the named brokers, so most of them are silent here.
func TestANamedBrokerThatIsLostDoesNotMakeTheOthersSilent(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	for range 5 {
		c, err := ops.Open(t.Context(), []string{r.Addr, listenSilently(t).Addr().String(), listenSilently(t).Addr().String()})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if brokers, err := c.BrokerList(t.Context()); err != nil || len(brokers) != 1 || brokers[0].Silent {
			t.Fatalf("%+v, %v", brokers, err)
		}
	}
}

// Records have clients of their own, which also begin with any of the named brokers.
func TestRecordsAreReadBesideNamedBrokersThatAreLost(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	r.Command(t, "", "topic create orders", 0)
	r.Command(t, "first\n", "produce orders", 0)
	named := []string{r.Addr, listenSilently(t).Addr().String(), listenSilently(t).Addr().String()}
	c, err := ops.Open(t.Context(), named)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 10 {
		var values []string
		err := records.Consume(t.Context(), c, records.Read{Topic: "orders", Partition: -1}, func(rec *kgo.Record) bool {
			values = append(values, string(rec.Value))
			return true
		})
		if err != nil || !slices.Equal(values, []string{"first"}) {
			t.Fatalf("got %q and the error %v", values, err)
		}
	}
}
