package round

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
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
	CompactedBelow int64 `json:",omitempty"`
}

const (
	// UploadsPerBroker is the number of objects that a broker has in memory.
	UploadsPerBroker = 4
	// A request between brokers has at most 64 KiB, and a range takes rangeBytes beside its topic's name.
	requestBytes, rangeBytes = 60 << 10, 190
	// saveProgressAfter ends a round with a partial point, so that a restart does not lose a long first copy.
	saveProgressAfter = 10 * time.Minute
)

// copier runs the tasks of a round.
type copier struct {
	*Writer
	base  archive.Key
	began time.Time

	mu      sync.Mutex
	skipped map[cluster.BrokerID]bool
	err     error // the first one
}

func (c *copier) run(ctx context.Context, tasks map[cluster.BrokerID][]*task) {
	brokers := slices.Sorted(maps.Keys(tasks))
	c.each(len(brokers), len(brokers), func(i int) {
		groups := group(tasks[brokers[i]])
		c.each(len(groups), UploadsPerBroker, func(j int) { c.upload(ctx, brokers[i], groups[j]) })
	})
}

// group returns the lists of tasks that share objects.
func group(tasks []*task) [][]*task {
	var shared []*task
	var alone [][]*task
	for _, t := range tasks {
		switch {
		case t.hasEnded():
		case t.shared:
			shared = append(shared, t)
		default:
			alone = append(alone, []*task{t})
		}
	}
	return append(chunk.BySize(shared, requestBytes, func(t *task) int { return rangeBytes + len(t.mark.Topic) }), alone...)
}

func (c *copier) upload(ctx context.Context, broker cluster.BrokerID, tasks []*task) {
	for len(tasks) > 0 && !c.isSkipped(broker) {
		folder := archive.Pieces
		if tasks[0].shared {
			folder = archive.Tails
		}
		req := CopyRequest{Object: archive.NewKey(folder, c.base.Number()+1, c.Random()), Probe: c.base}
		for _, t := range tasks {
			req.Ranges = append(req.Ranges, Range{t.mark.Leadership, t.next, t.mark.End})
		}
		copied, err := c.Cluster.Copy(ctx, broker, req)
		if err != nil || len(copied) == 0 || len(copied) > len(tasks) {
			c.setErr(cmp.Or(err, errors.New("a response does not match its request")))
			c.skip(broker)
			return
		}
		now := c.Now()
		for i, r := range copied {
			tasks[i].take(r, c.began, now)
			if r.Failed != "" {
				c.setErr(fmt.Errorf("broker %d cannot copy %s: %s", broker, tasks[i].mark.TopicPartition, r.Failed))
			}
		}
		isLate := now.Sub(c.began) > saveProgressAfter
		tasks = slices.DeleteFunc(tasks, func(t *task) bool { return t.hasEnded() || isLate && t.canContinue() })
	}
}

// setErr records err if it is the first error.
func (c *copier) setErr(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = cmp.Or(c.err, err)
}

// skip stops requests to broker for the rest of the round, so that they do not time out one after the other.
func (c *copier) skip(broker cluster.BrokerID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skipped[broker] = true
}

func (c *copier) isSkipped(broker cluster.BrokerID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.skipped[broker]
}
