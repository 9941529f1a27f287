package settings

import (
	"context"
	"errors"
	"slices"
	"strings"

	"klamm/internal/coord"
)

// ownerNode is the config node of a user, client id, address, group or subscription as it was read. When its last
// setting is removed, the node is deleted together with its parents, unless they contain something else.
type ownerNode struct {
	entity      Entity
	exists      bool
	version     int32
	settings    map[string]string
	hasChildren bool
	// parents are operations on the nodes of parentsOf. If the node exists, they delete the parents that would be
	// empty without it. Otherwise they create the missing ones.
	parents []coord.Op
}

func readOwnerNode(ctx context.Context, store coord.Store, e Entity) (*ownerNode, error) {
	n := &ownerNode{entity: e, settings: map[string]string{}}
	node, err := store.Get(ctx, e.path())
	switch {
	case errors.Is(err, coord.ErrNoNode):
		n.parents, err = missingParents(ctx, store, e)
		return n, err
	case err != nil:
		return nil, err
	}
	n.exists, n.version = true, node.Stat.Version
	if n.settings, err = coord.DecodeConfig(node.Data); err != nil {
		return nil, err
	}
	children, err := coord.List(ctx, store, e.path())
	if err != nil {
		return nil, err
	}
	n.hasChildren = len(children) > 0
	n.parents, err = emptyParents(ctx, store, e)
	return n, err
}

// parentsOf returns the nodes above the entity that Kafka's tree does not always have, the lowest first.
func parentsOf(e Entity) []string {
	if isNamedKind(e.Kind) {
		return []string{coord.ConfigTypePath(e.Kind)}
	}
	if !strings.Contains(e.Name, "/") {
		return nil
	}
	clients := coord.ParentPath(e.path())
	return []string{clients, coord.ParentPath(clients)}
}

// missingParents returns the operations that create the missing nodes of parentsOf.
func missingParents(ctx context.Context, store coord.Store, e Entity) ([]coord.Op, error) {
	paths := parentsOf(e)
	slices.Reverse(paths)
	var reads coord.Reads
	nodes := make([]*coord.Found[struct{}], len(paths))
	for i, path := range paths {
		nodes[i] = reads.Presence(path)
	}
	if err := reads.Do(ctx, store); err != nil {
		return nil, err
	}
	var ops []coord.Op
	for i, n := range nodes {
		if n.Err != nil {
			ops = append(ops, coord.Create(paths[i], nil))
		}
	}
	return ops, nil
}

// emptyParents returns the operations that delete the nodes of parentsOf that contain nothing else.
func emptyParents(ctx context.Context, store coord.Store, e Entity) ([]coord.Op, error) {
	var ops []coord.Op
	for _, path := range parentsOf(e) {
		children, err := store.Children(ctx, path)
		if err == nil && len(children) > 1 {
			return ops, nil
		}
		node, errNode := store.Get(ctx, path)
		switch err = errors.Join(err, errNode); {
		case errors.Is(err, coord.ErrNoNode): // deleted meanwhile, so the write of the entity fails and is retried
			return ops, nil
		case err != nil:
			return nil, err
		}
		settings, err := coord.DecodeConfig(node.Data)
		if err != nil || len(settings) > 0 {
			return ops, err
		}
		ops = append(ops, coord.Delete(path, node.Stat.Version))
	}
	return ops, nil
}

// writes returns the writes that replace the settings and announce the change.
func (n *ownerNode) writes(settings map[string]string) []coord.Op {
	path, data := n.entity.path(), coord.EncodeConfig(settings)
	switch {
	case len(settings) == 0 && !n.exists:
		return []coord.Op{n.entity.changed()}
	case len(settings) == 0 && !n.hasChildren:
		return slices.Concat([]coord.Op{coord.Delete(path, n.version)}, n.parents, []coord.Op{n.entity.changed()})
	case n.exists:
		return []coord.Op{coord.Set(path, data, n.version), n.entity.changed()}
	}
	return append(slices.Clone(n.parents), coord.Create(path, data), n.entity.changed())
}
