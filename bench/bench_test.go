//go:build linux

package main

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"klamm/internal/config"
)

func TestTheWarmUpEndsWhenTheCostStandsAndTheCompilersRest(t *testing.T) {
	for _, c := range []struct {
		costs     []float64
		compiling float64
		want      bool
	}{
		{[]float64{5, 5, 5}, 0, false},
		{[]float64{9, 8, 7, 6, 20, 5}, 0, false}, // one slow turn is no end of the fall
		{[]float64{5, 5, 5, 5, 5, 5}, 0.6, false},
		{[]float64{9, 7, 5, 5, 5, 5, 4, 5}, 0.01, true},
	} {
		var turns []warmTurn
		for _, cost := range c.costs {
			turns = append(turns, warmTurn{cost, c.compiling})
		}
		if got := isWarm(turns); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestATableHasMediansSpreadsAndRatios(t *testing.T) {
	ours, theirs := newResults("klamm"), newResults("kafka")
	for _, v := range []float64{2, 9, 1} {
		ours.add("CPU", "µs", v)
		theirs.add("CPU", "µs", 3*v)
		ours.add("1,000 records, plain", "MB/s", 1000*v)
		theirs.add("1,000 records, plain", "MB/s", 2000*v)
		ours.add("undo", "ms", v)
	}
	theirs.warming = theirs.figures[:1]
	text := table([]*results{ours, theirs})
	if want := "| CPU, µs | 2.00 (1.00 to 9.00) | 6.00 (3.00 to 27.0) † | **3.0** |\n"; !strings.Contains(text, want) {
		t.Errorf("want %q in\n%s", want, text)
	}
	got, want := ratiosOf("## One\n"+text), []ratio{{"One", "CPU", 3}, {"One", "1,000 records, plain", 0.5}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestKafkaWithSyncsHasARatioOfItsOwn(t *testing.T) {
	var columns []*results
	for i, s := range recordSuite.systems {
		r := newResults(s.name)
		r.add("5,000 messages a second: p50", "ms", float64(1+i))
		if !s.synced {
			r.add("RSS after these loads", "MiB", float64(1+i))
		}
		columns = append(columns, r)
	}
	want := `|  | klamm | kafka-4.4 | ratio | kafka-synced | ratio | limit |
| --- | --: | --: | --: | --: | --: | --: |
| 5,000 messages a second: p50, ms | 1.00 | 2.00 | **2.0** | 3.00 | **3.0** | 4.00 |
| RSS after these loads, MiB | 1.00 | 2.00 | **2.0** |  |  | 4.00 |
`
	if got := table(columns); got != want {
		t.Fatalf("got\n%swant\n%s", got, want)
	}
	if got := ratiosOf(want); got[0].value != 2 {
		t.Errorf("got %v, want the ratio to Kafka's default", got)
	}
	want = `| p50 of an acknowledgement at 5,000 messages a second, ms | 1.00 | 2.00 | **2.0** | 3.00 | **3.0** |
| memory after load, MiB | 1.00 | 2.00 | **2.0** |  |  |
`
	if got := summary("<!-- records -->\n" + table(columns) + "<!-- end -->"); !strings.HasSuffix(got, want) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestKlammHasItsDefaultUnlessALoadIsWithoutSyncs(t *testing.T) {
	columns := columnsOf(options{}, recordSuite)
	for _, c := range []struct {
		load load
		want string
	}{
		{waiting, "klamm= kafka-4.4= kafka-synced=1 limit= "},
		{waiting.withoutSyncs(), "klamm=" + config.NoSyncs + " kafka-4.4= "},
		{memory, "klamm= kafka-4.4= "},
	} {
		got := ""
		for _, col := range columns {
			if col.has(c.load) {
				got += col.name + "=" + col.flushMessages(c.load) + " "
			}
		}
		if got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	c := columns[0].on
	if all := strings.Join(c.configOf(&broker{id: 1}), "\n"); strings.Contains(all, "flush") {
		t.Errorf("klamm's file changes its syncs:\n%s", all)
	}
}

func TestBothColumnsOfKafkaShareItsBrokers(t *testing.T) {
	if all := columnsOf(options{only: "kafka-4.4,kafka-synced"}, recordSuite); all[1].on != all[0].on || !all[1].isGuest() {
		t.Error("Kafka with syncs has its own brokers")
	}
	if all := columnsOf(options{only: "klamm,kafka-synced"}, recordSuite); all[1].on == all[0].on || all[1].isGuest() {
		t.Error("without Kafka's default, Kafka with syncs needs its own brokers")
	}
}

func TestTheLimitConfirmsAnAppendAfterASyncThatBeganLater(t *testing.T) {
	log, err := openSyncedLog(filepath.Join(t.TempDir(), limitLog))
	if err != nil {
		t.Fatal(err)
	}
	defer log.file.Close()
	var events []string
	a := &appender{log: log, copies: 3, confirm: func(n int) { events = append(events, fmt.Sprint("confirm ", n)) }}
	during := []int{2, 1} // the appends that arrive during each sync; the next sync fails
	if err := a.append(oneByte); err != nil {
		t.Fatal(err)
	}
	err = log.confirmAfter(func() (err error) {
		events = append(events, fmt.Sprint("sync ", len(readText(log.file.Name())), " bytes"))
		if len(during) == 0 {
			return syscall.EIO
		}
		for range during[0] {
			err = errors.Join(err, a.append(oneByte))
		}
		during = during[1:]
		return err
	})
	want := []string{"sync 3 bytes", "confirm 1", "sync 9 bytes", "confirm 2", "sync 12 bytes"}
	if err != syscall.EIO || !slices.Equal(events, want) {
		t.Errorf("got %q and %v, want %q", events, err, want)
	}
}

func TestTheSlowDiskAllowsABurstAndThenItsRate(t *testing.T) {
	var q quota
	for _, now := range []time.Time{time.Unix(1000, 0), time.Unix(2000, 0)} { // a long rest earns no longer burst
		for i := range slowBurst {
			if at := q.admit(now); !at.Equal(now) {
				t.Fatalf("operation %d waits for %v", i, at.Sub(now))
			}
		}
		var last time.Time
		for range slowOperations {
			last = q.admit(now)
		}
		if took := last.Sub(now).Round(time.Millisecond); took != time.Second {
			t.Errorf("%d operations take %v", slowOperations, took)
		}
	}
}

func TestAFlowEndsWhenTheServerIsTenSecondsBehind(t *testing.T) {
	f := flow{perSecond: 100}
	if f.isHopeless(30*time.Second, 2000) || !f.isHopeless(30*time.Second, 1999) {
		t.Error("after 30 s, a server must have acknowledged the records of 20 s")
	}
}

func TestAPlotHasALineForEachTurnOnALogarithmicScale(t *testing.T) {
	ours, theirs := newResults("klamm"), newResults("kafka")
	ours.courses = []course{{"a & b", []float64{0, 10}}}
	theirs.courses = []course{{"a & b", []float64{100}}, {"a & b", []float64{1, 1e6}}}
	var svg struct {
		Lines []struct {
			Points string `xml:"points,attr"`
		} `xml:"polyline"`
	}
	if err := xml.Unmarshal(plot([]*results{ours, theirs}), &svg); err != nil {
		t.Fatal(err)
	}
	// The panel reaches from 1 ms at 184 to 10 s at 64. Values beyond that are at its edges.
	got, want := fmt.Sprint(svg.Lines), "[{465,124 } {465,184 860,64 } {465,184 860,154 }]"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestThePageHasEveryTableAndWhatFollowsFromThem(t *testing.T) {
	t.Chdir("..")
	page := readText(pagePath)
	for _, s := range suites {
		from, to, err := part(page, s.name)
		text := page[from:to]
		if !s.offPage && !strings.Contains(text, "\nMeasured with klamm ") {
			t.Errorf("the table of %s is missing: %v", s.name, err)
		}
	}
	if !strings.Contains(page, notAhead(ratiosOf(page))) || readText(picturePath) != string(picture(ratiosOf(page))) {
		t.Error("the picture or the rows where klamm is not ahead differ from the tables: run make bench")
	}
	if text := summary(page); !strings.Contains(page, text) || strings.Count(text, "\n") != 2+len(mainRows) {
		t.Errorf("the page must begin with all %d main rows, and the tables have these:\n%s", len(mainRows), text)
	}
}

func TestOtherWorkMakesTheMachineBusy(t *testing.T) {
	for _, w := range []machineWatch{{before: 1}, {others: 0.3}, {stolen: float64(runtime.NumCPU()) / 4}} {
		if w.verdict() == nil {
			t.Errorf("%+v counts as idle", w)
		}
	}
	if err := (&machineWatch{before: 0.1, others: 0.02}).verdict(); err != nil {
		t.Error(err)
	}
}

func TestRecordsCompressLikeThoseOfApplications(t *testing.T) {
	batch := bytes.Join(kibEvents(), nil)[:batchBytes]
	if times := float64(len(batch)) / float64(len(zstd.EncodeTo(nil, batch))); times < 3 || times > 5 {
		t.Errorf("a batch compresses %.1f times", times)
	}
}
