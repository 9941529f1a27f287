package etcdstore

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/coord"
)

// plan combines the operations of a Multi into one etcd transaction. etcd checks all conditions before the first write,
// and rejects two writes of one key. So several operations on a path become conditions on the state before the Multi
// and at most one write.
//
// If operations contradict each other in every state, the plan is doomed. It then only reads, to find out which
// operation fails first, and why.
type plan struct {
	ops     []coord.Op
	paths   map[string]*pathPlan
	order   []*pathPlan // by first use
	doomed  bool
	blind   bool            // the plan does not read why it has failed
	parents map[string]bool // of created nodes, whose conditions the plan has

	compares []clientv3.Cmp
	writes   []clientv3.Op
	written  []*pathPlan // the node that writes[i] writes; nil for a counter
	reads    []clientv3.Op
	readOf   []func(*snapshot, *etcdserverpb.RangeResponse)
}

// comparesPerOp is the largest number of compares that an operation adds to a plan: a sequential node has two for its
// parent, one for itself and one for the counter. A plan has fewer reads and writes than that.
const comparesPerOp = 4

// pathPlan is the state of one path in a plan: the condition before the transaction, and the effect of the operations
// so far.
type pathPlan struct {
	path    string
	created bool // by this plan, so it must not exist before
	version int32
	exists  bool
	deleted bool
	sets    int32
	data    []byte
	ctime   time.Time
	session coord.Session
	// overwritten means that the only write is an Overwrite at a known version. The old value is then not needed.
	overwritten bool

	stat coord.Stat // after the transaction
}

// makePlan combines operations. The names of sequential nodes must be chosen already.
func makePlan(ops []coord.Op, now time.Time) *plan { return new(plan).add(ops, now) }

func (p *plan) add(ops []coord.Op, now time.Time) *plan {
	p.ops, p.paths, p.parents = ops, make(map[string]*pathPlan, len(ops)), map[string]bool{}
	for _, op := range ops {
		if op.Path == "/" {
			continue // it can only be checked, and always exists
		}
		if op.Kind == coord.OpCreate {
			p.planCreate(op, now)
		} else {
			p.planExisting(op)
		}
	}
	for _, n := range p.order {
		p.finish(n)
	}
	return p
}

func (p *plan) use(path string) (n *pathPlan, first bool) {
	n = p.paths[path]
	if n != nil {
		return n, false
	}
	n = &pathPlan{path: path, version: coord.AnyVersion}
	p.paths[path] = n
	p.order = append(p.order, n)
	return n, true
}

func (p *plan) planCreate(op coord.Op, now time.Time) {
	p.requireParent(coord.ParentPath(op.Path))
	n, first := p.use(op.Path)
	p.doomed = p.doomed || !first
	n.created, n.exists, n.version = true, true, 0
	n.data, n.session = op.Data, op.Session
	if op.Sequential || op.Timed {
		n.ctime = now
	}
}

// requireParent adds the condition that the parent exists and is not ephemeral.
func (p *plan) requireParent(parent string) {
	if parent == "/" {
		return
	}
	if n := p.paths[parent]; n != nil && n.created {
		p.doomed = p.doomed || !n.exists || n.session != nil
		return
	} else if n != nil && !n.exists {
		p.doomed = true
	}
	if p.parents[parent] {
		return
	}
	p.parents[parent] = true
	p.readNode(parent)
	p.compares = append(p.compares,
		clientv3.Compare(clientv3.CreateRevision(nodeKey(parent)), ">", 0),
		clientv3.Compare(clientv3.LeaseValue(nodeKey(parent)), "=", 0))
}

// planExisting adds a Set, Delete or Check.
func (p *plan) planExisting(op coord.Op) {
	n, first := p.use(op.Path)
	n.exists = n.exists || first
	p.doomed = p.doomed || !n.exists
	if op.Version != coord.AnyVersion {
		before := op.Version - n.sets
		p.doomed = p.doomed || before < 0 || n.version != coord.AnyVersion && n.version != before
		n.version = before
	}
	if op.Czxid != 0 {
		p.compares = append(p.compares, clientv3.Compare(clientv3.CreateRevision(nodeKey(op.Path)), "=", op.Czxid))
	}
	switch op.Kind {
	case coord.OpSet:
		n.sets++
		n.overwritten = n.sets == 1 && op.Persistent && n.version != coord.AnyVersion
		n.data, n.ctime = op.Data, time.Time{}
	case coord.OpDelete:
		p.planDelete(n)
	}
}

