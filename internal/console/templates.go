package console

import (
	"html/template"
	"io"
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
	return template.New("frame.html").Funcs(functions).ParseFS(files, "pages/frame.html", "pages/"+page+".html")
}
