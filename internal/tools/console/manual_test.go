package console

import (
	"bytes"
	"cmp"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"klamm/docs"
)

func renderedPages() map[string]string {
	names, _ := fs.Glob(docs.Pages, "*/*")
	pages := map[string]string{"/docs": string(viewOfPage(docs.Index).Body)}
	for _, name := range names {
		pages["/docs/"+name] = string(viewOfPage(name).Body)
	}
	return pages
}

func TestEveryLinkOfTheManualLeadsToItsHeading(t *testing.T) {
	pages, links := renderedPages(), 0
	for name, html := range pages {
		for _, m := range regexp.MustCompile(`href="(/[^"#]*)?#([^"]*)"`).FindAllStringSubmatch(html, -1) {
			links++
			if !strings.Contains(pages[cmp.Or(m[1], name)], ` id="`+m[2]+`"`) {
				t.Errorf("%s: %s leads nowhere", name, m[0])
			}
		}
	}
	if links == 0 {
		t.Error("the manual has no links")
	}
}

func TestTheDiagramsOfTheManualArePictures(t *testing.T) {
	mux, pictures := http.NewServeMux(), 0
	mux.HandleFunc(manualImagePattern, serveManualImage)
	for name, html := range renderedPages() {
		if strings.Contains(html, "language-mermaid") {
			t.Errorf("%s has the source of a diagram", name)
		}
		for _, m := range regexp.MustCompile(`<img src="([^"]*)" alt="([^"]*)"`).FindAllStringSubmatch(html, -1) {
			pictures++
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, m[1], nil))
			if kind := w.Header().Get("Content-Type"); !strings.HasPrefix(kind, "image/") || m[2] == "" {
				t.Errorf("%s: %s is %s, with the text %q", name, m[1], kind, m[2])
			}
		}
	}
	if pictures == 0 {
		t.Error("the manual has no pictures")
	}
}

func TestTheGuidesFollowEachOtherAsInTheIndex(t *testing.T) {
	first, second := viewOfPage("guide/start.md"), viewOfPage("guide/concepts.md")
	if first.Previous != nil || first.Next.Page != "guide/concepts.md" || second.Previous.Page != "guide/start.md" {
		t.Errorf("the first guides have the neighbours %v, %v and %v", first.Previous, first.Next, second.Previous)
	}
	if v := viewOfPage("reference/glossary.md"); v.Previous != nil || v.Next != nil {
		t.Error("a page of the reference is among the guides")
	}
}

func TestAnOperatorsWordsFindTheirPageFirst(t *testing.T) {
	for page, queries := range map[string][]string{
		"guide/application.md":   {"Python", "failover", "poison record"},
		"guide/backup.md":        {"disaster recovery", "backups", "restore a cluster"},
		"guide/certificates.md":  {"certificate authority", "CA", "renew certificate", "expiry"},
		"guide/cluster.md":       {"rack awareness", "JBOD", "capacity planning", "sizing", "follower fetching"},
		"guide/concepts.md":      {"ISR", "ports"},
		"guide/console.md":       {"single sign-on", "single sign on", "SSO", "OpenID", "audit log"},
		"guide/containers.md":    {"Docker", "compose"},
		"guide/erasure.md":       {"GDPR"},
		"guide/groups.md":        {"consumer lag", "reset offsets", "dead letter", "consumer stuck"},
		"guide/kubernetes.md":    {"Kubernetes", "helm", "kubern"},
		"guide/maintenance.md":   {"rolling upgrade", "decommission", "add broker", "reassign", "rebalance", "downgrade"},
		"guide/monitoring.md":    {"Prometheus", "Grafana", "alerts"},
		"guide/runbook.md":       {"troubleshooting", "disk full", "under-replicated", "KlammBrokerDown", "broker down"},
		"guide/security.md":      {"ACLs", "mTLS", "Kerberos", "OAuth", "quota"},
		"guide/transactions.md":  {"exactly once"},
		"guide/undo.md":          {"undo", "deleted topic"},
		"reference/retention.md": {"retention", "compaction"},
	} {
		for _, query := range queries {
			results := searchManual(query)
			if len(results) == 0 {
				t.Errorf("%q finds nothing", query)
			} else if results[0].Page != page {
				t.Errorf("%q finds %s before %s", query, results[0].Address(), page)
			}
		}
	}
}

func TestEachResultHasAnExcerptOfItsSection(t *testing.T) {
	for _, query := range []string{"the", "µs", "log.retention.ms", strings.Repeat("broker ", 1000)} {
		results := searchManual(query)
		if len(results) == 0 {
			t.Errorf("%.20q finds nothing", query)
		}
		for _, r := range results {
			if text := r.Excerpt(); !utf8.ValidString(text) || !strings.Contains(r.text, strings.Trim(text, "… ")) {
				t.Errorf("%.20q: %s has the excerpt %q", query, r.Address(), text)
			}
		}
	}
	if results := slices.Concat(searchManual("?!"), searchManual("rack xylophone")); len(results) > 0 {
		t.Errorf("found %s", results[0].Address())
	}
}

func TestOnlyThePagesOfTheManualBecomeMarkup(t *testing.T) {
	const want = `&lt;b&gt; in <a class="link" href="/docs/reference/s3.md#cost">docs/reference/s3.md#cost</a>.`
	if got := linkManual(bytes.NewBufferString("<b> in docs/reference/s3.md#cost.")); got != want {
		t.Errorf("got %s", got)
	}
}