// planDelete adds the condition that the node has no children except those that this plan deletes.
func (p *plan) planDelete(n *pathPlan) {
	n.exists, n.deleted = false, true
	var gone []string
	for _, c := range p.order {
		if coord.ParentPath(c.path) != n.path {
			continue
		}
		p.doomed = p.doomed || c.exists && c.created
		if !c.exists {
			gone = append(gone, nodeKey(c.path))
		}
	}
	slices.Sort(gone)
	all := childRange(n.path)
	for _, r := range all.exceptKeys(gone) {
		p.compares = append(p.compares, clientv3.Compare(clientv3.CreateRevision(r.begin).WithRange(r.end), "=", 0))
	}
	p.readOps(clientv3.OpGet(all.begin, all.option(), clientv3.WithKeysOnly(), clientv3.WithLimit(int64(len(gone)+1))),
		func(s *snapshot, r *etcdserverpb.RangeResponse) {
			for _, kv := range r.Kvs {
				s.add(pathOfKey(kv.Key), kv)
			}
		})
}

// finish adds the condition and the write of a path.
func (p *plan) finish(n *pathPlan) {
	p.readNode(n.path)
	key := nodeKey(n.path)
	if n.created {
		p.compares = append(p.compares, clientv3.Compare(clientv3.CreateRevision(key), "=", 0))
	} else {
		p.compares = append(p.compares, compareVersion(n.path, n.version))
	}
	switch {
	case n.created && n.exists:
		var opts []clientv3.OpOption
		if n.session != nil {
			opts = append(opts, clientv3.WithLease(clientv3.LeaseID(n.session.ID())))
		}
		p.write(n, clientv3.OpPut(key, encodeValue(n.data, n.ctime), opts...))
	case n.deleted && !n.created:
		p.write(n, clientv3.OpDelete(key))
		p.write(nil, clientv3.OpDelete(counterKey(n.path)))
	case n.exists && n.overwritten:
		p.write(n, clientv3.OpPut(key, encodeValue(n.data, n.ctime)))
	case n.exists && n.sets > 0:
		// A plain put would remove the lease of an ephemeral node.
		p.write(n, clientv3.OpPut(key, encodeValue(n.data, n.ctime), clientv3.WithIgnoreLease(), clientv3.WithPrevKV()))
	}
}

func (p *plan) write(n *pathPlan, op clientv3.Op) {
	p.writes = append(p.writes, op)
	p.written = append(p.written, n)
}

func (p *plan) readNode(path string) {
	if path == "/" || p.blind {
		return
	}
	// This reads the value too, because etcd omits the lease in reads of keys only.
	p.readOps(clientv3.OpGet(nodeKey(path)), func(s *snapshot, r *etcdserverpb.RangeResponse) {
		for _, kv := range r.Kvs {
			s.add(path, kv)
		}
	})
}

func (p *plan) readOps(op clientv3.Op, take func(*snapshot, *etcdserverpb.RangeResponse)) {
	p.reads = append(p.reads, op)
	p.readOf = append(p.readOf, take)
}

// guard adds the condition of the guard.
func (p *plan) guard(g *coord.Guard) {
	if g == nil {
		return
	}
	p.compares = append(p.compares, guardCompares(g)...)
	p.readNode(g.Path)
}

// txn returns the transaction of the plan. A doomed plan only reads.
func (p *plan) txn() clientv3.Op {
	if p.doomed {
		return clientv3.OpTxn(nil, p.reads, nil)
	}
	return clientv3.OpTxn(p.compares, p.writes, p.reads)
}

