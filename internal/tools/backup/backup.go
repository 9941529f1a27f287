// Package backup operates a cluster's backup in a bucket: it lists and restores topics, fills replicas, and adopts and
// prunes the bucket. The brokers do the work.
package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/tools/ops"
)

// Status returns the state of the backup, with the downloads of all brokers added up.
func Status(ctx context.Context, c *ops.Client) (*klammapi.Bucket, error) {
	b := new(klammapi.Bucket)
	if err := c.Conn.Ask(ctx, "/bucket", b); err != nil || len(b.Downloads) == 0 {
		return b, err
	}
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	others := slices.DeleteFunc(slices.Clone(cluster.Brokers), func(id int32) bool { return id == cluster.Controller })
	c.Conn.AskConcurrently(ctx, others, wire.OwnRequest{Path: "/bucket"}, func(id int32, answer func(any) error) {
		var there klammapi.Bucket
		err := answer(&there)
		mu.Lock()
		defer mu.Unlock()
		for i := range b.Downloads {
			addDownload(&b.Downloads[i], id, there.Downloads, err)
		}
	})
	return b, nil
}

func addDownload(sum *klammapi.BucketDownload, broker int32, of []klammapi.BucketDownload, err error) {
	var d klammapi.BucketDownload
	if i := slices.IndexFunc(of, func(d klammapi.BucketDownload) bool { return d.TopicID == sum.TopicID }); i >= 0 {
		d = of[i]
	} else if err != nil {
		d.Problem = err.Error()
	}
	sum.Done, sum.Total, sum.Left = sum.Done+d.Done, sum.Total+d.Total, max(sum.Left, d.Left)
	if d.Problem != "" && !sum.Stopped {
		sum.Problem, sum.Stopped = fmt.Sprintf("broker %d: %s", broker, d.Problem), d.Stopped
	}
}

// List returns the topics of the backup, or the restore points of one.
func List(ctx context.Context, c *ops.Client, q klammapi.BucketQuery) (*klammapi.BucketList, error) {
	const waitMs = 600_000 // the broker reads every restore point
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	list := new(klammapi.BucketList)
	return list, c.Conn.Send(ctx, -1, &wire.OwnRequest{Path: "/bucket/list", Body: body, WaitMs: waitMs}, list)
}

// PlanRestore describes the restoration of a topic from the bucket.
func PlanRestore(ctx context.Context, c *ops.Client, q klammapi.BucketRestore) (*klammapi.BucketTopic, error) {
	plan := new(klammapi.BucketTopic)
	return plan, c.Conn.Query(ctx, -1, "/bucket/plan", q, plan)
}

// BeginRestore carries out a plan, with its topic and its point. The brokers go on by themselves.
func BeginRestore(ctx context.Context, c *ops.Client, q klammapi.BucketRestore, plan *klammapi.BucketTopic) error {
	q.Topic, q.At = plan.SourceID, plan.Point
	return c.Conn.Query(ctx, -1, "/bucket/restore/"+plan.Name, q, plan)
}

const bucketPoll = 200 * time.Millisecond

const brokersGoOn = "the brokers continue, and klamm backup status shows their progress"

// poll calls check until it is done. It bears errors of the cluster for a minute, as in an election.
// afterwards says what happens if it gives up.
func poll(ctx context.Context, c *ops.Client, afterwards string,
	check func(context.Context, *klammapi.Bucket) (done bool, _ error)) error {
	for heard := time.Now(); ; wait.Sleep(ctx, bucketPoll) {
		step, cancel := context.WithTimeout(ctx, ops.QueryWait)
		b, err := Status(step, c)
		done := false
		if err == nil {
			done, err = check(step, b)
		}
		cancel()
		switch {
		case done:
			return err
		case err == nil:
			heard = time.Now()
		case ctx.Err() != nil || time.Since(heard) > time.Minute:
			return ops.InPart(err, "%s", afterwards)
		}
	}
}

