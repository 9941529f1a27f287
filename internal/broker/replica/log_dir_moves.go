package replica

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// moveStep is the number of bytes that are copied from one replica before the next one has its turn.
const moveStep = 1 << 20

// moveRateCheck is the time after which a throttled move notices a higher rate.
const moveRateCheck = time.Second

// Pauses after a failed step.
const (
	moveRetryFirst = time.Second
	moveRetryMax   = 5 * time.Minute
)

// logDirMoves copies replicas to other log dirs of this broker and then replaces the originals with the copies (Kafka:
// ReplicaAlterLogDirsManager). A few workers copy the replicas in turns. Changes are made under Manager.control.
type logDirMoves struct {
	m       *Manager
	workers int
	rate    func() int64 // bytes per second; math.MaxInt64 for no limit
	wake    wait.Signal
	failed  atomic.Int64 // number of failed steps

	mu struct {
		sync.Mutex
		byTP      map[cluster.TopicPartition]*logDirMove
		queue     []*logDirMove // in order; does not contain the moves that a worker is processing
		idle      *sync.Cond    // signals the end of a step
		paced     time.Time     // when the rate allows the next step
		pacedRate int64         // the rate that paceLocked saw last
	}
}

// logDirMove is the move of one replica. logDirMoves.mu guards it, except for mv, which belongs to the worker that
// processes the move.
type logDirMove struct {
	p        *Partition
	from, to *commitlog.Log
	mv       *commitlog.Move // nil before the first step and after a failed one
	began    time.Time
	inStep   bool
	gone     bool
	failures int
	due      time.Time
}

func newLogDirMoves(m *Manager, workers int, rate func() int64) *logDirMoves {
	w := &logDirMoves{m: m, workers: workers, rate: rate, wake: wait.NewSignal()}
	w.mu.byTP = map[cluster.TopicPartition]*logDirMove{}
	w.mu.idle = sync.NewCond(&w.mu)
	return w
}

func (w *logDirMoves) run(ctx context.Context) {
	var all sync.WaitGroup
	for range w.workers {
		all.Go(func() { w.work(ctx) })
	}
	all.Wait()
}

func (w *logDirMoves) work(ctx context.Context) {
	for ctx.Err() == nil {
		x, pause := w.next(time.Now())
		if x != nil {
			w.wake.Set() // there may be work for another worker
			w.step(x)
			continue
		}
		w.wake.Wait(ctx, pause)
	}
}

// next returns the next replica to copy, or the time to wait.
func (w *logDirMoves) next(now time.Time) (*logDirMove, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	wait := time.Hour
	w.paceLocked(now, 0)
	if pause := w.mu.paced.Sub(now); pause > 0 && len(w.mu.queue) > 0 {
		return nil, min(pause, moveRateCheck)
	}
	for i, x := range w.mu.queue {
		if pause := x.due.Sub(now); pause > 0 {
			wait = min(wait, pause)
			continue
		}
		w.mu.queue = slices.Delete(w.mu.queue, i, i+1)
		x.inStep = true
		return x, 0
	}
	return nil, wait
}

// paceLocked delays the next step by the time that the rate demands for the copied bytes.
func (w *logDirMoves) paceLocked(now time.Time, copied int) {
	rate := w.rate()
	if rate > w.mu.pacedRate { // a pause for a low rate can last for days
		w.mu.paced = now
	}
	w.mu.pacedRate = rate
	if copied > 0 && rate < math.MaxInt64 {
		w.mu.paced = later(w.mu.paced, now).Add(time.Duration(float64(copied) / float64(max(rate, 1)) * float64(time.Second)))
	}
}

// add starts to move a partition's log to its future replacement. The caller holds control.
func (w *logDirMoves) add(p *Partition, from, to *commitlog.Log) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.byTP[p.tp] != nil {
		return
	}
	x := &logDirMove{p: p, from: from, to: to, began: time.Now()}
	w.mu.byTP[p.tp] = x
	w.mu.queue = append(w.mu.queue, x)
	w.wake.Set()
}

// remove cancels moves and waits for their current steps. The copies stay. The caller holds control.
func (w *logDirMoves) remove(tps []cluster.TopicPartition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.mu.byTP) == 0 {
		return
	}
	for _, tp := range tps {
		x := w.mu.byTP[tp]
		if x == nil {
			continue
		}
		x.gone = true
		delete(w.mu.byTP, tp)
		w.mu.queue = slices.DeleteFunc(w.mu.queue, func(y *logDirMove) bool { return y == x })
		for x.inStep {
			w.mu.idle.Wait()
		}
	}
}

