package recordfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"klamm/internal/base/textfile"
)

// Reader reads records. It does not guess encodings as package textfile does, because a wrong guess would change them.
type Reader struct {
	// Trust accepts JSON in a download that does not say whether the console has decoded it.
	Trust bool
	// Partial accepts an export that is cut or has failed.
	Partial bool
	// Sorting gets the number of records so far while the first Read passes through a download. It may be nil.
	Sorting func(records int)

	name     string
	in       *bufio.Reader
	parser   parser
	maxLine  int
	number   int // of the last line
	begun    bool
	inExport bool   // between the first and the last line of an export
	download *spool // nil unless the input is a download

	formerLimit int64 // see limitHeap
}

// NewReader returns a Reader, which the caller must close. The name is for errors.
func NewReader(name string, in io.Reader) *Reader {
	return &Reader{name: name, in: bufio.NewReaderSize(in, 64<<10), maxLine: MaxLine}
}

// Read returns the next record, or io.EOF. The same input always yields the same order: that of its lines, or for a
// download that of partitions and offsets. A faulty line is a *textfile.Error.
func (r *Reader) Read() (*Record, error) {
	if r.download != nil {
		return r.readSpool()
	}
	text, err := r.nextLine()
	if err != nil {
		return nil, err
	}
	rec, isDownload, err := r.parse(text)
	for err == errNoRecord {
		if text, err = r.nextLine(); err == nil {
			rec, isDownload, err = r.parse(text)
		}
	}
	switch {
	case err != nil || !isDownload:
		r.begun = true
		return rec, err
	case r.begun:
		return nil, r.fault(errMixed)
	}
	if err := r.fillSpool(text); err != nil {
		return nil, err
	}
	return r.readSpool()
}

// Close frees the temporary file of a download.
func (r *Reader) Close() {
	r.restoreHeapLimit()
	if r.download != nil {
		r.download.close()
	}
}

func (r *Reader) fault(err error) error {
	return &textfile.Error{Name: r.name, Line: r.number, Err: err}
}

var errNoRecord = errors.New("the line of a failed export has no record")

func (r *Reader) parse(text []byte) (rec *Record, isDownload bool, err error) {
	if len(text) > longLine {
		defer r.parser.release()
	}
	l, err := r.parser.parse(text)
	if err != nil {
		return nil, false, r.fault(err)
	}
	if err := r.follow(l.Incomplete); err != nil {
		return nil, false, err
	}
	if l.Incomplete == markFailed {
		return nil, false, errNoRecord
	}
	rec, err = l.record()
	if err == nil {
		err = r.checkForm(l, rec)
	}
	if err != nil {
		return nil, false, r.fault(err)
	}
	rec.Line = r.number
	return rec, l.isDownload(), nil
}

// nextLine returns the next line that is not blank. It is valid until the next call.
func (r *Reader) nextLine() ([]byte, error) {
	if r.number == 0 {
		if _, err := r.in.Peek(1); err != nil {
			return nil, err
		}
		start, _ := r.in.Peek(r.in.Buffered()) // cannot fail
		if err := checkStart(r.name, start); err != nil {
			return nil, err
		}
	}
	for {
		r.number++
		raw, err := r.readLine()
		text := raw
		for bytes.HasPrefix(text, []byte(textfile.BOM)) { // joined files have a mark in each part
			text = text[len(textfile.BOM):]
		}
		text = bytes.TrimSpace(text)
		switch {
		case textfile.HasUTF16BOM(raw):
			return nil, r.fault(errors.New("it is UTF-16; save the file as UTF-8"))
		case err == bufio.ErrBufferFull || len(text) > r.maxLine+markBytes:
			tooLong := fmt.Errorf("it is longer than the limit of %d MiB", r.maxLine>>20)
			if bytes.HasPrefix(text, []byte("[")) {
				tooLong = checkForeign(text)
			}
			return nil, r.fault(tooLong)
		case err == io.EOF && (len(text) == 0 || r.inExport && !json.Valid(text)):
			return nil, r.atEnd()
		case err != nil && err != io.EOF:
			return nil, err
		case bytes.IndexByte(text, '\r') >= 0 && bytes.Contains(text, []byte("}\r{")):
			return nil, r.fault(errors.New("it ends with CR alone; save the file with LF or CRLF"))
		case len(text) > 0:
			return text, nil
		}
	}
}

// readLine returns the next line with its ending, or its beginning and bufio.ErrBufferFull if it is too long.
func (r *Reader) readLine() ([]byte, error) {
	var parts [][]byte // a growing slice would leave four times its size as garbage
	part, err := r.in.ReadSlice('\n')
	for err == bufio.ErrBufferFull && len(parts)*r.in.Size() <= r.maxLine {
		parts = append(parts, bytes.Clone(part))
		part, err = r.in.ReadSlice('\n')
	}
	if parts == nil {
		return part, err
	}
	FreeCopies(len(parts) * r.in.Size()) // of the last record
	line := slices.Concat(append(parts, part)...)
	FreeCopies(len(line))
	r.limitHeap(len(line))
	return line, err
}

// IsEmpty reports whether no byte has been read.
func (r *Reader) IsEmpty() bool { return r.number == 0 }
