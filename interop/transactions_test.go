//go:build interop

package interop

import (
	"context"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// An operator can find the transaction for which a partition's readers wait.
func TestTheTransactionThatReadersWaitForIsNamed(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")
	b.topics("--create", "--topic", "orders", "--partitions", "1").ok(t)
	cl := client(t, b, kgo.TransactionalID("billing-7"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	const path = "/api/v1/transactions/open"
	if _, body := b.Get(path); !strings.Contains(body, `"topic": "orders"`) || !strings.Contains(body, `"transactionalId": "billing-7"`) {
		t.Errorf("open transactions: %s", body)
	}
	if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	testcluster.Await(t, "no transaction is open", func() (bool, string) {
		_, body := b.Get(path)
		return !strings.Contains(body, "orders"), body
	})
}