// step copies one piece of a replica, or completes its move.
func (w *logDirMoves) step(x *logDirMove) {
	n, complete, err := x.copyPiece()
	w.mu.Lock()
	x.inStep = false
	w.mu.idle.Broadcast()
	gone := x.gone
	w.paceLocked(time.Now(), n)
	w.mu.Unlock()
	if err == nil && complete && !gone {
		err = w.finish(x)
	}
	if err != nil && err != errNoRoomForCopy { // the copy starts again, so only the end of the move is a success
		w.report(x, err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case x.gone:
	case err == errNoRoomForCopy && x.canGoOn():
		x.due = time.Now().Add(moveRetryFirst)
		w.mu.queue = append(w.mu.queue, x)
	case commitlog.Code(err) == cluster.KafkaStorageError && !x.canGoOn(), commitlog.Code(err) == cluster.UnknownTopicOrPartition:
		w.dropLocked(x) // a dir failed, or the replica is being deleted
	case err != nil:
		w.failed.Add(1)
		x.mv = nil
		x.due = time.Now().Add(min(moveRetryFirst<<min(x.failures, 20), moveRetryMax))
		x.failures++
		w.mu.queue = append(w.mu.queue, x)
		w.m.log.Error("cannot move a replica to another log dir, retrying", "topic", x.p.tp.Topic, "partition", x.p.tp.Partition,
			"from", x.from.Dir(), "to", x.to.Dir(), "err", err)
	default:
		x.failures = 0
		w.mu.queue = append(w.mu.queue, x)
	}
}

func (x *logDirMove) canGoOn() bool {
	logs := x.p.env.logs
	return logs.CheckDir(x.from.Dir()) == nil && logs.CheckDir(x.to.Dir()) == nil
}

func (w *logDirMoves) dropLocked(x *logDirMove) {
	x.gone = true
	if w.mu.byTP[x.p.tp] == x {
		delete(w.mu.byTP, x.p.tp)
	}
}

// errNoRoomForCopy lets a move wait; see WaitingCopies.
var errNoRoomForCopy error = &commitlog.Error{Code: cluster.KafkaStorageError, Message: "the disk has no room"}

// copyPiece copies one piece. complete is set if the rest is small enough to copy while appends wait.
func (x *logDirMove) copyPiece() (n int, complete bool, err error) {
	if x.mv == nil {
		if x.mv, err = commitlog.NewMove(x.from, x.to); err != nil {
			return 0, false, err
		}
	}
	if !x.to.Volume().Admit(volume.Copy, moveStep) {
		return 0, false, errNoRoomForCopy
	}
	n, done, err := x.mv.Step(moveStep)
	if err != nil || !done {
		return n, false, err
	}
	if err := x.mv.Flush(); err != nil {
		return 0, false, err
	}
	n, _, err = x.mv.Step(moveStep)
	return n, n < moveStep, err
}

// finish replaces the replica with its copy, unless the move was cancelled. Appends to the partition and reads from it
// wait.
func (w *logDirMoves) finish(x *logDirMove) error {
	m := w.m
	m.control.Lock()
	defer m.control.Unlock()
	w.mu.Lock()
	gone := x.gone
	w.mu.Unlock()
	if gone {
		return nil
	}
	if err := x.p.exchangeLog(x); err != nil {
		return err
	}
	w.mu.Lock()
	w.dropLocked(x)
	w.mu.Unlock()
	m.log.Info("moved a replica to another log dir", "topic", x.p.tp.Topic, "partition", x.p.tp.Partition, "from", x.from.Dir(), "to", x.to.Dir(),
		"bytes", x.to.Size(), "duration", time.Since(x.began))
	m.wakeAll(x.p.tp) // waiting requests hold positions in the old files
	return nil
}

func (p *Partition) exchangeLog(x *logDirMove) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed || p.mu.log != x.from {
		return errNotFollowing
	}
	err := x.mv.Finish()
	if current, ok := p.env.logs.Get(p.tp); ok && current == x.to {
		p.mu.log = current
		p.logMoves.Add(1)
		return nil
	}
	return err
}

