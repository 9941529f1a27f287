//go:build linux

package main

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestOrdersAreJSONOfAbout400BytesAndEachIsCountedOnce(t *testing.T) {
	o, err := writeOrders(filepath.Join(t.TempDir(), "orders"), megabyte, false)
	if each := int(o.size) / o.all; err != nil || each < 380 || each > 420 || o.matching == 0 {
		t.Fatalf("%+v: %v", o, err)
	}
	text := readText(o.file)
	for line := range strings.Lines(text) {
		if !json.Valid([]byte(line)) {
			t.Fatalf("%s is not JSON", line)
		}
	}
	for _, size := range []int{1, 3, len(inEachOrder) - 1, len(inEachOrder), 4096} {
		counter := &wordCounter{word: []byte(inEachOrder)}
		for part := range slices.Chunk([]byte(text), size) {
			_, _ = counter.Write(part)
		}
		if counter.n != o.all {
			t.Errorf("writes of %d bytes count %d of %d orders", size, counter.n, o.all)
		}
	}
}

func TestTheTableOfTheToolsHasKcatBesideItsJobsAndNoRatioToKafka(t *testing.T) {
	r := newResults("klamm")
	for i, unit := range toolUnits {
		r.add("consume, 1 GB", unit, float64(1+i))
		r.add("consume, 1 GB", kcat+unit, float64(4+i))
		r.add("topic copy, 1 GB", unit, 7)
	}
	want := `|  | klamm, s | CPU, s | RSS, MiB | kcat, s | CPU, s | RSS, MiB |
| --- | --: | --: | --: | --: | --: | --: |
| consume, 1 GB | 1.00 | 2.00 | 3.00 | 4.00 | 5.00 | 6.00 |
| topic copy, 1 GB | 7.00 | 7.00 | 7.00 |  |  |  |
`
	if got := toolTable([]*results{r}); got != want || ratiosOf(got) != nil {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
