package testcluster

import (
	"crypto/tls"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Browser is a visitor of a console, without scripts.
type Browser struct {
	t      testing.TB
	site   string
	client *http.Client
}

// NewBrowser returns a browser for the URL of a console. trust is nil without HTTPS.
func NewBrowser(t testing.TB, site string, trust *tls.Config) *Browser {
	t.Helper()
	jar, err := cookiejar.New(nil)
	must(t, err)
	transport := &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}
	return &Browser{t, site, &http.Client{Transport: transport, Jar: jar, Timeout: Patience}}
}

func (b *Browser) read(resp *http.Response, err error) (status int, body string) {
	b.t.Helper()
	must(b.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(b.t, err)
	return resp.StatusCode, string(text)
}

// Get returns a page.
func (b *Browser) Get(path string) (status int, body string) {
	b.t.Helper()
	return b.read(b.client.Get(b.site + path))
}

// Await reloads a page until it has a text.
func (b *Browser) Await(path, want string) {
	b.t.Helper()
	Await(b.t, fmt.Sprintf("%s has %q", path, want), func() (bool, string) {
		status, body := b.Get(path)
		return status == http.StatusOK && strings.Contains(body, want), fmt.Sprintf("%d: %.6000s", status, body)
	})
}

// SignIn sends the form with a password.
func (b *Browser) SignIn(user, password string) {
	b.t.Helper()
	_, page := b.read(b.client.PostForm(b.site+"/login", url.Values{"user": {user}, "password": {password}, "to": {"/"}}))
	if !strings.Contains(page, "Sign out") {
		b.t.Fatalf("%s is not signed in:\n%.4000s", user, page)
	}
}

var pageLink = regexp.MustCompile(`href="(/[^"#]*)`)

// VisitEveryKindOfPage follows the links, at most three of each kind. A preview may refuse its change with one of these
// texts.
func (b *Browser) VisitEveryKindOfPage(refusals ...string) {
	b.t.Helper()
	seen, kinds := map[string]bool{}, map[string]int{}
	for paths := []string{"/"}; len(paths) > 0; paths = paths[1:] {
		status, page := b.Get(paths[0])
		isExpected := status == http.StatusConflict &&
			slices.ContainsFunc(refusals, func(text string) bool { return strings.Contains(page, text) })
		// The audit log links to topics and groups that were deleted later.
		if status != http.StatusOK && status != http.StatusNotFound && !isExpected {
			b.t.Errorf("%s: status %d\n%.4000s", paths[0], status, page)
		}
		for _, m := range pageLink.FindAllStringSubmatch(page, -1) {
			link, err := url.Parse(html.UnescapeString(m[1]))
			must(b.t, err)
			if kind := kindOfPage(link); !seen[link.String()] && kinds[kind] < 3 {
				seen[link.String()] = true
				kinds[kind]++
				paths = append(paths, link.String())
			}
		}
	}
	if len(kinds) < 20 {
		b.t.Errorf("the links only lead to %v", kinds)
	}
}

func kindOfPage(link *url.URL) string {
	parts := strings.Split(link.EscapedPath(), "/")
	if len(parts) > 2 && parts[1] != "access" {
		parts[2] = "NAME"
	}
	var lastKey string
	for key := range link.Query() {
		lastKey = max(lastKey, key)
	}
	return strings.Join(parts, "/") + "?" + lastKey
}
