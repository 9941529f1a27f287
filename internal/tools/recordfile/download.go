package recordfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"klamm/internal/protocol/record"
)

// ErrUnmarked is the fault of a record that only Reader.Trust accepts.
var ErrUnmarked = errors.New("the download is from an earlier release, and does not say whether a schema or " +
	"web.mask has changed this JSON")

var errMixed = errors.New("the file mixes a download of the console with other lines; import them separately")

// checkForm returns an error if the console has changed the record, or may have.
func (r *Reader) checkForm(l *line, rec *Record) error {
	form := l.Form
	if form == "" && l.isDownload() {
		form = guessForm(rec)
		if form == Stored && !r.Trust && (json.Valid(rec.Key) || json.Valid(rec.Value)) {
			return ErrUnmarked
		}
	}
	switch form {
	case "", Stored:
		return nil
	case Decoded:
		return errors.New(`the console has decoded this record with a schema; download it in the format "Text", ` +
			"or use klamm topic export")
	case Masked:
		return errors.New("the console has masked this record by web.mask; use klamm topic export")
	case Aborted:
		return errors.New(`the transaction of this record was aborted; download with "Committed only", ` +
			"or use klamm topic export")
	case Lossy:
		return errors.New("the console has replaced bytes in the key of a header; use klamm topic export")
	}
	return fmt.Errorf("the record has the unknown form %q; use klamm topic export", form)
}

// guessForm looks for the traces that releases without forms have left in a changed record.
func guessForm(rec *Record) Form {
	switch {
	case string(rec.Value) == "(hidden)", bytes.Contains(rec.Value, []byte(`"(hidden)"`)):
		return Masked
	case slices.ContainsFunc(rec.Headers, func(h record.Header) bool { return strings.Contains(h.Key, "\uFFFD") }):
		return Lossy
	}
	return Stored
}

// fillSpool reads a whole download, from the line in text on. The oldest record is usually its last one.
func (r *Reader) fillSpool(text []byte) (err error) {
	if r.download, err = newSpool(); err != nil {
		return err
	}
	for records := 0; err == nil; text, err = r.nextLine() {
		rec, isDownload, err := r.parse(text)
		if err != nil {
			return err
		}
		if !isDownload {
			return r.fault(errMixed)
		}
		if err := r.download.add(rec, text); err != nil {
			return r.fault(err)
		}
		records++
		if r.Sorting != nil {
			r.Sorting(records)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func (r *Reader) readSpool() (*Record, error) {
	text, number, err := r.download.next()
	if err != nil {
		return nil, err
	}
	r.number = number
	FreeCopies(len(text)) // of the last record
	rec, _, err := r.parse(text)
	return rec, err
}
