package round

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/chunk"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// CopyRequest asks a leader to upload batches as one object.
type CopyRequest struct {
	Object archive.Key
	Format archive.Format // the Cluster sets it
	// Probe is an object that the leader must find. Otherwise its bucket is not the controller's.
	Probe  archive.Key
	Ranges []Range
	// MaxBytes and Timeout limit the batches of the object and the time for it.
	MaxBytes int
	Timeout  time.Duration
}

// Range is a range of offsets, without To.
type Range struct {
	Leadership
	From, To int64
}

// Copied is the response for a Range. Once the object is full, the extent ends early and later ranges get no response.
// The extent begins late if records were deleted meanwhile.
type Copied struct {
	archive.Extent
	Failed string `json:",omitempty"`
	// CompactedBelow is the reach of the latest compaction, after the batches were read.
	CompactedBelow int64      `json:",omitempty"`
	Tombstones     Tombstones `json:",omitempty"`
}

// Tombstones is what a leader knows about the tombstones and transaction markers from the start of a range on. It is
// empty if another replica or an earlier process may have compacted them.
type Tombstones string

// The values of Tombstones.
const (
	AllKept     Tombstones = "kept"
	SomeRemoved Tombstones = "removed"
)

const (
	// UploadsPerBroker is the number of objects that a broker has in memory.
	UploadsPerBroker = 4
	// A request between brokers has at most 64 KiB, and a range takes rangeBytes beside its topic's name.
	requestBytes, rangeBytes = 60 << 10, 190
)

// copier runs the tasks of one broker in a round.
type copier struct {
	*Writer
	pace   pace
	broker cluster.BrokerID
	base   archive.Key

	// hasFailed stops the requests for the rest of the round, so that they do not time out one after the other.
	hasFailed atomic.Bool
	firstErr  sync.Once
	err       error
}

// run gives the new batches the time of a round. Recopies get what is left, and at least a quarter of it.
func (c *copier) run(ctx context.Context, updates []*update) error {
	began := c.Now()
	c.runTasks(ctx, updates, (*update).planAppend, (*update).finishAppend, c.pace.round)
	left := func() time.Duration { return max(c.pace.round-c.Now().Sub(began), c.pace.round/4) }
	c.runTasks(ctx, updates, (*update).planRest, (*update).finishAppend, left())
	c.runTasks(ctx, updates, (*update).planRecopy, (*update).finishRecopy, left())
	return c.err
}

func (c *copier) runTasks(ctx context.Context, updates []*update, plan func(*update) *task,
	finish func(*update, *task), within time.Duration) {
	tasks := make([]*task, len(updates))
	for i, u := range updates {
		tasks[i] = plan(u)
	}
	groups, deadline := group(tasks), c.Now().Add(within)
	c.each(len(groups), c.windowOf(c.broker).uploads(), func(i int) { c.upload(ctx, groups[i], deadline) })
	for i, u := range updates {
		if tasks[i] != nil {
			finish(u, tasks[i])
		}
	}
}

// group returns the lists of tasks that share objects. The urgent ones come first, and among equals the short ones, so
// that a long upload only delays its own partition.
func group(tasks []*task) (groups [][]*task) {
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool { return t == nil || t.hasEnded() })
	slices.SortStableFunc(tasks, func(a, b *task) int { return cmp.Compare(a.bytesLeft(), b.bytesLeft()) })
	for _, isUrgent := range []bool{true, false} {
		var shared []*task
		var alone [][]*task
		for _, t := range tasks {
			switch {
			case t.isUrgent != isUrgent:
			case t.shared:
				shared = append(shared, t)
			default:
				alone = append(alone, []*task{t})
			}
		}
		tails := chunk.BySize(shared, requestBytes, func(t *task) int { return rangeBytes + len(t.mark.Topic) })
		groups = slices.Concat(groups, tails, alone)
	}
	return groups
}

func (c *copier) upload(ctx context.Context, tasks []*task, deadline time.Time) {
	for !c.hasFailed.Load() {
		isLate := c.Now().After(deadline)
		tasks = slices.DeleteFunc(tasks, func(t *task) bool { return t.hasEnded() || isLate && t.canPause() })
		if len(tasks) == 0 {
			return
		}
		copied, err := c.request(ctx, tasks)
		if err != nil || len(copied) == 0 || len(copied) > len(tasks) {
			c.setErr(cmp.Or(err, errors.New("a response does not match its request")))
			c.hasFailed.Store(true)
			return
		}
		for i, r := range copied {
			tasks[i].take(r, c.Now())
			if r.Failed != "" {
				c.setErr(fmt.Errorf("broker %d cannot copy %s: %s", c.broker, tasks[i].mark.TopicPartition, r.Failed))
			}
		}
	}
}

// request asks for one object, and adapts the broker's window to the time that it takes.
func (c *copier) request(ctx context.Context, tasks []*task) ([]Copied, error) {
	folder, size := archive.Pieces, c.windowOf(c.broker)
	if tasks[0].shared {
		folder = archive.Tails
	}
	req := CopyRequest{Object: archive.NewKey(folder, c.base.Number()+1, c.Random()), Probe: c.base,
		MaxBytes: int(size) / size.uploads(), Timeout: c.pace.timeoutFor(size)}
	for _, t := range tasks {
		req.Ranges = append(req.Ranges, Range{t.mark.Leadership, t.next, t.end})
	}
	began := c.Now()
	copied, err := c.Cluster.Copy(ctx, c.broker, req)
	took, bytes := c.Now().Sub(began), int64(0)
	for _, r := range copied {
		bytes += int64(r.Size)
	}
	if next := c.pace.after(size.uploads(), bytes, took); next > size || took > c.pace.upload {
		c.setWindow(c.broker, next) // a small object says little about the speed, unless it is slow
	}
	return copied, err
}

func (c *copier) setErr(err error) { c.firstErr.Do(func() { c.err = err }) }
