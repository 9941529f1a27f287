package recordfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"klamm/internal/base/textfile"
	"klamm/internal/protocol/record"
)

// line has the fields of an export and of a download.
type line struct {
	Version    int      `json:"version"`
	Incomplete mark     `json:"incomplete"`
	Partition  *int32   `json:"partition"`
	Offset     *int64   `json:"offset"`
	Timestamp  *int64   `json:"timestamp"`
	Time       *string  `json:"time"`
	Key        rawJSON  `json:"key"`
	Value      rawJSON  `json:"value"`
	Headers    []header `json:"headers"`
	Form       Form     `json:"form"`
}

// rawJSON is json.RawMessage without its copy. It stays valid because no decoder here reads a second value.
type rawJSON []byte

// UnmarshalJSON implements json.Unmarshaler.
func (r *rawJSON) UnmarshalJSON(text []byte) error {
	*r = text
	return nil
}

type header struct{ Key, Value rawJSON }

func (l *line) isDownload() bool { return l.Time != nil && l.Offset != nil }

// parseLine refuses unknown fields, because a misspelt name would lose a part of the record.
func parseLine(text []byte) (*line, error) {
	if !utf8.Valid(text) {
		return nil, cmp.Or(checkForeign(text), errors.New("it is not UTF-8; save the file as UTF-8"))
	}
	if hasTooManyHeaders(text) {
		return nil, fmt.Errorf("it has more than %d headers", maxHeaders)
	}
	l, dec := new(line), json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	err := dec.Decode(l)
	FreeCopies(len(text))
	switch {
	case l.Version > version: // the decoder goes on after unknown fields and types
		return nil, fmt.Errorf("it has version %d of the format, and this release reads version %d; use a later release",
			l.Version, version)
	case err != nil || dec.InputOffset() < int64(len(text)):
		return nil, explain(text, err)
	}
	return l, nil
}

func hasTooManyHeaders(text []byte) bool {
	if bytes.Count(text, []byte(",")) < maxHeaders {
		return false
	}
	var l struct{ Headers []struct{} }
	_ = json.Unmarshal(text, &l) // parseLine reports the faults
	return len(l.Headers) > maxHeaders
}

// explain returns the cause for a line that the decoder has refused with err, or has not read to its end.
func explain(text []byte, err error) error {
	if err := checkForeign(text); err != nil {
		return err
	}
	if e, ok := errors.AsType[*textfile.Error](textfile.JSON("", string(text), new(line))); ok {
		return fmt.Errorf("%w; each line must be one whole record", e.Err)
	}
	return fmt.Errorf("%s; a record has partition, offset, timestamp, key, value and headers",
		strings.TrimPrefix(err.Error(), "json: "))
}

func (l *line) record() (*Record, error) {
	if l.Partition == nil || *l.Partition < 0 {
		return nil, errors.New(`it needs "partition", with a number from 0`)
	}
	if l.Value == nil { // null deletes a key from a compacted topic, so it must be meant
		return nil, errors.New(`it has no "value"; write null for a tombstone`)
	}
	timestamp, timeErr := l.timestamp()
	key, keyErr := decodeBytes("the key", l.Key)
	value, valueErr := decodeBytes("the value", l.Value)
	if err := cmp.Or(timeErr, keyErr, valueErr); err != nil {
		return nil, err
	}
	r := &Record{Partition: *l.Partition, Timestamp: timestamp, Key: key, Value: value}
	if l.Offset != nil {
		r.Offset = *l.Offset
	}
	r.Headers = slices.Grow(r.Headers, len(l.Headers))
	for _, h := range l.Headers {
		key, keyErr := decodeBytes("the key of a header", h.Key)
		value, valueErr := decodeBytes("the value of a header", h.Value)
		if err := cmp.Or(keyErr, valueErr); err != nil {
			return nil, err
		}
		if key == nil {
			return nil, errors.New(`a header has no "key"`)
		}
		r.Headers = append(r.Headers, record.Header{Key: string(key), Value: value})
	}
	return r, nil
}

func (l *line) timestamp() (int64, error) {
	switch {
	case l.Timestamp != nil && l.Time != nil:
		return 0, errors.New(`it has both "timestamp" and "time"; remove one`)
	case l.Timestamp != nil:
		return *l.Timestamp, nil
	case l.Time == nil:
		return time.Now().UnixMilli(), nil
	}
	t, err := time.Parse(time.RFC3339, *l.Time)
	if err != nil || t.Nanosecond()%1e6 != 0 {
		return 0, errors.New(`"time" is not a time in whole milliseconds, such as 2026-12-17T14:30:00.123Z`)
	}
	return t.UnixMilli(), nil
}

// textBytes takes a JSON string without a copy in between.
type textBytes []byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *textBytes) UnmarshalText(text []byte) error {
	*t = append([]byte{}, text...)
	return nil
}

// decodeBytes returns nil for null and for an absent field. what names the field in errors.
func decodeBytes(what string, raw rawJSON) ([]byte, error) {
	if raw == nil || string(raw) == "null" {
		return nil, nil
	}
	var text textBytes
	if raw[0] == '"' && json.Unmarshal(raw, &text) == nil {
		if bytes.ContainsRune(text, utf8.RuneError) && hasLoneSurrogate(raw) {
			return nil, fmt.Errorf(`%s has half of a surrogate pair; write bytes as {"base64":"..."}`, what)
		}
		return text, nil
	}
	var object map[string]*textBytes
	if json.Unmarshal(raw, &object) != nil || len(object) != 1 || object["base64"] == nil {
		return nil, fmt.Errorf(`%s must be text in quotes, null or {"base64":"..."}`, what)
	}
	b, err := base64.StdEncoding.AppendDecode([]byte{}, *object["base64"])
	if err != nil {
		return nil, fmt.Errorf("%s has %w", what, err)
	}
	return b, nil
}

// hasLoneSurrogate reports whether a valid JSON string has an escape that encoding/json silently replaces.
func hasLoneSurrogate(s []byte) bool {
	const size = len(`\u0000`)
	escapeAt := func(i int) rune {
		if !bytes.HasPrefix(s[i:], []byte(`\u`)) {
			return 0
		}
		n, _ := strconv.ParseUint(string(s[i+2:i+size]), 16, 16) // the string is valid
		return rune(n)
	}
	for i := 0; i < len(s); i++ {
		switch r := escapeAt(i); {
		case utf16.IsSurrogate(r):
			if utf16.DecodeRune(r, escapeAt(i+size)) == utf8.RuneError {
				return true
			}
			i += 2*size - 1
		case s[i] == '\\':
			i++
		}
	}
	return false
}
