package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/chunk"
	"klamm/internal/broker/registry"
	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// term identifies a log that only grows, apart from compaction. After any other change it is read again.
type term struct {
	log   *commitlog.Log
	epoch cluster.LeaderEpoch
	start int64
}

// view is the state below an offset. It is immutable.
type view struct {
	term        term
	next        int64
	state       *registry.State
	unsupported error // see registry.State.Unsupported
}

var (
	errNoLeader = errors.New("topic " + cluster.SchemasTopic + " has no leader whose ISR has caught up")
	errLoading  = errors.New("it is loading topic " + cluster.SchemasTopic)
)

// follow returns the state at the high watermark. Only Run may load a log from its start, because a request could give
// up again and again before the end.
func (c *Coordinator) follow(ctx context.Context, mayLoad bool) (*view, error) {
	log, epoch := c.o.Replicas.SettledLog(partition)
	if log == nil || c.o.Replicas.InDoubt(partition) {
		return nil, errNoLeader
	}
	now, end := term{log, epoch, log.LogStartOffset()}, log.HighWatermark()
	v := c.view.Load()
	switch {
	case v != nil && v.term == now && v.next >= end:
		return v, nil
	case (v == nil || v.term != now) && !mayLoad:
		return nil, errLoading
	case !c.reading.Take(ctx, ""):
		return nil, ctx.Err()
	}
	defer c.reading.Give()
	before := c.view.Load()
	if v = before; v == nil || v.term != now {
		if !mayLoad {
			return nil, errLoading
		}
		v = &view{term: now, next: now.start, state: &registry.State{}}
	} else if v.next >= end {
		return v, nil
	}
	began := time.Now()
	v, err := c.read(ctx, v, end)
	if err != nil {
		return nil, err
	}
	if !c.view.CompareAndSwap(before, v) { // Run has resigned meanwhile
		return nil, errNoLeader
	}
	stats := v.state.Stats()
	c.o.Memory.Set(budget.Schemas, stats.Bytes)
	if before == nil {
		c.o.Log.Info("loaded the schema registry", "subjects", stats.Subjects, "versions", stats.Versions,
			"skipped_records", stats.Skipped, "duration", time.Since(began).Round(time.Millisecond))
	}
	return v, nil
}

// confirmTerm returns an error unless the store still names this broker as the leader in a term. A former leader that
// has not heard of its successor lacks the newest schemas. Its other responses are only late. But a consumer takes an
// id from a record, and gives that record up if the schema is not found.
func (c *Coordinator) confirmTerm(ctx context.Context, t term) error {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	var reads coord.Reads
	state := reads.PartitionState(partition)
	if err := cmp.Or(reads.Do(ctx, c.o.Store), state.Err); err != nil {
		return fmt.Errorf("it does not have that schema, and cannot check with the metadata store whether "+
			"it is up to date: %w", err)
	}
	if state.Value.Leader != c.o.Broker || state.Value.LeaderEpoch != t.epoch {
		return errNoLeader
	}
	return nil
}

// read returns the successor of a view that has all records below end.
func (c *Coordinator) read(ctx context.Context, from *view, end int64) (*view, error) {
	// A producer that gets an id writes it into records, which must not outlive the schema in a power cut.
	if err := from.term.log.Flush(); err != nil {
		return nil, fmt.Errorf("sync %s: %w", partition, err)
	}
	v := &view{term: from.term, next: from.next, state: from.state.Next()}
	for v.next < end {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		at := v.next
		if err := v.readPiece(); err != nil {
			err = fmt.Errorf("read %s at offset %d: %w", partition, v.next, err)
			if errors.Is(err, errDamaged) && c.o.Replicas.LeaveDamagedLog(partition, err) {
				c.o.Log.Error("the schemas are damaged on this broker, leaving the partition to another replica", "err", err)
			}
			return nil, err
		}
		if v.next == at { // compaction has removed the rest
			v.next = end
		}
	}
	if err := v.state.Unsupported(); err != nil {
		v.unsupported = lasting{fmt.Errorf("in topic %s, %w", cluster.SchemasTopic, err)}
	}
	return v, nil
}

const pieceBytes = 1 << 20

var errDamaged = errors.New("the records are damaged")

