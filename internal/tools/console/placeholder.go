package console

import (
	"crypto/sha256"
	"html/template"
	"net/http"
	"strings"
	"time"

	"klamm/internal/klammapi"
)

// If parts of a page are late, the response begins with a version that has grey blocks in their place. Later versions
// follow in the same response, and the style sheet shows only the last one. So this needs no script and no second
// request.

const (
	placeholderAfter = 80 * time.Millisecond
	versionsEvery    = time.Second // how often a late page gets more parts, and learns which brokers are late
)

// isNavigation reports whether a browser shows the response while it arrives. Browsers send Sec-Fetch-Mode only with
// TLS or to their own machine.
func isNavigation(r *http.Request) bool {
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" {
		return mode == "navigate"
	}
	return r.Header.Get("Upgrade-Insecure-Requests") == "1"
}

// withPlaceholders calls collect. If that takes long, it sends the early versions of a page, and reports that it did.
// The status is 200 then.
func withPlaceholders(w http.ResponseWriter, out *pageBuffer, page string, early func() *frame, collect func()) (sent bool) {
	ended := background(collect)
	timer := time.NewTimer(placeholderAfter)
	defer timer.Stop()
	for last := sha256.Sum256(nil); ; timer.Reset(versionsEvery) {
		select {
		case fault := <-ended:
			if fault != nil {
				panic(fault)
			}
			return sent
		case <-timer.C:
		}
		f := early()
		text, err := out.render(page, "early", f)
		sum := sha256.Sum256(text)
		if err != nil || sum == last {
			continue // the complete page reports errors
		}
		// The writes only fail if the browser has disconnected, which also ends collect.
		if !sent {
			unbuffered(w)
			_ = render(w, page, "early-start", f)
		}
		_, _ = w.Write(text)
		_ = http.NewResponseController(w).Flush()
		last, sent = sum, true
	}
}

// earlyFrame returns a page with the parts that have arrived. late are the brokers that it waits for.
func earlyFrame(empty frame, ps *parts, late klammapi.Brokers) *frame {
	empty.Awaits = awaitsText(late)
	if f := empty; ps.addArrived(&f) && f.counts != nil {
		return &f
	}
	empty.Blank = true
	return &empty
}

func awaitsText(late klammapi.Brokers) string {
	if len(late) == 0 {
		return "Waiting for the brokers."
	}
	return "Waiting for " + late.Named() + "."
}

// Lacks reports whether one of these parts is late.
func (f *frame) Lacks(parts ...string) bool {
	for _, name := range parts {
		if f.Late[name] {
			return true
		}
	}
	return false
}

// greyWord stands for a late figure in a sentence or in a table.
const greyWord template.HTML = `<span class="grey word" role="img" aria-label="not known yet"></span>`

// Word returns greyWord.
func (*frame) Word() template.HTML { return greyWord }

// orGrey returns some HTML, or greyWord if a part is late.
func (f *frame) orGrey(part, html string) string {
	if f.Late[part] {
		return string(greyWord)
	}
	return html
}

// Block returns a grey block that is as high as some rows of a table, and names the brokers that the page waits for.
// The content policy allows no attribute with a height.
func (f *frame) Block(rows int) template.HTML {
	return template.HTML(`<div class="grey"><p>` + template.HTMLEscapeString(f.Awaits) + `</p>` + strings.Repeat("<i></i>", min(max(rows, 1), rowsShown)) + `</div>`)
}
