// Package coord is the port to metadata stores: a tree of versioned nodes with ZooKeeper's semantics (data
// version, creation id, ephemeral and sequential nodes, atomic transactions with checks, watches, session expiry). The
// engines are the packages etcdstore, zkstore and memstore below this one. All of them pass the tests in coordtest.
//
// Paths are absolute, separated by "/", without a trailing slash. A node can only be created if its parent exists. All
// methods of a Store are safe for concurrent use and end with their context. If callers need to distinguish errors, the
// methods return one of the errors below, possibly wrapped.
package coord

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Errors of node operations and of the connection to the engine.
var (
	ErrNoNode              = errors.New("node does not exist")
	ErrNodeExists          = errors.New("node already exists")
	ErrBadVersion          = errors.New("node version differs")
	ErrNotEmpty            = errors.New("node has children")
	ErrNoEphemeralChildren = errors.New("ephemeral node cannot have children")
	// ErrAborted is the result of an operation that did not run because another operation of the Multi failed.
	ErrAborted = errors.New("not run: another operation of the transaction failed")
	// ErrFenced reports that the guard of a Batch no longer holds. Nothing of that part of the batch was applied.
	ErrFenced = errors.New("guard version differs: fenced by a newer owner")
	// ErrSessionExpired reports that the session's ephemeral nodes are deleted or will be soon.
	ErrSessionExpired = errors.New("session expired")
	// ErrUnknownOutcome reports that the response to a write was lost. The write may or may not have been applied.
	ErrUnknownOutcome = errors.New("outcome unknown: the write may have been applied")
	// ErrUnavailable reports that the engine cannot be reached or has no quorum. Nothing was applied.
	ErrUnavailable = errors.New("metadata store unavailable")
	// ErrFull is an ErrUnavailable: the engine rejects writes until it gets more space.
	ErrFull   = fmt.Errorf("%w: it is full", ErrUnavailable)
	ErrClosed = errors.New("store closed")
	// ErrNoPermission reports that this user of the engine may not read or write a node.
	ErrNoPermission = errors.New("no permission")
	// ErrInvalidPath reports a path that is not absolute or has an empty element, or an attempt to write the root.
	ErrInvalidPath = errors.New("invalid path")
	// ErrRecreated reports a Multi that deletes a path and then creates it.
	ErrRecreated = errors.New("a transaction cannot create a node that it deleted")
)

// AnyVersion makes Set, Delete and Check accept every data version.
const AnyVersion int32 = -1

// Results of Store.MultiOpsMax.
const (
	LeastMultiOps = 32  // an etcd with default options
	UsualMultiOps = 512 // engines that limit only the bytes of a request, or whose limits klamm sets
)

// Stat describes a node. Czxid and Mzxid are the ids of the changes that created the node and last wrote it. The ids of
// an engine's changes grow. Version counts the data writes since the creation, from 0.
type Stat struct {
	Czxid int64
	Mzxid int64
	// Ctime is the time of creation by the creator's clock. etcd only keeps it for sequential and timed nodes whose
	// data was never set. Otherwise it is zero.
	Ctime          time.Time
	Version        int32
	EphemeralOwner int64 // session id; 0 for persistent nodes
}

// Node is a path with its content.
type Node struct {
	Path string
	Data []byte
	Stat Stat
}

// OpKind is the kind of an Op.
type OpKind uint8

// The operations of a Multi or Batch.
const (
	OpCreate OpKind = iota + 1
	OpSet
	OpDelete
	OpCheck // in Multi only; it fails with ErrBadVersion or ErrNoNode
)

// String returns the name of the operation.
func (k OpKind) String() string {
	switch k {
	case OpCreate:
		return "create"
	case OpSet:
		return "set"
	case OpDelete:
		return "delete"
	case OpCheck:
		return "check"
	}
	return "unknown operation"
}

// Snapshot returns errors.ErrUnsupported unless the present engine of a store is a Snapshotter.
func Snapshot(ctx context.Context, s Store) ([]Node, error) {
	if snapshots, ok := s.(Snapshotter); ok {
		return snapshots.Snapshot(ctx)
	}
	return nil, errors.ErrUnsupported
}

// Snapshotter is implemented by stores that can read all nodes at one point in time.
type Snapshotter interface {
	// Snapshot returns every node except the root, sorted by path.
	Snapshot(ctx context.Context) ([]Node, error)
}

