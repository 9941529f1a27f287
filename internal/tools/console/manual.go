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
	Moved          []movedSection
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
	if v.Body == "" && v.Moved == nil {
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
	v := manualView{Title: "This page has moved", Moved: movedFrom(page)}
	markdown, err := docs.Pages.ReadFile(page)
	if err != nil {
		return v
	}
	v.Title, v.Body = titleOf(markdown), renderManual(path.Dir(page), markdown)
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

// movedSection leads from a released address to the present one. A redirect could not do that, because a browser
// does not send the anchor, and the sections of one page have gone to several. So the former page has an element with
// the anchor, and the script follows its link.
type movedSection struct {
	Anchor string // "" for the page itself
	To     string // a page, with or without an anchor
}

func movedFrom(page string) (moved []movedSection) {
	for line := range strings.Lines(docs.Moved) {
		from, to, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name, anchor, _ := strings.Cut(from, "#"); name == page {
			moved = append(moved, movedSection{anchor, to})
		}
	}
	return moved
}

const manualImagePattern = "GET /docs/images/{file}"

func serveManualImage(w http.ResponseWriter, r *http.Request) {
	http.ServeFileFS(w, r, docs.Images, "images/"+r.PathValue("file"))
}