// gauges returns the number of moves, the largest number of records that a copy lacks, and the number of moves that
// wait after a failure.
func (w *logDirMoves) gauges() (moving int, maxLag int64, failed int) {
	w.mu.Lock()
	all := slices.Collect(maps.Values(w.mu.byTP))
	for _, x := range all {
		if x.failures > 0 {
			failed++
		}
	}
	w.mu.Unlock()
	for _, x := range all {
		maxLag = max(maxLag, x.from.LogEndOffset()-x.to.LogEndOffset())
	}
	return len(all), maxLag, failed
}

// ReplicaLogDir names the desired log dir of a replica.
type ReplicaLogDir struct {
	TP  cluster.TopicPartition
	Dir string // as in log.dirs, or its absolute path
}

// AlterReplicaLogDirs starts to move replicas to other log dirs of this broker and returns one error code for each
// (KIP-113, Kafka: ReplicaManager.alterReplicaLogDirs). It cancels a move to a different dir, also if the replica
// already is in the desired one. For a partition that is not hosted here it stores the dir for a later replica and
// returns REPLICA_NOT_AVAILABLE, or UNKNOWN_TOPIC_OR_PARTITION if the partition does not exist.
func (m *Manager) AlterReplicaLogDirs(want []ReplicaLogDir) []cluster.ErrorCode {
	codes := make([]cluster.ErrorCode, len(want))
	m.control.Lock()
	defer m.control.Unlock()
	for i, r := range want {
		code, err := m.alterReplicaLogDirLocked(r)
		if codes[i] = code; code != cluster.None {
			m.log.Warn("refused to move a replica to another log dir", "topic", r.TP.Topic, "partition", r.TP.Partition, "to", r.Dir, "code", code, "err", err)
		}
	}
	return codes
}

func (m *Manager) alterReplicaLogDirLocked(r ReplicaLogDir) (cluster.ErrorCode, error) {
	if cluster.ValidateTopicName(r.TP.Topic) != nil || !commitlog.HasMovableName(r.TP) {
		return cluster.InvalidTopicException, errors.New("the topic name is invalid, or too long for the directory of a copy")
	}
	r.Dir = m.logs.DirNamed(r.Dir)
	if err := m.logs.CheckDir(r.Dir); err != nil {
		return commitlog.Code(err), err
	}
	p, state := m.Partition(r.TP)
	if state == HostedOffline {
		return cluster.KafkaStorageError, errors.New("the replica is offline")
	}
	var log *commitlog.Log
	if p != nil {
		log = p.Log()
	}
	if m.logs.IsCordoned(r.Dir) && (log == nil || log.Dir() != r.Dir) { // its present dir cancels a move
		return cluster.InvalidReplicaAssignment, errors.New("the log dir is in cordoned.log.dirs")
	}
	if log == nil {
		code := cluster.ReplicaNotAvailable
		if p == nil && !m.Exists(m.metadata.Image(), r.TP) {
			code = cluster.UnknownTopicOrPartition
		}
		if !m.logs.PreferDir(r.TP, r.Dir) {
			return code, errors.New("this broker has no such replica, and cannot remember the log dir for it, because it does so for too many others")
		}
		return code, errors.New("this broker has no such replica; if it gets one, it will use that log dir")
	}
	return m.moveLogLocked(p, log, r.Dir)
}

func (m *Manager) moveLogLocked(p *Partition, log *commitlog.Log, dir string) (cluster.ErrorCode, error) {
	if future, moving := m.logs.Future(p.tp); moving && future.Dir() != dir {
		m.moves.remove([]cluster.TopicPartition{p.tp})
		if err := m.logs.DropFuture(p.tp); err != nil {
			return commitlog.Code(err), err
		}
	}
	if log.Dir() == dir {
		return cluster.None, nil
	}
	future, err := m.logs.CreateFuture(log, dir)
	if err != nil {
		return commitlog.Code(err), err
	}
	m.moves.add(p, log, future)
	return cluster.None, nil
}

// resumeMovesLocked continues moves that a restart or a StopReplica request has interrupted. The caller holds control.
func (m *Manager) resumeMovesLocked() {
	for _, future := range m.logs.Futures() {
		if p, _ := m.Partition(future.TopicPartition()); p != nil {
			if log := p.Log(); log != nil {
				m.moves.add(p, log, future)
			}
		}
	}
}
