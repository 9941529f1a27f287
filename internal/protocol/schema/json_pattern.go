package schema

import (
	"errors"
	"fmt"
	"time"

	"github.com/dlclark/regexp2/v2"
	"github.com/dlclark/regexp2/v2/syntax"
)

const (
	jsonMaxPatternBytes = 8 << 10
	jsonPatternStack    = 4 << 20 // entries for backtracking, which is enough for a megabyte of base64
)

// jsonPattern is a regular expression of ECMA-262.
type jsonPattern struct {
	source string
	regexp *regexp2.Regexp
	err    error // why regexp is nil; a stored schema may have such a pattern
}

func compileJSONPattern(source string) *jsonPattern {
	p := &jsonPattern{source: source}
	if len(source) > jsonMaxPatternBytes {
		p.err = fmt.Errorf("it has %d bytes, and the limit is %d", len(source), jsonMaxPatternBytes)
		return p
	}
	// JSON Schema recommends the flag "u". But generators copy patterns from Java, Python or older JavaScript, and that
	// flag forbids their \- and (?P<name>).
	for _, dialect := range []regexp2.RegexOptions{regexp2.ECMAScript | regexp2.Unicode, regexp2.RE2, regexp2.ECMAScript} {
		p.regexp, p.err = regexp2.Compile(source, dialect, regexp2.OptionMaxBacktrackingStackSize(jsonPatternStack))
		if p.err == nil {
			p.regexp.MatchTimeout = jsonMatchTime
			return p
		}
	}
	if e, ok := errors.AsType[*syntax.Error](p.err); ok { // its text repeats the whole pattern
		p.err = errors.New(clipped(fmt.Sprintf(e.Code.String(), e.Args...)))
	}
	return p
}

func (p *jsonPattern) String() string { return quoteJSON(clipped(p.source)) }

func (p *jsonPattern) matches(text string, budget *jsonBudget) bool {
	if p.err != nil {
		abortJSON("the pattern %v cannot be used: %v", p, p.err)
	}
	budget.spend(4 + len(text)/jsonBytesPerStep)
	start := time.Now()
	ok, err := p.regexp.MatchString(text)
	budget.matching += time.Since(start)
	if err != nil || budget.matching > jsonMatchTime {
		abortJSON("the pattern %v takes too much time or memory; use one that needs less backtracking", p)
	}
	return ok
}
