package console

import (
	"bytes"
	"fmt"
	"html/template"
	"io/fs"
	"path"
	"strings"

	"github.com/russross/blackfriday/v2"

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

// manualText is a page of the manual.
type manualText struct {
	Title string
	Body  template.HTML
}

func titleOf(markdown []byte) string {
	_, rest, _ := bytes.Cut(markdown, []byte("# "))
	title, _, _ := bytes.Cut(rest, []byte("\n"))
	return string(title)
}

func manualIndex(*request) (any, error) {
	index := []byte("# Manual\n")
	for _, part := range []string{"guide", "reference", "internals"} {
		index = fmt.Appendf(index, "\n## %s\n\n", capital(part))
		names, _ := fs.Glob(docs.Pages, part+"/*") // the pattern is valid
		for _, name := range names {
			text, _ := docs.Pages.ReadFile(name) // it is embedded
			index = fmt.Appendf(index, "- [%s](%s)\n", titleOf(text), name)
		}
	}
	return renderManual(".", index), nil
}

func manualPage(r *request) (any, error) {
	text, err := docs.Pages.ReadFile(r.path("part") + "/" + r.path("page"))
	if err != nil {
		return noPage(r)
	}
	return renderManual(r.path("part"), text), nil
}

func noPage(*request) (any, error) {
	return nil, &ops.Error{Kind: ops.NotFound, Text: "the console has no page at this address",
		Next: "Search for a topic, a group or a subject above."}
}

// renderManual renders a page in a folder of the manual. Links to other files of the source tree become text.
func renderManual(folder string, markdown []byte) manualText {
	const extensions = blackfriday.Tables | blackfriday.FencedCode | blackfriday.NoIntraEmphasis
	page := blackfriday.New(blackfriday.WithExtensions(extensions)).Parse(markdown)
	html := blackfriday.NewHTMLRenderer(blackfriday.HTMLRendererParameters{Flags: blackfriday.SkipHTML | blackfriday.SkipImages})
	var out strings.Builder
	page.Walk(func(n *blackfriday.Node, entering bool) blackfriday.WalkStatus {
		switch {
		case n.Type == blackfriday.Heading:
			n.HeadingID = anchorOf(n)
		case n.Type == blackfriday.Code && n.Parent.Type == blackfriday.TableCell:
			n.Literal = bytes.ReplaceAll(n.Literal, []byte(`\|`), []byte("|"))
		case n.Type == blackfriday.Link:
			if entering {
				n.Destination = []byte(manualLink(folder, string(n.Destination)))
			}
			if len(n.Destination) == 0 {
				return blackfriday.GoToNext
			}
		}
		return html.RenderNode(&out, n, entering)
	})
	scrollable := strings.NewReplacer("<table>", `<table tabindex="0">`, "<pre>", `<pre tabindex="0">`)
	return manualText{titleOf(markdown), template.HTML(scrollable.Replace(out.String()))}
}

// manualLink returns the address for a link of the manual, or "" if the console does not have its target.
func manualLink(folder, target string) string {
	file, _, _ := strings.Cut(target, "#")
	if file == "" || strings.Contains(file, "://") {
		return target
	}
	if info, err := fs.Stat(docs.Pages, path.Join(folder, file)); err != nil || info.IsDir() {
		return ""
	}
	return path.Join("/docs", folder, target)
}

var notInAnchor = lazy.Regexp(`[^\w -]`)

// anchorOf returns the id that GitHub gives a heading, because the manual's links use that.
func anchorOf(heading *blackfriday.Node) string {
	var text []byte
	heading.Walk(func(n *blackfriday.Node, _ bool) blackfriday.WalkStatus {
		text = append(text, n.Literal...)
		return blackfriday.GoToNext
	})
	return strings.ReplaceAll(notInAnchor().ReplaceAllString(strings.ToLower(string(text)), ""), " ", "-")
}
