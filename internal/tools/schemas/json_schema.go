package schemas

import (
	"encoding/json/jsontext"

	parser "klamm/internal/schema"
)

// jsonCodec converts the records of a JSON Schema, which are JSON already. It changes nothing but white space, so that
// each record is one line.
type jsonCodec struct {
	title  string
	schema parser.Schema // only for encode
}

func compileJSON(s parser.Schema) (codec, error) { return jsonCodec{titleOf(s.Text()), s}, nil }

func titleOf(text string) string {
	v, err := new(documentReader).parse([]byte(text))
	if err != nil {
		return ""
	}
	return v.stringMember("title")
}

var asWritten = []jsontext.Options{jsontext.PreserveRawStrings(true), allowRepeatedNames, jsontext.AllowInvalidUTF8(true)}

func (c jsonCodec) typeName() string { return c.title }

func (c jsonCodec) decode(w *jsonWriter, data []byte, _ bool) (string, error) {
	if !w.room(len(data)) {
		return "", w.err
	}
	var err error
	w.out, err = jsontext.AppendFormat(w.out, data, asWritten...)
	return c.title, err
}

func (c jsonCodec) encode(out, text []byte, _ encoding) ([]byte, []int, error) {
	out, err := jsontext.AppendFormat(out, text, jsontext.PreserveRawStrings(true), allowRepeatedNames)
	if err != nil {
		return nil, nil, whyInvalid(text)
	}
	return out, nil, parser.Validate(c.schema, text)
}
