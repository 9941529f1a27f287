package filter

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/expr-lang/expr/parser"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/lazy"
)

// phrase is a text that the key, the value or a header contains.
//
// A word without quotes can also be the name of a flag, as in the filter paid. If a record has that field, and it is
// true, false or null, then the field decides. Otherwise {"paid": false} would match. Each record is judged alone, so
// the result does not depend on where a search begins.
type phrase struct {
	text      []byte
	spellings [][]byte // text, and other ways to write it in JSON

	path             []string // of the flag; nil if the text is not a name
	name             []byte   // the last one of path
	flag             *field   // selects path in a value
	wasFlag, wasText bool     // how records were judged: by true or false, or as a match of the text

	checked     int  // records
	inOtherCase bool // a sample has the text with other capitals

	unescaped, header []byte // buffers
}

var afterMemberName = lazy.Regexp(`"\s*:\s*`)

func newPhrase(text string) *phrase {
	p := &phrase{text: []byte(text)}
	for _, spelling := range [][]byte{p.text, appendUnescaped(nil, p.text),
		afterMemberName().ReplaceAll(p.text, []byte(`":`)), afterMemberName().ReplaceAll(p.text, []byte(`": `))} {
		if !slices.ContainsFunc(p.spellings, func(other []byte) bool { return bytes.Equal(other, spelling) }) {
			p.spellings = append(p.spellings, spelling)
		}
	}
	return p
}

func newWord(text string) *phrase {
	p := newPhrase(text)
	tree, err := parser.Parse(text)
	if err != nil {
		return p
	}
	if path, ok := inValue(pathOf(tree.Node)); ok && len(path) > 0 {
		p.path, p.name, p.flag = path, []byte(path[len(path)-1]), &field{}
		p.flag.add(path).whole = true
	}
	return p
}

func (p *phrase) matches(r *kgo.Record) bool {
	contains := p.isInRecord(r)
	if p.checked++; !contains && !p.wasText && !p.inOtherCase && isSample(p.checked) && len(r.Value) <= sampledBytes {
		p.inOtherCase = bytes.Contains(bytes.ToLower(r.Value), bytes.ToLower(p.text))
	}
	if p.flag != nil && (contains || len(p.name) < len(p.text)) && mayHaveName(r.Value, p.name) {
		switch value, exists := lookUp(p.flag.decode(r.Value), p.path); value := value.(type) {
		case bool:
			p.wasFlag = true
			return value
		case nil:
			if exists {
				return false
			}
		}
	}
	p.wasText = p.wasText || contains
	return contains
}

func (p *phrase) isInRecord(r *kgo.Record) bool {
	if p.isIn(r.Value) || p.isIn(r.Key) {
		return true
	}
	for _, h := range r.Headers { // the console shows them as NAME=VALUE
		p.header = append(append(append(p.header[:0], h.Key...), '='), h.Value...)
		if p.isIn(p.header) {
			return true
		}
	}
	return false
}

func (p *phrase) isIn(data []byte) bool {
	isEscaped := bytes.IndexByte(data, '\\') >= 0 // many producers write München as M\u00fcnchen
	if isEscaped {
		p.unescaped = appendUnescaped(p.unescaped[:0], data)
	}
	for _, text := range p.spellings {
		if bytes.Contains(data, text) || isEscaped && bytes.Contains(p.unescaped, text) {
			return true
		}
	}
	return false
}

func (p *phrase) doubts(found bool) []string {
	switch {
	case p.wasFlag && (!found || p.wasText):
		return []string{fmt.Sprintf("Some records have a field %s that is true or false. These match if it is true, and "+
			"the others if they contain the word. For only the field, write %[1]s == true. For only the word, write %[1]q "+
			"with the quotes.", p.text)}
	case p.inOtherCase && !found:
		return []string{fmt.Sprintf("Some values have %q in a different case. To find them, write lower(value) "+
			"contains %q.", p.text, bytes.ToLower(p.text))}
	}
	return nil
}
