package console

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAClosedStreamOfEventsIsACompleteGzipFile(t *testing.T) {
	for count := range 3 {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			e := newEvents(w, r)
			defer e.close()
			for range count {
				_ = e.send("main", "text")
			}
		}))
		t.Cleanup(server.Close)
		req, _ := http.NewRequest(http.MethodGet, server.URL, nil)
		req.Header.Set("Accept-Encoding", "gzip")
		resp, err := server.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		file, err := gzip.NewReader(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(file); err != nil || string(text) != strings.Repeat(eventOf("main", "text"), count) {
			t.Errorf("%d events: %q, %v", count, text, err)
		}
		_ = resp.Body.Close()
	}
}
