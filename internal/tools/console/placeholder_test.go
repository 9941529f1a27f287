package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/klammapi"
)

func TestOnlyALatePageBeginsWithAPlaceholder(t *testing.T) {
	const general, named = "Waiting for the brokers.", "Waiting for broker 5."
	for took, want := range map[time.Duration][2]int{50 * time.Millisecond: {0, 0}, 100 * time.Millisecond: {1, 0}, 5 * time.Second: {1, 1}} {
		synctest.Test(t, func(t *testing.T) {
			w, began := httptest.NewRecorder(), time.Now()
			sent := withPlaceholders(w, newPageBuffer(t.Context(), new(session)), "topics", func() *frame {
				if time.Since(began) < time.Second {
					return earlyFrame(frame{Nav: "topics"}, new(parts), nil)
				}
				return earlyFrame(frame{Nav: "topics"}, new(parts), klammapi.Brokers{5})
			}, func() { time.Sleep(took) })
			body, late := w.Body.String(), want[0] > 0
			if got := [2]int{strings.Count(body, "<p>"+general), strings.Count(body, "<p>"+named)}; got != want || sent != late || w.Flushed != late ||
				strings.Contains(body, `href="/topics" aria-current`) != late || time.Since(began) != took {
				t.Errorf("a page that takes %v: sent %v after %v: %s", took, sent, time.Since(began), body)
			}
		})
	}
}

func TestAnEarlyVersionHasThePartsThatHaveArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &request{parts: new(parts)}
		after := func(name string, d time.Duration) *part[string] {
			return optional(r, name, func() string { time.Sleep(d); return name }) // fake time
		}
		a, b := after("a", time.Second), after("b", 3*time.Second)
		var whole frame
		go r.parts.complete(&whole, func(f *frame) { f.Page = a.value() + b.or("?") })
		for _, want := range []string{"? map[a:true b:true]", "a? map[b:true]", "ab map[]"} {
			synctest.Wait()
			var f frame
			if r.parts.addArrived(&f); fmt.Sprint(f.Page, " ", f.Late) != want {
				t.Errorf("got %v with %v, want %s", f.Page, f.Late, want)
			}
			time.Sleep(2 * time.Second) // fake time
		}
		if synctest.Wait(); whole.Page != "ab" {
			t.Errorf("the complete page is %v", whole.Page)
		}
	})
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
