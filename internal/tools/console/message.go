package console

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/filter"
)

// exactText returns the beginning of a key or a header. Text that a page would show like other bytes gets quotes and
// escapes. Only null gives "".
func exactText(b []byte) string {
	b = beginning(b)
	text := string(b)
	if b != nil && (text == "" || text[0] == '"' || !isText(b) || text != strings.TrimSpace(text)) {
		text = strconv.Quote(text[:min(len(text), 4*valueShown)])
	}
	return cut(text, valueShown)
}

// keyText returns the key for a page. A string with a schema is shown without the quotes that its JSON has.
func keyText(rec *shownRecord) string {
	if rec.schema != "" && !rec.undecoded {
		return exactText(filter.KeyText(rec.Key))
	}
	return exactText(rec.Key)
}

// headerText returns NAME=VALUE, or only the name if the value is null.
func headerText(h kgo.RecordHeader) string {
	name := exactText([]byte(h.Key))
	if strings.Contains(name, "=") && name[0] != '"' {
		name = strconv.Quote(name)
	}
	if h.Value == nil {
		return name
	}
	return name + "=" + exactText(h.Value)
}
