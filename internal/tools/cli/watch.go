package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"klamm/internal/base/wait"
)

// Watch calls show at an interval until ctx ends. It passes a copy of e whose standard output is a buffer, and prints
// that buffer. On a terminal it clears the screen first. In a pipe it prints only changes, unless the output is "json",
// which has one line for each repetition.
func (e Env) Watch(ctx context.Context, every time.Duration, output string, show func(Env) error) {
	last := ""
	for {
		var out strings.Builder
		buffered := e
		buffered.Stdout = &out
		err := show(buffered)
		text := out.String()
		switch {
		case ctx.Err() != nil: // Ctrl-C is a normal end
			return
		case err != nil:
			e.note("klamm: %v. Trying again.", err)
		case e.Terminal:
			fmt.Fprintf(e.Stdout, "\x1b[H\x1b[2J%s  every %v, Ctrl-C ends\n\n%s", e.Now().Format(zonedClock), every, text)
		case text != last || output == "json":
			fmt.Fprint(e.Stdout, text)
		}
		last = text
		if !wait.Sleep(ctx, every) {
			return
		}
	}
}
