package web

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"klamm/internal/base/budget"
	"klamm/internal/base/wait"
)

func askFrom(host string, handle http.HandlerFunc) *httptest.ResponseRecorder {
	rec, req := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/metrics", nil)
	req.RemoteAddr = host + ":1"
	handle(rec, req)
	return rec
}

func limited() func(http.HandlerFunc) http.HandlerFunc {
	a, turns := newAnswers(budget.New(64<<20)), wait.NewTurns(busyMax)
	return func(build http.HandlerFunc) http.HandlerFunc { return a.limited(turns, build) }
}

func TestOneAddressLeavesPlacesForTheAnswersToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit, hold := limited(), make(chan struct{})
		defer close(hold)
		for range 2 * busyMax {
			go askFrom("192.0.2.1", limit(func(http.ResponseWriter, *http.Request) { <-hold }))
		}
		synctest.Wait()
		if got := askFrom("192.0.2.2", limit(func(http.ResponseWriter, *http.Request) {})).Code; got != http.StatusOK {
			t.Errorf("another address gets status %d", got)
		}
	})
}

func TestExpensiveAnswersOfTheWebAddressAreFew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		slow := limited()(func(http.ResponseWriter, *http.Request) { <-hold })
		ask := func() *httptest.ResponseRecorder { return askFrom("192.0.2.99", slow) }
		for i := range busyMax {
			go askFrom(fmt.Sprint("192.0.2.", i), slow)
		}
		synctest.Wait()
		if got := ask().Code; got != http.StatusServiceUnavailable {
			t.Errorf("one answer too many has status %d", got)
		}
		close(hold)
		synctest.Wait()
		if got := ask().Code; got != http.StatusOK {
			t.Errorf("afterwards the status is %d", got)
		}
	})
}

// slowReader accepts a response when ready is closed.
type slowReader struct {
	*httptest.ResponseRecorder
	ready chan struct{}
}

func (s slowReader) Write(b []byte) (int, error) {
	<-s.ready
	return s.ResponseRecorder.Write(b)
}

func TestSlowReadersKeepOnlyCountedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers = 2 * busyMax
		memory, ready, body := budget.New(64<<20), make(chan struct{}), make([]byte, 1<<20)
		_, _ = rand.Read(body)
		handle := newAnswers(memory).limited(wait.NewTurns(1), func(rw http.ResponseWriter, _ *http.Request) { _, _ = rw.Write(body) })
		for i := range readers {
			go handle(slowReader{httptest.NewRecorder(), ready}, &http.Request{RemoteAddr: fmt.Sprintf("192.0.2.%d:1", i)})
		}
		synctest.Wait()
		if got := askFrom("192.0.2.99", handle); !bytes.Equal(got.Body.Bytes(), body) || memory.Used() < readers<<20 {
			t.Errorf("another client gets status %d, and %d bytes count", got.Code, memory.Used())
		}
		memory.SetMax(0, 0)
		if got := askFrom("192.0.2.99", handle); got.Code != http.StatusServiceUnavailable || !strings.Contains(got.Body.String(), "klamm.client.memory.max") {
			t.Errorf("without memory, one more client gets status %d", got.Code)
		}
		close(ready)
		synctest.Wait()
		if got := askFrom("192.0.2.99", handle); got.Code != http.StatusOK || memory.Used() != 0 {
			t.Errorf("without memory, the only client gets status %d, and %d bytes count afterwards", got.Code, memory.Used())
		}
	})
}

func TestOpenPagesLeaveConnectionsToProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		live := newStreams(128).limited(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-hold })).ServeHTTP
		for host, pages := range map[string]int{"192.0.2.1": perAddressOf(128), "192.0.2.2": 128 - perAddressOf(128)} {
			for range pages {
				go askFrom(host, live)
			}
		}
		synctest.Wait()
		if got := askFrom("192.0.2.3", live).Code; got != http.StatusServiceUnavailable {
			t.Errorf("one page too many has status %d", got)
		}
		close(hold)
		synctest.Wait()
		if got := askFrom("192.0.2.1", live).Code; got != http.StatusOK {
			t.Errorf("afterwards the status is %d", got)
		}
	})
}
