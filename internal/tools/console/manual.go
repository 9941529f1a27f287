package console

import (
	"fmt"
	"html/template"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"

	"klamm/docs"
	"klamm/internal/base/lazy"
	"klamm/internal/tools/ops"
)

var manualPath = lazy.Regexp(`\bdocs/(guide|reference|internals)/[a-z0-9-]+\.md(#[a-z0-9-]+)?`)

// linkManual prints a value as a template does, and turns the pages of the manual that it names into links.
func linkManual(v any) template.HTML {
	text := template.HTMLEscapeString(fmt.Sprint(v))
	return template.HTML(manualPath().ReplaceAllString(text, `<a class="link" href="/$0">$0</a>`))
}

// manualView is a page of the manual, or the result of a search in it.
type manualView struct {
	Title          string
	Body           template.HTML
	Previous, Next *manualEntry // among the guides
	Query          string
	Results        []manualResult
}

// manualEntry is a link of the index.
type manualEntry struct {
	Page        string // such as guide/backup.md
	Title       string
	description string
}

var indexLink = lazy.Regexp(`\[([^]]+)\]\(([a-z]+/[a-z0-9-]+\.md)\)(?:: (.*))?`)

// manualEntries returns the pages in the order of the index.
var manualEntries = sync.OnceValue(func() (entries []manualEntry) {
	index, _ := docs.Pages.ReadFile(docs.Index) // it is embedded
	_, parts, _ := strings.Cut(string(index), "\n## ")
	for _, m := range indexLink().FindAllStringSubmatch(parts, -1) {
		entries = append(entries, manualEntry{Page: m[2], Title: m[1], description: m[3]})
	}
	return entries
})

const resultsShown = 20

func manualIndex(r *request) (any, error) {
	query := strings.TrimSpace(r.query("q"))
	if query == "" {
		return viewOfPage(docs.Index), nil
	}
	results := searchManual(query)
	return manualView{Title: "Search the manual", Query: query, Results: results[:min(len(results), resultsShown)]}, nil
}

func manualPage(r *request) (any, error) {
	v := viewOfPage(r.path("part") + "/" + r.path("page"))
	if v.Body == "" {
		return noPage(r)
	}
	return v, nil
}

func noPage(*request) (any, error) {
	return nil, &ops.Error{Kind: ops.NotFound, Text: "the console has no page at this address",
		Next: "Search for a topic, a group or a subject above."}
}

// viewOfPage returns a page. It has no body if the manual lacks the page.
func viewOfPage(page string) manualView {
	markdown, err := docs.Pages.ReadFile(page)
	if err != nil {
		return manualView{}
	}
	v := manualView{Title: titleOf(markdown), Body: renderManual(path.Dir(page), markdown)}
	isNoGuide := func(e manualEntry) bool { return path.Dir(e.Page) != "guide" }
	guides := slices.DeleteFunc(slices.Clone(manualEntries()), isNoGuide)
	at := slices.IndexFunc(guides, func(e manualEntry) bool { return e.Page == page })
	if at > 0 {
		v.Previous = &guides[at-1]
	}
	if at >= 0 && at+1 < len(guides) {
		v.Next = &guides[at+1]
	}
	return v
}

const manualImagePattern = "GET /docs/images/{file}"

func serveManualImage(w http.ResponseWriter, r *http.Request) {
	http.ServeFileFS(w, r, docs.Images, "images/"+r.PathValue("file"))
}
