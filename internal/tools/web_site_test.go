package tools_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
)

// startBehindProxy starts a broker behind a proxy with TLS that, like nginx by default, replaces the header Host and
// adds none. It returns the address in browsers, and a browser.
func startBehindProxy(t *testing.T, path string, strips bool, startBroker func(settings map[string]string) *testbroker.Broker) (string, *http.Client) {
	t.Helper()
	proxy := httptest.NewUnstartedServer(nil)
	address := "https://" + proxy.Listener.Addr().String() + path
	to, _ := url.Parse(startBroker(map[string]string{"web.url": address + "/", "web.access": "full"}).Web)
	var pass http.Handler = &httputil.ReverseProxy{FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }}
	if strips {
		pass = http.StripPrefix(path, pass)
	}
	mux := http.NewServeMux()
	mux.Handle(path+"/", pass)
	proxy.Config.Handler = mux
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	c := browser(t)
	c.Transport = proxy.Client().Transport
	return address, c
}

func TestTheConsoleWorksBelowAPathOfAProxy(t *testing.T) {
	t.Parallel()
	for path, strips := range map[string]bool{"/ops/kafka": false, "/console": true} {
		address, c := startBehindProxy(t, path, strips, func(s map[string]string) *testbroker.Broker {
			return testbroker.Start(t, testbroker.Config(t, t.TempDir(), s))
		})
		origin := strings.TrimSuffix(address, path)
		b := &testbroker.Browser{T: t, URL: address, Client: c}
		confirm := func(preview, from string) (*http.Response, string) {
			form := testbroker.Confirmation(t, preview)
			req, _ := http.NewRequest(http.MethodPost, origin+form.Action, strings.NewReader(form.Fields.Encode()))
			req.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Origin": {from}, "Referer": {address + "/topics/new"}}
			resp, err := c.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body)
			return resp, string(body)
		}
		first, second := b.Get("/topics/new?name=orders"), b.Preview("/topics/new", "name", "orders")
		if resp, body := confirm(first, "https://elsewhere.example"); resp.StatusCode != http.StatusForbidden || !strings.Contains(body, "web.url") {
			t.Errorf("a form of another site: %s %s", resp.Status, body)
		}
		if resp, _ := confirm(first, origin); resp.StatusCode != http.StatusOK || resp.Request.URL.Path != path+"/topics/orders" {
			t.Errorf("the form leads to %s with %s", resp.Request.URL, resp.Status)
		}
		if resp, _ := confirm(second, origin); resp.StatusCode != http.StatusConflict || resp.Request.URL.Path != path+"/topics/new" {
			t.Errorf("for a topic that exists, the form leads to %s with %s", resp.Request.URL, resp.Status)
		}
		addresses := regexp.MustCompile(`([a-z-]+)="(/[^"]*)"`)
		check := func(page, html string) {
			for _, m := range addresses.FindAllStringSubmatch(html, -1) {
				if m[1] != "data-live" && m[1] != "value" && !strings.HasPrefix(m[2], path+"/") {
					t.Errorf("%s has %s", page, m[0])
				}
			}
		}
		for _, page := range []string{"/", "/brokers", "/brokers/1", "/topics", "/topics/orders", "/topics/orders?tab=settings", "/topics/orders/delete", "/groups", "/access", "/find?q=o", "/console/console.js", "/api/v1/"} {
			status, body := visit(t, c, address+page)
			if check(page, body); status != http.StatusOK {
				t.Errorf("%s: status %d", page, status)
			}
		}
		resp, err := c.Get(address + "/live?page=/topics")
		if err != nil {
			t.Fatal(err)
		}
		var event string
		for lines := bufio.NewScanner(resp.Body); lines.Scan() && lines.Text() != ""; {
			event += lines.Text()
		}
		resp.Body.Close()
		if check("an update", event); !strings.Contains(event, path+"/topics/orders") || resp.Header.Get("X-Accel-Buffering") != "no" {
			t.Errorf("an update with headers %v: %s", resp.Header, event)
		}
	}
}

func TestPeopleSignInThroughAProxy(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	address, c := startBehindProxy(t, "/kafka", false, func(s map[string]string) *testbroker.Broker { return startWithLogins(t, p, s) })
	if _, body := visit(t, c, address+"/topics"); !strings.Contains(body, `href="/kafka/login/provider?to=%2ftopics"`) {
		t.Fatalf("the login page: %s", body)
	}
	resp, err := c.Get(address + "/login/provider?to=/topics")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	cookies := resp.Cookies()
	if session := cookies[len(cookies)-1]; !session.Secure || session.Path != "/kafka/" || resp.Header.Get("Refresh") != "0; url=/kafka/topics" {
		t.Errorf("%s at %s with %v", resp.Status, resp.Request.URL, resp.Header)
	}
	wantAnna(t, &testbroker.Broker{Web: address}, c)
}

func TestTheWebAddressServesTLSBesidePlainProbes(t *testing.T) {
	t.Parallel()
	keys, trusting := testbroker.Certificate(t)
	dir := t.TempDir()
	settings := map[string]string{"web.tls.cert": filepath.Join(dir, "cert.pem"), "web.tls.key": filepath.Join(dir, "key.pem")}
	if err := node.Run(t.Context(), node.Options{Config: testbroker.Config(t, dir, settings), Log: slog.New(slog.DiscardHandler)}); !strings.Contains(fmt.Sprint(err), "web.tls.cert="+dir) {
		t.Errorf("without the files: %v", err)
	}
	for name, text := range map[string]string{"cert.pem": keys["ssl.keystore.certificate.chain"], "key.pem": keys["ssl.keystore.key"]} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r := testbroker.Start(t, testbroker.Config(t, dir, settings))
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusting.RootCAs}}}
	defer c.CloseIdleConnections()
	for _, address := range []string{r.Web, strings.Replace(r.Web, "http:", "https:", 1)} {
		for _, path := range []string{"/healthz", "/metrics", "/api/v1/deletions", "/topics"} {
			if status, _ := visit(t, c, address+path); status != http.StatusOK {
				t.Errorf("%s%s: status %d", address, path, status)
			}
		}
	}
	if err := r.Stop(); err != nil {
		t.Error(err)
	}
}
