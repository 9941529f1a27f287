// Package lazy creates values at their first use, so that a command does not spend its start on those of the broker.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles the pattern once. It panics if the pattern is invalid.
func Regexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
