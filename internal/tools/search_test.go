package tools_test

import (
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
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

func TestASearchFindsKeysWithSchemasAndOrdinaryWords(t *testing.T) {
	t.Parallel()
	r, u := startWithRegistry(t)
	b := r.Browser(t)
	u.run("topic create -p 1 orders", 0)
	u.run("topic create -p 1 copies", 0)
	u.with(`"string"`).run("schema add orders-key - --type avro", 0)
	u.with(`{"type":"record","name":"Order","fields":[{"name":"note","type":"string"},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
		{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":20,"scale":4}}]}`).
		run("schema add orders-value - --type avro", 0)
	const uuid = "0b9e5c1e-52d3-4c7e-9d0c-6a3f1f7e8a21"
	u.run(`produce orders --key c-9 '{"note":"not found","at":"2026-12-17T14:30:00Z","amount":9999999999999999.9999}'`, 0)
	u.run(`produce orders --key `+uuid+` --header 'reason=sign in failed' `+
		`'{"note":"","at":"2026-12-17T16:00:00Z","amount":9999999999999999.9998}'`, 0)
	b.Shows(b.Get("/topics/orders"), `<td class="mono key">c-9</td>`, `<dt>Key</dt><dd><span class="mono">`+uuid+"<")

	for _, c := range []struct{ option, text, offsets, doubt string }{
		{"key", "c-9", "0", ""}, {"key", `"c-9"`, "0", ""}, {"filter", `key startsWith "c-"`, "0", ""},
		{"filter", `key != "c-9"`, "1", ""}, {"filter", "not found ", "0", ""}, {"filter", "sign in failed", "1", ""},
		{"filter", "amount == 9999999999999999.9998", "1", ""}, {"filter", `at >= "2026-12-17T14:30:00Z"`, "01", ""},
		{"filter", `at > "2026-12-17 15:00 UTC"`, "1", ""}, {"filter", "note != 5", "", "note != 5 cannot be decided"},
	} {
		option := " --" + c.option + " " + shell.Word(c.text)
		if out, _ := u.run("consume orders --format %o"+option, 0, c.doubt); strings.ReplaceAll(out, "\n", "") != c.offsets {
			t.Errorf("%s finds %q, want %q", option, out, c.offsets)
		}
		u.run("topic copy orders copies --dry-run -o json"+option, 0, fmt.Sprintf(`"records": %d`, len(c.offsets)), c.doubt)
		query := url.Values{strings.Replace(c.option, "key", "haskey", 1): {c.text + " "}}
		b.Shows(b.Get("/topics/orders?"+query.Encode()), fmt.Sprintf("checked, %d found", len(c.offsets)), c.doubt)
	}
	u.run("consume orders --key c- --last 1", 0, `A similar one is "c-9"`)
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
