package memstore

import "maps"

// Clone returns an engine with a copy of the tree, like a snapshot of a store's disk. No session may have a node.
func (e *Engine) Clone() *Engine {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := New()
	c.mu.zxid, c.mu.nextSession = e.mu.zxid, e.mu.nextSession
	for path, n := range e.mu.nodes {
		c.mu.nodes[path] = &node{n.data, n.stat, maps.Clone(n.children), n.counter}
	}
	return c
}
