package objstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"klamm/internal/base/wait"
)

// Patient returns a store that repeats reads and lists until they get a definite answer, or their context ends. It
// also waits for a person to cure an ErrSetup, so it suits a broker. Writes are not repeated.
//
// onWait, if not nil, gets the cause before each pause, and nil when no call waits any more. Its calls do not overlap.
func Patient(s Store, onWait func(error)) Store {
	return &patient{Store: s, onWait: onWait, isFinal: isDefinite}
}

// Attended is like Patient, but it returns an ErrSetup. It suits a command, whose user can correct a typo.
func Attended(s Store, onWait func(error)) Store {
	return &patient{Store: s, onWait: onWait, isFinal: func(err error) bool { return !mayPass(err) }}
}

func isDefinite(err error) bool {
	return err == nil || errors.Is(err, ErrNotFound) || errors.Is(err, ErrShort) || errors.Is(err, ErrArchived)
}

func mayPass(err error) bool { return !isDefinite(err) && !errors.Is(err, ErrSetup) }

// The pause after a failure doubles between these limits.
const (
	firstPause   = 5 * time.Millisecond
	longestPause = 3 * time.Second
)

type patient struct {
	Store
	isFinal func(error) bool
	onWait  func(error)

	mu      sync.Mutex
	waiting int
}

// report changes the number of calls that wait, and passes on the cause or the end of all waiting.
func (p *patient) report(change int, cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting += change
	if p.onWait != nil && (cause != nil || p.waiting == 0) {
		p.onWait(cause)
	}
}

func (p *patient) repeat(ctx context.Context, call func() error) error {
	cause := call()
	if p.isFinal(cause) || ctx.Err() != nil {
		return cause
	}
	p.report(+1, cause)
	defer p.report(-1, nil)
	for pause := firstPause; wait.Sleep(ctx, pause); pause = min(2*pause, longestPause) {
		err := call()
		if p.isFinal(err) {
			return err
		}
		if ctx.Err() == nil {
			cause = err
			p.report(0, cause)
		}
	}
	return fmt.Errorf("%w (%w)", cause, ctx.Err())
}

func (p *patient) Get(ctx context.Context, key string) (data []byte, err error) {
	err = p.repeat(ctx, func() error {
		data, err = p.Store.Get(ctx, key)
		return err
	})
	return data, err
}

func (p *patient) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	filled := 0
	return p.repeat(ctx, func() error {
		err := p.Store.ReadAt(ctx, key, dst[filled:], position+int64(filled))
		if part, ok := err.(partialRead); ok {
			filled += part.filled
			return part.error
		}
		return err
	})
}

// partialRead is the error of a read that has filled the beginning of its buffer.
type partialRead struct {
	error
	filled int
}

func (e partialRead) Unwrap() error { return e.error }

func (p *patient) List(ctx context.Context, folder, after string) (objects []Object, err error) {
	err = p.repeat(ctx, func() error {
		objects, err = p.Store.List(ctx, folder, after)
		return err
	})
	return objects, err
}
