package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"

	"klamm/internal/base/textfile"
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

// text returns the next line as a person meant it: decoded, and without white space around it. It is empty at the end
// of the input.
func (l *lines) text() (string, error) {
	data, err := l.ReadBytes('\n')
	if err == nil && textfile.HasUTF16BOM(data) { // the line does not end at that byte
		var rest []byte
		rest, err = io.ReadAll(l)
		data = append(data, rest...)
	}
	if err != nil && err != io.EOF {
		return "", err
	}
	text, err := textfile.Decode("the input", data)
	line, _, _ := strings.Cut(text, "\n")
	return strings.TrimSpace(line), err
}

// records calls send with each line. Records are bytes, but editors put marks and encodings into files that nobody
// means as data. It follows a byte order mark and CR LF, and reports those and doubtful bytes to note.
// Lines that are documents get no warning, because their bytes are not written.
func (l *lines) records(note func(format string, args ...any), areDocuments bool, send func([]byte) error) error {
	_, _ = l.Peek(1) // waits for the first bytes; the next read reports an error
	start, _ := l.Peek(l.Buffered())
	isUTF16 := textfile.HasUTF16BOM(start)
	switch {
	case bytes.HasPrefix(start, []byte(textfile.BOM)):
		note("klamm: leaving out the byte order mark at the start of the input. --raw keeps it.")
		_, _ = l.Discard(len(textfile.BOM)) // it is in the buffer
	case isUTF16:
		note("klamm: the input is UTF-16, and its lines are written as UTF-8. --raw keeps the bytes.")
		l = &lines{bufio.NewReader(unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Reader(l))}
	}
	number, warned, toldOfCRLF := 0, areDocuments, isUTF16
	return eachLine(l, func(line []byte) error {
		number++
		if text, ok := bytes.CutSuffix(line, []byte("\r")); ok && utf8.Valid(text) {
			if line = text; !toldOfCRLF && !areDocuments {
				toldOfCRLF = true
				note("klamm: leaving out the carriage returns at the ends of the lines. --raw keeps them.")
			}
		}
		if !warned && !utf8.Valid(line) {
			warned = true
			note("klamm: line %d is not UTF-8, and is written as it is. --raw turns this warning off.", number)
		}
		return send(line)
	})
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
