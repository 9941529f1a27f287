package schema

import (
	"crypto/sha256"
	"fmt"
	"io"

	"klamm/internal/base/lru"
)

// Cache keeps the schemas that were parsed most recently, and the errors. Protobuf schemas with the same references
// share their compiled form. It is safe for concurrent use.
type Cache struct{ entries *lru.Cache[digest, parsed] }

// parsed is a schema, the references of Protobuf, or an error.
type parsed struct {
	schema  Schema
	imports *protobufImports
	err     error
}

// NewCache returns a Cache that takes about limit bytes.
func NewCache(limit int) *Cache { return &Cache{lru.New[digest, parsed](limit)} }

// The memory of a parsed schema is estimated from its text. TestTheCacheKnowsItsMemory checks that.
const (
	bytesPerEntry = 32 << 10
	bytesPerByte  = 32
)

// Parse is the function Parse. If it has to do that work, it calls begin first, and the result of begin afterwards.
func (c *Cache) Parse(in Input, begin func() (end func(), _ error)) (Schema, error) {
	h := sha256.New()
	for _, r := range in.References {
		fmt.Fprintf(h, "%q %d ", r.Name, len(r.Text))
		_, _ = io.WriteString(h, r.Text) // a hash never fails
	}
	importsKey := digest(h.Sum(nil))
	fmt.Fprintf(h, "\n%q %d %t ", in.Type, in.Strictness, in.SkipsEntries)
	_, _ = io.WriteString(h, in.Text)
	key := digest(h.Sum(nil))
	// A schema keeps its imports alive, so their entry must be the last to go.
	defer c.entries.Get(importsKey)

	if known, ok := c.entries.Get(key); ok {
		return known.schema, known.err
	}
	end, err := begin()
	if err != nil {
		return nil, err
	}
	defer end()
	if known, ok := c.entries.Get(key); ok { // the instances of an application start together
		return known.schema, known.err
	}
	size := in.size()
	s, err := in.parse(func(references []Source) (*protobufImports, error) {
		known, ok := c.entries.Get(importsKey)
		if !ok {
			known.imports, known.err = compileImports(references)
			c.entries.Add(importsKey, known, bytesPerEntry+bytesPerByte*sizeOf(references))
		}
		if _, isCounted := c.entries.Get(importsKey); isCounted { // or they exceed the whole cache
			size = len(in.Text)
		}
		return known.imports, known.err
	})
	if err == nil && in.Strictness == Stored {
		s.Identity() // it is needed next, and is work, too
	}
	c.entries.Add(key, parsed{schema: s, err: err}, bytesPerEntry+bytesPerByte*size)
	return s, err
}
