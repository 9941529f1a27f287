package console

import (
	"errors"
	"sync"
)

// A view asks for the parts of its page at the same time, and returns a builder. If parts are late, the builder is also
// called without them, and the templates show grey blocks in their place.

// builder returns the data of a page from the parts that have arrived. It does not wait, and does not change the parts.
type builder func() (any, error)

// whole is the view of a page that has only one part.
func whole(show func(*request) (any, error)) func(*request) builder {
	return func(r *request) builder { return built(show(r)) }
}

func built(page any, err error) builder { return func() (any, error) { return page, err } }

// errLate is the error of a part that has not arrived.
var errLate = errors.New("the brokers have not answered yet")

// parts are the parts of one request for a page.
type parts struct {
	mu  sync.Mutex // held while a builder runs
	all []*progress
	// finish completes the frame with the page. It is nil until the view has returned.
	finish func(*frame)
}

// progress is the state of a part.
type progress struct {
	name  string // for the templates, see frame.Late
	ended <-chan error
	done  chan struct{}
	late  bool // for the running builder
}

// part is data that a page has asked for.
type part[T any] struct {
	progress
	data T
	err  error
}

// begin asks for a part on a new goroutine.
func begin[T any](r *request, name string, ask func() (T, error)) *part[T] {
	p := &part[T]{progress: progress{name: name, done: make(chan struct{})}}
	p.ended = background(func() {
		defer close(p.done)
		p.data, p.err = ask()
	})
	r.parts.all = append(r.parts.all, &p.progress)
	return p
}

// optional is begin for a part without an error.
func optional[T any](r *request, name string, ask func() T) *part[T] {
	return begin(r, name, func() (T, error) { return ask(), nil })
}

// wait returns the part when it has arrived. It is for other parts that depend on it.
func (p *part[T]) wait() (T, error) {
	<-p.done
	return p.data, p.err
}

// get returns the part to a builder, or errLate.
func (p *part[T]) get() (data T, err error) {
	if p.late {
		return data, errLate
	}
	return p.data, p.err
}

// value returns the zero value for a late part.
func (p *part[T]) value() T {
	data, _ := p.get()
	return data
}

// or returns a substitute for a late part.
func (p *part[T]) or(substitute T) T {
	if p.late {
		return substitute
	}
	return p.data
}

// failure returns nil for a late part.
func (p *part[T]) failure() error {
	if p.late {
		return nil
	}
	return p.err
}

// complete waits for all parts, and passes the frame to finish. If a part has panicked, it panics, too.
func (ps *parts) complete(f *frame, finish func(*frame)) {
	ps.mu.Lock()
	ps.finish = finish
	ps.mu.Unlock()
	var running []<-chan error
	for _, p := range ps.all {
		running = append(running, p.ended)
	}
	await(running)
	ps.addArrived(f)
}

// addArrived adds the page to a frame, as far as its parts have arrived. It reports whether there is a page.
func (ps *parts) addArrived(f *frame) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.finish == nil {
		return false
	}
	f.Late = map[string]bool{}
	for _, p := range ps.all {
		select {
		case <-p.done:
			p.late = false
		default:
			p.late, f.Late[p.name] = true, true
		}
	}
	ps.finish(f)
	return f.Failed == nil
}
