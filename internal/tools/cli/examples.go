package cli

import (
	"strings"

	"klamm/internal/base/shell"
)

// Example is a command line of the help.
type Example struct {
	Args    []string // behind "klamm"
	Changes bool     // it takes --dry-run
	Local   bool     // it needs no cluster
}

// Examples returns the examples of all commands, for tests that run them.
func Examples(more ...Command) []Example {
	var out []Example
	for _, c := range append(commands(), more...) {
		if c.Hidden || c.Tool != nil {
			continue
		}
		for _, line := range strings.Split(c.Example, "\n") {
			_, call, _ := strings.Cut(line, "klamm ")
			call, _, _ = strings.Cut(call, " > ")
			out = append(out, Example{Args: shell.Words(call), Changes: c.Changes, Local: c.Local || c.Offline})
		}
	}
	return out
}
