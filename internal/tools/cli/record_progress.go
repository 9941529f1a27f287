package cli

import (
	"fmt"
	"os"
	"time"

	"klamm/internal/klammapi"

	"golang.org/x/term"
)

// recordProgress shows a number of records on the standard error: in one line of a terminal, and otherwise in a new
// line now and then.
type recordProgress struct {
	env      Env
	inPlace  bool
	interval time.Duration
	last     time.Time
	shown    bool // the terminal has a line to clear
}

func newRecordProgress(env Env) *recordProgress {
	p := &recordProgress{env: env, interval: 5 * time.Second, last: env.Now()}
	if f, ok := env.Stderr.(*os.File); ok && term.IsTerminal(int(f.Fd())) && env.Getenv("TERM") != "dumb" {
		p.inPlace, p.interval = true, 200*time.Millisecond
	}
	return p
}

// show reports the records if it is time for that. passed and all have any unit; all is 0 if it is not known.
func (p *recordProgress) show(verb string, records int, passed, all int64) {
	now := p.env.Now()
	if now.Sub(p.last) < p.interval {
		return
	}
	p.last = now
	text := fmt.Sprintf("%s %s so far", verb, klammapi.Plural(records, "record"))
	if all > 0 {
		text += fmt.Sprintf(" (%d%%)", min(100*passed/all, 100))
	}
	if !p.inPlace {
		fmt.Fprintln(p.env.Stderr, text)
		return
	}
	fmt.Fprint(p.env.Stderr, "\r"+text+"\x1b[K")
	p.shown = true
}

// clear makes room for other text.
func (p *recordProgress) clear() {
	if p.shown {
		fmt.Fprint(p.env.Stderr, "\r\x1b[K")
		p.shown = false
	}
}
