package wire

import (
	"errors"

	"klamm/internal/base/budget"
)

// Preparation gives FetchResponse.Prepare its turns and its memory. The memory that it holds at the end counts until
// the response is written.
type Preparation struct {
	c       *Conn
	account *budget.Account
	held    int64
	hasTurn bool // false if the connection must be closed
}

// prepare encodes a fetch response that has a Prepare function. It returns false if the connection must be closed.
func (w *connWriter) prepare(a *answer) bool {
	p := &Preparation{c: w.c, account: w.c.memory()}
	if p.takeTurn(); !p.hasTurn {
		return false
	}
	defer func() {
		if p.account.Give(p.held); p.hasTurn {
			w.c.srv.turns.Give()
		}
	}()
	resp := a.unprepared
	if resp.Prepare(resp, p); !p.hasTurn {
		return false
	}
	a.fetch, a.unprepared = resp.mustEncode(a.correlationID), nil
	a.fetch.head.account, a.fetch.head.counted, p.held = p.account, p.held, 0
	return true
}

func (p *Preparation) takeTurn() { p.hasTurn = p.c.srv.turns.Take(p.c.ctx, p.c.Client()) }

// Pause lets other clients have their turns. It returns false if the connection is closed.
func (p *Preparation) Pause() bool {
	if turns := p.c.srv.turns; p.hasTurn && turns.Wanted() {
		turns.Give()
		p.takeTurn()
	}
	return p.hasTurn
}

// Take reserves n bytes if the client may have them now, and reports whether it did.
func (p *Preparation) Take(n int) bool {
	if !p.account.Take(int64(n)) {
		return false
	}
	p.held += int64(n)
	return true
}

// Await reserves n bytes, and waits for them without its turn. It returns budget.ErrTooMuch if they can never fit.
// After other errors the connection is closed.
func (p *Preparation) Await(n int) error {
	if !p.account.CanHold(p.held + int64(n)) {
		return budget.ErrTooMuch
	}
	if p.Take(n) {
		return nil
	}
	p.c.srv.turns.Give()
	p.hasTurn = false
	// Later requests of the connection keep their memory until this response is written.
	if err := p.account.WaitBeside(p.c.ctx, int64(n), max(p.held, p.account.Used()), memoryTimeout); err != nil {
		if errors.Is(err, budget.ErrFull) {
			p.c.logClose("no memory for a response", err, -1, 0, "")
		}
		return err
	}
	p.held += int64(n)
	if p.takeTurn(); !p.hasTurn {
		return p.c.ctx.Err()
	}
	return nil
}

// Add changes the reserved bytes by n, which may be negative, even if there is no room.
func (p *Preparation) Add(n int) {
	p.account.Give(-int64(n))
	p.held += int64(n)
}
