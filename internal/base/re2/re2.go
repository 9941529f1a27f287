// Package re2 compiles the patterns that clients send, which have the syntax of RE2.
package re2

import (
	"regexp"
	"regexp/syntax"
)

// CompileWhole returns a pattern that matches whole texts, and its size with all repetitions written out. The time to
// match grows with that size, so one above sizeMax is an error. Errors are of type *syntax.Error.
func CompileWhole(text string, sizeMax int) (re *regexp.Regexp, size int, err error) {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, 0, err
	}
	if size = sizeOf(tree); size > sizeMax {
		return nil, 0, &syntax.Error{Code: syntax.ErrLarge}
	}
	re, err = regexp.Compile(`^(?:` + tree.String() + `)$`) // the text itself could end inside of \Q
	return re, size, err
}

func sizeOf(tree *syntax.Regexp) int {
	n := 1
	if tree.Op == syntax.OpLiteral {
		n = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		n += sizeOf(sub)
	}
	return n * max(tree.Min, tree.Max, 1) // the parser limits nested repetitions to 1000 in all
}
