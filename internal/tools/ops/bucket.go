package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// Bucket returns the state of the backup, with the downloads of all brokers added up.
func (c *Client) Bucket(ctx context.Context) (*klammapi.Bucket, error) {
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

// ListBucket returns the topics of the backup, or the restore points of one.
func (c *Client) ListBucket(ctx context.Context, q klammapi.BucketQuery) (*klammapi.BucketList, error) {
	const waitMs = 600_000 // the broker reads every restore point
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	list := new(klammapi.BucketList)
	return list, c.Conn.Send(ctx, -1, &wire.OwnRequest{Path: "/bucket/list", Body: body, WaitMs: waitMs}, list)
}

// PlanBucketRestore describes the restoration of a topic from the bucket.
func (c *Client) PlanBucketRestore(ctx context.Context, q klammapi.BucketRestore) (*klammapi.BucketTopic, error) {
	plan := new(klammapi.BucketTopic)
	return plan, c.Conn.Query(ctx, -1, "/bucket/plan", q, plan)
}

// BeginBucketRestore carries out a plan, with its topic and its point. The brokers go on by themselves.
func (c *Client) BeginBucketRestore(ctx context.Context, q klammapi.BucketRestore, plan *klammapi.BucketTopic) error {
	q.Topic, q.At = plan.SourceID, plan.Point
	return c.Conn.Query(ctx, -1, "/bucket/restore/"+plan.Name, q, plan)
}

const bucketPoll = 200 * time.Millisecond

const brokersGoOn = "the brokers go on, and klamm backup status shows how far they are"

// pollBucket calls check until it is done. It bears errors of the cluster for a minute, as in an election.
// afterwards says what happens if it gives up.
func (c *Client) pollBucket(ctx context.Context, afterwards string,
	check func(context.Context, *klammapi.Bucket) (done bool, _ error)) error {
	for heard := time.Now(); ; wait.Sleep(ctx, bucketPoll) {
		step, cancel := context.WithTimeout(ctx, QueryWait)
		b, err := c.Bucket(step)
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
			return InPart(err, "%s", afterwards)
		}
	}
}

// AwaitBucketRestore waits until the topic exists.
func (c *Client) AwaitBucketRestore(ctx context.Context, t *klammapi.BucketTopic, show func(klammapi.BucketDownload)) error {
	const announcedWithin = 10 * time.Second
	seen := time.Now()
	return c.pollBucket(ctx, brokersGoOn, func(ctx context.Context, b *klammapi.Bucket) (bool, error) {
		i := slices.IndexFunc(b.Downloads, func(d klammapi.BucketDownload) bool { return d.TopicID == t.TopicID })
		if i >= 0 && b.Downloads[i].Stopped {
			return true, &Error{Kind: Failed, Text: fmt.Sprintf("cannot restore %s: %s", t.Name, b.Downloads[i].Problem)}
		}
		if i >= 0 {
			seen = time.Now()
			show(b.Downloads[i])
			return false, nil
		}
		id, err := c.TopicID(ctx, t.Name)
		if id == t.TopicID || err != nil && !NotFound.Is(err) {
			return id == t.TopicID, err
		}
		if time.Since(seen) < announcedWithin {
			return false, nil
		}
		return true, &Error{Kind: Failed, Text: "the restore of " + t.Name + " has ended without the topic",
			Next: "Somebody has purged it, or a disk needed its space. See: klamm audit"}
	})
}

// PlanAdoption returns the records that only the bucket has.
func (c *Client) PlanAdoption(ctx context.Context) (plan klammapi.BucketAdoption, err error) {
	err = c.Conn.Query(ctx, -1, "/bucket/adoption", struct{}{}, &plan)
	return plan, err
}

// AdoptBucket makes the cluster the writer of its bucket.
func (c *Client) AdoptBucket(ctx context.Context) error {
	return c.Conn.Query(ctx, -1, "/bucket/adopt", struct{}{}, &struct{}{})
}

// PruneBucket begins to remove all earlier restore points, after some topics are copied again.
func (c *Client) PruneBucket(ctx context.Context, q klammapi.BucketPrune) error {
	return c.Conn.Query(ctx, -1, "/bucket/prune", q, &struct{}{})
}

// CancelPrune ends a prune that is still uploading.
func (c *Client) CancelPrune(ctx context.Context) error {
	return c.Conn.Query(ctx, -1, "/bucket/cancel-prune", struct{}{}, &struct{}{})
}

// ReleasePoints lets kept restore points expire.
func (c *Client) ReleasePoints(ctx context.Context, kept []klammapi.BucketKept) error {
	var q klammapi.BucketRelease
	for _, k := range kept {
		q.Points = append(q.Points, k.Point)
	}
	return c.Conn.Query(ctx, -1, "/bucket/release", q, &struct{}{})
}

// AwaitPruned waits until the objects are deleted.
func (c *Client) AwaitPruned(ctx context.Context) error {
	began := time.Now()
	return c.pollBucket(ctx, brokersGoOn, func(_ context.Context, b *klammapi.Bucket) (bool, error) {
		cause := b.PruneError
		if cause == "" && b.IsLate() && time.Since(began) > QueryWait { // the prune may cure a full bucket
			cause = b.Error
		}
		if b.Pruning && cause != "" {
			return true, &Error{Kind: Partial, Text: "the bucket is not pruned yet: " + cause,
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
		return &Error{Kind: Failed, Text: "somebody has cancelled the prune", Next: "See who: klamm audit"}
	case left.Partitions > 0:
		return &Error{Kind: Partial, Next: "Prune again when they have leaders: klamm partition list --offline",
			Text: fmt.Sprintf("the earlier restore points are gone, but not the old objects of %s without a leader, such as %s",
				klammapi.Plural(left.Partitions, "partition"), cmp.Or(left.First, "one that ACLs hide"))}
	}
	return nil
}

// leftInBucket returns a sentence about the copy of a topic, or "" if there is none.
func (c *Client) leftInBucket(ctx context.Context, topic, what string) string {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout) // a purge must work while the bucket hangs
	defer cancel()
	var left klammapi.BucketCopy
	switch err := c.Conn.Ask(ctx, "/bucket/topics/"+topic, &left); {
	case NotFound.Is(err) || isNotKlamm(err):
		return ""
	case err != nil && ctx.Err() != nil:
		return fmt.Sprintf("A backup may still have %s (the lookup timed out).", what)
	case err != nil:
		return fmt.Sprintf("A backup may still have %s (%v).", what, err)
	case left.Empty:
		return "The topic's last restore point in the bucket has none of its records. Earlier points may have some."
	}
	d := max(time.Duration(left.LeftMs)*time.Millisecond, time.Minute).Round(time.Minute)
	return fmt.Sprintf("The bucket still has %s for %s, and some hours more.", what, klammapi.Duration(d))
}

// TopicInBucket says what the backup keeps of a purged topic. It returns nothing if there is no copy.
func (c *Client) TopicInBucket(ctx context.Context, name, id string) []string {
	left := c.leftInBucket(ctx, id, name)
	if left == "" {
		return nil
	}
	return []string{left + " Bring it back: " + shell.Command("klamm backup restore", id),
		"Erase it there, with all earlier restore points: klamm backup prune"}
}

// recordsInBucket is TopicInBucket for purged records.
func (c *Client) recordsInBucket(ctx context.Context, topic string) []string {
	left := c.leftInBucket(ctx, topic, "the records")
	if left == "" {
		return nil
	}
	return []string{left + " Erase them there, with all earlier restore points: " + shell.Command("klamm backup prune", topic)}
}
