package testbroker

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	dom "golang.org/x/net/html"
)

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

// Press sends the form of a page that has a button. typed are names of fields and the texts that replace theirs; ""
// clears a tick.
func (b *Browser) Press(page, button string, typed ...string) string {
	b.T.Helper()
	f := FormOf(b.T, page, button, typed...)
	if f.Method == http.MethodGet {
		return b.Get(f.Action + "?" + f.Fields.Encode())
	}
	return b.Post(f.Action, f.Fields)
}

// Confirm presses the button of a preview, after typing the name that it asks for.
func (b *Browser) Confirm(preview string) string {
	b.T.Helper()
	f := Confirmation(b.T, preview)
	return b.Post(f.Action, f.Fields)
}

// Change sends the form of a change, with names of fields and their texts, and confirms its preview.
func (b *Browser) Change(path string, typed ...string) string {
	b.T.Helper()
	return b.Confirm(b.Preview(path, typed...))
}

// Preview sends the form of a change, with names of fields and their texts.
func (b *Browser) Preview(path string, typed ...string) string {
	b.T.Helper()
	form := url.Values{}
	for pair := range slices.Chunk(typed, 2) {
		form.Add(pair[0], pair[1])
	}
	return b.Post(path, form)
}

// Shows fails the test unless a page has all texts.
func (b *Browser) Shows(page string, texts ...string) string {
	b.T.Helper()
	for _, text := range texts {
		if !strings.Contains(page, text) {
			b.T.Fatalf("the page lacks %q: %s", text, Readable(page))
		}
	}
	return page
}

// Readable returns the note and the content of a page without indentation, for the message of a test.
func Readable(page string) string {
	_, rest, found := strings.Cut(page, `<div class="note said result`)
	if !found {
		rest = page[max(0, strings.Index(page, "<main")):]
	}
	text, _, _ := strings.Cut(rest, "</main>")
	return strings.Join(strings.Fields(text), " ")
}

// Form is what a browser sends for a form.
type Form struct {
	Method, Action string
	Fields         url.Values
}

// FormOf returns the first form of a page that has a button, filled in as for Press.
func FormOf(t testing.TB, page, button string, typed ...string) Form {
	t.Helper()
	return formWith(t, page, button, func(n *dom.Node) bool { return strings.TrimSpace(textOf(n)) == button }, typed)
}

// Confirmation returns the form that carries out a preview, with the name that it asks for.
func Confirmation(t testing.TB, preview string) Form {
	t.Helper()
	isMain := func(n *dom.Node) bool { return slices.Contains(strings.Fields(attribute(n, "class")), "confirm") }
	var typed []string
	if name := regexp.MustCompile(`data-name="([^"]*)"`).FindStringSubmatch(preview); name != nil {
		typed = []string{"confirm", html.UnescapeString(name[1])}
	}
	return formWith(t, preview, "that confirms", isMain, typed)
}

func formWith(t testing.TB, page, what string, isButton func(*dom.Node) bool, typed []string) Form {
	t.Helper()
	root, err := dom.Parse(strings.NewReader(page))
	must(t, err)
	for button := range root.Descendants() {
		if button.Data != "button" || button.Type != dom.ElementNode || !isButton(button) {
			continue
		}
		for form := range button.Ancestors() {
			if form.Data == "form" {
				return filled(t, form, typed)
			}
		}
	}
	t.Fatalf("the page has no button %s: %s", what, Readable(page))
	return Form{}
}

func filled(t testing.TB, form *dom.Node, typed []string) Form {
	t.Helper()
	f := Form{Method: http.MethodGet, Action: attribute(form, "action"), Fields: url.Values{}}
	if attribute(form, "method") == "post" {
		f.Method = http.MethodPost
	}
	replaced := map[string]string{}
	for pair := range slices.Chunk(typed, 2) {
		replaced[pair[0]] = pair[1]
	}
	for n := range form.Descendants() {
		name, kind := attribute(n, "name"), attribute(n, "type")
		if name == "" || !slices.Contains([]string{"input", "textarea", "select"}, n.Data) {
			continue
		}
		value, isTyped := replaced[name]
		if delete(replaced, name); !isTyped {
			value = valueOf(n)
		}
		switch {
		case kind == "checkbox" && value == "":
			continue
		case n.Data == "textarea":
			value = regexp.MustCompile(`\r\n?|\n`).ReplaceAllString(value, "\r\n")
		case n.Data == "input" && kind != "hidden":
			value = strings.NewReplacer("\r", "", "\n", "").Replace(value)
		}
		f.Fields.Add(name, value)
	}
	for name := range replaced {
		t.Fatalf("the form for %s has no field %s", f.Action, name)
	}
	return f
}

// valueOf returns the value of a control, and "" for a checkbox that is not ticked.
func valueOf(control *dom.Node) (value string) {
	switch {
	case control.Data == "textarea":
		return textOf(control)
	case attribute(control, "type") == "checkbox" && !hasAttribute(control, "checked"):
		return ""
	case control.Data == "input":
		return attribute(control, "value")
	}
	isFirst := true
	for option := range control.Descendants() {
		if option.Data != "option" || option.Type != dom.ElementNode || !isFirst && !hasAttribute(option, "selected") {
			continue
		}
		if value, isFirst = textOf(option), false; hasAttribute(option, "value") {
			value = attribute(option, "value")
		}
	}
	return value
}

func hasAttribute(n *dom.Node, name string) bool {
	return slices.ContainsFunc(n.Attr, func(a dom.Attribute) bool { return a.Key == name })
}

func attribute(n *dom.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

func textOf(n *dom.Node) string {
	var text strings.Builder
	for d := range n.Descendants() {
		if d.Type == dom.TextNode {
			text.WriteString(d.Data)
		}
	}
	return text.String()
}
