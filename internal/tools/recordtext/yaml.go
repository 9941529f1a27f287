package recordtext

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// The libraries for YAML read numbers as floats, and so lose the digits of decimals. They also write only a few
// megabytes a second. So this file converts between JSON and YAML by their texts.

// YAMLStart is the line before each record in YAML.
const YAMLStart = "---"

// YAMLWriter converts records to YAML. Its zero value is ready.
type YAMLWriter struct {
	json, text []byte
	in         jsontext.Decoder
	out        []byte
}

// Append appends a record as a document with the members of AppendJSON.
func (w *YAMLWriter) Append(b []byte, r Record) []byte {
	w.json, w.out = appendRecord(w.json[:0], r, false), append(b, YAMLStart...)
	w.in.Reset(bytes.NewBuffer(w.json), anyNames)
	if w.value(0, false) != nil { // a value is JSON that is nested too deeply, and JSON itself is a document of YAML
		w.out = append(append(w.out[:len(b)+len(YAMLStart)], '\n'), w.json...)
	}
	return append(w.out, '\n')
}

const (
	deepestYAML = 200  // each level indents all lines in it
	longestKey  = 1000 // parsers refuse longer ones, unless a question mark precedes them
)

var errNoYAML = errors.New("it cannot be written as YAML")

// value writes the next value after a colon or a dash. The first line of a collection in a list follows its dash.
func (w *YAMLWriter) value(depth int, inList bool) error {
	kind := w.in.PeekKind()
	if kind != '{' && kind != '[' {
		v, err := w.in.ReadValue()
		w.out = append(w.out, ' ')
		w.scalar(v)
		return err
	}
	if _, err := w.in.ReadToken(); err != nil || depth > deepestYAML {
		return errNoYAML
	}
	for n := 0; ; n++ {
		if next := w.in.PeekKind(); next == '}' || next == ']' {
			if n == 0 {
				w.out = append(w.out, ' ', byte(kind), byte(next))
			}
			_, err := w.in.ReadToken()
			return err
		}
		if n == 0 && inList {
			w.out = append(w.out, ' ')
		} else {
			w.out = append(w.out, '\n')
			for range depth {
				w.out = append(w.out, ' ', ' ')
			}
		}
		if err := w.entry(kind); err != nil {
			return err
		}
		if err := w.value(depth+1, kind == '['); err != nil {
			return err
		}
	}
}

// entry begins an element of an array, or a member of an object.
func (w *YAMLWriter) entry(of jsontext.Kind) error {
	if of == '[' {
		w.out = append(w.out, '-')
		return nil
	}
	name, err := w.in.ReadValue()
	start := len(w.out)
	if w.scalar(name); err != nil || len(w.out)-start > longestKey {
		return errNoYAML
	}
	w.out = append(w.out, ':')
	return nil
}

func (w *YAMLWriter) scalar(v jsontext.Value) {
	if v.Kind() != '"' {
		w.out = append(w.out, v...)
		return
	}
	if w.text, _ = jsontext.AppendUnquote(w.text[:0], v); isPlain(w.text) {
		w.out = append(w.out, w.text...)
	} else {
		w.out = strconv.AppendQuote(w.out, string(w.text)) // YAML has all escapes of Go
	}
}

// isPlain reports whether a string needs no quotes in any version of YAML.
func isPlain(text []byte) bool {
	isLetter := func(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
	if len(text) == 0 || !isLetter(text[0]) || text[len(text)-1] == ' ' {
		return false
	}
	for _, c := range text {
		if !isLetter(c) && (c < '-' || c > '9') && c != ' ' && c != '_' && c != '@' {
			return false
		}
	}
	return !slices.ContainsFunc(keywords, func(word string) bool {
		return len(word) == len(text) && bytes.EqualFold(text, []byte(word))
	})
}

var keywords = []string{"y", "n", "yes", "no", "on", "off", "true", "false", "null"}

// ParseYAML is the inverse of YAMLWriter.Append.
func ParseYAML(document []byte) (Record, error) {
	if text := bytes.TrimSpace(bytes.TrimPrefix(document, []byte(YAMLStart))); jsontext.Value(text).IsValid(anyNames) {
		return ParseJSON(text)
	}
	var root yaml.Node
	if err := yaml.Unmarshal(document, &root); err != nil {
		return Record{}, fmt.Errorf("it is not YAML: %w", err)
	}
	text, err := appendNode(nil, &root)
	if err != nil {
		return Record{}, err
	}
	return ParseJSON(text)
}

// appendNode appends the JSON of a node. Numbers keep their digits.
func appendNode(b []byte, n *yaml.Node) (_ []byte, err error) {
	switch n.Kind {
	case yaml.DocumentNode:
		return appendNode(b, n.Content[0])
	case yaml.ScalarNode:
		return appendScalar(b, n)
	case yaml.MappingNode, yaml.SequenceNode:
	default:
		return nil, errors.New("it is empty, or has an alias")
	}
	brackets := "[]"
	if n.Kind == yaml.MappingNode {
		brackets = "{}"
	}
	b = append(b, brackets[0])
	for i, child := range n.Content {
		if i > 0 && b[len(b)-1] != ':' {
			b = append(b, ',')
		}
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			b, err = jsontext.AppendQuote(b, child.Value)
			b = append(b, ':')
		} else {
			b, err = appendNode(b, child)
		}
		if err != nil {
			return nil, err
		}
	}
	return append(b, brackets[1]), nil
}

func appendScalar(b []byte, n *yaml.Node) ([]byte, error) {
	switch tag := n.ShortTag(); {
	case n.Style == 0 && n.Value != "" && jsontext.Value(n.Value).IsValid():
		return append(b, n.Value...), nil
	case tag == "!!null":
		return append(b, "null"...), nil
	case tag == "!!str", tag == "!!timestamp":
		return jsontext.AppendQuote(b, n.Value)
	}
	return nil, fmt.Errorf("%s is written in a way that JSON does not have; put it in quotes if it is a text", n.Value)
}
