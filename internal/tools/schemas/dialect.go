package schemas

import (
	"bytes"
	"encoding/base64"
	"unicode/utf8"
)

// Dialect says whose JSON a document is. The dialects agree on most values, so few documents need to name theirs.
type Dialect string

// The dialects.
const (
	// AnyDialect takes each value that has only one reading, and that the consumers of other languages can read.
	AnyDialect Dialect = ""
	// Klamm is the JSON of Decode. It takes every value that a record can have.
	Klamm Dialect = "klamm"
	// AvroJSON is Avro's JSON encoding: a letter for each byte, numbers for times, and the branch around a union's value.
	AvroJSON Dialect = "avro"
	// ProtoJSON is Protobuf's JSON mapping: base64 for bytes, and the fields of an Any beside its type.
	ProtoJSON Dialect = "protobuf"
)

// IsKnown reports whether d is one of the dialects.
func (d Dialect) IsKnown() bool {
	return d == AnyDialect || d == Klamm || d == AvroJSON || d == ProtoJSON
}

// AsMember returns the member with which a document names its dialect.
func (d Dialect) AsMember() string { return `"` + dialectMember + `":"` + string(d) + `"` }

var (
	klammOrAvro     = []Dialect{Klamm, AvroJSON}
	klammOrProtobuf = []Dialect{Klamm, ProtoJSON}
)

// These members say what the values alone would not. No field of Avro or Protobuf can have such a name.
const (
	typeMember    = "@type"    // the record, the message or the branch of a union
	ValueMember   = "@value"   // beside another of these, a value that has no members of its own
	dialectMember = "@json"    // the Dialect of the document
	UnknownMember = "@unknown" // the fields of a Protobuf message that its schema lacks
	unsetMember   = "@unset"   // the fields of a Protobuf message that only show their default
)

// withoutDialect returns a document without the member that names its dialect, and that dialect or else usual.
func withoutDialect(v value, usual Dialect) (value, Dialect) {
	named := Dialect(v.stringMember(dialectMember))
	if named == AnyDialect || !named.IsKnown() {
		return v, usual
	}
	if inner := v.member(ValueMember); inner != nil && v.len() == 2 {
		return inner, named
	}
	return v.without(dialectMember), named
}

// asBase64 returns the bytes that Protobuf's JSON means by a text. Its parsers accept both alphabets, and no padding.
func asBase64(text []byte) ([]byte, error) {
	encoding := base64.RawStdEncoding
	if bytes.ContainsAny(text, "-_") {
		encoding = base64.RawURLEncoding
	}
	return encoding.AppendDecode(nil, bytes.TrimRight(text, "="))
}

// mayBeBase64 reports whether a printer of Protobuf's JSON could have written a text for some bytes.
func mayBeBase64(text []byte) bool {
	if len(text) == 0 || len(text)%4 != 0 {
		return false
	}
	b, err := base64.StdEncoding.Strict().AppendDecode(nil, text)
	return err == nil && base64.StdEncoding.EncodedLen(len(b)) == len(text) // the decoder skips line breaks
}

// asLatin1 returns the bytes that Avro's JSON means by a text, or false if it has a letter above 255.
func asLatin1(text []byte) ([]byte, bool) {
	b := make([]byte, 0, len(text))
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if r > 0xff {
			return nil, false
		}
		b, text = append(b, byte(r)), text[size:]
	}
	return b, true
}

// mayBeLatin1 reports whether Avro's JSON means other bytes by a text than its UTF-8.
func mayBeLatin1(text []byte) bool {
	if utf8.RuneCount(text) == len(text) {
		return false
	}
	_, ok := asLatin1(text)
	return ok
}
