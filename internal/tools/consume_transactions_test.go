package tools_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/records"
)

func TestAPipeGetsOnlyCommittedRecordsAndLearnsOfHiddenOnes(t *testing.T) {
	t.Parallel()
	r, _ := testbroker.StartForTransactions(t)
	u := userOf(t, r.Addr)
	for i, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		if err := r.BeginTransaction(t, "a", fmt.Sprint("v", i), time.Now()).EndTransaction(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	r.AwaitOutput(t, "consume t --read-committed", "v2")
	r.BeginTransaction(t, "b", "v3", time.Now())
	for _, options := range []string{"--read-committed", "--max-messages 2", "--group g --max-messages 2"} {
		if _, all := u.run("consume t "+options, 0); all != "v0\nv2\n" {
			t.Errorf("with %s, a pipe gets %q", options, all)
		}
	}
	if out, _ := u.run("consume t", 7, "an open transaction hides", "partition 0 of t"); out != "v0\nv2\n" {
		t.Errorf("a pipe gets %q", out)
	}
}

func TestAReadWaitsOnlyForTheTransactionsThatAreOpenAtItsStart(t *testing.T) {
	t.Parallel()
	r, _ := testbroker.StartForTransactions(t)
	if err := r.BeginTransaction(t, "a", "v0", time.Now()).EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	r.AwaitOutput(t, "consume t --read-committed", "v0")
	open := r.BeginTransaction(t, "b", "v1", time.Now())
	var got []string
	read := records.Read{Topic: "t", Partition: -1, Offset: -1, Committed: true,
		Held: func(p int32) { t.Errorf("partition %d is held", p) }}
	err := records.Consume(t.Context(), r.Ops(t), read, func(rec *kgo.Record) bool {
		if got = append(got, string(rec.Value)); len(got) == 1 {
			r.BeginTransaction(t, "c", "v2", time.Now())
			if err := open.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
				t.Error(err)
			}
		}
		return true
	})
	if err != nil || !slices.Equal(got, []string{"v0", "v1"}) {
		t.Errorf("the read has %q: %v", got, err)
	}
}

// The marker of the aborted transaction is behind the open one, so a consumer sees nothing after the first record.
func TestAReadEndsBehindAbortedRecordsWithoutTheirMarker(t *testing.T) {
	t.Parallel()
	r, _ := testbroker.StartForTransactions(t)
	writeRecords(t, r, "t", kgo.StringRecord("plain"))
	aborted := r.BeginTransaction(t, "a", "aborted", time.Now())
	r.BeginTransaction(t, "b", "open", time.Now())
	if err := aborted.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	admin := r.Ops(t).Conn.Admin
	testcluster.Await(t, "the marker", func() (bool, string) {
		stable, _ := admin.ListCommittedOffsets(t.Context(), "t")
		return stable["t"][0].Offset == 2, fmt.Sprint(stable)
	})
	userOf(t, r.Addr).prints("consume t --read-committed", "plain\n")
}
