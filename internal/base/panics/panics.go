// Package panics is told of every panic that a broker survives. In production that only costs a connection or a page.
// In a test it ends the process, so that no test passes because its client has retried.
package panics

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// ReportsVariable is the variable that makes a broker of a test's own process behave like one inside a test. Its value
// is a folder. The broker leaves the report there, because tests that kill brokers may not notice its end.
const ReportsVariable = "KLAMMTEST_PANIC_REPORTS"

var expected struct {
	sync.Mutex
	texts []string
}

// Expect lets a test survive the panics whose value contains the text.
func Expect(text string) {
	expected.Lock()
	defer expected.Unlock()
	expected.texts = append(expected.texts, text)
}

func isExpected(text string) bool {
	expected.Lock()
	defer expected.Unlock()
	return slices.ContainsFunc(expected.texts, func(part string) bool { return strings.Contains(text, part) })
}

// Recovered returns the stack for the log. Call it in the deferred function, with the result of recover.
func Recovered(value any) (stack string) {
	stack = string(debug.Stack())
	text, dir := fmt.Sprint(value), os.Getenv(ReportsVariable)
	if !testing.Testing() && dir == "" || isExpected(text) {
		return stack
	}
	report := "panic: " + text + " [recovered, which fails a test]\n\n" + stack
	if dir != "" {
		_ = os.WriteFile(filepath.Join(dir, strconv.Itoa(os.Getpid())), []byte(report), 0o600) // stderr has it, too
	}
	fmt.Fprint(os.Stderr, report)
	os.Exit(2) // the caller's caller may recover another panic
	return stack
}
