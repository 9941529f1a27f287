// Package memstore is a metadata store in memory for tests and simulation. Several clients share a tree. Sessions
// can expire on demand, and hooks can make calls fail, wait or lose their answers.
//
// The engine is deterministic: its behavior depends only on the order of calls. It reads the time for Ctime, and for
// the ttl of sessions whose client is disconnected or closed. This may be the time of a synctest bubble.
//
// Locks: Engine.mu guards the tree, the sessions and the set of watchers. Each client has a lock for its hook, and each
// WatchSet has its own. No other lock is taken while one of these two is held.
package memstore

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/coord"
)

// Engine is a tree. Clients share it as brokers share a ZooKeeper ensemble.
type Engine struct {
	// Observe, if set, is called for each node that a transaction has written, in order. It is called after the
	// transaction, on the writer's goroutine. Set it before the first call.
	Observe func(n coord.Node, deleted bool)
	// ChangeID, if set, returns the id of the next transaction, which must not be lower than the last one. Set it before
	// the first call.
	ChangeID func() int64

	mu struct {
		sync.Mutex
		nodes       map[string]*node
		zxid        int64
		nextSession int64
		sessions    map[int64]*session
		watchers    []*coord.WatchSet
	}
}

type node struct {
	data     []byte
	stat     coord.Stat
	children map[string]struct{}
	counter  int64 // number of the next sequential child
}

// New returns an engine that contains only the root.
func New() *Engine {
	e := &Engine{}
	e.mu.nodes = map[string]*node{"/": {}}
	e.mu.sessions = map[int64]*session{}
	return e
}

// Client opens a connection.
func (e *Engine) Client() *Client {
	c := &Client{engine: e}
	c.mu.sessions = map[*session]struct{}{}
	return c
}

