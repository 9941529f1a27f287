package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"klamm/internal/coord"
)

// Multi implements coord.Store.
func (s *Store) Multi(ctx context.Context, ops ...coord.Op) ([]coord.OpResult, error) {
	return s.multi(ctx, nil, ops)
}

// MultiOpsMax implements coord.Store.
func (s *Store) MultiOpsMax() int { return s.options.multiOpsMax }

func (s *Store) multi(ctx context.Context, guard *coord.Guard, ops []coord.Op) ([]coord.OpResult, error) {
	for i, op := range ops {
		if err := validate(op, false); err != nil {
			return coord.RefusedMulti(ops, i, err)
		}
	}
	for {
		counters, numbered, err := s.numberSequentials(ctx, ops)
		if err != nil {
			return nil, err
		}
		p := makePlan(numbered, time.Now())
		p.guard(guard)
		for _, c := range counters {
			c.addTo(p)
		}
		resp, err := s.write(ctx, p.txn())
		switch {
		case errors.Is(err, coord.ErrSessionExpired):
			return coord.RefusedMulti(ops, coord.FirstWithSession(ops), err)
		case err != nil:
			return nil, fmt.Errorf("transaction of %d operations: %w", len(ops), err)
		case resp.Succeeded && !p.doomed:
			return p.results(resp.Responses, resp.Header.Revision), nil
		}
		seen := p.snapshot(resp.Responses)
		if !seen.holds(guard) {
			return nil, coord.ErrFenced
		}
		if seen.countersMoved {
			continue // another client took the number of a sequential node
		}
		if i, err := p.failure(seen); err != nil {
			return coord.RefusedMulti(ops, i, err)
		}
		return nil, fmt.Errorf("etcd refused a transaction of %d operations that it should have applied", len(ops))
	}
}

// counter is the state of a parent's counter in a transaction.
type counter struct {
	key        string
	read       string // current value, which is the next number; "" if there is none yet
	afterwards int64
}

func (c counter) addTo(p *plan) {
	if c.read == "" {
		p.compares = append(p.compares, clientv3.Compare(clientv3.CreateRevision(c.key), "=", 0))
	} else {
		p.compares = append(p.compares, clientv3.Compare(clientv3.Value(c.key), "=", c.read))
	}
	p.write(nil, clientv3.OpPut(c.key, strconv.FormatInt(c.afterwards, 10)))
	p.readOps(clientv3.OpGet(c.key), func(s *snapshot, r *etcdserverpb.RangeResponse) {
		now := ""
		if len(r.Kvs) > 0 {
			now = string(r.Kvs[0].Value)
		}
		s.countersMoved = s.countersMoved || now != c.read
	})
}

// numberSequentials chooses the next numbers for sequential nodes. The transaction that creates them has the condition
// that the counters have not changed.
func (s *Store) numberSequentials(ctx context.Context, ops []coord.Op) ([]counter, []coord.Op, error) {
	byParent := map[string]*counter{}
	var numbered []coord.Op
	for i, op := range ops {
		if !op.Sequential {
			continue
		}
		if numbered == nil {
			numbered = append([]coord.Op(nil), ops...)
		}
		parent := coord.ParentPath(op.Path)
		c := byParent[parent]
		if c == nil {
			var err error
			if c, err = s.readCounter(ctx, parent); err != nil {
				return nil, nil, err
			}
			byParent[parent] = c
		}
		numbered[i].Path = coord.SequentialPath(op.Path, c.afterwards)
		c.afterwards++
	}
	if numbered == nil {
		return nil, ops, nil
	}
	var counters []counter
	for _, c := range byParent {
		counters = append(counters, *c)
	}
	return counters, numbered, nil
}

func (s *Store) readCounter(ctx context.Context, parent string) (*counter, error) {
	c := &counter{key: counterKey(parent)}
	resp, err := s.read(ctx, clientv3.OpGet(c.key))
	if err != nil {
		return nil, fmt.Errorf("read sequence of %s: %w", parent, err)
	}
	if kvs := resp.Get().Kvs; len(kvs) > 0 {
		c.read = string(kvs[0].Value)
		if c.afterwards, err = strconv.ParseInt(c.read, 10, 64); err != nil {
			return nil, fmt.Errorf("read sequence of %s: %w", parent, err)
		}
	}
	return c, nil
}

// Batch implements coord.Store. Operations that do not depend on each other share a transaction, with up to
// options.opsMax operations. Several transactions run at the same time. Each operation is an inner transaction of one
// that checks the guard.
func (s *Store) Batch(ctx context.Context, guard *coord.Guard, ops []coord.Op) ([]coord.OpResult, error) {
	results := make([]coord.OpResult, len(ops))
	for i, op := range ops {
		results[i] = coord.OpResult{Path: op.Path, Err: validate(op, true)}
	}
	done, err := s.createTogether(ctx, guard, ops, results)
	if err == nil {
		err = s.batchInWaves(ctx, guard, ops[done:], results[done:])
	}
	if err != nil {
		return results, fmt.Errorf("batch of %d operations: %w", len(ops), err)
	}
	return results, nil
}

