package tools_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

// offsetBytes counts the bytes of the responses with offsets.
type offsetBytes struct{ atomic.Int64 }

func (b *offsetBytes) OnBrokerRead(_ kgo.BrokerMetadata, key int16, n int, _, _ time.Duration, _ error) {
	if key == kmsg.OffsetFetch.Int16() || key == kmsg.ListOffsets.Int16() {
		b.Add(int64(n))
	}
}

func TestAQuestionAboutOneTopicOrGroupLeavesOutTheOffsetsOfOthers(t *testing.T) {
	t.Parallel()
	const others = 100 // partitions, each with more than 20 bytes in a response
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	u.run("topic create t -p 2", 0)
	u.run(fmt.Sprint("topic create wide -p ", others), 0)
	writeRecords(t, r, "t", kgo.StringRecord("a"), kgo.StringRecord("b"))
	commits := map[string]kadm.Offsets{"one": {"t": {0: {Topic: "t", At: 1}}}, "other": {"wide": {}}}
	for p := range int32(others) {
		commits["other"]["wide"][p] = kadm.Offset{Topic: "wide", Partition: p}
	}
	for group, offsets := range commits {
		if err := kadm.NewClient(r.Client(t)).CommitAllOffsets(t.Context(), group, offsets); err != nil {
			t.Fatal(err)
		}
	}
	var read offsetBytes
	c := r.Ops(t, kgo.WithHooks(&read))
	report, err := c.Topic(t.Context(), "t")
	if err != nil || len(report.Readers) != 1 || report.Readers[0].Group != "one" || report.Readers[0].Behind != 1 {
		t.Fatalf("%+v: %v", report, err)
	}
	topics, err := c.Topics(t.Context(), ops.TopicFilter{Pattern: "t", Lag: true})
	if err != nil || len(topics) != 1 || topics[0].Behind == nil || topics[0].Behind.Group != "one" {
		t.Fatalf("%+v: %v", topics, err)
	}
	if groups, err := c.Groups(t.Context(), "on*"); err != nil || len(groups) != 1 || groups[0].Behind != 1 {
		t.Fatalf("%+v: %v", groups, err)
	}
	if read.Load() > 20*others {
		t.Errorf("the responses have %d bytes", read.Load())
	}
	if report, err = c.Topic(t.Context(), "wide"); err != nil || len(report.Readers) != 1 {
		t.Errorf("%+v: %v", report, err)
	}
}

func TestAListOfSomeSubjectsGetsOnlyTheirSchemas(t *testing.T) {
	t.Parallel()
	subjects := []string{"a-key", "a-value", "b-value"}
	var sent atomic.Int64
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var list []string
		for _, s := range subjects {
			if r.URL.Path == "/subjects" {
				list = append(list, `"`+s+`"`)
			} else if strings.HasPrefix(s, r.FormValue("subjectPrefix")) {
				sent.Add(1)
				list = append(list, `{"subject":"`+s+`","version":1,"id":1,"schema":"{}"}`)
			}
		}
		fmt.Fprintf(w, "[%s]", strings.Join(list, ","))
	}))
	defer registry.Close()
	u := userOf(t, testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil)).Addr)
	for pattern, want := range map[string]string{
		"a-key": "a-key\n", "a*": "a-key\na-value\n", "*-value": "a-value\nb-value\n", "?-none": "",
	} {
		u.prints("schema list -o name --registry "+registry.URL+" '"+pattern+"'", want)
		if n := int(sent.Swap(0)); n != strings.Count(want, "\n") {
			t.Errorf("the list of %s gets %d schemas", pattern, n)
		}
	}
}
