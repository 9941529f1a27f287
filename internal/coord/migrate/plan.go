package migrate

import (
	"bytes"
	"slices"
	"strings"

	"klamm/internal/coord"
)

// Options adapt a Plan to the cluster that will use the target. The zero value is for a stopped cluster.
type Options struct {
	// Running raises each leader epoch by one, for brokers that continue with the target.
	Running bool
	// Registered is the id of the change that created the last registration in the target. All partition states are
	// written after it, because a controller takes a broker that has registered later for one that has restarted.
	Registered int64
	// Ahead leaves out the deletion markers, because the source still changes.
	Ahead bool
	// Shared keeps nodes that another writer of the same tree has created. Its encoded passwords have another salt.
	Shared bool
}

// Plan is a tree in the form that another store needs. It decides what is written and in which order, without IO.
// docs/internals/formats.md says what happens to each kind of node.
type Plan struct {
	options   Options
	plain     []coord.Node // parents first
	deletions []*deletion
	trash     []coord.Node // with the source's numbers
	sequence  int32        // the data version of coord.BrokerSequencePath
	id        []coord.Node // coord.ClusterIDPath, if the tree has it
}

// deletion is a marker, with the paths of the nodes that must be older and newer than it. The controller drops a marker
// that is older than its topic. A newer partition state shows that the deletion has begun.
type deletion struct {
	marker       coord.Node
	older, newer []string
}

// Convert returns the plan for a tree.
func Convert(source Tree, o Options) *Plan {
	p := &Plan{options: o, plain: make([]coord.Node, 0, len(source.Nodes))}
	valid, byTopic, epochs := source.markers(), map[string]*deletion{}, raiser{}
	for _, n := range source.Nodes { // sorted, so the markers are before the topics
		tp, isState := coord.ParsePartitionStatePath(n.Path)
		switch {
		case isMarker(n.Path):
			name := coord.BaseName(n.Path)
			if _, ok := valid[name]; ok && !o.Ahead && coord.ParentPath(n.Path) == coord.DeleteTopicsPath {
				byTopic[name] = &deletion{marker: n}
				p.deletions = append(p.deletions, byTopic[name])
			}
			continue
		case isInTrash(n.Path):
			p.trash = append(p.trash, n)
			continue
		case n.Path == coord.ClusterIDPath:
			p.id = append(p.id, n)
			continue
		case n.Path == coord.BrokerSequencePath:
			p.sequence = n.Stat.Version
		case isState && o.Running:
			n.Data = epochs.raise(n.Data)
		}
		if d := byTopic[tp.Topic]; isState && d != nil {
			d.add(n)
		}
		p.plain = append(p.plain, n)
	}
	return p
}

func (d *deletion) add(state coord.Node) {
	if state.Stat.Mzxid >= d.marker.Stat.Czxid {
		d.newer = append(d.newer, state.Path)
	} else {
		d.older = append(d.older, state.Path)
	}
}

func (d *deletion) topic() string { return coord.BaseName(d.marker.Path) }

// contents has the nodes of a target, by path.
type contents map[string]coord.Node

func contentsOf(nodes []coord.Node) contents {
	has := make(contents, len(nodes))
	for _, n := range nodes {
		has[n.Path] = n
	}
	return has
}

// steps returns the parts of a copy in their order. Each returns the next writes for a target, and is repeated until it
// returns none. The cluster's id is last, because a broker with data refuses a store without it.
func (p *Plan) steps() []func(contents) []coord.Op {
	return []func(contents) []coord.Op{
		p.plainWrites, p.passRenumbered, p.markerWrites, p.lateWrites, p.trashWrites, p.sequenceWrites, p.idWrites,
	}
}

func (p *Plan) plainWrites(has contents) []coord.Op {
	return p.differences(p.plain, has, func(path string) bool {
		return !isMarker(path) && !isInTrash(path) && path != coord.ClusterIDPath
	})
}

// passRenumbered uses up the change ids that the trash gets for finished deletions, so that no marker has one of them.
func (p *Plan) passRenumbered(has contents) []coord.Op {
	if parent := has[coord.TrashPath]; parent.Stat.Mzxid < mostDeletions(p.trash) {
		return []coord.Op{rewrite(parent)}
	}
	return nil
}

