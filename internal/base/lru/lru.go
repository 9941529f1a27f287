// Package lru has a cache that is limited in bytes, and drops the entries that were used least recently.
package lru

import (
	"container/list"
	"sync"
)

// Cache maps keys to values. It is safe for concurrent use. A nil Cache keeps nothing.
type Cache[K comparable, V any] struct {
	limit int

	mu      sync.Mutex
	entries map[K]*list.Element
	byUse   list.List // of entry, the most recent first
	bytes   int
}

type entry[K comparable, V any] struct {
	key   K
	value V
	bytes int
}

// New returns a Cache that holds up to limit bytes.
func New[K comparable, V any](limit int) *Cache[K, V] {
	return &Cache[K, V]{limit: limit, entries: map[K]*list.Element{}}
}

// Get returns the value of a key, which counts as a use.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	if c == nil {
		return value, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.entries[key]
	if !ok {
		return value, false
	}
	c.byUse.MoveToFront(e)
	return e.Value.(entry[K, V]).value, true
}

// Add adds a value that takes some bytes of memory, unless the key has one or the value alone exceeds the limit.
func (c *Cache[K, V]) Add(key K, value V, bytes int) {
	if c == nil || bytes > c.limit {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[key] != nil {
		return
	}
	c.entries[key] = c.byUse.PushFront(entry[K, V]{key, value, bytes})
	for c.bytes += bytes; c.bytes > c.limit; {
		oldest := c.byUse.Remove(c.byUse.Back()).(entry[K, V])
		delete(c.entries, oldest.key)
		c.bytes -= oldest.bytes
	}
}

// Bytes returns the memory of the values that the Cache has.
func (c *Cache[K, V]) Bytes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
