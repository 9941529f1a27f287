package tools_test

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
)

var (
	recordRow = regexp.MustCompile(`<tr id="r(\d+-\d+)"`)
	nextPage  = regexp.MustCompile(`rel="next" href="([^"]+)"`)
)

// rowsOfAllPages follows the links to the next page, and returns the records as PARTITION-OFFSET, and the last page.
func rowsOfAllPages(t *testing.T, web, path string) (rows []string, last string) {
	t.Helper()
	for {
		_, last, _ = testbroker.Get(t, web+path)
		for _, m := range recordRow.FindAllStringSubmatch(last, -1) {
			rows = append(rows, m[1])
		}
		next := nextPage.FindStringSubmatch(last)
		if next == nil {
			return rows, testbroker.MainPart(last)
		}
		path = html.UnescapeString(next[1])
	}
}

func TestTheConsolePagesThroughRecordsByTime(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.mask": "t:card"}))
	cl := r.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"))
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 40, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	began := time.Now().Add(-time.Hour).Truncate(time.Minute)
	var records []*kgo.Record
	for i := range 400 {
		rec := &kgo.Record{Partition: int32(i % 7 % 3), Timestamp: began.Add(time.Duration(i) * time.Second), Value: fmt.Appendf(nil, `{"n":%d,"card":"visa"}`, i)}
		switch {
		case i < 40: // all partitions share the memory for reading ahead
			rec.Partition = int32(i)
		case i%100 == 50: // above the share of one
			rec.Headers = []kgo.RecordHeader{{Key: "large", Value: make([]byte, 900<<10)}}
		case i%5 == 0:
			rec.Headers = []kgo.RecordHeader{{Key: "medium", Value: []byte(strings.Repeat("\xff", 100<<10))}}
		}
		records = append(records, rec)
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var oldest, ofOne []string
	for _, rec := range records {
		if oldest = append(oldest, fmt.Sprint(rec.Partition, "-", rec.Offset)); rec.Partition == 1 {
			ofOne = append(ofOne, oldest[len(oldest)-1])
		}
	}
	newest := slices.Clone(oldest)
	slices.Reverse(newest)
	for query, want := range map[string][]string{
		"from=&from=oldest": oldest, "": newest, "partition=1&offset=30": ofOne[30:], "filter=n+%3D%3D+1": oldest[1:2], "filter=n+%3C+120&from=oldest": oldest[:120],
		"from=" + began.Add(5*time.Minute).Format("2006-01-02T15:04"): oldest[300:], "filter=visa": nil, "offset=9999": nil, "at=x": nil, "offset=-1": nil,
	} {
		got, last := rowsOfAllPages(t, r.Web, "/topics/t?"+query)
		if !slices.Equal(got, want) {
			t.Errorf("%s: records %v, want %v", query, got, want)
		}
		if strings.HasPrefix(query, "filter") && !strings.Contains(last, fmt.Sprintf("400 records checked, %d found. The search is complete.", len(want))) {
			t.Errorf("%s does not report a complete search", query)
		}
	}

	status, file, header := testbroker.Get(t, r.Web+"/topics/t/download?from=oldest&filter=n+%3E%3D+1")
	first, _, _ := strings.Cut(file, "\n")
	want := fmt.Sprintf(`{"partition":1,"offset":0,"time":%q,"key":null,"value":"{\"card\":\"(hidden)\",\"n\":1}","form":"masked"}`, began.Add(time.Second).UTC().Format(time.RFC3339))
	if lines := strings.Count(file, "\n"); status != http.StatusOK || lines != 399 || first != want || header.Get("Content-Disposition") != "attachment; filename=t.jsonl" {
		t.Errorf("the download has status %d, %v and %d lines, and begins with %s", status, header, lines, first)
	}
	if strings.Contains(file, "visa") || !strings.Contains(file, `{"key":"medium","value":{"base64":"////`) {
		t.Error("the download shows a hidden field, or changes bytes that are not text")
	}
	if status, _, header := testbroker.Get(t, r.Web+"/topics/none/download"); status != http.StatusNotFound || header.Get("Content-Disposition") != "" {
		t.Errorf("the download of a topic that is not there: %d %v", status, header)
	}
}
