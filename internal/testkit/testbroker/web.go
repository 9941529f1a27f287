package testbroker

import (
	"html"
	"io"
	"net/http"
	"net/url"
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

// Browser uses the console as a person does. Its methods return the page that the person then sees.
type Browser struct {
	T      testing.TB
	URL    string       // of the console
	Client *http.Client // needs a cookie jar if the person signs in
}

// Browser returns a browser for the console of a broker whose clients need no login.
func (b *Broker) Browser(t testing.TB) *Browser {
	return &Browser{T: t, URL: b.Web, Client: http.DefaultClient}
}

// Get opens a path.
func (b *Browser) Get(path string) string {
	b.T.Helper()
	resp, err := b.Client.Get(b.URL + path)
	must(b.T, err)
	return bodyOf(b.T, resp)
}

// Post sends a form.
func (b *Browser) Post(path string, form url.Values) string {
	b.T.Helper()
	resp, err := b.Client.PostForm(b.URL+path, form)
	must(b.T, err)
	return bodyOf(b.T, resp)
}

// Follow opens the link of a page whose text matches a pattern.
func (b *Browser) Follow(page, pattern string) string {
	b.T.Helper()
	link := regexp.MustCompile(`href="([^"]+)">` + pattern + `</a>`).FindStringSubmatch(page)
	if link == nil {
		b.T.Fatalf("the page has no link %s: %s", pattern, MainPart(page))
	}
	return b.Get(html.UnescapeString(link[1]))
}

// Press sends the form of a page that has a button, with its hidden fields.
func (b *Browser) Press(page, button string) string {
	b.T.Helper()
	forms := regexp.MustCompile(`(?s)<form[^>]* method="post" action="([^"]+)">(.*?)</form>`)
	hidden := regexp.MustCompile(`type="hidden" name="([^"]+)" value="([^"]*)"`)
	for _, form := range forms.FindAllStringSubmatch(page, -1) {
		if strings.Contains(form[2], ">"+button+"</button>") {
			fields := url.Values{}
			for _, f := range hidden.FindAllStringSubmatch(form[2], -1) {
				fields.Add(f[1], html.UnescapeString(f[2]))
			}
			return b.Post(form[1], fields)
		}
	}
	b.T.Fatalf("the page has no button %s: %s", button, MainPart(page))
	return ""
}

// Shows fails the test unless a page has all texts.
func (b *Browser) Shows(page string, texts ...string) string {
	b.T.Helper()
	for _, text := range texts {
		if !strings.Contains(page, text) {
			b.T.Fatalf("the page lacks %q: %s", text, page[max(0, strings.Index(page, "<main")):])
		}
	}
	return page
}
