package console

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"

	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// previewPage is a form with its plan, its refusal or its result.
type previewPage struct {
	*form
	Action  string       // the address to which the form is posted
	Plan    *change.Plan // nil for none
	IsOffer bool         // Action carries out Plan
	Refusal string
	Done    *note  // the result, if the intent has had one
	Again   string // the address of a new intent after that

	status int
}

// servePreview serves the page of a kind of change.
func (s *Server) servePreview(kind changeForm) http.Handler {
	v := view{"preview", kind.nav, whole(kind.preview)}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if key := r.URL.Query().Get(intentParameter); key == "" || len(key) > keyMax {
			http.Redirect(w, r, withQuery(r.URL.RequestURI(), intentParameter+"="+newKey()), http.StatusSeeOther)
			return
		}
		s.page(w, r, v)
	})
}

// keyMax limits the key of an intent, which a session keeps.
const keyMax = 64

// againParameter names an intent whose posted form a new one begins with.
const againParameter = "again"

func (kind changeForm) preview(r *request) (any, error) {
	key, query := r.query(intentParameter), r.url.Query()
	typed, out := r.session.intents.state(key)
	if typed == nil {
		typed, _ = r.session.intents.state(r.query(againParameter))
	}
	again := url.Values{againParameter: {key}}
	if r.url.Query().Has(againParameter) {
		again.Set(againParameter, r.query(againParameter))
	}
	if typed == nil {
		query.Del(intentParameter)
		query.Del(noteParameter)
		typed, again = query, query
	}
	p := &previewPage{form: &form{typed: typed}, Action: r.url.EscapedPath(), status: http.StatusOK}
	plan := kind.read(r, p.form)
	if out != nil {
		out.await()
		p.Title = cmp.Or(out.question, p.Title)
		p.Done, p.Again = &out.note, withQuery(p.Action, again.Encode())
		return p, nil
	}
	o, err := r.plan(p.form, plan)
	switch {
	case errors.Is(err, errUnfilled):
		if shown := p.Shown(); len(shown) > 0 {
			shown[0].HasFocus = true
		}
	case ops.NotFound.Is(err) && len(p.Shown()) == 0, ops.LacksMemory(err): // that page looks for a way back
		return nil, err
	case err != nil:
		p.Refusal, p.status = refusalText(r.client.ExplainRefusal(r, err)), refusalStatus(err)
	case !o.plan.IsEmpty() && r.o.Changes:
		r.session.intents.add(key, o)
		p.Action, p.IsOffer = "/changes/"+url.PathEscape(key)+"/"+o.id, true
		fallthrough
	default:
		p.Plan = o.plan
	}
	return p, nil
}

// plan makes the plan of a form that has been read.
func (r *request) plan(f *form, plan planner) (*offer, error) {
	o := &offer{id: newKey(), address: r.url.EscapedPath(), form: f}
	err := f.check()
	if err == nil {
		err = r.withNewClient(func(r *request) (err error) {
			o.plan, err = plan(r)
			return err
		})
	}
	switch {
	case err != nil:
		return nil, err
	case o.plan == nil:
		return nil, errUnfilled
	}
	// Beside the command, a plan has at most the same in its own types. Only a balance has moves that it does not print.
	const moveCost = 128
	o.size = intentCost + 2*sizeOf(f.values()) + 2*len(o.plan.Command) + moveCost*len(movesOf(o.plan))
	o.plan.Command, f.typed = shownCommand(o.plan.Command), nil
	return o, nil
}

// refusalStatus is the status of a preview that is refused. A proxy may replace the page of a status from 500 on.
func refusalStatus(err error) int {
	if status := failure(err).Status; status != http.StatusBadGateway {
		return status
	}
	return http.StatusConflict
}

// NeedsName reports whether the person has to type the name of the plan.
func (p *previewPage) NeedsName() bool { return p.IsOffer && p.Plan.Risk >= change.Loses }

// IsRisky reports whether the button takes something away.
func (p *previewPage) IsRisky() bool { return p.Plan.Risk > change.Harmless }

// HasFields reports whether there is something to edit.
func (p *previewPage) HasFields() bool { return len(p.Fields) > len(p.Hidden()) }

// firstRows are the rows of a table that a page has room for.
type firstRows[T any] struct {
	Rows []T
	All  int
}

func firstOf[T any](all []T) firstRows[T] {
	return firstRows[T]{all[:min(len(all), rowsShown)], len(all)}
}

// Steps returns the offsets of a reset.
func (p *previewPage) Steps() firstRows[ops.SeekStep] {
	reset, _ := p.Plan.Data.(change.Reset)
	return firstOf(reset.Steps)
}

// Moves returns the partitions of a reassignment.
func (p *previewPage) Moves() firstRows[ops.Move] { return firstOf(movesOf(p.Plan)) }

// Shares returns the parts of the brokers in a balance or a decommission.
func (p *previewPage) Shares() []ops.Share {
	if b := balanceOf(p.Plan); b != nil {
		return b.Shares
	}
	return nil
}

func balanceOf(p *change.Plan) *ops.Balance {
	if r, ok := p.Data.(*ops.Retirement); ok {
		return &r.Balance
	}
	b, _ := p.Data.(*ops.Balance)
	return b
}

func movesOf(p *change.Plan) []ops.Move {
	if b := balanceOf(p); b != nil {
		return b.Plan.Partitions
	}
	switch data := p.Data.(type) {
	case *ops.Plan:
		return data.Partitions
	case *ops.BrokerRemoval:
		return data.Plan.Partitions
	}
	return nil
}
