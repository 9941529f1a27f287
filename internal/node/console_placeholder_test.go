package node

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"klamm/internal/coord/memstore"
)

func TestABrowserLearnsWhichBrokerAPageWaitsFor(t *testing.T) {
	t.Parallel()
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // the system accepts connections, and nobody reads them
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	s := memstore.New().Client()
	r := startOn(t, configure(t, t.TempDir(), nil), s)
	r.addKafkaAt(t, s, int32(frozen.Addr().(*net.TCPAddr).Port))
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, r.web+"/brokers", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Sec-Fetch-Mode", "navigate")
	var body, early, page string
	// On a busy machine, the time for the broker may be over before the placeholder names it.
	if !within(30*time.Second, func() bool {
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body) // a part fails the checks
		body = string(text)
		early, page, _ = strings.Cut(body, "<title>Brokers - klamm</title>")
		return strings.Contains(early, "Waiting for broker 2, which") && strings.Contains(mainPart(page), "is the controller")
	}) {
		t.Fatalf("the placeholder does not name the broker, or the page does not follow: %s", body)
	}
	if strings.Count(body, "<body>") != 1 || strings.Count(early, "<div") != strings.Count(early, "</div>") {
		t.Errorf("the page is not one document: %s", early)
	}
}