// Dump returns every node except the root, sorted by path.
func (e *Engine) Dump() []coord.Node {
	e.mu.Lock()
	defer e.mu.Unlock()
	var out []coord.Node
	for path, n := range e.mu.nodes {
		if path != "/" {
			out = append(out, n.export(path))
		}
	}
	slices.SortFunc(out, func(a, b coord.Node) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// ExpireSession ends a session as if its ttl had passed: it deletes the session's nodes and closes Done. It reports
// whether the session was open.
func (e *Engine) ExpireSession(id int64) bool {
	e.mu.Lock()
	s := e.mu.sessions[id]
	e.mu.Unlock()
	return s != nil && e.endSession(s)
}

func (n *node) export(path string) coord.Node {
	return coord.Node{Path: path, Data: bytes.Clone(n.data), Stat: n.stat}
}

// change is a write of a transaction, for the watchers.
type change struct {
	path       string
	membership bool
	node       *node // after the write; nil if it was deleted
}

// txn applies operations to the tree and can undo them. Engine.mu is held.
type txn struct {
	e       *Engine
	zxid    int64
	undo    []func()
	changes []change
	deleted map[string]bool // paths that this transaction deleted; nil if there are none
}

func (e *Engine) beginLocked() *txn {
	if e.ChangeID != nil {
		return &txn{e: e, zxid: e.ChangeID()}
	}
	return &txn{e: e, zxid: e.mu.zxid + 1}
}

// commitLocked completes the transaction. It returns a function that notifies the watchers. Call it after releasing the
// lock.
func (t *txn) commitLocked() func() {
	if len(t.changes) == 0 {
		return func() {}
	}
	t.e.mu.zxid = t.zxid
	watchers := slices.Clone(t.e.mu.watchers)
	observe := t.observationLocked()
	return func() {
		observe()
		for _, w := range watchers {
			for _, c := range t.changes {
				w.Changed(c.path, c.membership)
			}
		}
	}
}

// observationLocked returns a function that passes the changed nodes to Engine.Observe.
func (t *txn) observationLocked() func() {
	if t.e.Observe == nil {
		return func() {}
	}
	nodes := make([]coord.Node, len(t.changes))
	for i, c := range t.changes {
		if nodes[i].Path = c.path; c.node != nil {
			nodes[i] = c.node.export(c.path)
		}
	}
	return func() {
		for i, n := range nodes {
			t.e.Observe(n, t.changes[i].node == nil)
		}
	}
}

func (t *txn) rollbackLocked() {
	for _, undo := range slices.Backward(t.undo) {
		undo()
	}
}

func (t *txn) applyLocked(op coord.Op) coord.OpResult {
	r := coord.OpResult{Path: op.Path}
	if op.Path == "/" && op.Kind != coord.OpCheck || !coord.ValidPath(op.Path) {
		r.Err = coord.ErrInvalidPath
		return r
	}
	switch op.Kind {
	case coord.OpCreate:
		r.Path, r.Stat, r.Err = t.createLocked(op)
	case coord.OpSet:
		r.Stat, r.Err = t.setLocked(op)
	case coord.OpDelete:
		r.Err = t.deleteLocked(op)
	case coord.OpCheck:
		_, r.Err = t.findLocked(op)
	}
	return r
}

// findLocked returns the node of a Set, Delete or Check if it has the expected version.
func (t *txn) findLocked(op coord.Op) (*node, error) {
	n := t.e.mu.nodes[op.Path]
	switch {
	case n == nil:
		return nil, coord.ErrNoNode
	case op.Version != coord.AnyVersion && op.Version != n.stat.Version, op.Czxid != 0 && op.Czxid != n.stat.Czxid:
		return nil, coord.ErrBadVersion
	}
	return n, nil
}

func (t *txn) createLocked(op coord.Op) (string, coord.Stat, error) {
	var owner int64
	if op.Session != nil {
		owner = op.Session.ID()
		if t.e.mu.sessions[owner] == nil {
			return op.Path, coord.Stat{}, coord.ErrSessionExpired
		}
	}
	parentPath, path := coord.ParentPath(op.Path), op.Path
	parent := t.e.mu.nodes[parentPath]
	if parent == nil {
		return path, coord.Stat{}, coord.ErrNoNode
	}
	if parent.stat.EphemeralOwner != 0 {
		return path, coord.Stat{}, coord.ErrNoEphemeralChildren
	}
	if op.Sequential {
		path = coord.SequentialPath(op.Path, parent.counter)
	}
	if t.deleted[path] {
		return path, coord.Stat{}, coord.ErrRecreated
	}
	if t.e.mu.nodes[path] != nil {
		return path, coord.Stat{}, coord.ErrNodeExists
	}
	n := &node{data: bytes.Clone(op.Data), stat: coord.Stat{Czxid: t.zxid, Mzxid: t.zxid, Ctime: time.Now(), EphemeralOwner: owner}}
	t.linkLocked(parent, path, n)
	if op.Sequential {
		parent.counter++
		t.undo = append(t.undo, func() { parent.counter-- })
	}
	t.undo = append(t.undo, func() { t.e.unlinkLocked(path) })
	t.changes = append(t.changes, change{path, true, n})
	return path, n.stat, nil
}

func (t *txn) linkLocked(parent *node, path string, n *node) {
	if parent.children == nil {
		parent.children = map[string]struct{}{}
	}
	parent.children[coord.BaseName(path)] = struct{}{}
	t.e.mu.nodes[path] = n
}

func (e *Engine) unlinkLocked(path string) {
	delete(e.mu.nodes[coord.ParentPath(path)].children, coord.BaseName(path))
	delete(e.mu.nodes, path)
}

func (t *txn) setLocked(op coord.Op) (coord.Stat, error) {
	n, err := t.findLocked(op)
	if err != nil {
		return coord.Stat{}, err
	}
	data, stat := n.data, n.stat
	t.undo = append(t.undo, func() { n.data, n.stat = data, stat })
	n.data = bytes.Clone(op.Data)
	n.stat.Mzxid = t.zxid
	n.stat.Version++
	t.changes = append(t.changes, change{op.Path, false, n})
	return n.stat, nil
}

func (t *txn) deleteLocked(op coord.Op) error {
	n, err := t.findLocked(op)
	if err != nil {
		return err
	}
	if len(n.children) > 0 {
		return coord.ErrNotEmpty
	}
	parent := t.e.mu.nodes[coord.ParentPath(op.Path)]
	t.e.unlinkLocked(op.Path)
	t.undo = append(t.undo, func() { t.linkLocked(parent, op.Path, n) })
	if t.deleted == nil {
		t.deleted = map[string]bool{}
	}
	t.deleted[op.Path] = true
	t.changes = append(t.changes, change{op.Path, true, nil})
	return nil
}

// deleteTreeLocked deletes a node with everything below it, children first.
func (t *txn) deleteTreeLocked(path string) {
	n := t.e.mu.nodes[path]
	if n == nil {
		return
	}
	for _, name := range sortedNames(n) {
		t.deleteTreeLocked(path + "/" + name)
	}
	t.e.unlinkLocked(path)
	t.changes = append(t.changes, change{path, true, nil})
}

func sortedNames(n *node) []string {
	names := make([]string, 0, len(n.children))
	for name := range n.children {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
