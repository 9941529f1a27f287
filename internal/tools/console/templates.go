package console

import (
	"html/template"
	"io"
	"strings"
	"sync"
)

// templates holds the parsed templates by page. Each is parsed at its first use, so that an unused console costs
// neither time at the start nor memory.
var templates sync.Map

// render writes a part of a page.
func render(w io.Writer, page, part string, data any) error {
	t, known := templates.Load(page)
	if !known {
		parsed, err := parsePage(page)
		if err != nil {
			return err
		}
		t, _ = templates.LoadOrStore(page, parsed)
	}
	return t.(*template.Template).ExecuteTemplate(w, part, data)
}

func parsePage(page string) (*template.Template, error) {
	t := template.New("page").Funcs(functions)
	for _, name := range []string{"frame.html", "parts.html", "difference.html", "ways.html", "dev.html", "departure.html", page + ".html"} {
		text, err := files.ReadFile("pages/" + name)
		if err != nil {
			return nil, err
		}
		if _, err := t.New(name).Parse(withIcons(string(text))); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// column is a column of a table.
type column struct{ Name, Class string }

// columns returns the argument of the template "columns". A name can be followed by | and the classes of its cell: n
// for numbers, and desk for a column that a phone hides.
func columns(names ...string) []column {
	out := make([]column, len(names))
	for i, name := range names {
		out[i].Name, out[i].Class, _ = strings.Cut(name, "|")
	}
	return out
}

// withIcons replaces each {{icon "name"}} by the drawing. As calls, the twenty icons of the frame would cost time for
// each page.
func withIcons(text string) string {
	var pairs []string
	for name := range icons {
		pairs = append(pairs, `{{icon "`+name+`"}}`, icon(name))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
