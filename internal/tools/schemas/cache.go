package schemas

import (
	"context"
	"fmt"

	parser "klamm/internal/schema"
)

// codec converts the records of one schema in both directions. It is safe for concurrent use.
type codec interface {
	// typeName returns the full name of the schema's record or first message, its title, or "".
	typeName() string
	// decode writes the JSON of data, and returns the name of its type. withType adds that to the JSON in any case.
	decode(w *jsonWriter, data []byte, withType bool) (typeName string, _ error)
	// encode converts a document. It may use the memory of out. It also returns the position of a Protobuf message.
	encode(out, document []byte, o encoding) (data []byte, position []int, _ error)
}

// encoding has the options for encoding one document.
type encoding struct {
	dialect Dialect
	message string // of a Protobuf schema; "" for the one that the document names, or else the first
	isKey   bool   // equal documents must get equal bytes, so maps are sorted
	size    int    // of the document's text
	reader  *documentReader
}

// parse parses a document, and takes over the dialect that it names.
func (o *encoding) parse(document []byte) (v value, err error) {
	if v, err = o.reader.parse(document); err == nil {
		v, o.dialect = withoutDialect(v, o.dialect)
	}
	return v, err
}

// Cache has compiled schemas. It finds them by their text and not by their id, so people with different permissions can
// share it: only one who has read a schema from the registry gets its compiled form. It is safe for concurrent use.
type Cache struct {
	compiling chan struct{} // one compiler runs at a time, which limits their memory
	codecs    *parser.Cache
}

// NewCache returns a Cache for a command. It holds about 16 MiB of texts, in which a shared import counts once.
func NewCache() *Cache { return newCache(512 << 20) }

// NewBrokerCache returns a Cache that is just large enough for the largest schema.
func NewBrokerCache() *Cache { return newCache(40 << 20) }

func newCache(bytes int) *Cache { return &Cache{make(chan struct{}, 1), parser.NewCache(bytes)} }

// get returns nil for a schema that the cache does not have.
func (c *Cache) get(key parser.Key) codec {
	found, _ := c.codecs.Lookup(key).(codec)
	return found
}

// compile returns the codec of the last source. The others are its references.
func (c *Cache) compile(ctx context.Context, format Format, sources []parser.Source) (codec, parser.Key, error) {
	last := len(sources) - 1
	in := parser.Input{Type: formats[format].parser, Text: sources[last].Text, References: sources[:last],
		Strictness: parser.Stored}
	takeTurn := func() (func(), error) { return c.takeTurn(ctx) }
	derived, key, err := c.codecs.Derive(in, takeTurn, func(s parser.Schema) (_ any, err error) {
		defer recoverAs(&err)
		return formats[format].compile(s)
	})
	compiled, _ := derived.(codec)
	return compiled, key, err
}

// takeTurn limits the schemas that are parsed at the same time. The caller must end its turn.
func (c *Cache) takeTurn(ctx context.Context) (end func(), _ error) {
	select {
	case c.compiling <- struct{}{}:
		return func() { <-c.compiling }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// recoverAs turns a panic into an error, because a mistake in a library must not end a broker.
func recoverAs(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%v", p)
	}
}
