package schema

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/dlclark/regexp2/v2"
	"github.com/dlclark/regexp2/v2/syntax"
)

// The limits of a pattern. A compilation cannot be interrupted, and that of 1,500 nested groups takes many seconds.
const (
	jsonMaxPatternBytes = 8 << 10
	jsonMaxParentheses  = 200
	jsonPatternStack    = 4 << 20 // entries for backtracking
)

// jsonPattern is a regular expression of ECMA-262. It is compiled at its first match, since a registry seldom needs
// one.
type jsonPattern struct {
	source string
	once   sync.Once
	regexp *regexp2.Regexp
	err    error // a stored schema may have an invalid pattern
}

func compileJSONPattern(source string) (re *regexp2.Regexp, err error) {
	defer catchPanic(&err)
	if len(source) > jsonMaxPatternBytes || strings.Count(source, "(") > jsonMaxParentheses {
		return nil, fmt.Errorf("it may have at most %d bytes and %d opening parentheses", jsonMaxPatternBytes, jsonMaxParentheses)
	}
	// JSON Schema recommends the flag "u". But generators copy patterns from Java, Python or older JavaScript, and that
	// flag forbids their \- and (?P<name>).
	for _, dialect := range []regexp2.RegexOptions{regexp2.ECMAScript | regexp2.Unicode, regexp2.RE2, regexp2.ECMAScript} {
		re, err = regexp2.Compile(source, dialect, regexp2.OptionMaxBacktrackingStackSize(jsonPatternStack))
		if err == nil {
			re.MatchTimeout = jsonPatternTime
			return re, nil
		}
	}
	if e, ok := errors.AsType[*syntax.Error](err); ok { // its text repeats the whole pattern
		err = errors.New(clipped(fmt.Sprintf(e.Code.String(), e.Args...)))
	}
	return nil, err
}

func (p *jsonPattern) String() string { return quoteJSON(clipped(p.source)) }

func (p *jsonPattern) matches(text string, budget *jsonBudget) bool {
	budget.spend(4 + len(text)/jsonBytesPerStep)
	start := time.Now()
	p.once.Do(func() { p.regexp, p.err = compileJSONPattern(p.source) })
	if p.err != nil {
		abortJSON("the pattern %v cannot be used: %v", p, p.err)
	}
	ok, err := p.regexp.MatchString(text)
	budget.patternTime -= time.Since(start)
	if err != nil || budget.patternTime < 0 {
		abortJSON("the pattern %v takes too much time or memory; use one that needs less backtracking", p)
	}
	return ok
}