// results returns the results of an applied plan.
func (p *plan) results(responses []*etcdserverpb.ResponseOp, revision int64) []coord.OpResult {
	for i, n := range p.written {
		if n == nil || !n.exists {
			continue
		}
		if n.created {
			n.stat = coord.Stat{Czxid: revision, Mzxid: revision, Ctime: n.ctime}
			if n.session != nil {
				n.stat.EphemeralOwner = n.session.ID()
			}
			continue
		}
		if n.stat.Version = n.version; !n.overwritten {
			n.stat = statOf(responses[i].GetResponsePut().PrevKv)
		}
		n.stat.Mzxid = revision
		n.stat.Version++
	}
	out := make([]coord.OpResult, len(p.ops))
	for i, op := range p.ops {
		out[i].Path = op.Path
		if op.Kind == coord.OpCreate || op.Kind == coord.OpSet {
			out[i].Stat = p.paths[op.Path].stat
		}
	}
	return out
}

// snapshot is the part of the tree that a plan uses, as it was when the conditions of the plan failed.
type snapshot struct {
	nodes         map[string]*mvccpb.KeyValue
	countersMoved bool // since the numbers of sequential nodes were chosen
}

func (s *snapshot) add(path string, kv *mvccpb.KeyValue) { s.nodes[path] = kv }

// holds reports whether the condition of the guard was true.
func (s *snapshot) holds(guard *coord.Guard) bool {
	if guard == nil {
		return true
	}
	kv := s.nodes[guard.Path]
	return kv != nil && kv.Version-1 == int64(guard.Version)
}

func (p *plan) snapshot(responses []*etcdserverpb.ResponseOp) *snapshot {
	s := &snapshot{nodes: map[string]*mvccpb.KeyValue{}}
	for i, take := range p.readOf {
		take(s, responses[i].GetResponseRange())
	}
	return s
}

// failure applies the operations to the snapshot and returns the first one that fails.
func (p *plan) failure(s *snapshot) (int, error) {
	deleted := map[string]bool{}
	for i, op := range p.ops {
		if err := s.apply(op, deleted); err != nil {
			return i, err
		}
	}
	return 0, nil
}

// apply applies one operation to the snapshot, with the same result as a single operation in the engine.
func (s *snapshot) apply(op coord.Op, deleted map[string]bool) error {
	if op.Kind == coord.OpCreate {
		return s.applyCreate(op, deleted)
	}
	kv := s.nodes[op.Path]
	if op.Path == "/" {
		kv = &mvccpb.KeyValue{Version: 1}
	}
	switch {
	case kv == nil:
		return coord.ErrNoNode
	case op.Version != coord.AnyVersion && int64(op.Version) != kv.Version-1, op.Czxid != 0 && op.Czxid != kv.CreateRevision:
		return coord.ErrBadVersion
	}
	switch op.Kind {
	case coord.OpSet:
		s.add(op.Path, &mvccpb.KeyValue{Version: kv.Version + 1, Lease: kv.Lease, CreateRevision: kv.CreateRevision})
	case coord.OpDelete:
		for path := range s.nodes {
			if path != "/" && coord.ParentPath(path) == op.Path {
				return coord.ErrNotEmpty
			}
		}
		delete(s.nodes, op.Path)
		deleted[op.Path] = true
	}
	return nil
}

func (s *snapshot) applyCreate(op coord.Op, deleted map[string]bool) error {
	if parent := coord.ParentPath(op.Path); parent != "/" {
		switch kv := s.nodes[parent]; {
		case kv == nil:
			return coord.ErrNoNode
		case kv.Lease != 0:
			return coord.ErrNoEphemeralChildren
		}
	}
	switch {
	case deleted[op.Path]:
		return coord.ErrRecreated
	case s.nodes[op.Path] != nil:
		return coord.ErrNodeExists
	}
	kv := &mvccpb.KeyValue{Version: 1}
	if op.Session != nil {
		kv.Lease = op.Session.ID()
	}
	s.add(op.Path, kv)
	return nil
}

// validate returns an error for operations that are never valid, whatever the tree contains.
func validate(op coord.Op, inBatch bool) error {
	switch {
	case !coord.ValidPath(op.Path) || coord.Depth(op.Path) > depthMax:
		return coord.ErrInvalidPath
	case op.Path == "/" && op.Kind != coord.OpCheck:
		return coord.ErrInvalidPath
	case op.Kind == coord.OpCheck && inBatch:
		return fmt.Errorf("a batch cannot contain a check")
	case op.Session != nil:
		select {
		case <-op.Session.Done():
			return coord.ErrSessionExpired
		default:
		}
	}
	return nil
}
