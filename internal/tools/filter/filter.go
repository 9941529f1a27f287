// Package filter decides which records a search finds: by a word, a phrase, a key, a time or an expression.
package filter

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/tools/ops"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"
	"github.com/twmb/franz-go/pkg/kgo"
)

const filterExample = `An expression is like this: total > 100 && key startsWith "c-"`

// longestFilter limits the filters that a broker evaluates, in letters.
const longestFilter = 300

// Search describes the records that somebody looks for. Its zero value selects all.
type Search struct {
	// Text is a word or a phrase that the key or the value contains, or else an expression. That can use recordParts and
	// the fields of a JSON value as names.
	Text string
	// Key is the whole key, or nil for any. It says nothing about the partition: only the producer knows its partitioner.
	Key []byte
	// Until excludes the records from this time on, if it is set. It ends no read, because a partition can have older
	// timestamps after newer ones.
	Until time.Time
	// Bounded is set if a broker evaluates the search for others; see bounds.
	Bounded bool
}

// IsNarrowed reports whether the search has a key or an end time.
func (s Search) IsNarrowed() bool { return s.Key != nil || !s.Until.IsZero() }

// InScope reports whether a record has the key and the time of the search.
func (s Search) InScope(r *kgo.Record) bool { return s.hasKey(r) && s.isInTime(r) }

func (s Search) hasKey(r *kgo.Record) bool {
	return s.Key == nil || r.Key != nil && bytes.Equal(r.Key, s.Key)
}

func (s Search) isInTime(r *kgo.Record) bool { return s.Until.IsZero() || r.Timestamp.Before(s.Until) }

// Matcher decides which records a search finds, in the terminal, the console and a copy. It also learns why records do
// not match. It is not safe for concurrent use.
type Matcher struct {
	Search
	phrase     *phrase     // nil unless Text is one
	expression *expression // the same

	found      bool
	keyExists  bool
	similarKey string // the first other key that contains Key
}

// Parse compiles a search.
func Parse(s Search) (f *Matcher, err error) {
	if s.Bounded && len(s.Text) > longestFilter {
		return nil, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("the filter has more than %d characters", longestFilter),
			Next: "Use klamm consume --filter, which has no limit."}
	}
	f = &Matcher{Search: s}
	text := strings.TrimSpace(s.Text)
	switch quoted, isQuoted := unquoted(text); {
	case s.Text == "":
	case text == "":
		f.phrase = &phrase{text: []byte(s.Text)}
	case isQuoted:
		f.phrase = &phrase{text: []byte(quoted)}
	case isExpression(text):
		f.expression, err = compileExpression(s.Text, s.Bounded)
	default:
		f.phrase = newWord(text)
	}
	return f, err
}

// unquoted returns the text of a filter that is one string in quotes.
func unquoted(filter string) (string, bool) {
	if tree, err := parser.Parse(filter); err == nil {
		if s, ok := tree.Node.(*ast.StringNode); ok {
			return s.Value, true
		}
	}
	return "", false
}

var operatorWords = []string{"and", "or", "not", "in", "contains", "startsWith", "endsWith", "matches"}

// isExpression reports whether a filter has something that can make it true or false. It does not ask the parser: to
// that, c-7 is a subtraction, and a mistake in an expression must not turn it into a search that finds nothing.
func isExpression(filter string) bool {
	words := strings.Fields(filter)
	isOperator := func(word string) bool { return slices.Contains(operatorWords, word) }
	return filter == "true" || filter == "false" || strings.ContainsAny(filter, "=<>!&|?()[]{}\"'`") ||
		strings.HasPrefix(filter, "$env") || len(words) > 1 && slices.ContainsFunc(words, isOperator)
}

// Matches reports whether the search finds a record.
func (f *Matcher) Matches(r *kgo.Record) bool {
	if !f.hasKey(r) {
		if f.similarKey == "" && len(f.Key) > 0 && len(r.Key) <= longestName && bytes.Contains(r.Key, f.Key) {
			f.similarKey = string(r.Key)
		}
		return false
	}
	f.keyExists = true
	matches := f.isInTime(r) && (f.phrase == nil || f.phrase.matches(r)) &&
		(f.expression == nil || f.expression.matches(r))
	f.found = f.found || matches
	return matches
}

// Doubts returns sentences about what the filter has probably misunderstood, judged by the records so far. Above all,
// they name the fields that none of them has.
func (f *Matcher) Doubts() (doubts []string) {
	if !f.keyExists && f.similarKey != "" {
		doubts = append(doubts, fmt.Sprintf("No checked record has exactly the key %q. A similar one is %q.", f.Key, f.similarKey))
	}
	if f.phrase != nil {
		doubts = append(doubts, f.phrase.doubts(f.found)...)
	}
	if f.expression != nil {
		doubts = append(doubts, f.expression.fields.doubts()...)
	}
	return doubts
}

// Learned returns a short text that says whether the key and each field were seen. A search that runs in steps passes
// it to Recall of the next step, so that it denies nothing that an earlier one has seen.
func (f *Matcher) Learned() string {
	var text []byte
	for _, seen := range f.facts() {
		if *seen {
			text = append(text, '1')
		} else {
			text = append(text, '0')
		}
	}
	return string(text)
}

// Recall takes over a result of Learned for the same search.
func (f *Matcher) Recall(learned string) {
	for i, seen := range f.facts() {
		*seen = *seen || i < len(learned) && learned[i] == '1'
	}
}

func (f *Matcher) facts() []*bool {
	facts := []*bool{&f.found, &f.keyExists}
	if f.phrase != nil {
		facts = append(facts, &f.phrase.wasFlag, &f.phrase.wasText)
	}
	if f.expression != nil {
		for _, u := range f.expression.fields.uses {
			facts = append(facts, &u.field.seen)
		}
	}
	return facts
}

// phrase is a text that the key or the value contains.
//
// A word without quotes can also be the name of a flag, as in the filter paid. If a record has that field, and it is
// true, false or null, then the field decides. Otherwise {"paid": false} would match. Each record is judged alone, so
// the result does not depend on where a search begins.
type phrase struct {
	text []byte

	path             []string // of the flag; nil if the text is not a name
	name             []byte   // the last one of path
	flag             *field   // selects path in a value
	wasFlag, wasText bool     // how records were judged: by true or false, or as a match of the text

	unescaped []byte // a buffer
}

func newWord(text string) *phrase {
	p := &phrase{text: []byte(text)}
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
	plain := r.Value
	if bytes.IndexByte(r.Value, '\\') >= 0 { // many producers write München as M\u00fcnchen
		p.unescaped = appendUnescaped(p.unescaped[:0], r.Value)
		plain = p.unescaped
	}
	contains := bytes.Contains(plain, p.text) || len(plain) < len(r.Value) && bytes.Contains(r.Value, p.text) ||
		bytes.Contains(r.Key, p.text)
	if p.flag != nil && (contains || len(p.name) < len(p.text)) && afterName(plain, p.name) != nil {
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

func (p *phrase) doubts(found bool) []string {
	if !p.wasFlag || found && !p.wasText {
		return nil
	}
	return []string{fmt.Sprintf("Some records have a field %s that is true or false. These match if it is true, and the "+
		"others if they contain the word. For only the field, write %[1]s == true. For only the word, write %[1]q with "+
		"the quotes.", p.text)}
}
