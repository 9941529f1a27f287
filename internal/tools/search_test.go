package tools_test

import (
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/records"
)

func TestTheTerminalAndTheConsoleFindTheSameRecords(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	u.run("topic create orders -p 3 retention.ms=-1", 0)
	var records []*kgo.Record
	for i, city := range []string{"Osaka", "Lima", "Osaka"} { // the key is in each partition
		records = append(records, &kgo.Record{Partition: int32(i), Key: []byte("c-7"), Timestamp: time.Date(2026, 1, 1, i, 0, 0, 0, time.UTC),
			Value: fmt.Appendf(nil, `{"total":%d,"to":{"city":%q}}`, 10*i, city)})
	}
	writeRecords(t, r, "orders", append(records, &kgo.Record{Key: []byte("c-70"), Value: []byte("{}")})...)
	command := regexp.MustCompile(`<code class="end">(klamm consume.*?)</code>`)
	for query, want := range map[string]struct {
		records int
		doubt   string
	}{
		"filter=Osaka": {2, ""}, "filter=c-7": {4, ""}, "haskey=c-7": {3, ""}, "haskey=c-7&partition=1": {1, ""},
		"haskey=c-7&until=2026-01-01T02:00&filter=Osaka": {1, ""}, "filter=total>10": {1, ""},
		"filter=totl>10": {0, "Did you mean total?"}, "filter=city%3D%3D%22Osaka%22": {0, "Did you mean to.city?"},
	} {
		_, page := r.AwaitPage(t, "/topics/orders?"+query, fmt.Sprintf("checked, %d found", want.records), want.doubt)
		out, all := u.run(html.UnescapeString(command.FindStringSubmatch(page)[1]), 0, want.doubt)
		if strings.Count(out, "\n") != want.records || want.doubt == "" && all != out || want.doubt != "" && out != "" {
			t.Errorf("the command of %s prints:\n%s", query, all)
		}
		if _, file := r.Get(t, "/topics/orders/download?"+query); strings.Count(file, "\n") != want.records {
			t.Errorf("the download of %s is:\n%s", query, file)
		}
	}
	u.run("consume orders --until 1h --follow", 2, "no end")
	u.run("consume orders --until 2h --since 1h", 2, "is not after")
	u.run("consume orders --key c-7 --group g", 2, "would lose the other records")
}

func TestOnlyATerminalMarksRecordsOfAbortedAndOpenTransactions(t *testing.T) {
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
	u.atTerminal("").run("consume t", 0, " 0  v0\n", " 2  (aborted)  v1\n", " 4  v2\n", " 6  (pending)  v3\n", "1 record of aborted")
	u.atTerminal("").run("consume t --filter v1 -o json", 0, "1 record of aborted")
	if _, all := u.run("consume t --isolation-level read_uncommitted", 0); all != "v0\nv1\nv2\nv3\n" {
		t.Errorf("a pipe gets %q", all)
	}
}

// The steps end at any place, also within a run of unwanted records.
func TestAScanThatPassesOverRecordsFindsAndCountsEachOnce(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	userOf(t, r.Addr).run("topic create t -p 3 retention.ms=-1", 0)
	written := numbered(9000, 3, 0)
	writeRecords(t, r, "t", written...)
	isWanted := func(rec *kgo.Record) bool { return rec.Offset%1300 < 2 }
	var want []int64
	for _, rec := range written {
		if isWanted(rec) {
			want = append(want, rec.Timestamp.Unix())
		}
	}
	client := r.Ops(t)
	for _, backward := range []bool{false, true} {
		var found []int64
		checked, by := 0, consoleFetcher(client)
		scan := &records.Scan{Read: records.Read{Topic: "t", Partition: -1, Offset: -1, Fetcher: by, Meter: by.Meter}, Backward: backward, Expected: 5000, Left: 1,
			Unwanted:   func(rec *kgo.Record) bool { return !isWanted(rec) },
			PassedOver: func(n int) bool { checked += n; return checked%2 == 0 }}
		for scan.Left > 0 {
			err := scan.Run(t.Context(), client, func(rec *kgo.Record) bool {
				checked, found = checked+1, append(found, rec.Timestamp.Unix())
				return len(found)%5 > 0
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		if by.Meter.Close(); backward {
			slices.Reverse(found)
		}
		if checked != len(written) || !slices.Equal(found, want) {
			t.Errorf("backward=%v has checked %d records, and found %v instead of %v", backward, checked, found, want)
		}
	}
}
