package console

import (
	"cmp"
	"context"
	"net/http"

	"klamm/internal/base/connlimit"
	turns "klamm/internal/base/wait"
	"klamm/internal/tools/ops"
)

// These limits keep the work for pages from growing with the number of visitors and sessions.
const (
	pagesMax = 8 // pages and changes in work at the same time
	// pagesOfOneMax leaves places to others, because a visitor can choose pages that take seconds.
	pagesOfOneMax = 4
)

var errBusy = &ops.Error{Kind: ops.TimedOut, Text: "the console is busy with other pages", Next: "Close some windows, or try again in a moment."}

// pageTurns limits the pages in work.
type pageTurns struct {
	all *turns.Turns
	own *turns.Places // by visitor
}

func newPageTurns() *pageTurns {
	return &pageTurns{all: turns.NewTurns(pagesMax), own: turns.NewPlaces(pagesOfOneMax)}
}

// visitorOf returns the name under which a request takes turns: its user, or its network if clients need no login.
func visitorOf(se *session, r *http.Request) string {
	return cmp.Or(se.user, connlimit.Network(hostOf(r)))
}

// run calls work in the visitor's turn. It returns errBusy if ctx ends before the turn.
func (p *pageTurns) run(ctx context.Context, name string, work func()) error {
	give := p.own.Take(ctx, name)
	if give == nil {
		return errBusy
	}
	defer give()
	if !p.all.Take(ctx, name) {
		return errBusy
	}
	defer p.all.Give()
	work()
	return nil
}
