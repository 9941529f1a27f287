package recordfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"klamm/internal/base/textfile"
)

// mark is the value of the field "incomplete", which shows where an export begins and ends. Marks are in the lines of
// records, and use this field, because scripts take each line for a record, and klamm 0.4.0 refuses other fields.
type mark string

const (
	markFirst  mark = "null" // it is not yet known whether the export will be whole
	markLast   mark = "false"
	markFailed mark = "true" // in a line without a record

	markKey = `"incomplete"`
	// markBytes is the most that a mark adds to a line.
	markBytes = len("," + markKey + ":" + markLast)
)

// UnmarshalJSON implements json.Unmarshaler.
func (m *mark) UnmarshalJSON(text []byte) error {
	*m = mark(text)
	if *m != markFirst && *m != markLast && *m != markFailed {
		return errors.New(markKey + " must be true, false or null")
	}
	return nil
}

// ErrIncomplete is the fault of an input that only Reader.Partial accepts.
var ErrIncomplete = errors.New("records are missing")

// follow takes note of the mark in the last line.
func (r *Reader) follow(m mark) error {
	switch {
	case r.Partial:
	case m == markFailed:
		return r.fault(fmt.Errorf("the export has failed here, so %w", ErrIncomplete))
	case m == markFirst && r.inExport:
		return r.fault(fmt.Errorf("an export begins before the last one has ended, so %w", ErrIncomplete))
	case m != "":
		r.inExport = m == markFirst
	}
	return nil
}

// atEnd returns io.EOF if the input may end here.
func (r *Reader) atEnd() error {
	if r.inExport {
		return textfile.Errorf(r.name, 0, "it is cut off before the last line of the export, so %w", ErrIncomplete)
	}
	return io.EOF
}

// CheckWhole returns ErrIncomplete for a cut or failed export. It is much faster than a Reader, and leaves all other
// faults to that. partitions is the number of those up to the highest in the last line of an export, or 0 without one.
func CheckWhole(name string, in io.Reader) (partitions int, _ error) {
	r := NewReader(name, in)
	defer r.Close()
	for {
		text, err := r.nextLine()
		if err == nil && bytes.Contains(text, []byte(markKey)) {
			var l struct {
				Incomplete mark
				Partition  int32
			}
			if json.Unmarshal(text, &l) != nil {
				return partitions, nil // the import stops at this line
			}
			if err = r.follow(l.Incomplete); l.Incomplete == markLast {
				partitions = max(partitions, int(l.Partition)+1)
			}
		}
		if errors.Is(err, ErrIncomplete) {
			return 0, err
		}
		if err != nil {
			return partitions, nil
		}
	}
}
