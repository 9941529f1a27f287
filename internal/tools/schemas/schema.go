package schemas

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	parser "klamm/internal/schema"
)

// Format is the language of a schema.
type Format string

// The formats.
const (
	Avro     Format = "Avro"
	Protobuf Format = "Protobuf"
	JSON     Format = "JSON"
)

var formats = map[Format]struct {
	parser  parser.Type
	compile func(parser.Schema) (codec, error)
}{
	Avro:     {parser.Avro, compileAvro},
	Protobuf: {parser.Protobuf, compileProtobuf},
	JSON:     {parser.JSON, compileJSON},
}

// Schema describes the schema that a record names. It is immutable.
type Schema struct {
	// ID is 0 if the record has the GUID instead.
	ID     int    `json:"id,omitempty"`
	GUID   string `json:"guid,omitempty"`
	Format Format `json:"format"`
	// Fingerprint tells whether the id means the same schema in another registry.
	Fingerprint string `json:"fingerprint"`
	// IsNamedByType is set if the subject of the schema has the name of its type, so a topic can have several of them.
	IsNamedByType bool `json:"-"`

	key   parser.Key // of its codec in the Cache
	title string     // of a JSON Schema, which needs no codec there to be decoded
}

func schemaOf(ref reference, found sr.Schema) *Schema {
	s := &Schema{ID: ref.id, GUID: ref.guid, Format: Avro, Fingerprint: Fingerprint(found)}
	switch found.Type {
	case sr.TypeProtobuf:
		s.Format = Protobuf
	case sr.TypeJSON:
		s.Format, s.title = JSON, titleOf(found.Schema)
	}
	return s
}

// Fingerprint returns the Fingerprint that a Schema with a text has. It does not depend on white space.
func Fingerprint(s sr.Schema) string {
	sum := sha256.Sum256([]byte(strings.Join(strings.Fields(s.Schema), "")))
	return hex.EncodeToString(sum[:6])
}

// String names the schema in a sentence.
func (s *Schema) String() string {
	return fmt.Sprintf("%s schema %s", s.Format, reference{id: s.ID, guid: s.GUID})
}
