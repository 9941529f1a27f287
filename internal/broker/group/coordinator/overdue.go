package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"klamm/internal/base/wait"
	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// An overdue offset is older than offsets.retention.minutes, and stays because its group could continue there. Only the
// leader of its partition knows when that ends, and all shards share the memory. So the coordinator decides for all.

// Overdue offsets give way from giveWayPercent of klamm.state.memory.max, until keptPercent is used. The doctor warns
// below both.
const (
	giveWayPercent = 90
	keptPercent    = 85
)

// serveOverdue removes the overdue offsets that are of no use, or whose memory is needed, until ctx ends.
func (c *Coordinator) serveOverdue(ctx context.Context) {
	for wait.Sleep(ctx, c.o.Config.Broker().OffsetsRetentionCheckInterval) {
		partitions, _ := c.overdue()
		if len(partitions) == 0 {
			continue
		}
		floors := c.o.Recovery.Floors(ctx, partitions)
		c.inEachShard(func(s *groups) { s.expire(group.ExpireOffsets{Floors: floors}) })
		c.giveWay()
	}
}

// inEachShard calls f on the goroutines of the shards, one at a time, and waits for that.
func (c *Coordinator) inEachShard(f func(*groups)) {
	for _, s := range c.shards.Machines() {
		var done sync.WaitGroup
		done.Add(1)
		s.PostAwaited(func() { f(s); done.Done() }, done.Done)
		done.Wait()
	}
}

// overdue returns the partitions and the groups with overdue offsets.
func (c *Coordinator) overdue() (_ []cluster.TopicPartition, all []group.Overdue) {
	partitions := map[cluster.TopicPartition]bool{}
	c.inEachShard(func(s *groups) {
		s.core.SetOffsetsRetention(c.offsetsRetention())
		all = append(all, s.core.Overdue(group.Time(s.NowMs()), group.Time(s.BehindMs()), partitions)...)
	})
	return slices.SortedFunc(maps.Keys(partitions), cluster.TopicPartition.Compare), all
}

// giveWay removes the oldest overdue offsets if the memory is nearly used up.
func (c *Coordinator) giveWay() {
	if c.o.State == nil || c.o.State.Used() < c.o.State.Max()/100*giveWayPercent {
		return
	}
	_, all := c.overdue()
	chosen := oldest(all, c.o.State.Used()-c.o.State.Max()/100*keptPercent, c.o.State.Max()/100)
	if len(chosen) == 0 {
		return
	}
	names, displaced := make([]string, len(chosen)), map[string]bool{}
	for i, g := range chosen {
		names[i], displaced[g.Group] = g.Group, true
	}
	c.inEachShard(func(s *groups) { s.expire(group.ExpireOffsets{Displaced: displaced}) })
	c.o.Log.Warn("removed the offsets of the groups that have been idle longest, because their memory is needed. Such a "+
		"group follows auto.offset.reset. Delete unused groups, or raise klamm.state.memory.max",
		"groups", len(names), "oldest", names[0], "youngest", names[len(names)-1])
	c.o.Recovery.OffsetsGaveWay(names)
}

// oldest returns the oldest groups that free the needed bytes. It returns none if all together have less than helpful,
// because their offsets would then be lost for nothing.
func oldest(all []group.Overdue, needed, helpful int64) []group.Overdue {
	slices.SortFunc(all, func(a, b group.Overdue) int { return cmp.Or(cmp.Compare(b.Age, a.Age), cmp.Compare(a.Group, b.Group)) })
	var freed int64
	for i, g := range all {
		if freed += int64(g.Bytes); freed >= needed {
			return all[:i+1]
		}
	}
	if freed < helpful {
		return nil
	}
	return all
}
