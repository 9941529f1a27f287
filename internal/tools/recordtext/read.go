package recordtext

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/lazy"
	"klamm/internal/tools/schemas"
)

// printed is the JSON of a record.
type printed struct {
	Topic      string         `json:"topic"`
	Partition  *int32         `json:"partition"`
	Offset     int64          `json:"offset"`
	Time       string         `json:"time"`
	Key        jsontext.Value `json:"key"`
	Value      jsontext.Value `json:"value"`
	Headers    jsontext.Value `json:"headers"`
	Tombstone  bool           `json:"tombstone"`
	RawKey     *string        `json:"rawKey"`
	RawValue   *string        `json:"rawValue"`
	AllHeaders []struct {
		Key   jsontext.Value `json:"key"`
		Value jsontext.Value `json:"value"`
	} `json:"allHeaders"`
	KeySchema   *schemas.Schema `json:"keySchema"`
	ValueSchema *schemas.Schema `json:"valueSchema"`
}

var beginsLikeRecord = lazy.Regexp(`^\{"topic":"[^"]*","partition":\d+,"offset":\d+,"time":"[^"]*","key":`)

// IsJSON reports whether a line begins like one of AppendJSON.
func IsJSON(line []byte) bool { return beginsLikeRecord().Match(line) }

// ParseJSON is the inverse of AppendJSON. It also takes a record that jq has changed, and one with only some of the
// members. A missing partition is -1, and a missing time is zero.
func ParseJSON(line []byte) (r Record, err error) {
	var p printed
	if err := json.Unmarshal(line, &p, json.RejectUnknownMembers(true), anyNames); err != nil {
		return r, explained(err)
	}
	if p.Value == nil && p.RawValue == nil && !p.Tombstone {
		return r, errors.New(`it has no field "value"`)
	}
	r = Record{&kgo.Record{Partition: -1}, p.KeySchema, p.ValueSchema}
	if p.Partition != nil {
		r.Partition = *p.Partition
	}
	if p.Time != "" {
		if r.Timestamp, err = time.Parse(time.RFC3339Nano, p.Time); err != nil {
			r.Timestamp = time.Time{} // such as one beyond the year 9999, which only matters to a caller that needs it
		}
	}
	if r.Key, err = payloadOf("key", p.Key, p.RawKey, p.KeySchema != nil); err != nil {
		return r, err
	}
	if r.Value, err = payloadOf("value", p.Value, p.RawValue, p.ValueSchema != nil && !p.Tombstone); err != nil {
		return r, err
	}
	if p.Tombstone && r.Value != nil {
		return r, errors.New("it is a tombstone, but has a value")
	}
	r.Headers, err = p.headers()
	return r, err
}

// explained returns an error of the library without its Go types.
func explained(err error) error {
	wrong, ok := errors.AsType[*json.SemanticError](err)
	switch {
	case !ok:
		return fmt.Errorf("%w: %w", schemas.ErrNotJSON, err)
	case errors.Is(err, json.ErrUnknownName):
		return fmt.Errorf("a record has no field %q", wrong.JSONPointer.LastToken())
	case wrong.JSONPointer == "":
		return errors.New("it is not an object")
	}
	return fmt.Errorf("its field %s has the wrong type", wrong.JSONPointer[1:])
}

// payloadOf returns the bytes of a key or a value. raw is its exact text, which only counts while both agree: somebody
// may have changed one of them.
func payloadOf(name string, v jsontext.Value, raw *string, hasSchema bool) ([]byte, error) {
	switch {
	case raw != nil && (v == nil || isSameJSON(v, jsontext.Value(*raw))):
		return []byte(*raw), nil
	case raw != nil && !hasSchema:
		return nil, fmt.Errorf("its %s differs from its raw text; remove one of them", name)
	case v == nil:
		return nil, nil
	case hasSchema, v.Kind() != 'n' && v.Kind() != '"' && !isBase64Object(v):
		return v, nil
	}
	b, err := textOf(v)
	if err != nil {
		return nil, fmt.Errorf("its %s is not valid base64", name)
	}
	return b, nil
}

func isSameJSON(a, b jsontext.Value) bool {
	x, errA := jsontext.AppendFormat(nil, a, anyNames, jsontext.ReorderRawObjects(true))
	y, errB := jsontext.AppendFormat(nil, b, anyNames, jsontext.ReorderRawObjects(true))
	return errA == nil && errB == nil && bytes.Equal(x, y)
}

// textOf is the inverse of appendText.
func textOf(v jsontext.Value) ([]byte, error) {
	switch v.Kind() {
	case 'n', 0:
		return nil, nil
	case '"':
		return jsontext.AppendUnquote([]byte{}, v)
	}
	binary := struct {
		Base64 []byte `json:"base64"`
	}{[]byte{}}
	err := json.Unmarshal(v, &binary, json.RejectUnknownMembers(true))
	return binary.Base64, err
}

func (p *printed) headers() (all []kgo.RecordHeader, _ error) {
	add := func(name, value jsontext.Value) error {
		key, keyErr := textOf(name)
		text, err := textOf(value)
		if all = append(all, kgo.RecordHeader{Key: string(key), Value: text}); keyErr != nil || err != nil {
			return fmt.Errorf("its header %s is neither a string nor valid base64", name)
		}
		return nil
	}
	for _, h := range p.AllHeaders {
		if err := add(h.Key, h.Value); err != nil {
			return nil, err
		}
	}
	if p.AllHeaders != nil || p.Headers == nil || p.Headers.Kind() == 'n' {
		return all, nil
	}
	if p.Headers.Kind() != '{' {
		return nil, errors.New("its headers are not an object")
	}
	in := jsontext.NewDecoder(bytes.NewBuffer(p.Headers), anyNames)
	for _, _ = in.ReadToken(); in.PeekKind() == '"'; { // it is valid
		name, _ := in.ReadValue()
		name = name.Clone()
		value, _ := in.ReadValue()
		if err := add(name, value); err != nil {
			return nil, err
		}
	}
	return all, nil
}
