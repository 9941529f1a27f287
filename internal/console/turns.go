package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"

	"klamm/internal/connlimit"
	"klamm/internal/ops"
	turns "klamm/internal/wait"
)

// A page can need lists of all partitions or groups, which take hundreds of bytes for each. These limits keep that
// memory from growing with the number of visitors and sessions.
const (
	pagesMax = 8 // pages and changes in work at the same time
	// pagesOfOneMax leaves places to others, because a visitor can choose pages that take seconds.
	pagesOfOneMax = 4
	// keepersMax is the number of sessions that keep their lists for the next page.
	keepersMax = 4
)

var errBusy = &ops.Error{Kind: ops.TimedOut, Text: "the console is busy with other pages", Next: "Close some windows, or try again in a moment."}

// pageTurns limits the pages in work, and the lists that stay afterwards.
type pageTurns struct {
	all *turns.Turns
	own *turns.Places // by visitor

	mu      sync.Mutex
	keepers []*ops.Client // the one that was used last is at the end
}

func newPageTurns() *pageTurns {
	return &pageTurns{all: turns.NewTurns(pagesMax), own: turns.NewPlaces(pagesOfOneMax)}
}

// visitorOf returns the name under which a request takes turns: its user, or its network if clients need no login.
func visitorOf(se *session, r *http.Request) string {
	return cmp.Or(se.user, connlimit.Network(hostOf(r)))
}

// run calls work in the visitor's turn. work may leave lists in client. It returns errBusy if ctx ends before the turn.
func (p *pageTurns) run(ctx context.Context, name string, client *ops.Client, work func()) error {
	give := p.own.Take(ctx, name)
	if give == nil {
		return errBusy
	}
	defer give()
	if !p.all.Take(ctx, name) {
		return errBusy
	}
	defer p.all.Give()
	defer p.keep(client)
	work()
	return nil
}

// keep lets a client keep its lists, instead of the one that was used least recently.
func (p *pageTurns) keep(client *ops.Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keepers = append(slices.DeleteFunc(p.keepers, func(c *ops.Client) bool { return c == client }), client)
	if len(p.keepers) > keepersMax {
		p.keepers[0].FreeAnswers()
		p.keepers = slices.Delete(p.keepers, 0, 1)
	}
}

// freeLists frees the lists of all clients, so that an idle console has none.
func (p *pageTurns) freeLists() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.keepers {
		c.FreeAnswers()
	}
	p.keepers = nil
}
