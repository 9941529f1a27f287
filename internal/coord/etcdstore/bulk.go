package etcdstore

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/coord"
)

// etcd spends most of its time on the conditions and inner transactions of a request, not on its keys. So large reads
// and writes first try a simpler request that nearly always succeeds, and only then the general one.

// fewSets is the number of writes below which a second attempt would cost more than the first one saves.
const fewSets = 16

// together applies all operations in one transaction, or reports that it has applied none.
func (s *Store) together(ctx context.Context, guard *coord.Guard, ops []coord.Op) (results []coord.OpResult, applied bool, err error) {
	p := (&plan{blind: true}).add(ops, time.Now())
	if p.guard(guard); p.doomed {
		return nil, false, nil
	}
	resp, err := s.write(ctx, p.txn())
	switch {
	case errors.Is(err, rpctypes.ErrRequestTooLarge), errors.Is(err, rpctypes.ErrTooManyOps):
		return nil, false, nil
	case err != nil || !resp.Succeeded:
		return nil, false, err
	}
	return p.results(resp.Responses, resp.Header.Revision), true, nil
}

// createTogether applies a batch that only creates persistent nodes, parents together with their children. It stops at
// the first transaction with an operation that fails, and returns the number of operations before it.
func (s *Store) createTogether(ctx context.Context, guard *coord.Guard, ops []coord.Op, results []coord.OpResult) (done int, _ error) {
	all := make([]int, len(ops))
	for i, op := range ops {
		if all[i] = i; op.Kind != coord.OpCreate || op.Session != nil || op.Sequential || results[i].Err != nil || len(ops) == 1 {
			return 0, nil
		}
	}
	for _, chunk := range chunks(ops, all, min(s.options.opsMax, s.options.multiOpsMax)) {
		created, applied, err := s.together(ctx, guard, ops[done:done+len(chunk)])
		if !applied {
			return done, err
		}
		done += copy(results[done:], created)
	}
	return done, nil
}

// setTogether applies a chunk of a batch that only sets nodes, unless one of its operations fails.
func (s *Store) setTogether(ctx context.Context, guard *coord.Guard, ops []coord.Op, chunk []int, results []coord.OpResult) (applied bool, _ error) {
	if len(chunk) < fewSets {
		return false, nil
	}
	sets := make([]coord.Op, len(chunk))
	for n, i := range chunk {
		if sets[n] = ops[i]; ops[i].Kind != coord.OpSet || results[i].Err != nil {
			return false, nil
		}
	}
	written, applied, err := s.together(ctx, guard, sets)
	for n, r := range written {
		results[chunk[n]] = r
	}
	return applied, err
}

// wanted is a node that GetMany reads.
type wanted struct {
	key string
	at  int // index of its path and its result
}

// wantedNodes returns the keys of paths. If there are many of one kind, like the states of all partitions, it sorts
// them, because they are probably neighbours. Others keep their order: callers read the nodes of a topic together.
func (s *Store) wantedNodes(paths []string) (nodes []wanted, sorted bool) {
	nodes, sorted = make([]wanted, len(paths)), len(paths) > s.options.readsMax
	for i, path := range paths {
		nodes[i] = wanted{nodeKey(path), i}
		sorted = sorted && kindOf(nodes[i].key) == kindOf(nodes[0].key)
	}
	if sorted {
		slices.SortFunc(nodes, func(a, b wanted) int { return strings.Compare(a.key, b.key) })
	}
	return nodes, sorted
}

// kindOf returns the beginning of a key with its depth and two levels, such as "6:/brokers/topics/".
func kindOf(key string) string {
	end := 0
	for range 3 {
		end += strings.IndexByte(key[end:], '/') + 1
	}
	return key[:end]
}

// getRange reads sorted nodes as one range of keys. It returns false if there are many other keys between them.
func (s *Store) getRange(ctx context.Context, nodes []wanted, out []coord.ReadResult) (bool, error) {
	resp, err := s.read(ctx, clientv3.OpGet(nodes[0].key, clientv3.WithRange(nodes[len(nodes)-1].key+"\x00"), clientv3.WithLimit(int64(2*len(nodes)))))
	if err != nil || resp.Get().More {
		return false, err
	}
	kvs := resp.Get().Kvs
	for _, n := range nodes {
		for len(kvs) > 0 && string(kvs[0].Key) < n.key {
			kvs = kvs[1:]
		}
		if len(kvs) > 0 && string(kvs[0].Key) == n.key {
			out[n.at] = coord.ReadResult{Node: nodeOf(out[n.at].Node.Path, kvs[0])}
		}
	}
	return true, nil
}
