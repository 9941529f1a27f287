package console

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// rendered returns the main part of a page.
func rendered(t *testing.T, template string, page any, canChange bool) string {
	t.Helper()
	var out bytes.Buffer
	f := &frame{Page: page, Now: time.Now(), CanChange: canChange}
	if err := render(&out, template, "main", f); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func wantText(t *testing.T, page string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(page, text) {
			t.Errorf("the page lacks %q:\n%s", text, page)
		}
	}
}

func TestTheWorkThatWaitsForAnAbsentBrokerIsShown(t *testing.T) {
	three, other := int32(3), int32(1)
	var parts klammapi.Waiting
	parts.Offline.Add("only-here", 0)
	parts.Behind.Add("orders", 7)
	deletions := []klammapi.Deletion{{Topic: "going", Reasons: []klammapi.DeletionReason{{Broker: &three}}}, {Topic: "not-for-this-one", Reasons: []klammapi.DeletionReason{{Broker: &other}}}}
	waits := waitsFor(3, parts, deletions, []klammapi.Leftover{{Broker: 3, Topic: "left"}})
	if len(waits) != 4 || !waits[0].Bad || waits[1].Bad {
		t.Fatalf("waits: %+v", waits)
	}
	page := rendered(t, "broker", brokerPage{brokerCard: brokerCard{Broker: klammapi.Broker{ID: 3, Address: klammapi.AwayAddress, Copies: 2}}, Waits: waits}, false)
	wantText(t, page, "only-here-0.", "orders-7.", "going.", "left.", "klamm broker forget 3")
	for _, no := range []string{"not-for-this-one", "Log dirs"} {
		if strings.Contains(page, no) {
			t.Errorf("the page has %q", no)
		}
	}
}

func TestABrokerShowsItsPartitionsAndSettings(t *testing.T) {
	stored := klammapi.Storage{Dirs: []klammapi.LogDir{{Dir: "/data/a", Error: "disk failed"}}}
	for i := range 40 {
		stored.Add(klammapi.StoredPartition{Topic: fmt.Sprint("small-", i), Bytes: klammapi.Bytes(i)}, true)
	}
	for i := range int32(3) {
		stored.Add(klammapi.StoredPartition{Topic: "orders", Partition: i, Bytes: klammapi.Bytes(i+1) << 20}, i != 1)
	}
	stored.Finish()
	if largest := stored.Largest; len(largest) != 10 || largest[0].Partition != 2 || largest[9].Topic != "small-33" {
		t.Errorf("largest: %+v", largest)
	}
	if leads := stored.Leads; leads[1].Topic != "small-39" || leads[0].Topic != "orders" || leads[0].Partitions.String() != "0,2" || leads[0].Bytes != 4<<20 {
		t.Fatalf("leads: %+v", leads)
	}
	page := rendered(t, "broker", brokerPage{brokerCard: brokerCard{Broker: klammapi.Broker{ID: 1, Address: "127.0.0.1:9092", Runs: "klamm 1.0"}}, Stored: stored,
		Settings: []ops.Setting{{Key: "log.retention.ms", Value: "60000", Source: "file"}}}, false)
	wantText(t, page, "klamm 1.0", "the largest 25 of 41 topics", "/data/a", "disk failed", "log.retention.ms", "file")
}
