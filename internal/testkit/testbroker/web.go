package testbroker

import (
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// Get requests a URL.
func Get(t testing.TB, address string) (status int, body string, header http.Header) {
	t.Helper()
	resp, err := http.Get(address)
	must(t, err)
	return resp.StatusCode, bodyOf(t, resp), resp.Header
}

func bodyOf(t testing.TB, resp *http.Response) string {
	t.Helper()
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	must(t, err)
	return string(body)
}

// Get requests a path of the broker's web address.
func (b *Broker) Get(t testing.TB, path string) (status int, body string) {
	t.Helper()
	status, body, _ = Get(t, b.Web+path)
	return status, body
}

// AwaitPage repeats Get until the body has all texts. The controller updates its gauges and events at the end of an
// event, and a client can have its answer before.
func (b *Broker) AwaitPage(t testing.TB, path string, texts ...string) (status int, body string) {
	t.Helper()
	var missing []string
	if !testcluster.Poll(t, func() bool {
		status, body = b.Get(t, path)
		missing = slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return strings.Contains(body, text) })
		return len(missing) == 0
	}) {
		t.Errorf("GET %s lacks %q:\n%s", path, missing, body)
	}
	return status, body
}

// Gauge returns the value of a metric without labels.
func (b *Broker) Gauge(t testing.TB, name string) int {
	t.Helper()
	_, page := b.Get(t, "/metrics")
	line := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` (.*)$`).FindStringSubmatch(page)
	if line == nil {
		t.Fatalf("the metrics lack %s", name)
	}
	value, err := strconv.ParseFloat(line[1], 64)
	must(t, err)
	return int(value)
}

// MainPart returns the content of a page of the console without its frame.
func MainPart(page string) string {
	_, rest, _ := strings.Cut(page, "<main")
	text, _, _ := strings.Cut(rest, "</main>")
	return text
}