// AwaitRestore waits until the topic exists.
func AwaitRestore(ctx context.Context, c *ops.Client, t *klammapi.BucketTopic, show func(klammapi.BucketDownload)) error {
	const announcedWithin = 10 * time.Second
	seen := time.Now()
	return poll(ctx, c, brokersGoOn, func(ctx context.Context, b *klammapi.Bucket) (bool, error) {
		i := slices.IndexFunc(b.Downloads, func(d klammapi.BucketDownload) bool { return d.TopicID == t.TopicID })
		if i >= 0 && b.Downloads[i].Stopped {
			return true, &ops.Error{Kind: ops.Failed, Text: fmt.Sprintf("cannot restore %s: %s", t.Name, b.Downloads[i].Problem)}
		}
		if i >= 0 {
			seen = time.Now()
			show(b.Downloads[i])
			return false, nil
		}
		id, err := c.TopicID(ctx, t.Name)
		if id == t.TopicID || err != nil && !ops.NotFound.Is(err) {
			return id == t.TopicID, err
		}
		if time.Since(seen) < announcedWithin {
			return false, nil
		}
		return true, &ops.Error{Kind: ops.Failed,
			Text: "the restore of " + t.Name + " ended, but the topic does not exist",
			Next: "It was purged, by a user or to free disk space. See: klamm audit"}
	})
}

// PlanAdoption returns the records that only the bucket has.
func PlanAdoption(ctx context.Context, c *ops.Client) (plan klammapi.BucketAdoption, err error) {
	err = c.Conn.Query(ctx, -1, "/bucket/adoption", struct{}{}, &plan)
	return plan, err
}

// Adopt makes the cluster the writer of its bucket.
func Adopt(ctx context.Context, c *ops.Client) error {
	return c.Conn.Query(ctx, -1, "/bucket/adopt", struct{}{}, &struct{}{})
}

// Prune begins to remove all earlier restore points, after some topics are copied again.
func Prune(ctx context.Context, c *ops.Client, q klammapi.BucketPrune) error {
	return c.Conn.Query(ctx, -1, "/bucket/prune", q, &struct{}{})
}

// CancelPrune ends a prune that is still uploading.
func CancelPrune(ctx context.Context, c *ops.Client) error {
	return c.Conn.Query(ctx, -1, "/bucket/cancel-prune", struct{}{}, &struct{}{})
}

// ReleasePoints lets kept restore points expire.
func ReleasePoints(ctx context.Context, c *ops.Client, kept []klammapi.BucketKept) error {
	var q klammapi.BucketRelease
	for _, k := range kept {
		q.Points = append(q.Points, k.Point)
	}
	return c.Conn.Query(ctx, -1, "/bucket/release", q, &struct{}{})
}

// AwaitPruned waits until the objects are deleted.
func AwaitPruned(ctx context.Context, c *ops.Client) error {
	began := time.Now()
	return poll(ctx, c, brokersGoOn, func(_ context.Context, b *klammapi.Bucket) (bool, error) {
		cause := b.PruneError
		if cause == "" && b.IsLate() && time.Since(began) > ops.QueryWait { // the prune may cure a full bucket
			cause = b.Error
		}
		if b.Pruning && cause != "" {
			return true, &ops.Error{Kind: ops.Partial, Text: "the backup is not pruned yet: " + cause,
				Next: "The controller keeps trying. See: klamm backup status"}
		}
		if b.Pruning {
			return false, nil
		}
		return true, unprunedError(b.Unpruned)
	})
}

func unprunedError(left klammapi.BucketUnpruned) error {
	switch {
	case left.Cancelled:
		return &ops.Error{Kind: ops.Failed, Text: "the prune was cancelled", Next: "See who: klamm audit"}
	case left.Partitions > 0:
		return &ops.Error{Kind: ops.Partial, Next: "Prune again when they have leaders: klamm partition list --offline",
			Text: fmt.Sprintf("the earlier restore points are gone, but not the old objects of %s without a leader, such as %s",
				klammapi.Plural(left.Partitions, "partition"), cmp.Or(left.First, "one that you may not describe"))}
	}
	return nil
}
