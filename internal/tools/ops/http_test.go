package ops

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

// A web server waits for the end of the request, which never comes in Kafka's protocol.
func TestAWebServerIsNoticedSoon(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler()) // without a limit for reading a request
	defer server.Close()
	addr := strings.TrimPrefix(server.URL, "http://")
	c, err := Open(t.Context(), []string{addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	began := time.Now()
	_, err = c.Topics(t.Context(), TopicFilter{})
	if err == nil || !strings.Contains(err.Error(), addr+" is an HTTP server") {
		t.Errorf("%v, want a message that names the HTTP server", err)
	}
	testcluster.Promise(t, "the message", time.Since(began), 4*time.Second) // without the check it takes 10 s
}
