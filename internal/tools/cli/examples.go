package cli

import (
	"strings"

	"klamm/internal/protocol/klammapi"
)

// Example is a command line of the help.
type Example struct {
	Args    []string // behind "klamm"
	Changes bool     // it takes --dry-run
	Local   bool     // it needs no cluster
}

// Examples returns the examples of all commands, for tests that run them.
func Examples() []Example {
	var out []Example
	for _, c := range commands() {
		for _, line := range strings.Split(c.example, "\n") {
			_, call, _ := strings.Cut(line, "klamm ")
			call, _, _ = strings.Cut(call, " > ")
			out = append(out, Example{Args: klammapi.ShellWords(call), Changes: c.changes, Local: c.local})
		}
	}
	return out
}
