package cli

import (
	"bufio"
	"context"
	"errors"
	"io"
	"strings"
)

// lines reads answers and records line by line.
type lines struct{ *bufio.Reader }

// newLines returns the lines of r. Its reads return errInterrupted when ctx ends.
func newLines(ctx context.Context, r io.Reader) *lines {
	if r == nil {
		r = strings.NewReader("")
	}
	return &lines{bufio.NewReaderSize(&interruptible{ctx: ctx, from: r}, 1<<20)}
}

// next returns the next line without its line ending, which the last line may lack.
func (l *lines) next() ([]byte, error) {
	line, err := l.ReadBytes('\n')
	switch {
	case err == nil:
		return line[:len(line)-1], nil
	case err == io.EOF && len(line) > 0:
		return line, nil
	}
	return nil, err
}

var errInterrupted = errors.New("interrupted before the end of the input")

// interruptible is a reader that returns when its context ends. The read itself cannot be cancelled, so it has its own
// goroutine and buffer. The process ends soon afterwards.
type interruptible struct {
	ctx  context.Context
	from io.Reader
	buf  []byte
}

func (r *interruptible) Read(p []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, errInterrupted
	}
	if len(r.buf) < len(p) {
		r.buf = make([]byte, len(p))
	}
	var n int
	done := make(chan error, 1)
	go func(buf []byte) {
		var err error
		n, err = r.from.Read(buf)
		done <- err
	}(r.buf[:len(p)])
	select {
	case err := <-done:
		return copy(p, r.buf[:n]), err
	case <-r.ctx.Done():
		return 0, errInterrupted
	}
}