// readPiece applies the next batches to a view that nobody else has yet.
func (v *view) readPiece() error {
	r, err := v.term.log.Read(v.next, commitlog.ReadOptions{MaxBytes: pieceBytes, Isolation: commitlog.HighWatermark,
		MinOneMessage: true})
	if err != nil {
		return err
	}
	defer r.Records.Release()
	data := make([]byte, r.Records.Len())
	if _, err := r.Records.ReadInto(data); err != nil {
		return err
	}
	for len(data) > 0 {
		batch, rest, err := record.NextBatch(data)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err == nil {
			err = batch.VerifyCRC()
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errDamaged, err)
		}
		if !batch.IsControl() {
			err = batch.ForEach(0, func(r *record.Record) error {
				if r.Offset >= v.next {
					v.state.Apply(registry.Record{Key: r.Key, Value: r.Value})
				}
				return nil
			})
		}
		if err != nil {
			return err
		}
		v.next, data = batch.NextOffset(), rest
	}
	return nil
}

// settle waits until the outcome of all earlier appends is known, and returns the state after them.
func (c *Coordinator) settle(ctx context.Context) (*view, error) {
	outcome := make(chan replica.CommitOutcome, 1)
	c.o.Replicas.AwaitCommit(partition, func(o replica.CommitOutcome) { outcome <- o })
	select {
	case <-outcome:
		return c.follow(ctx, false)
	case <-ctx.Done():
		return nil, fmt.Errorf("the ISR of topic %s has not replicated an earlier change yet", cluster.SchemasTopic)
	}
}

// batchBytes keeps a batch below the default of max.message.bytes, which the topic of another registry may have.
const batchBytes = 512 << 10

// errUncertain is the reason if a change may or may not have been made.
var errUncertain = errors.New("it is unknown whether the change was made")

// commit appends records that were decided on a view, and waits until the state has them. Only those of a large subject
// need several batches, and the state is valid after each.
func (c *Coordinator) commit(ctx context.Context, on *view, records []registry.Record) error {
	// The store may have taken so long that another broker has led in between.
	if now, err := c.follow(ctx, false); err != nil || now.state != on.state {
		return errNoLeader
	}
	for i, some := range chunk.BySize(records, batchBytes, func(r registry.Record) int { return len(r.Key) + len(r.Value) }) {
		err := c.commitBatch(ctx, some)
		if err != nil && i > 0 && !errors.Is(err, errUncertain) {
			err = fmt.Errorf("%w, because only a part of it was written: %v", errUncertain, err)
		}
		if err != nil {
			return err
		}
		if now, err := c.follow(ctx, false); err != nil || now.term != on.term {
			return errLeaderChanged
		}
	}
	return nil
}

var errLeaderChanged = fmt.Errorf("%w, because the leader of topic %s has changed", errUncertain, cluster.SchemasTopic)

func (c *Coordinator) commitBatch(ctx context.Context, records []registry.Record) error {
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1})
	for _, r := range records {
		b.Append(c.o.Replicas.Clock().Stamp(), r.Key, r.Value)
	}
	batch, err := b.Build()
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	c.o.Replicas.Commit(partition, batch, func(o replica.CommitOutcome, code cluster.ErrorCode) { done <- errorOf(o, code) })
	select {
	case <-ctx.Done():
		return fmt.Errorf("%w, because the ISR of topic %s did not replicate it in time", errUncertain, cluster.SchemasTopic)
	case err := <-done:
		return err
	}
}

// errorOf returns the error of an append. A refusal is left to the client to repeat, because each attempt uses up an id
// or makes an undo entry.
func errorOf(o replica.CommitOutcome, code cluster.ErrorCode) error {
	switch {
	case o == replica.Committed:
		return nil
	case code == cluster.KafkaStorageError:
		return fmt.Errorf("%w, because a disk with topic %s is full or has failed; see klamm doctor", errUncertain,
			cluster.SchemasTopic)
	case o == replica.LeadershipEnded:
		return errLeaderChanged
	case code == cluster.NotLeaderOrFollower:
		return errNoLeader
	case code == cluster.MessageTooLarge || code == cluster.RecordListTooLarge:
		return registry.Errorf(registry.SchemaTooLarge, "The schema is too large for topic %s. Raise its max.message.bytes.",
			cluster.SchemasTopic)
	}
	return registry.Errorf(http.StatusServiceUnavailable, "Topic %s refuses the change with %v. See: klamm doctor",
		cluster.SchemasTopic, code)
}
