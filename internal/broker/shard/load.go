package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

const (
	// loadsAtOnce limits the number of concurrent loads, because each needs a buffer of Options.LoadBufferSize.
	loadsAtOnce = 4
	// loadRetry is the pause after a failed load. The disk may recover, or the leadership may be about to end.
	loadRetry = time.Second
)

// errNotLeader ends a load if the broker does not lead the partition any more.
var errNotLeader = errors.New("not the leader of the partition")

// errDamaged is returned if the checksum of a batch is wrong.
var errDamaged = errors.New("the records are damaged")

// loadBuffers lets the loads after a start or a failover share their buffers.
var loadBuffers = sync.Pool{New: func() any { return new([]byte) }}

// loads is shared by all shards of a manager.
type loads struct {
	slots                         chan struct{} // holds one element per running load
	done, failed, nanos, nanosMax atomic.Int64
}

func newLoads() *loads { return &loads{slots: make(chan struct{}, loadsAtOnce)} }

func (l *loads) finished(d time.Duration) {
	l.done.Add(1)
	l.nanos.Add(int64(d))
	for {
		old := l.nanosMax.Load()
		if int64(d) <= old || l.nanosMax.CompareAndSwap(old, int64(d)) {
			return
		}
	}
}

// LoadStats counts the loads since the start.
type LoadStats struct {
	Loads, Failed int64
	Time, TimeMax time.Duration // total time of all loads, and the longest one
}

// LoadStats returns the statistics of all loads.
func (m *Manager[M]) LoadStats() LoadStats {
	l := m.loads
	return LoadStats{Loads: l.done.Load(), Failed: l.failed.Load(), Time: time.Duration(l.nanos.Load()), TimeMax: time.Duration(l.nanosMax.Load())}
}

// HoldLoads waits for the running loads and blocks further ones until release is called. Tests use it to check the
// behaviour during a load.
func (m *Manager[M]) HoldLoads() (release func()) {
	for range loadsAtOnce {
		m.loads.slots <- struct{}{}
	}
	return func() {
		for range loadsAtOnce {
			<-m.loads.slots
		}
	}
}

var loadTask = background.Task{Name: "load of coordinator state", Effect: "Its groups or transactions are unavailable."}

// load reads the whole partition and passes its records to the shard. After an error it starts again from the
// beginning, until it succeeds or the context ends.
func (s *Shard) load(ctx context.Context, out chan<- func()) {
	if s.pause > 0 && !wait.Sleep(ctx, s.pause) {
		return
	}
	for {
		err := s.loadOnce(ctx, out)
		s.o.Replicas.Failures().NoteUntil(loadTask.Of(s.TP().String(), ""), err, func() bool { return ctx.Err() != nil })
		if err == nil || ctx.Err() != nil {
			return
		}
		if errors.Is(err, errNotLeader) {
			s.log.Debug("did not load coordinator state, another broker leads the partition", "err", err)
		} else if errors.Is(err, errDamaged) && s.o.Replicas.LeaveDamagedLog(s.TP(), err) {
			s.loads.failed.Add(1)
			s.log.Error("coordinator state is damaged on this broker, leaving the partition to another replica", "err", err)
		} else {
			s.loads.failed.Add(1)
			s.log.Error("cannot load coordinator state, retrying; clients of this partition wait", "err", err)
		}
		if !wait.Sleep(ctx, loadRetry) {
			return
		}
	}
}

func (s *Shard) loadOnce(ctx context.Context, out chan<- func()) error {
	select {
	case s.loads.slots <- struct{}{}:
		defer func() { <-s.loads.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	start := time.Now()
	log, epoch, code := s.o.Replicas.LeaderLog(s.TP())
	switch code {
	case cluster.None:
	case cluster.NotLeaderOrFollower:
		return errNotLeader // the resignation will follow
	default:
		return fmt.Errorf("open the log of %s: %v", s.TP(), code)
	}
	send := func(f func()) error {
		select {
		case out <- f:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	run := func(f func()) error {
		ran := make(chan struct{})
		if err := send(func() { f(); close(ran) }); err != nil {
			return err
		}
		<-ran // the shard runs every function that it has received
		return nil
	}
	if err := send(s.machine.Reset); err != nil {
		return err
	}
	at, batches := log.LogStartOffset(), 0
	buf := loadBuffers.Get().(*[]byte)
	defer loadBuffers.Put(buf)
	// Check the end after each piece, because markers of transactions are appended during the load.
	for at < log.LogEndOffset() {
		piece, err := s.readPiece(log, at, buf)
		if err != nil {
			return err
		}
		var next int64
		var loaded int
		if ended := run(func() { next, loaded, err = s.loadPiece(piece, at) }); ended != nil || err != nil {
			return cmp.Or(ended, err)
		}
		if next == at {
			break // there are no records up to the end
		}
		at, batches = next, batches+loaded
	}
	if err := s.machine.FinishLoad(ctx, run); err != nil {
		return err
	}
	s.loaded.Store(true)
	s.loads.finished(time.Since(start))
	if batches > 0 {
		s.log.Info("loaded coordinator state", "leader_epoch", epoch, "batches", batches, "duration", time.Since(start).Round(time.Millisecond))
	}
	return nil
}

// readPiece reads batches from an offset on. The last one may be incomplete.
func (s *Shard) readPiece(log *commitlog.Log, at int64, buf *[]byte) ([]byte, error) {
	r, err := log.Read(at, commitlog.ReadOptions{MaxBytes: s.o.LoadBufferSize(), Isolation: commitlog.LogEnd, MinOneMessage: true})
	if err != nil {
		return nil, fmt.Errorf("read %s from offset %d: %w", s.TP(), at, err)
	}
	defer r.Records.Release()
	if n := r.Records.Len(); cap(*buf) < n {
		*buf = make([]byte, n+n/4) // the next partition is likely to have a similar size
	}
	data := (*buf)[:r.Records.Len()]
	if _, err := r.Records.ReadInto(data); err != nil {
		return nil, fmt.Errorf("read %s from offset %d: %w", s.TP(), at, err)
	}
	return data, nil
}

// loadPiece passes the complete batches of a piece to the machine. It returns the offset after them, and their number.
func (s *Shard) loadPiece(data []byte, at int64) (next int64, batches int, err error) {
	next = at
	for len(data) > 0 {
		batch, rest, err := record.NextBatch(data)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err != nil {
			return at, 0, fmt.Errorf("read %s after offset %d: %w", s.TP(), next, err)
		}
		if err := batch.VerifyCRC(); err != nil {
			return at, 0, fmt.Errorf("read %s at offset %d: %w: %w", s.TP(), batch.BaseOffset, errDamaged, err)
		}
		if err := s.machine.Load(batch, at); err != nil {
			return at, 0, fmt.Errorf("read %s at offset %d: %w", s.TP(), batch.BaseOffset, err)
		}
		next, data, batches = batch.NextOffset(), rest, batches+1
	}
	return next, batches, nil
}
