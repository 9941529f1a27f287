package console

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/ops"
)

func TestOnlyALatePageBeginsWithAPlaceholder(t *testing.T) {
	const general, named = "Waiting for the brokers.", "Waiting for broker 5,"
	for took, want := range map[time.Duration][2]int{50 * time.Millisecond: {0, 0}, 100 * time.Millisecond: {1, 0}, 5 * time.Second: {1, 1}} {
		synctest.Test(t, func(t *testing.T) {
			w, began := httptest.NewRecorder(), time.Now()
			sent := withPlaceholder(w, &frame{Nav: "topics"}, func(least time.Duration) ops.Brokers {
				if time.Since(began) < least {
					return nil
				}
				return ops.Brokers{5}
			}, func() { time.Sleep(took) })
			body, late := w.Body.String(), want[0] > 0
			if got := [2]int{strings.Count(body, general), strings.Count(body, named)}; got != want || sent != late || w.Flushed != late ||
				strings.Contains(body, `href="/topics" aria-current`) != late || time.Since(began) != took {
				t.Errorf("a page that takes %v: sent %v after %v: %s", took, sent, time.Since(began), body)
			}
		})
	}
}

func TestOnlyTheWindowOfABrowserGetsAPlaceholder(t *testing.T) {
	for _, c := range []struct {
		header http.Header
		want   bool
	}{
		{http.Header{}, false},
		{http.Header{"Sec-Fetch-Mode": {"cors"}}, false},
		{http.Header{"Sec-Fetch-Mode": {"navigate"}}, true},
		{http.Header{"Upgrade-Insecure-Requests": {"1"}}, true},
	} {
		if got := isNavigation(&http.Request{Header: c.header}); got != c.want {
			t.Errorf("%v: %v", c.header, got)
		}
	}
}
