package schemadiff

import (
	"encoding/json/jsontext"
	"errors"
	"io"
	"strings"
)

// role is what a JSON value means in its schema. A default or an example may look like a schema, but has no fields.
type role uint8

const (
	data         role = iota
	avroType          // or a union of them
	avroField         // or a list of them
	jsonSchema        // or a list of them
	namedSchemas      // an object with a schema for each name
	fieldNames        // a list of properties
)

// spot is where a JSON value stands.
type spot struct {
	place *place
	role  role
}

var errNoJSON = errors.New("is not valid JSON")

// addJSON adds a line for each value of an Avro schema or a JSON Schema.
func (l *layout) addJSON(text string, root spot) error {
	in := jsontext.NewDecoder(strings.NewReader(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if _, err := l.addValue(in, "", root); err != nil {
		return err
	}
	if _, err := in.ReadToken(); err != io.EOF {
		return errNoJSON
	}
	return nil
}

// addValue adds the next value after a label. If that is a string, it returns its content.
func (l *layout) addValue(in *jsontext.Decoder, label string, at spot) (string, error) {
	if len(l.lines) >= maxLines {
		return "", errTooLong
	}
	token, err := in.ReadToken()
	if err != nil {
		return "", errNoJSON
	}
	switch text := token.String(); token.Kind() {
	case '{':
		return "", l.addObject(in, label, at)
	case '[':
		l.begin(label+"[", at.place)
		return "", l.addElements(in, ']', func() error {
			_, err := l.addValue(in, "", at)
			return err
		})
	case '"':
		if at.role == fieldNames {
			at.place = l.newPlace(at.place, text)
		}
		l.add(label+quoted(text), at.place)
		return text, nil
	default:
		l.add(label+text, at.place)
		return "", nil
	}
}

func (l *layout) addObject(in *jsontext.Decoder, label string, at spot) error {
	isAvro := at.role == avroType || at.role == avroField
	if isAvro { // its name may come last
		at.place = l.newPlace(at.place, "")
		at.place.isType = at.role == avroType
	}
	l.begin(label+"{", at.place)
	return l.addElements(in, '}', func() error {
		token, err := in.ReadToken()
		if err != nil {
			return errNoJSON
		}
		key := token.String()
		text, err := l.addValue(in, quoted(key)+": ", l.spotOf(key, at))
		if isAvro && key == "name" {
			at.place.name = text
		}
		return err
	})
}

// addElements calls add for each element of an object or array, and closes that.
func (l *layout) addElements(in *jsontext.Decoder, end jsontext.Kind, add func() error) error {
	for in.PeekKind() != end {
		if err := add(); err != nil {
			return err
		}
		if in.PeekKind() != end {
			l.last().text += ","
		}
	}
	if _, err := in.ReadToken(); err != nil {
		return errNoJSON
	}
	l.end(string(rune(end)))
	return nil
}

// spotOf returns the spot of a member of an object. The elements of arrays and maps have the place of their field.
func (l *layout) spotOf(key string, object spot) spot {
	p := object.place
	switch object.role {
	case avroType, avroField:
		switch {
		case key == "type", object.role == avroType && (key == "items" || key == "values"):
			return spot{p, avroType}
		case object.role == avroType && key == "fields":
			return spot{p, avroField}
		}
	case namedSchemas:
		return spot{l.newPlace(p, key), jsonSchema}
	case jsonSchema:
		switch key {
		case "properties":
			return spot{p, namedSchemas}
		case "$defs", "definitions", "patternProperties", "dependentSchemas", "dependentRequired", "dependencies":
			return spot{l.newPlace(p, key), namedSchemas}
		case "required":
			return spot{p, fieldNames}
		case "items", "prefixItems", "additionalItems", "unevaluatedItems", "contains", "additionalProperties",
			"unevaluatedProperties", "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "contentSchema":
			return spot{p, jsonSchema}
		}
	}
	return spot{p, data}
}

// quoted returns the one spelling of a JSON string.
func quoted(text string) string {
	b, _ := jsontext.AppendQuote(nil, text) // the decoder has replaced invalid UTF-8
	return string(b)
}