// Op is one write. Build it with Create, CreateEphemeral, CreateSequential, Set, Overwrite, Delete or Check.
type Op struct {
	Kind       OpKind
	Path       string
	Data       []byte
	Version    int32   // expected data version for Set, Delete, Check; AnyVersion accepts all
	Session    Session // owner of an ephemeral node; nil creates a persistent one
	Sequential bool    // append a 10-digit counter of the parent node to Path
	Timed      bool    // keep the Ctime of the created node in every engine
	Persistent bool    // the node to set is known to be persistent; see Overwrite
	Czxid      int64   // if not 0, the creation id that Check expects; see CheckSame
}

// Create creates a persistent node.
func Create(path string, data []byte) Op { return Op{Kind: OpCreate, Path: path, Data: data} }

// CreateEphemeral creates a node that is deleted with the session.
func CreateEphemeral(path string, data []byte, s Session) Op {
	return Op{Kind: OpCreate, Path: path, Data: data, Session: s}
}

// CreateSequential creates a persistent node whose name is path followed by a 10-digit counter of its parent.
func CreateSequential(path string, data []byte) Op {
	return Op{Kind: OpCreate, Path: path, Data: data, Sequential: true}
}

// Set replaces the data of a node if its version matches.
func Set(path string, data []byte, version int32) Op {
	return Op{Kind: OpSet, Path: path, Data: data, Version: version}
}

// Overwrite is Set for a node that is persistent. If version is not AnyVersion, the Stat of its result may have only
// Version and Mzxid. etcd then need not read the old value, which is a third of its work for a Set.
func Overwrite(path string, data []byte, version int32) Op {
	return Op{Kind: OpSet, Path: path, Data: data, Version: version, Persistent: true}
}

// Delete deletes a node without children if its version matches.
func Delete(path string, version int32) Op { return Op{Kind: OpDelete, Path: path, Version: version} }

// Check requires a version of a node without writing it.
func Check(path string, version int32) Op { return Op{Kind: OpCheck, Path: path, Version: version} }

// CheckSame is Check for the node that was read. It also fails with ErrBadVersion if the node was deleted and created
// again. That matters in etcd, where a member with a hung disk can apply a write much later. ZooKeeper only compares
// the version, but its writes end with their session.
func CheckSame(path string, read Stat) Op {
	return Op{Kind: OpCheck, Path: path, Version: read.Version, Czxid: read.Czxid}
}

// OpResult is the result of one Op. Path is the created path of a sequential node. Stat is valid after Create and Set.
type OpResult struct {
	Err  error
	Path string
	Stat Stat
}

// ReadResult is the result of reading one path.
type ReadResult struct {
	Node Node
	Err  error // ErrNoNode, or nil
}

// Guard is a condition for a Batch: the node at Path must have the data version Version.
type Guard struct {
	Path    string
	Version int32
}

// Store is a connection to a metadata store.
type Store interface {
	// Get reads a node. It sees every write that was acknowledged before the call.
	Get(ctx context.Context, path string) (Node, error)
	// GetMany reads many nodes in as few round trips as the engine allows. It returns one result for each path, in
	// order. The error concerns the whole call.
	GetMany(ctx context.Context, paths []string) ([]ReadResult, error)
	// Children returns the sorted names (not paths) of a node's direct children, or ErrNoNode if the node does not
	// exist.
	Children(ctx context.Context, path string) ([]string, error)
	// Multi applies all operations or none. If an operation fails, its result and the returned error are the reason,
	// and the other results are ErrAborted.
	//
	// Several operations may have the same path; each sees the effects of the earlier ones. But a path cannot be
	// created after it was deleted in the same Multi. An engine may count several writes of a path in one Multi as one
	// in its data version. All ephemeral nodes of a Multi belong to the same session.
	Multi(ctx context.Context, ops ...Op) ([]OpResult, error)
	// MultiOpsMax returns the number of operations of any kinds that the engine accepts in one Multi. It is at least
	// LeastMultiOps, of which a relay takes one. Callers whose number of operations depends on their input split by it,
	// as WriteGroups does.
	MultiOpsMax() int
	// Batch applies operations that are independent of each other. Each succeeds or fails alone, and is applied only
	// while the guard holds, if there is one. Operations on a child may follow the creation of its parent in the same
	// batch.
	//
	// The results are in order. The returned error concerns the whole call: ErrFenced if the guard failed,
	// ErrUnknownOutcome or ErrUnavailable. Some operations may have been applied by then. A batch cannot contain
	// OpCheck.
	Batch(ctx context.Context, guard *Guard, ops []Op) ([]OpResult, error)
	// DeleteTree deletes a node with everything below it, under the guard. It returns nil if the node does not exist.
	// An engine that deletes node by node may leave a part of the tree when it fails. It deletes the node itself last.
	DeleteTree(ctx context.Context, guard *Guard, path string) error
	// NewWatcher returns an empty set of watches.
	NewWatcher() Watcher
	// OpenSession opens a session. Its ephemeral nodes exist until Close, or until ttl has passed without contact.
	OpenSession(ctx context.Context, ttl time.Duration) (Session, error)
	// Close closes the connection and its watchers. Open sessions expire after their ttl.
	Close() error
}

