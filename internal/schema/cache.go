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

// Key identifies an Input in a Cache.
type Key struct{ schema, imports digest }

// parsed is what was derived from a schema, the references of Protobuf, or an error.
type parsed struct {
	derived any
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
	derived, _, err := c.Derive(in, begin, func(s Schema) (any, error) {
		if in.Strictness == Stored {
			s.Identity() // it is needed next, and is work, too
		}
		return s, nil
	})
	s, _ := derived.(Schema)
	return s, err
}

// Derive is like Parse, but keeps and returns what derive makes of the schema. All users of a Cache must derive the
// same. derive is not called for an invalid schema.
func (c *Cache) Derive(in Input, begin func() (end func(), _ error), derive func(Schema) (any, error)) (any, Key, error) {
	key := in.key()
	if known, ok := c.get(key); ok {
		return known.derived, key, known.err
	}
	end, err := begin()
	if err != nil {
		return nil, key, err
	}
	defer end()
	if known, ok := c.get(key); ok { // the instances of an application start together
		return known.derived, key, known.err
	}
	size := in.size()
	s, err := in.parse(func(references []Source) (*protobufImports, error) {
		known, ok := c.entries.Get(key.imports)
		if !ok {
			known.imports, known.err = compileImports(references)
			c.entries.Add(key.imports, known, bytesPerEntry+bytesPerByte*sizeOf(references))
		}
		if _, isCounted := c.entries.Get(key.imports); isCounted { // or they exceed the whole cache
			size = len(in.Text)
		}
		return known.imports, known.err
	})
	result := parsed{derived: s, err: err} // a schema with Flaws is both
	if err == nil {
		result.derived, result.err = derive(s)
	}
	c.entries.Add(key.schema, result, bytesPerEntry+bytesPerByte*size)
	c.get(key)
	return result.derived, key, result.err
}

// Lookup returns a result of Derive, or nil if the Cache no longer has it.
func (c *Cache) Lookup(key Key) any {
	known, _ := c.get(key)
	return known.derived
}

func (c *Cache) get(key Key) (parsed, bool) {
	defer c.entries.Get(key.imports) // a schema keeps its imports alive, so their entry must be the last to go
	return c.entries.Get(key.schema)
}

func (in Input) key() Key {
	h := sha256.New()
	for _, r := range in.References {
		fmt.Fprintf(h, "%q %d ", r.Name, len(r.Text))
		_, _ = io.WriteString(h, r.Text) // a hash never fails
	}
	imports := digest(h.Sum(nil))
	fmt.Fprintf(h, "\n%q %d %t ", in.Type, in.Strictness, in.SkipsEntries)
	_, _ = io.WriteString(h, in.Text)
	return Key{digest(h.Sum(nil)), imports}
}
