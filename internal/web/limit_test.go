package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
)

func askFrom(host string, handle http.HandlerFunc) *httptest.ResponseRecorder {
	rec, req := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/metrics", nil)
	req.RemoteAddr = host + ":1"
	handle(rec, req)
	return rec
}

// A client that does not read its answers keeps their places for a minute.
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
