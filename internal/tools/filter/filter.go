// Package filter decides which records a search finds: by a word, a phrase, a key, a time or an expression.
package filter

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
)

const filterExample = `An expression is like this: total > 100 && key startsWith "c-"`

// longestFilter limits the filters that a broker evaluates, in letters.
const longestFilter = 300

// Search describes the records that somebody looks for. Its zero value selects all.
type Search struct {
	// Text is a word or a phrase that the key, the value or a header contains, or else an expression. That can use
	// recordParts and the fields of a JSON value as names.
	Text string
	// Key is the whole key, or nil for any. It says nothing about the partition: only the producer knows its partitioner.
	Key []byte
	// Until excludes the records from this time on, if it is set. It ends no read, because a partition can have older
	// timestamps after newer ones.
	Until time.Time
	// Zone is the time zone of the user, or nil for UTC. It changes no result, only the doubts.
	Zone *time.Location
	// Bounded is set if a broker evaluates the search for others; see bounds.
	Bounded bool
}

// IsNarrowed reports whether the search has a key or an end time.
func (s Search) IsNarrowed() bool { return s.Key != nil || !s.Until.IsZero() }

func (s Search) isInTime(r *kgo.Record) bool { return s.Until.IsZero() || r.Timestamp.Before(s.Until) }

// Matcher decides which records a search finds, in the terminal, the console and a copy. It also learns why records do
// not match. It is not safe for concurrent use.
type Matcher struct {
	Search
	key *wantedKey // nil for any
	// Text is one of these, or both if it reads as both, as not paid does. Then either finds a record.
	phrase     *phrase
	expression *expression
	mistake    error // why a text with signs is not an expression

	found bool
}

// Parse compiles a search.
func Parse(s Search) (*Matcher, error) {
	if s.Bounded && len(s.Text) > longestFilter {
		return nil, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("the filter has more than %d characters", longestFilter),
			Next: "Use klamm consume --filter, which has no limit."}
	}
	f := &Matcher{Search: s}
	if s.Key != nil {
		f.key = newWantedKey(s.Key)
	}
	s.Text = strings.TrimSpace(strings.TrimPrefix(s.Text, byteOrderMark))
	switch quoted, isQuoted := unquoted(s.Text); {
	case f.Text == "":
	case s.Text == "":
		f.phrase = newPhrase(f.Text)
	case isQuoted:
		f.phrase = newPhrase(quoted)
	case mayBeExpression(s.Text):
		return f, f.compile(s)
	default:
		f.phrase = newWord(s.Text)
	}
	return f, nil
}

func (f *Matcher) compile(s Search) error {
	e, err := compileExpression(s)
	_, isRefusal := errors.AsType[*ops.Error](err)
	switch {
	case isRefusal:
		return err
	case err != nil && mustBeExpression().MatchString(s.Text):
		return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("the filter cannot be read: %v", err),
			Next: fmt.Sprintf(`To search for it as text, write it in quotes: %q. `, s.Text) + filterExample}
	case err != nil:
		if f.phrase = newPhrase(s.Text); mayBeMistake().MatchString(s.Text) {
			f.mistake = err
		}
	case e.isProse:
		f.phrase, f.expression = newPhrase(s.Text), e
	default:
		f.expression = e
	}
	return nil
}

// InScope reports whether a record has the key and the time of the search.
func (f *Matcher) InScope(r *kgo.Record) bool {
	return (f.key == nil || f.key.check(r.Key)) && f.isInTime(r)
}

// Matches reports whether the search finds a record.
func (f *Matcher) Matches(r *kgo.Record) bool {
	if f.key != nil && !f.key.check(r.Key) || !f.isInTime(r) {
		return false
	}
	matches := f.Text == "" || f.phrase != nil && f.phrase.matches(r) || f.expression != nil && f.expression.matches(r)
	f.found = f.found || matches
	return matches
}

// Doubts returns sentences about what the filter has probably misunderstood, judged by the records so far. Above all,
// they name the fields that none of them has, and the comparisons that could not be decided.
func (f *Matcher) Doubts() (doubts []string) {
	if f.key != nil {
		doubts = append(doubts, f.key.doubts()...)
	}
	if f.phrase != nil {
		doubts = append(doubts, f.phrase.doubts(f.found)...)
	}
	if f.mistake != nil && !f.found {
		doubts = append(doubts, fmt.Sprintf("The filter was searched as a text, because it is not an expression: %s. %s",
			reasonOf(f.mistake), filterExample))
	}
	if f.expression != nil {
		doubts = append(doubts, f.expression.doubts(f.found)...)
	}
	return doubts
}

// UsesFields reports whether the search is an expression with fields or headers.
func (f *Matcher) UsesFields() bool {
	return f.expression != nil && len(f.expression.fields.sought) > 0
}

// LacksField reports whether the search uses a field or a header that none of the records so far has.
func (f *Matcher) LacksField() bool {
	return f.UsesFields() && slices.ContainsFunc(f.expression.fields.sought, func(u *use) bool { return !u.field.seen })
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
	facts := []*bool{&f.found}
	if f.key != nil {
		facts = append(facts, &f.key.exists)
	}
	if f.phrase != nil {
		facts = append(facts, &f.phrase.wasFlag, &f.phrase.wasText, &f.phrase.inOtherCase)
	}
	if f.expression != nil {
		facts = append(facts, f.expression.facts()...)
	}
	return facts
}
