package audit

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

const (
	writeTimeout = 10 * time.Second
	// The pause after a failed write doubles from the time in which a new topic gets its leader.
	firstPause, longestPause = 20 * time.Millisecond, 5 * time.Second
	// drainTimeout limits the time for which the queue delays the stop of a broker.
	drainTimeout = 2 * time.Second
	batchBytes   = 256 << 10 // a batch ends with the entry that reaches this size
)

var (
	partition = cluster.TopicPartition{Topic: cluster.AuditTopic}
	writeTask = background.Task{Name: "write to the audit topic", Effect: "Only this broker has its latest audit log entries."}

	errNoTopic  = errors.New("the topic does not exist yet")
	errNoLeader = errors.New("the topic has no leader")
)

// Run writes the queue to the topic until ctx ends.
func (a *Audit) Run(ctx context.Context) error {
	defer a.peers.Close()
	for a.flush(ctx) {
		if len(a.queue()) == 0 {
			a.noted.Await(ctx)
		} else {
			a.noted.Wait(ctx, longestPause) // the topic may have been turned on by then
		}
	}
	return nil
}

// Drain writes the queue to the topic before the broker stops, because it may never return.
func (a *Audit) Drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	a.flush(ctx)
	if n := len(a.queue()); n > 0 && a.o.HasTopic() {
		a.o.Log.Warn("the audit topic cannot be written now; this broker's last entries wait for its next start",
			"topic", cluster.AuditTopic, "entries", n)
	}
}

// flush writes until the queue is empty or the topic is turned off. It returns false if ctx has ended.
func (a *Audit) flush(ctx context.Context) bool {
	for pause := firstPause; ctx.Err() == nil && a.o.HasTopic() && len(a.queue()) > 0; {
		err := a.writeBatch(ctx)
		a.o.Failures.NoteUntil(writeTask, err, func() bool { return !a.o.HasTopic() || len(a.queue()) == 0 })
		a.reportDropped()
		if err == nil {
			pause = firstPause
			continue
		}
		wait.Sleep(ctx, pause)
		if pause < longestPause && 2*pause >= longestPause {
			a.o.Log.Warn("cannot write to the audit topic, retrying", "topic", cluster.AuditTopic, "err", err)
		}
		pause = min(2*pause, longestPause)
	}
	return ctx.Err() == nil
}

func (a *Audit) reportDropped() {
	a.mu.Lock()
	dropped := a.mu.dropped
	a.mu.dropped = 0
	a.mu.Unlock()
	if dropped > 0 {
		a.o.Log.Warn("entries are missing in the audit log, because the broker could not write them in time",
			"topic", cluster.AuditTopic, "entries", dropped)
	}
}

// writeBatch moves the oldest entries from the queue to the topic, as any producer does. After an error the topic may
// have them or not, so it can get an entry twice.
func (a *Audit) writeBatch(ctx context.Context) error {
	select {
	case a.writing <- struct{}{}:
		defer func() { <-a.writing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	leader, err := a.leader()
	if errors.Is(err, errNoTopic) {
		return cmp.Or(a.o.CreateTopic(ctx), err)
	} else if err != nil {
		return err
	}
	if err := a.dequeueUnsure(ctx); err != nil {
		return err
	}
	// The timestamp of a record is the time of its write, which tells readers how far back they must read.
	batch, now := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1}), time.Now().UnixMilli()
	written, size := map[klammapi.ChangeKey]bool{}, 0
	for _, c := range a.queue() {
		value, err := encode(c)
		if err != nil {
			return err
		}
		batch.Append(now, nil, value)
		written[c.Key()] = true
		if size += len(value); size >= batchBytes {
			break
		}
	}
	if size == 0 {
		return nil
	}
	records, err := batch.Build()
	if err != nil {
		return err
	}
	err = a.peers.Use(ctx, leader, func(conn *wire.ClientConn) error {
		return conn.Produce(ctx, partition, records, writeTimeout)
	})
	if err == nil {
		a.dequeue(written)
	}
	return err
}

// dequeueUnsure removes those entries of the spool file that the topic has already. The file can be behind the queue,
// and releases before 0.7.0 kept entries in both.
func (a *Audit) dequeueUnsure(ctx context.Context) error {
	for before := klammapi.LogEnd; len(a.unsure) > 0; {
		p, err := a.ReadPage(ctx, before, func(*klammapi.Change) bool { return true }, math.MaxInt)
		if err != nil {
			return err
		}
		stored := map[klammapi.ChangeKey]bool{}
		for _, c := range p.Changes {
			stored[c.Key()] = true
		}
		a.dequeue(stored)
		if before = p.Earlier; p.HasAllSince(a.unsure[0].At) {
			a.unsure = nil
		}
	}
	return nil
}

func (a *Audit) leader() (cluster.BrokerID, error) {
	p, ok := a.o.Topics.Image().Partition(partition)
	switch {
	case !ok:
		return cluster.NoBroker, errNoTopic
	case p.Leader < 0:
		return cluster.NoBroker, errNoLeader
	}
	return p.Leader, nil
}