func (s *Store) batchInWaves(ctx context.Context, guard *coord.Guard, ops []coord.Op, results []coord.OpResult) error {
	for _, wave := range waves(ops) {
		calls, waveCtx := errgroup.WithContext(ctx)
		calls.SetLimit(inFlightMax)
		for _, chunk := range chunks(ops, wave, s.options.opsMax) {
			calls.Go(func() error { return s.batchChunk(waveCtx, guard, ops, chunk, results) })
		}
		if err := calls.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// waves groups operations so that each comes after all earlier ones on which it may depend: those on the same path, on
// the parent of a node to create, and on the children of a node to delete. These cannot share a transaction, because
// etcd checks all conditions of a transaction before its first write.
func waves(ops []coord.Op) [][]int {
	var out [][]int
	written := make(map[string]int, len(ops)) // path -> number of the wave after the last one that writes it
	below := map[string]int{}                 // parent -> number of the wave after the last one that creates or deletes a child
	for i, op := range ops {
		parent := coord.ParentPath(op.Path)
		wave := written[op.Path]
		switch op.Kind {
		case coord.OpCreate:
			wave = max(wave, written[parent])
			if op.Sequential { // to keep the order of their numbers
				wave = max(wave, written[counterKey(parent)])
				written[counterKey(parent)] = wave + 1
			}
		case coord.OpDelete:
			wave = max(wave, below[op.Path])
		}
		written[op.Path] = wave + 1
		if op.Kind != coord.OpSet {
			below[parent] = max(below[parent], wave+1)
		}
		if wave == len(out) {
			out = append(out, nil)
		}
		out[wave] = append(out[wave], i)
	}
	return out
}

// chunks splits a wave into transactions. Operations that can make the whole transaction fail, because a lease has
// ended or a number is taken, get their own.
func chunks(ops []coord.Op, wave []int, opsMax int) [][]int {
	var out [][]int
	var chunk []int
	bytes := 0
	for _, i := range wave {
		if ops[i].Session != nil || ops[i].Sequential {
			out = append(out, []int{i})
			continue
		}
		size := len(ops[i].Data) + len(ops[i].Path)
		if len(chunk) == opsMax || len(chunk) > 0 && bytes+size > chunkBytesMax {
			out = append(out, chunk)
			chunk, bytes = nil, 0
		}
		chunk = append(chunk, i)
		bytes += size
	}
	if len(chunk) > 0 {
		out = append(out, chunk)
	}
	return out
}

// batchChunk runs the operations of one transaction and stores their results.
func (s *Store) batchChunk(ctx context.Context, guard *coord.Guard, ops []coord.Op, chunk []int, results []coord.OpResult) error {
	if first := ops[chunk[0]]; first.Session != nil || first.Sequential {
		return s.batchAlone(ctx, guard, first, &results[chunk[0]])
	}
	if done, err := s.setTogether(ctx, guard, ops, chunk, results); done || err != nil {
		return err
	}
	var plans []*plan
	var inner []clientv3.Op
	var index []int
	now := time.Now()
	for _, i := range chunk {
		if results[i].Err != nil {
			continue // invalid
		}
		p := makePlan(ops[i:i+1], now)
		plans, inner, index = append(plans, p), append(inner, p.txn()), append(index, i)
	}
	resp, err := s.write(ctx, clientv3.OpTxn(guardCompares(guard), inner, nil))
	if errors.Is(err, rpctypes.ErrRequestTooLarge) { // a chunk with several operations is smaller, so this one has a single large operation
		for _, i := range index {
			results[i].Err = fmt.Errorf("%s %s: %w", ops[i].Kind, ops[i].Path, err)
		}
		return nil
	}
	if err != nil {
		return err
	}
	if !resp.Succeeded {
		return coord.ErrFenced
	}
	for n, p := range plans {
		answer := resp.Responses[n].GetResponseTxn()
		if answer.Succeeded {
			results[index[n]] = p.results(answer.Responses, resp.Header.Revision)[0]
			continue
		}
		_, results[index[n]].Err = p.failure(p.snapshot(answer.Responses))
	}
	return nil
}

func (s *Store) batchAlone(ctx context.Context, guard *coord.Guard, op coord.Op, result *coord.OpResult) error {
	if result.Err != nil {
		return nil // invalid
	}
	results, err := s.multi(ctx, guard, []coord.Op{op})
	if results == nil {
		return err
	}
	*result = results[0]
	return nil
}
