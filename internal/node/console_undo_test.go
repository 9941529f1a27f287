package node

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// visitor uses the console of a broker whose clients need no login.
func (r *running) visitor(t *testing.T) *signedIn {
	return &signedIn{t: t, url: r.web, browser: http.DefaultClient}
}

// shows fails the test unless a page has all texts. It returns the page.
func (s *signedIn) shows(page string, texts ...string) string {
	s.t.Helper()
	for _, text := range texts {
		if !strings.Contains(page, text) {
			s.t.Fatalf("the page lacks %q: %s", text, page[max(0, strings.Index(page, "<main")):])
		}
	}
	return page
}

// press sends the form of a page that has a button, with its hidden fields.
func (s *signedIn) press(page, button string) string {
	s.t.Helper()
	for _, form := range regexp.MustCompile(`(?s)<form[^>]* method="post" action="([^"]+)">(.*?)</form>`).FindAllStringSubmatch(page, -1) {
		if strings.Contains(form[2], ">"+button+"</button>") {
			fields := url.Values{}
			for _, f := range regexp.MustCompile(`type="hidden" name="([^"]+)" value="([^"]*)"`).FindAllStringSubmatch(form[2], -1) {
				fields.Add(f[1], html.UnescapeString(f[2]))
			}
			return s.post(form[1], fields)
		}
	}
	s.t.Fatalf("the page has no button %s: %s", button, mainPart(page))
	return ""
}

// follow opens the link of a page that has a text.
func (s *signedIn) follow(page, text string) string {
	s.t.Helper()
	link := regexp.MustCompile(`href="([^"]+)">` + text + `</a>`).FindStringSubmatch(page)
	if link == nil {
		s.t.Fatalf("the page has no link %s: %s", text, mainPart(page))
	}
	return s.get(html.UnescapeString(link[1]))
}

func TestTheNoteAfterAChangeOfTopicsHasItsUndo(t *testing.T) {
	t.Parallel()
	s := start(t, configure(t, t.TempDir(), map[string]string{"web.access": "full", "log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100"})).visitor(t)
	create := func(name, partitions string) string {
		return s.post("/topics", url.Values{"name": {name}, "partitions": {partitions}})
	}
	both := url.Values{"topic": {"a", "b"}, "confirm": {"delete 2"}}
	s.shows(s.follow(create("a", "1"), "Undo"), "Delete a?")
	create("b", "1")
	restored := s.shows(s.press(s.post("/selected/delete", both), "Undo"), "Restored a, b.")
	s.shows(s.follow(restored, "Undo"), "Delete 2 topics?")

	deleted := s.post("/selected/delete", both)
	create("a", "3")
	s.shows(s.press(deleted, "Undo"), "Restored only 1 of 2 topics: b.", "exists already")
	swapped := s.shows(s.post("/trash/a/restore", url.Values{"swap": {"1"}}), "Restored a with 1 partition.")
	s.shows(s.follow(swapped, "Undo"), "3 partitions", "Swap the two")

	restored = s.press(s.post("/topics/b/delete", url.Values{"name": {"b"}}), "Undo")
	s.shows(s.follow(restored, "Undo"), "Delete b?")
}
