package tools_test

import (
	"bufio"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
)

// The live tail shows records as they are written, and the page that deletes the topic names the client.
func TestThePageOfATopicShowsNewRecordsAndTheirClients(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full"}))
	cl := r.Client(t, kgo.ClientID("mailer"), kgo.DefaultProduceTopic("orders"))
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	resp, err := http.Get(r.Web + "/topics/orders/tail?filter=wanted")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	shown := make(chan string, 1)
	go func() {
		defer close(shown)
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			if strings.Contains(lines.Text(), "wanted &lt;b&gt;") { // escaped
				shown <- lines.Text()
				return
			}
		}
	}()
	for found := false; !found; { // the tail begins with the records after its start, so write until one appears
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord("other"), kgo.StringRecord("wanted <b>")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		select {
		case line, ok := <-shown:
			if found = true; !ok || strings.Contains(line, "other") {
				t.Fatalf("the tail shows %q", line)
			}
		default:
		}
	}
	if _, body := r.Get(t, "/topics/orders/delete"); !strings.Contains(body, ", by mailer") {
		t.Errorf("the page does not name the client that writes: %s", testbroker.MainPart(body))
	}
}
