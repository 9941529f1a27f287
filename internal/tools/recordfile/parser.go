package recordfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"klamm/internal/base/textfile"
)

// parser splits lines into their fields, in one pass and without a copy. The zero value is ready for use.
type parser struct {
	line line
	text []byte
	in   bytes.Buffer // has text, which the decoder then reads in place
	dec  jsontext.Decoder

	partition         int32 // the targets of the pointers in line
	offset, timestamp int64
}

// The parser checks the encoding of a whole line at once, and decodeBytes finds halves of surrogate pairs.
var lenient = []jsontext.Options{jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true)}

var (
	errShape          = errors.New("it does not have the shape of a record") // explain knows more
	errTooManyHeaders = fmt.Errorf("it has more than %d headers", maxHeaders)
)

// parse returns the fields of a line, which are valid as long as text and until the next call. It refuses unknown
// fields, because a misspelt name would lose a part of the record.
func (p *parser) parse(text []byte) (*line, error) {
	if !utf8.Valid(text) {
		return nil, cmp.Or(checkForeign(text), errors.New("it is not UTF-8; save the file as UTF-8"))
	}
	p.line, p.text, p.in = line{}, text, *bytes.NewBuffer(text)
	p.dec.Reset(&p.in, lenient...)
	err := p.object(p.field)
	if err == nil && p.dec.InputOffset() < int64(len(text)) {
		err = errShape
	}
	switch {
	case err == errTooManyHeaders:
		return nil, err
	case err != nil:
		return nil, explain(text, err)
	}
	return &p.line, checkVersion(p.line.Version)
}

// release lets go of the last line, which may be long.
func (p *parser) release() { *p = parser{} }

// object calls field for each name of the next object, to read its value. Null is an object without names.
func (p *parser) object(field func(name []byte) error) error {
	if isThere, err := p.begin('{'); !isThere {
		return err
	}
	for p.dec.PeekKind() != '}' {
		name, err := p.value()
		if err != nil {
			return err
		}
		if err = field(name[1 : len(name)-1]); err == errUnknownName { // a name may have capitals and escapes
			plain, _ := jsontext.AppendUnquote(nil, name) // a faulty name is unknown, too
			if err = field(bytes.ToLower(plain)); err == errUnknownName {
				err = fmt.Errorf("unknown field %q", plain)
			}
		}
		if err != nil {
			return err
		}
	}
	_, err := p.dec.ReadToken()
	return err
}

var errUnknownName = errors.New("unknown name")

// begin reads the opening bracket of an object or a list, or null.
func (p *parser) begin(bracket jsontext.Kind) (isThere bool, _ error) {
	t, err := p.dec.ReadToken()
	if err == nil && t.Kind() != bracket && t.Kind() != 'n' {
		err = errShape
	}
	return t.Kind() == bracket, err
}

// value returns the next name or value as a part of the line.
func (p *parser) value() (rawJSON, error) {
	v, err := p.dec.ReadValue()
	end := int(p.dec.InputOffset())
	return p.text[end-len(v) : end], err
}

func (p *parser) field(name []byte) (err error) {
	switch l := &p.line; string(name) {
	case "partition":
		l.Partition, err = number(p, &p.partition)
	case "offset":
		l.Offset, err = number(p, &p.offset)
	case "timestamp":
		l.Timestamp, err = number(p, &p.timestamp)
	case "key":
		l.Key, err = p.value()
	case "value":
		l.Value, err = p.value()
	case "headers":
		err = p.headers()
	case "version":
		err = p.rare(&l.Version)
	case "incomplete":
		err = p.rare(&l.Incomplete)
	case "time":
		err = p.rare(&l.Time)
	case "form":
		err = p.rare(&l.Form)
	default:
		err = errUnknownName
	}
	return err
}

// number reads a whole number, and returns into. It returns nil for null.
func number[T int32 | int64](p *parser, into *T) (*T, error) {
	raw, err := p.value()
	if err != nil || string(raw) == "null" {
		return nil, err
	}
	n, err := strconv.ParseInt(string(raw), 10, 64)
	if *into = T(n); err != nil || int64(*into) != n {
		return nil, errShape
	}
	return into, nil
}

// rare reads a field that most lines of an export lack.
func (p *parser) rare(into any) error {
	raw, err := p.value()
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, into)
}

func (p *parser) headers() error {
	p.line.Headers = nil
	if isThere, err := p.begin('['); !isThere {
		return err
	}
	for p.dec.PeekKind() != ']' {
		if len(p.line.Headers) == maxHeaders {
			return errTooManyHeaders
		}
		var h header
		err := p.object(func(name []byte) (err error) {
			switch string(name) {
			case "key":
				h.Key, err = p.value()
			case "value":
				h.Value, err = p.value()
			default:
				err = errUnknownName
			}
			return err
		})
		if err != nil {
			return err
		}
		p.line.Headers = append(p.line.Headers, h)
	}
	_, err := p.dec.ReadToken()
	return err
}

func checkVersion(v int) error {
	if v > version {
		return fmt.Errorf("it has version %d of the format, and this release reads version %d; use a later release",
			v, version)
	}
	return nil
}

// explain returns the cause for a line at which the parser has stopped with err.
func explain(text []byte, err error) error {
	var l struct {
		Version int
		Headers []struct{} // they take no memory, however many they are
	}
	_ = json.Unmarshal(text, &l) // it goes on after unknown fields and types
	if len(l.Headers) > maxHeaders {
		return errTooManyHeaders
	}
	if err := cmp.Or(checkVersion(l.Version), checkForeign(text)); err != nil {
		return err
	}
	if e, ok := errors.AsType[*textfile.Error](textfile.JSON("", string(text), new(line))); ok {
		return fmt.Errorf("%w; each line must be one whole record", e.Err)
	}
	return fmt.Errorf("%s; a record has partition, offset, timestamp, key, value and headers",
		strings.TrimPrefix(err.Error(), "json: "))
}
