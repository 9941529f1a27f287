package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// Holdup is a partition in which a record waits for a group, or the group for a transaction.
type Holdup struct {
	klammapi.Verdict
	// Skip is the command that skips the record, if the group stands at it. If it cannot be reset while it runs,
	// NotLive says why, and its consumers must stop first.
	Skip, NotLive string
}

// holdupsShown limits the partitions that a report explains.
const holdupsShown = 5

// addVerdicts judges the partitions of a group that is no share group.
func (c *Client) addVerdicts(ctx context.Context, g *GroupReport) {
	rests := map[klammapi.Position]*klammapi.Rest{} // by their offsets, and one for each partition at offset -1
	for _, r := range g.Trend.Rests {
		rests[r.Position], rests[klammapi.Position{Topic: r.Topic, Partition: r.Partition, Offset: -1}] = &r, &r
	}
	readings := make([]klammapi.Reading, len(g.Offsets))
	var unread []*klammapi.Reading
	for i, o := range g.Offsets {
		r := &readings[i]
		r.Position = klammapi.Position{Topic: o.Topic, Partition: o.Partition, Offset: int64(o.Next)}
		r.Rest = cmp.Or(rests[r.Position], rests[klammapi.Position{Topic: o.Topic, Partition: o.Partition, Offset: -1}])
		r.End, r.Consumer = int64(o.End), g.consumerOf(o)
		if o.Behind > 0 && r.Consumer != klammapi.NoConsumer {
			unread = append(unread, r)
		}
	}
	c.addAhead(ctx, unread)
	// Only the coordinator can judge consumers that restart all the time. They are hardly ever members.
	all := slices.DeleteFunc(slices.Clone(g.Trend.Stuck), func(v klammapi.Verdict) bool { return v.NoCommit != klammapi.Restarts })
	restarting := map[klammapi.Position]klammapi.Verdict{}
	for _, v := range all {
		restarting[klammapi.Position{Topic: v.Topic, Partition: v.Partition, Offset: -1}] = v
	}
	for i, r := range readings {
		v, isJudged := restarting[r.Position]
		if !isJudged {
			v = klammapi.Judge(r)
		}
		if g.Offsets[i].Verdict = &v; !isJudged && (v.For > 0 || v.Transaction != nil) {
			all = append(all, v)
		}
	}
	c.nameTransactions(ctx, all)
	g.setHoldups(all)
	c.addSkips(ctx, g)
}

func (g *GroupReport) isRebalancing() bool {
	return strings.Contains(g.State, "rebalance") || g.State == "assigning" || g.State == "reconciling"
}

func (g *GroupReport) consumerOf(o GroupOffset) klammapi.Consumer {
	switch {
	case o.Member != "":
		return klammapi.MemberConsumer
	case g.Members > 0 && (g.isRebalancing() || !g.hasAssignments):
		return klammapi.ConsumerUnknown
	case g.Members == 0 && g.Trend.Committed > 0:
		return klammapi.AssignConsumer
	}
	return klammapi.NoConsumer
}

// setHoldups keeps the first verdicts: those that are stuck, then transactions, each by their time.
func (g *GroupReport) setHoldups(all []klammapi.Verdict) {
	rank := func(v klammapi.Verdict) int {
		switch {
		case v.IsStuck():
			return 0
		case v.Transaction != nil:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(all, func(a, b klammapi.Verdict) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Waited(), a.Waited()))
	})
	for _, v := range all[:min(len(all), holdupsShown)] {
		g.Holdups = append(g.Holdups, Holdup{Verdict: v})
	}
	g.MoreHoldups = len(all) - len(g.Holdups)
}

// addSkips adds the reset that works for the group as it is.
func (c *Client) addSkips(ctx context.Context, g *GroupReport) {
	notLive := sync.OnceValue(func() string {
		if g.Members == 0 && g.Trend.Committed == 0 {
			return "its consumers restart all the time"
		}
		if g.Members == 0 {
			return "its consumers use assign(), and would overwrite the new offset"
		}
		ctx, cancel := context.WithTimeout(ctx, historyTimeout)
		defer cancel()
		return ReasonNotLive(c.CheckSeek(ctx, g.Name, true))
	})
	for i, h := range g.Holdups {
		if h.Motion == klammapi.StandsAtRecord {
			g.Holdups[i].NotLive, g.Holdups[i].Skip = notLive(), h.SkipCommand(g.Name, notLive() == "")
		}
	}
}