// SessionEnder is implemented by engines that can end a session by its id. A process that was killed can end its former
// session when it starts again, and does not have to wait for its expiry.
type SessionEnder interface {
	// EndSession ends the session and deletes its ephemeral nodes. key is the session's SessionKey. It returns nil if
	// the session no longer exists. It also returns nil if the key is wrong, and then the session stays.
	EndSession(ctx context.Context, id int64, key []byte) error
}

// LastChanger is implemented by engines that number their changes.
type LastChanger interface {
	// LastChange returns the id of the newest change that this process has seen, in the numbering of Stat.Mzxid. It
	// only decreases if the engine was restored to an earlier state.
	LastChange() int64
}

// LastChangeOf returns the result of LastChange, or 0 if the engine does not number its changes.
func LastChangeOf(s Store) int64 {
	if teller, ok := s.(LastChanger); ok {
		return teller.LastChange()
	}
	return 0
}

// KeyedSession is implemented by sessions that another process can only end with a key.
type KeyedSession interface {
	// Key returns a secret. Its owner can end the session and create nodes that belong to it.
	Key() []byte
}

// SessionKey returns a session's key, or nil if its id is enough.
func SessionKey(s Session) []byte {
	if k, ok := s.(KeyedSession); ok {
		return k.Key()
	}
	return nil
}

// WatchKind is the kind of change that is watched.
type WatchKind uint8

// Watch kinds. WatchNode reports the creation, deletion and data changes of the path itself, which does not have to
// exist. WatchChildren reports changes to the set of its direct children.
const (
	WatchNode WatchKind = iota + 1
	WatchChildren
)

// WatchEvent reports that a watched path may have changed, so the caller should read it again. One event may stand for
// several changes. After a reconnect, all watches of a Watcher may report events without a change.
type WatchEvent struct {
	Path string
	Kind WatchKind
}

// Watcher is a set of persistent watches. It combines pending events with the same path and kind, so it never has more
// events than watches. It never misses a change that is made after Add has returned.
type Watcher interface {
	Add(path string, kind WatchKind)
	Remove(path string, kind WatchKind)
	// Next waits for events and returns them in the order in which they first occurred. After Close it returns
	// ErrClosed.
	Next(ctx context.Context) ([]WatchEvent, error)
	// TakeChildren returns the sorted names of the children that were created or deleted since the last call, for a
	// path with WatchChildren. They save listing all children after each event. If known is false, the caller must list
	// them: after Add, after missed or very many changes, and in engines whose events name no children.
	TakeChildren(path string) (names []string, known bool)
	Close()
}

// Session owns ephemeral nodes.
type Session interface {
	// ID returns the engine's id of the session, as in Stat.EphemeralOwner.
	ID() int64
	// Done is closed when the session has expired or was closed. By the local monotonic clock, this is never later than
	// the moment at which the engine may delete the session's nodes.
	Done() <-chan struct{}
	// Close ends the session immediately and deletes its ephemeral nodes.
	Close(ctx context.Context) error
}

// IsAlive reports whether a session has not ended, as far as this process knows. It returns false for nil.
func IsAlive(s Session) bool {
	if s == nil {
		return false
	}
	select {
	case <-s.Done():
		return false
	default:
		return true
	}
}
