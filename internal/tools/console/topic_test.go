package console

import (
	"net/url"
	"testing"
)

func TestTheCommandOnThePageHasItsWholeSearch(t *testing.T) {
	choice := recordChoiceOf(url.Values{"filter": {"New York"}, "haskey": {"c-7"}, "until": {"2026-12-17T14:30"}, "key": {"x"}})
	scan, _ := choice.scan("orders")
	filter, err := choice.filter()
	if err != nil {
		t.Fatal(err)
	}
	const want = "klamm consume orders --until 2026-12-17T14:30:00Z --key c-7 --filter 'New York'"
	if got := choice.command(scan, filter.Until); got != want || scan.Read.Partition != -1 {
		t.Errorf("%s, in partition %d", got, scan.Read.Partition)
	}
}
