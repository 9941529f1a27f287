package schemas

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"
)

// digest identifies the text of a schema with those of its references.
type digest [sha256.Size]byte

// Cache has compiled schemas. It finds them by their text and not by their id, so people with different permissions can
// share it: only one who has read a schema from the registry gets its compiled form. It is safe for concurrent use.
type Cache struct {
	compiling chan struct{} // one compiler runs at a time, which limits their memory

	mu      sync.Mutex
	schemas map[digest]*schema
	bytes   int
}

// NewCache returns an empty Cache.
func NewCache() *Cache {
	return &Cache{compiling: make(chan struct{}, 1), schemas: map[digest]*schema{}}
}

// get returns nil for a schema that the cache does not have.
func (c *Cache) get(sum digest) *schema {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.schemas[sum]
}

// takeTurn waits until no compiler runs.
func (c *Cache) takeTurn(ctx context.Context) error {
	select {
	case c.compiling <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Cache) endTurn() { <-c.compiling }

// compile returns the last source as a schema. The others are its references.
func (c *Cache) compile(ctx context.Context, t sr.SchemaType, sources []source) (s *schema, sum digest, err error) {
	hash, size := sha256.New(), 0
	fmt.Fprint(hash, t)
	for _, s := range sources {
		fmt.Fprintf(hash, " %q %d %s", s.name, len(s.text), s.text)
		size += len(s.text)
	}
	sum, size = digest(hash.Sum(nil)), max(size, minSchemaBytes)
	if err := c.takeTurn(ctx); err != nil {
		return nil, sum, err
	}
	defer c.endTurn()
	if s = c.get(sum); s != nil {
		return s, sum, nil
	}
	switch t {
	case sr.TypeJSON:
		s = &schema{format: jsonFormat, growth: 1, toJSON: func(data []byte, _ int) ([]byte, error) { return data, nil }}
	case sr.TypeProtobuf:
		s, err = compileProtobuf(ctx, sources)
	default:
		s, err = compileAvro(sources)
	}
	if err != nil {
		return nil, sum, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes += size; c.bytes > maxSchemaBytes {
		clear(c.schemas)
		c.bytes = size
	}
	c.schemas[sum] = s
	return s, sum, nil
}

const jsonFormat = "JSON"
