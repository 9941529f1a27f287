package console

import (
	"bufio"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWindowsWithTheSamePageShareItsRendering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pages livePages
		rendered := 0
		render := func() ([]byte, error) {
			rendered++
			return []byte("first\nsecond"), nil
		}
		a, b := pages.open("/topics"), pages.open("/topics")
		one, err := a.get(render)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(refreshEvery / 4)
		two, err := b.get(render)
		if err != nil {
			t.Fatal(err)
		}
		if rendered != 1 || !slices.Equal(one.lines, two.lines) || !slices.Equal(one.lines, []string{"first", "second"}) {
			t.Errorf("rendered %d times: %q and %q", rendered, one.lines, two.lines)
		}
		time.Sleep(refreshEvery)
		if _, err := b.get(render); err != nil || rendered != 2 {
			t.Errorf("after the interval: rendered %d times, %v", rendered, err)
		}
		pages.close("/topics")
		pages.close("/topics")
		if len(pages.byPath) != 0 {
			t.Error("a page without a window is kept")
		}
	})
}

func TestABrowserGetsTheLinesThatHaveChanged(t *testing.T) {
	for _, c := range []struct{ from, to, event, text string }{
		{"", "a\nb", "main", "a\nb"},
		{"a\nb\nc", "a\nb\nc", "main", ""},
		{"a\nb\nc", "x\nb\nz 1", "lines", "0 x\n2 z 1"},
		{"a\nb", "a", "main", "a"},
	} {
		var from []string
		if c.from != "" {
			from = strings.Split(c.from, "\n")
		}
		if event, text := changed(from, strings.Split(c.to, "\n")); event != c.event || text != c.text {
			t.Errorf("from %q to %q: %s %q, want %s %q", c.from, c.to, event, text, c.event, c.text)
		}
	}
}

// A record or a client id may contain a carriage return, which ends a line in an event.
func TestTextCannotContinueWithAnotherEvent(t *testing.T) {
	got := eventOf("rows", "a\revent: main\r\ndata: b\nc")
	if want := "event: rows\ndata:a\ndata:event: main\ndata:data: b\ndata:c\n\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Each event is compressed on its own, and the browser can read it before the next one.
func TestCompressedEventsArriveAtOnce(t *testing.T) {
	next := make(chan string)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e := newEvents(w, r)
		for text := range next {
			if err := e.send("main", text); err != nil {
				t.Error(err)
			}
		}
	}))
	defer server.Close()
	defer close(next)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Accept-Encoding", "gzip")
	arrived := make(chan *http.Response, 1)
	go func() {
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Error(err)
		}
		arrived <- resp
	}()
	var lines *bufio.Reader
	for _, text := range []string{strings.Repeat("first ", 1000), strings.Repeat("second ", 1000)} {
		next <- text
		if lines == nil {
			resp := <-arrived
			defer func() { _ = resp.Body.Close() }()
			plain, err := gzip.NewReader(resp.Body)
			if err != nil {
				t.Fatal(err)
			}
			lines = bufio.NewReader(plain)
		}
		got := make([]byte, len(eventOf("main", text)))
		if _, err := io.ReadFull(lines, got); err != nil || string(got) != eventOf("main", text) {
			t.Fatalf("got %.40q and %v", got, err)
		}
	}
}

func TestAPageThatWaitedForABrokerIsRenderedAgainSoon(t *testing.T) {
	p := livePage{at: time.Now().Add(-refreshLatest), now: liveVersion{lines: []string{"old"}, took: partTimeout}}
	if got, err := p.get(func() ([]byte, error) { return []byte("new"), nil }); err != nil || got.lines[0] != "new" {
		t.Error(got, err)
	}
}
