package round

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// soundBucket is a bucket without faults.
type soundBucket map[string][]byte

func (m soundBucket) Put(_ context.Context, key string, data []byte) error { m[key] = data; return nil }

func (m soundBucket) Delete(_ context.Context, key string) error { delete(m, key); return nil }

func (m soundBucket) Get(_ context.Context, key string) ([]byte, error) {
	if m[key] == nil {
		return nil, fmt.Errorf("%s: %w", key, objstore.ErrNotFound)
	}
	return m[key], nil
}

func (m soundBucket) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	data, err := m.Get(ctx, key)
	if err == nil && copy(dst, data[min(int(position), len(data)):]) < len(dst) {
		err = fmt.Errorf("%s: %w", key, objstore.ErrShort)
	}
	return err
}

func (m soundBucket) List(_ context.Context, folder, after string) (list []objstore.Object, _ error) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		if strings.HasPrefix(key, folder) && key > after {
			list = append(list, objstore.Object{Key: key, Size: int64(len(m[key]))})
		}
	}
	return list, nil
}

// fault is what happens at an effect.
type fault int

const (
	none       fault = iota
	refusal          // it fails
	noResponse       // it succeeds, and its response is lost
	crash            // it succeeds, and is the writer's last one
	delay            // it fails, and a write to the bucket arrives some rounds later
	takeover         // another controller writes a point and collects before it
	omission         // a list silently lacks a key
	faults
)

var errFault = errors.New("an injected fault")

// ports are those of one writer. Get is no effect, because a writer has several in flight in any order.
type ports struct {
	soundBucket
	*sim
	crashed bool
	began   time.Time // of its cut

	// Consecutive calls of ReadAt are in flight in any order, too. So they are one effect, and share its fault.
	reads   sync.Mutex
	reading bool
	readErr error
}

func (p *ports) effect(do func(fault) error) error {
	p.reading = false
	if p.crashed {
		return errFault
	}
	f := p.nextFault()
	if f == takeover {
		p.cycle(p.newWriter())
	}
	if f == refusal {
		return errFault
	}
	err := do(f)
	p.crashed = f == crash
	if f == noResponse || f == crash || f == delay {
		return errFault
	}
	return err
}

func (p *ports) write(do func() error) error {
	return p.effect(func(f fault) error {
		if f == delay {
			p.late = append(p.late, do)
			return nil
		}
		return do()
	})
}

func (p *ports) Put(ctx context.Context, key string, data []byte) error {
	p.puts++
	p.putBytes += len(data)
	return p.write(func() error { return p.soundBucket.Put(ctx, key, data) })
}

func (p *ports) Delete(ctx context.Context, key string) error {
	return p.write(func() error { return p.soundBucket.Delete(ctx, key) })
}

func (p *ports) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	p.reads.Lock()
	defer p.reads.Unlock()
	if !p.reading {
		p.readErr = p.effect(func(fault) error { return nil })
		p.reading = true
	}
	if p.readErr != nil {
		return p.readErr
	}
	return p.soundBucket.ReadAt(ctx, key, dst, position)
}

func (p *ports) List(ctx context.Context, folder, after string) (keys []objstore.Object, err error) {
	err = p.effect(func(f fault) error {
		keys, err = p.soundBucket.List(ctx, folder, after)
		if f == omission && len(keys) > 0 {
			from := p.rand.IntN(len(keys))
			keys = slices.Delete(keys, from, from+1+p.rand.IntN(len(keys)-from))
		}
		return err
	})
	return keys, err
}

func (p *ports) Brokers() []cluster.BrokerID {
	p.before[p.now] = p.snapshot()
	p.began = p.now
	return []cluster.BrokerID{0, 1}
}

func (p *ports) Cut(_ context.Context, broker cluster.BrokerID, req CutRequest) (marks []Mark, err error) {
	err = p.effect(func(fault) error { marks, err = p.cut(broker, req); return err })
	return marks, err
}

func (p *ports) Copy(ctx context.Context, _ cluster.BrokerID, req CopyRequest) ([]Copied, error) {
	object, copied := p.fill(req, p.room)
	for _, c := range copied {
		p.uploaded += c.To - c.From
		p.now = p.now.Add(time.Duration(c.To-c.From) * p.recordTime)
	}
	return copied, p.Put(ctx, string(req.Object), object)
}

func (p *ports) HasBatch(_ context.Context, _ cluster.BrokerID, q BatchQuery) (has bool, err error) {
	err = p.effect(func(fault) error {
		l := p.topics[q.Topic].logs[q.Partition]
		h, err := record.ParseHeader(l.all[q.Offset].batch())
		has = !l.removed[q.Offset] && h.CRC == q.CRC
		return err
	})
	return has, err
}

func (p *ports) State(context.Context) (s State, err error) {
	err = p.effect(func(fault) error { s, p.after[p.began] = p.state(), p.snapshot(); return nil })
	return s, err
}

// faultyStore is the metadata store of a writer.
type faultyStore struct {
	coord.Store
	ports *ports
}

func (s faultyStore) Get(ctx context.Context, path string) (n coord.Node, err error) {
	err = s.ports.effect(func(fault) error { n, err = s.Store.Get(ctx, path); return err })
	return n, err
}

func (s faultyStore) Multi(ctx context.Context, ops ...coord.Op) (r []coord.OpResult, err error) {
	err = s.ports.effect(func(fault) error { r, err = s.Store.Multi(ctx, ops...); return err })
	return r, err
}