// markerWrites first removes the markers that are surplus or too old, and then creates the missing ones.
func (p *Plan) markerWrites(has contents) []coord.Op {
	var right []coord.Node
	var creations []coord.Op
	for _, d := range p.deletions {
		marker, exists := has[d.marker.Path]
		isNewer := func(path string) bool { return has[path].Stat.Mzxid >= marker.Stat.Czxid }
		if exists && has[coord.TopicPath(d.topic())].Stat.Czxid <= marker.Stat.Czxid && !slices.ContainsFunc(d.older, isNewer) {
			right = append(right, d.marker) // a purge may have changed its data
			continue
		}
		create := coord.Create(d.marker.Path, orNil(d.marker.Data))
		create.Timed = true
		creations = append(creations, create)
	}
	if removals := p.differences(right, has, isMarker); len(removals) > 0 {
		return removals
	}
	return creations
}

// lateWrites writes the nodes again whose last change has a meaning. The doubt about a restored store concerns the
// topics before its note; in the copy, these are all.
func (p *Plan) lateWrites(has contents) (ops []coord.Op) {
	for _, d := range p.deletions {
		for _, path := range d.newer {
			if has[path].Stat.Mzxid < has[d.marker.Path].Stat.Czxid {
				ops = append(ops, rewrite(has[path]))
			}
		}
	}
	note, isRestored := has[coord.RestoredPath]
	if isRestored && slices.ContainsFunc(p.plain, func(n coord.Node) bool {
		return coord.ParentPath(n.Path) == coord.TopicsPath && has[n.Path].Stat.Czxid > note.Stat.Mzxid
	}) {
		ops = append(ops, rewrite(note))
	}
	return ops
}

func (p *Plan) trashWrites(has contents) []coord.Op {
	return p.differences(p.trashFor(has), has, isInTrash)
}

// trashFor returns the trash with the numbers of the markers in a target.
func (p *Plan) trashFor(has contents) []coord.Node {
	before, now := map[string]int64{}, map[string]int64{}
	for _, d := range p.deletions {
		before[d.topic()], now[d.topic()] = d.marker.Stat.Czxid, has[d.marker.Path].Stat.Czxid
	}
	return renumberTrash(p.trash, before, now)
}

// sequenceWrites raises the version of /brokers/seqid to that of the source, so that no broker id is assigned twice.
func (p *Plan) sequenceWrites(has contents) []coord.Op {
	if n := has[coord.BrokerSequencePath]; n.Stat.Version < p.sequence {
		return []coord.Op{coord.Set(n.Path, orNil(n.Data), n.Stat.Version)}
	}
	return nil
}

func (p *Plan) idWrites(has contents) []coord.Op { return p.changes(p.id, has) }

// differences returns the writes that make the nodes of a target that pass covers equal to want, which is sorted.
func (p *Plan) differences(want []coord.Node, has contents, covers func(path string) bool) (ops []coord.Op) {
	for path := range has {
		if covers(path) && indexOf(want, path) < 0 {
			ops = append(ops, coord.Delete(path, coord.AnyVersion))
		}
	}
	slices.SortFunc(ops, func(a, b coord.Op) int { return strings.Compare(b.Path, a.Path) }) // children first
	return append(ops, p.changes(want, has)...)
}

func (p *Plan) changes(want []coord.Node, has contents) (ops []coord.Op) {
	for _, n := range want {
		switch now, exists := has[n.Path]; {
		case !exists:
			ops = append(ops, coord.Create(n.Path, orNil(n.Data)))
		case p.options.Shared:
		case !bytes.Equal(now.Data, n.Data), now.Stat.Mzxid <= p.options.Registered && isState(n.Path):
			ops = append(ops, rewrite(n))
		}
	}
	return ops
}

func isState(path string) bool {
	_, ok := coord.ParsePartitionStatePath(path)
	return ok
}

// result returns all nodes that a target has after the copy.
func (p *Plan) result(has contents) []coord.Node {
	nodes := slices.Concat(p.plain, p.trashFor(has), p.id)
	for _, d := range p.deletions {
		nodes = append(nodes, d.marker)
	}
	return nodes
}

func rewrite(n coord.Node) coord.Op { return coord.Set(n.Path, orNil(n.Data), coord.AnyVersion) }

// orNil returns nil for empty data. ZooKeeper tells the two apart, and Kafka would try to decode the empty one.
func orNil(data []byte) []byte {
	if len(data) == 0 {
		return nil
	}
	return data
}
