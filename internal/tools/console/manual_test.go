package console

import (
	"bytes"
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"testing"

	"klamm/docs"
)

func TestEveryLinkOfTheManualLeadsToItsHeading(t *testing.T) {
	names, _ := fs.Glob(docs.Pages, "*/*")
	pages := map[string]string{}
	for _, name := range names {
		text, _ := docs.Pages.ReadFile(name)
		pages["/docs/"+name] = string(renderManual(path.Dir(name), text).Body)
	}
	links := 0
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

func TestOnlyThePagesOfTheManualBecomeMarkup(t *testing.T) {
	const want = `&lt;b&gt; in <a class="link" href="/docs/guide/s3.md#cost">docs/guide/s3.md#cost</a>.`
	if got := linkManual(bytes.NewBufferString("<b> in docs/guide/s3.md#cost.")); got != want {
		t.Errorf("got %s", got)
	}
}
