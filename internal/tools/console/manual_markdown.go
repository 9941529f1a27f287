package console

import (
	"bytes"
	"html/template"
	"io/fs"
	"path"
	"strings"

	"github.com/russross/blackfriday/v2"

	"klamm/docs"
	"klamm/internal/base/lazy"
)

func parseMarkdown(markdown []byte) *blackfriday.Node {
	const extensions = blackfriday.Tables | blackfriday.FencedCode | blackfriday.NoIntraEmphasis
	return blackfriday.New(blackfriday.WithExtensions(extensions)).Parse(markdown)
}

func titleOf(markdown []byte) string {
	_, rest, _ := bytes.Cut(markdown, []byte("# "))
	title, _, _ := bytes.Cut(rest, []byte("\n"))
	return string(title)
}

// renderManual renders a page in a folder of the manual. Links to other files of the source tree become text.
func renderManual(folder string, markdown []byte) template.HTML {
	html := blackfriday.NewHTMLRenderer(blackfriday.HTMLRendererParameters{Flags: blackfriday.SkipHTML})
	var out strings.Builder
	parseMarkdown(markdown).Walk(func(n *blackfriday.Node, entering bool) blackfriday.WalkStatus {
		switch {
		case n.Type == blackfriday.Heading:
			n.HeadingID = anchorOf(n)
		case n.Type == blackfriday.Code && n.Parent.Type == blackfriday.TableCell:
			n.Literal = bytes.ReplaceAll(n.Literal, []byte(`\|`), []byte("|"))
		case n.Type == blackfriday.Image && entering:
			n.Destination = []byte(path.Join("/docs", folder, string(n.Destination)))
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
	return template.HTML(scrollable.Replace(out.String()))
}

// manualLink returns the address for a link of the manual, or "" if the console does not have its target.
func manualLink(folder, target string) string {
	file, _, _ := strings.Cut(target, "#")
	if file == "" || strings.Contains(file, "://") {
		return target
	}
	if path.Join(folder, file) == docs.Index {
		return "/docs" + strings.TrimPrefix(target, file)
	}
	if info, err := fs.Stat(docs.Pages, path.Join(folder, file)); err != nil || info.IsDir() {
		return ""
	}
	return path.Join("/docs", folder, target)
}

var notInAnchor = lazy.Regexp(`[^\w -]`)

// anchorOf returns the id that GitHub gives a heading, because the manual's links use that.
func anchorOf(heading *blackfriday.Node) string {
	return strings.ReplaceAll(notInAnchor().ReplaceAllString(strings.ToLower(textOf(heading)), ""), " ", "-")
}

// textOf returns the text of a node without its markup, on one line.
func textOf(node *blackfriday.Node) string {
	var text []byte
	node.Walk(func(n *blackfriday.Node, entering bool) blackfriday.WalkStatus {
		switch {
		case n.Type == blackfriday.HTMLBlock || n.Type == blackfriday.HTMLSpan:
		case entering:
			text = append(text, n.Literal...)
		case n.Type == blackfriday.Paragraph || n.Type == blackfriday.TableCell:
			text = append(text, ' ')
		}
		return blackfriday.GoToNext
	})
	return strings.Join(strings.Fields(string(text)), " ")
}
