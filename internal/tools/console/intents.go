package console

import (
	"crypto/rand"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/tools/change"
)

// The limits of a session for its intents. The oldest go first, but the newest stays whatever its size.
const (
	intentLife   = time.Hour
	intentsMax   = 200
	intentsBytes = 4 << 20
	offersMax    = 3 // of one intent
	intentCost   = 2 << 10
)

// intent is a person's wish for one change. Its key is in the address of the preview, so a reload, the Back
// button and a second tab all belong to the same intent. Each of them gets a plan of its own, but only one of these
// plans is ever carried out.
type intent struct {
	key     string
	used    time.Time
	typed   url.Values // a form that was posted; nil if the address has it
	offers  []*offer   // the newest last
	outcome *outcome   // nil until a plan is being carried out
}

// offer is a plan that a page has shown.
type offer struct {
	id      string
	address string // of its preview, without the intent and the fields
	form    *form
	plan    *change.Plan
	size    int
}

// outcome is the result of an intent. Its other fields may only be read after done is closed.
type outcome struct {
	done chan struct{}
	note
	question string // of its plan
	next     string // the address of the page with the note
	undo     *change.Undo
	// page is next without the note, and pageAfterUndo the one after the undo.
	page, pageAfterUndo string
}

// intents has the intents of a session, the most recently used last.
type intents struct {
	mu   sync.Mutex
	list []*intent
}

func newKey() string { return rand.Text() }

func (a *intent) size() int {
	n := intentCost + sizeOf(a.typed)
	for _, o := range a.offers {
		n += o.size
	}
	return n
}

func sizeOf(form url.Values) (n int) {
	for name, values := range form {
		for _, v := range values {
			n += len(name) + len(v)
		}
	}
	return n
}

func (as *intents) size() int {
	as.mu.Lock()
	defer as.mu.Unlock()
	return as.sizeLocked()
}

func (as *intents) sizeLocked() (n int) {
	for _, a := range as.list {
		n += a.size()
	}
	return n
}

func (as *intents) findLocked(key string) *intent {
	if at := slices.IndexFunc(as.list, func(a *intent) bool { return a.key == key }); at >= 0 {
		return as.list[at]
	}
	return nil
}

// update changes an intent, which it adds if it is new.
func (as *intents) update(key string, edit func(*intent)) {
	as.mu.Lock()
	defer as.mu.Unlock()
	a := as.findLocked(key)
	if a == nil {
		a = &intent{key: strings.Clone(key)} // key may be a part of a long address
	}
	a.used = time.Now()
	edit(a)
	as.list = append(slices.DeleteFunc(as.list, func(other *intent) bool { return other == a }), a)
	for len(as.list) > 1 && (len(as.list) > intentsMax || as.sizeLocked() > intentsBytes) {
		as.list = slices.Delete(as.list, 0, 1)
	}
}

// forgetOld drops the intents that nobody has used for long, and with them the passwords that they have generated.
func (as *intents) forgetOld(now time.Time) {
	as.mu.Lock()
	defer as.mu.Unlock()
	as.list = slices.DeleteFunc(as.list, func(a *intent) bool { return now.Sub(a.used) > intentLife })
}

// state returns the posted form and the outcome of an intent. Each is nil if there is none.
func (as *intents) state(key string) (url.Values, *outcome) {
	as.mu.Lock()
	defer as.mu.Unlock()
	if a := as.findLocked(key); a != nil {
		return a.typed, a.outcome
	}
	return nil, nil
}

// draft begins an intent with a posted form, and returns its key. An address is too short for a record or a schema,
// and browsers and proxies keep addresses.
func (as *intents) draft(typed url.Values) string {
	key := newKey()
	as.update(key, func(a *intent) { a.typed = typed })
	return key
}

// add adds a plan to an intent.
func (as *intents) add(key string, o *offer) {
	as.update(key, func(a *intent) {
		if a.outcome == nil {
			a.offers = append(a.offers[max(len(a.offers)+1-offersMax, 0):len(a.offers):len(a.offers)], o)
		}
	})
}

// offer returns a plan of an intent, or nil.
func (as *intents) offer(key, id string) *offer {
	as.mu.Lock()
	defer as.mu.Unlock()
	if a := as.findLocked(key); a != nil {
		if at := slices.IndexFunc(a.offers, func(o *offer) bool { return o.id == id }); at >= 0 {
			return a.offers[at]
		}
	}
	return nil
}

// claim returns the outcome of an intent, and reports whether the caller is the first one. That one has to carry out
// its offer, and to complete the outcome.
func (as *intents) claim(key string) (out *outcome, isFirst bool) {
	as.update(key, func(a *intent) {
		if isFirst = a.outcome == nil; isFirst {
			a.outcome = &outcome{done: make(chan struct{})}
		}
		out = a.outcome
	})
	return out, isFirst
}

// say stores a note that belongs to no plan, and returns the address of a page with it.
func (as *intents) say(address string, n note) string {
	key, out := newKey(), &outcome{done: make(chan struct{}), note: n}
	close(out.done)
	as.update(key, func(a *intent) { a.outcome = out })
	return withQuery(address, noteParameter+"="+key)
}

// finished returns the outcome of an intent that has ended, or nil.
func (as *intents) finished(key string) *outcome {
	if _, out := as.state(key); out != nil {
		select {
		case <-out.done:
			return out
		default:
		}
	}
	return nil
}