// addAhead asks the leaders what comes after the offsets. If there are too many, it takes the longest rests.
func (c *Client) addAhead(ctx context.Context, readings []*klammapi.Reading) {
	if len(readings) == 0 {
		return
	}
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return
	}
	rested := func(r *klammapi.Reading) klammapi.Age {
		if r.Rest == nil {
			return 0
		}
		return r.Rest.For
	}
	slices.SortStableFunc(readings, func(a, b *klammapi.Reading) int { return cmp.Compare(rested(b), rested(a)) })
	readings = readings[:min(len(readings), klammapi.PositionsMax)]
	positions := make([]klammapi.Position, len(readings))
	for i, r := range readings {
		positions[i] = r.Position
	}
	body, _ := json.Marshal(positions) // strings and numbers have no errors
	var mu sync.Mutex
	hasKafka := false
	req := wire.OwnRequest{Path: klammapi.AheadPath, Body: body}
	c.Conn.askEach(ctx, cluster.Brokers, req, func(_ int32, answer func(any) error) {
		var found []*klammapi.Ahead
		err := answer(&found)
		mu.Lock()
		defer mu.Unlock()
		hasKafka = hasKafka || isNotKlamm(err)
		if err == nil && len(found) == len(readings) {
			for i, r := range readings {
				r.Ahead = cmp.Or(r.Ahead, found[i])
			}
		}
	})
	if hasKafka {
		c.addTransactionsAhead(ctx, readings)
	}
}

// addTransactionsAhead finds the transactions that begin at committed offsets, with Kafka's own requests. It is for
// leaders that run Kafka.
func (c *Client) addTransactionsAhead(ctx context.Context, readings []*klammapi.Reading) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	var set kadm.TopicsSet
	for _, r := range readings {
		if r.Ahead == nil {
			set.Add(r.Topic, r.Partition)
		}
	}
	if len(set) == 0 {
		return
	}
	described, _ := c.describeProducers(ctx, set) // without an answer, the verdicts are unknown
	for _, r := range readings {
		for _, p := range described[r.Topic].Partitions[r.Partition].ActiveProducers {
			if r.Ahead == nil && p.CurrentTxnStartOffset == max(r.Offset, 0) {
				t := &klammapi.OpenTransaction{Producer: p.ProducerID, Offset: p.CurrentTxnStartOffset}
				r.Ahead = &klammapi.Ahead{Transaction: t}
			}
		}
	}
}

// nameTransactions adds the ids of the open transactions that their coordinators show to the user.
func (c *Client) nameTransactions(ctx context.Context, verdicts []klammapi.Verdict) {
	var producers []int64
	for _, v := range verdicts {
		if v.Transaction != nil {
			producers = append(producers, v.Transaction.Producer)
		}
	}
	if len(producers) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	listed, _ := c.Conn.Admin.ListTransactions(ctx, producers, nil) // the others are named by their producers
	ids := map[int64]string{}
	for id, t := range listed {
		if (Transaction{State: t.State}).Open() { // otherwise it hangs, and its id does not lead to it
			ids[t.ProducerID] = id
		}
	}
	for _, v := range verdicts {
		if v.Transaction != nil {
			v.Transaction.ID = ids[v.Transaction.Producer]
		}
	}
}

// whyUnjudged returns a sentence about partitions with a lag that have no member or no verdict, or "".
func (g *GroupReport) whyUnjudged() string {
	var orphans, uncommitted []string
	isUnknown := false
	for _, o := range g.Offsets {
		switch name := fmt.Sprintf("%s-%d", o.Topic, o.Partition); {
		case o.Verdict == nil || o.Behind <= 0:
		case o.Verdict.Motion == klammapi.HasNoMember:
			orphans = append(orphans, name)
		case o.Verdict.Motion == klammapi.MotionUnknown && o.Next < 0:
			uncommitted = append(uncommitted, name)
		case o.Verdict.Motion == klammapi.MotionUnknown:
			isUnknown = true
		}
	}
	switch {
	case len(orphans) > 0:
		return "No member reads " + klammapi.Some(orphans) + "."
	case len(uncommitted) > 0:
		return "It has committed no offset for " + klammapi.Some(uncommitted) + ", so its position there is not known."
	case isUnknown && len(g.Trend.Rests) == 0:
		return "It is not known whether it makes progress. Its coordinator must run klamm, and needs about a minute " +
			"to tell."
	}
	return ""
}
