// Package cowmap has a hash map whose copies share their memory. State that readers load through an atomic pointer uses
// it, because a change then copies a few hundred bytes instead of the whole map.
package cowmap

import (
	"hash/maphash"
	"iter"
	"slices"
)

// A map is a tree in which each level selects a child by the next bits of the key's hash.
const (
	levelBits = 4
	fanOut    = 1 << levelBits
	hashBits  = 64
	// leafMax is the number of entries at which a leaf is split.
	leafMax = 8
)

var seed = maphash.MakeSeed()

// Map is a hash map. The zero value is empty and ready for use. Like a Go map, it may be read concurrently while nobody
// changes it.
type Map[K comparable, V any] struct {
	root  *node[K, V]
	len   int
	owner *byte // of the nodes that no other map shares; nil if there are none
}

// node is a leaf if children is nil.
type node[K comparable, V any] struct {
	owner    *byte
	children *[fanOut]*node[K, V]
	entries  []entry[K, V]
}

type entry[K comparable, V any] struct {
	hash  uint64
	key   K
	value V
}

// Next returns a copy in constant time. Changes of the copy do not affect m or its readers. m itself must not be
// changed any more.
func (m *Map[K, V]) Next() Map[K, V] { return Map[K, V]{root: m.root, len: m.len} }

// Len returns the number of keys.
func (m *Map[K, V]) Len() int { return m.len }

// Get returns the value of a key, or the zero value and false.
func (m *Map[K, V]) Get(key K) (value V, ok bool) {
	hash := maphash.Comparable(seed, key)
	n := m.root
	for rest := hash; n != nil && n.children != nil; rest >>= levelBits {
		n = n.children[rest%fanOut]
	}
	if i := n.index(hash, key); i >= 0 {
		return n.entries[i].value, true
	}
	return value, false
}

// index returns the position of a key in a leaf, or -1. The leaf may be nil.
func (n *node[K, V]) index(hash uint64, key K) int {
	if n != nil {
		for i := range n.entries {
			if e := &n.entries[i]; e.hash == hash && e.key == key {
				return i
			}
		}
	}
	return -1
}

// Set adds a key or replaces its value.
func (m *Map[K, V]) Set(key K, value V) {
	if m.insert(&m.root, 0, entry[K, V]{maphash.Comparable(seed, key), key, value}) {
		m.len++
	}
}

// insert puts an entry below a node, and reports whether its key is new. shift is the number of bits that lead there.
func (m *Map[K, V]) insert(at **node[K, V], shift int, e entry[K, V]) bool {
	n := m.own(at)
	if n.children == nil {
		if i := n.index(e.hash, e.key); i >= 0 {
			n.entries[i] = e
			return false
		}
		if len(n.entries) < leafMax || shift >= hashBits {
			n.entries = append(n.entries, e)
			return true
		}
		full := n.entries
		n.entries, n.children = nil, new([fanOut]*node[K, V])
		for _, old := range full {
			m.insert(at, shift, old)
		}
	}
	return m.insert(&n.children[e.hash>>shift%fanOut], shift+levelBits, e)
}

// Delete removes a key, if the map has it.
func (m *Map[K, V]) Delete(key K) {
	if _, ok := m.Get(key); ok {
		m.remove(&m.root, 0, maphash.Comparable(seed, key), key)
		m.len--
	}
}

func (m *Map[K, V]) remove(at **node[K, V], shift int, hash uint64, key K) {
	n := m.own(at)
	if n.children == nil {
		i := n.index(hash, key)
		n.entries = slices.Delete(n.entries, i, i+1)
	} else {
		m.remove(&n.children[hash>>shift%fanOut], shift+levelBits, hash, key)
	}
	if len(n.entries) == 0 && (n.children == nil || *n.children == [fanOut]*node[K, V]{}) {
		*at = nil
	}
}

// own makes a node changeable, by replacing it with a copy if other maps may share it.
func (m *Map[K, V]) own(at **node[K, V]) *node[K, V] {
	if m.owner == nil {
		m.owner = new(byte)
	}
	switch n := *at; {
	case n == nil:
		*at = &node[K, V]{owner: m.owner}
	case n.owner == m.owner:
	case n.children == nil:
		*at = &node[K, V]{owner: m.owner, entries: slices.Clone(n.entries)}
	default:
		children := *n.children
		*at = &node[K, V]{owner: m.owner, children: &children}
	}
	return *at
}

// All iterates over the keys and values, in no particular order. The map must not be changed meanwhile.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.root.walk(yield) }
}

func (n *node[K, V]) walk(yield func(K, V) bool) bool {
	if n == nil {
		return true
	}
	for i := range n.entries {
		if !yield(n.entries[i].key, n.entries[i].value) {
			return false
		}
	}
	if n.children != nil {
		for _, child := range n.children {
			if !child.walk(yield) {
				return false
			}
		}
	}
	return true
}

// Keys returns the keys, in no particular order.
func (m *Map[K, V]) Keys() []K {
	keys := make([]K, 0, m.len)
	for key := range m.All() {
		keys = append(keys, key)
	}
	return keys
}
