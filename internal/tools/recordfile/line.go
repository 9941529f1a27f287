package recordfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/protocol/record"
)

// line has the fields of an export and of a download. A parser fills it; the tags are for the messages of explain.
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
	t, err := parseTime(*l.Time)
	if err != nil || t.Nanosecond()%1e6 != 0 {
		return 0, errors.New(`"time" is not a time in whole milliseconds, such as 2026-12-17T14:30:00.123Z`)
	}
	return t.UnixMilli(), nil
}

// parseTime reads RFC 3339, and also the years beyond 9999 that a download has if a producer has sent microseconds.
func parseTime(text string) (time.Time, error) {
	digits, rest, _ := strings.Cut(text, "-")
	year, err := strconv.ParseUint(digits, 10, 28) // all their milliseconds fit into a timestamp
	if err != nil || year <= 9999 {
		return time.Parse(time.RFC3339, text)
	}
	like := 2000 + int(year%400) // the calendar repeats after 400 years
	t, err := time.Parse(time.RFC3339, fmt.Sprint(like, "-", rest))
	return t.UTC().AddDate(int(year)-like, 0, 0), err
}

// textBytes takes a JSON string without a copy in between.
type textBytes []byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *textBytes) UnmarshalText(text []byte) error {
	*t = append([]byte{}, text...)
	return nil
}

// base64Start and base64End surround bytes that are no text, as an export writes them.
const base64Start, base64End = `{"base64":"`, `"}`

// decodeBytes returns nil for null and for an absent field. raw is valid JSON. what names the field in errors.
func decodeBytes(what string, raw rawJSON) ([]byte, error) {
	switch {
	case raw == nil || string(raw) == "null":
		return nil, nil
	case raw[0] == '"' && bytes.IndexByte(raw, '\\') < 0:
		return bytes.Clone(raw[1 : len(raw)-1]), nil
	case raw[0] == '"':
		text, err := jsontext.AppendUnquote([]byte{}, raw)
		if err != nil {
			return nil, fmt.Errorf(`%s has half of a surrogate pair; write bytes as {"base64":"..."}`, what)
		}
		return text, nil
	}
	encoded, hasStart := bytes.CutPrefix(raw, []byte(base64Start))
	encoded, hasEnd := bytes.CutSuffix(encoded, []byte(base64End))
	if !hasStart || !hasEnd || bytes.IndexByte(encoded, '"') >= 0 || bytes.IndexByte(encoded, '\\') >= 0 {
		var object map[string]*textBytes
		if json.Unmarshal(raw, &object) != nil || len(object) != 1 || object["base64"] == nil {
			return nil, fmt.Errorf(`%s must be text in quotes, null or {"base64":"..."}`, what)
		}
		encoded = *object["base64"]
	}
	b, err := base64.StdEncoding.AppendDecode([]byte{}, encoded)
	if err != nil {
		return nil, fmt.Errorf("%s has %w", what, err)
	}
	return b, nil
}
