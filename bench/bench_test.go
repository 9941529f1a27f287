//go:build linux

package main

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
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
		want := " to "
		if s.rounds == 1 { // it has a ratio, but no spread
			want = "**"
		}
		if !s.offPage && !strings.Contains(page[from:to], want) {
			t.Errorf("the table of %s is missing: %v", s.name, err)
		}
	}
	if !strings.Contains(page, notAhead(ratiosOf(page))) || readText(picturePath) != string(picture(ratiosOf(page))) {
		t.Error("the picture or the rows where klamm is not ahead differ from the tables: run make bench")
	}
	if text := summary(page); !strings.Contains(page, text) || strings.Count(text, "**") != 2*len(mainRows) {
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
