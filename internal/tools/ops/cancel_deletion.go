package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
)

// A deletion that waits for absent brokers is cancelled in two steps: it is finished without them, and the topic is
// restored from the trash.

// CanCancel reports whether a deletion waits only for brokers that it can finish without, whether each partition has a
// copy on another broker, and whether the trash has the topic.
func CanCancel(d klammapi.Deletion, trash []klammapi.DeletedTopic) bool {
	absent := d.Absent()
	hasCopy := map[int32]bool{}
	for _, replica := range d.Replicas {
		isAbsent := slices.Contains(absent, replica.Broker)
		if replica.WaitsFor != nil && !isAbsent {
			return false
		}
		hasCopy[replica.Partition] = hasCopy[replica.Partition] || replica.WaitsFor == nil
	}
	for _, has := range hasCopy {
		if !has {
			return false
		}
	}
	return len(absent) > 0 && slices.ContainsFunc(trash, func(k klammapi.DeletedTopic) bool { return k.TopicID == d.TopicID })
}

// pendingDeletion returns the deletion of a topic, or nil.
func (c *Client) pendingDeletion(ctx context.Context, topicID string) (*klammapi.Deletion, error) {
	all, err := c.Deletions(ctx)
	if at := slices.IndexFunc(all, func(d klammapi.Deletion) bool { return d.TopicID == topicID }); at >= 0 {
		return &all[at], nil
	}
	return nil, err
}

// DeletionToCancel returns the deletion of a topic, or an error unless it can be cancelled.
func (c *Client) DeletionToCancel(ctx context.Context, topicID string) (*klammapi.Deletion, error) {
	d, err := c.pendingDeletion(ctx, topicID)
	trash, trashErr := c.DeletedTopics(ctx)
	switch {
	case err != nil || trashErr != nil:
		return nil, cmp.Or(err, trashErr)
	case d == nil:
		return nil, &Error{Kind: NotFound, Text: "this deletion has ended", Next: "The topic may be in the trash."}
	case !CanCancel(*d, trash):
		return nil, &Error{Kind: Usage, Text: "the deletion of " + d.Topic + " cannot be cancelled now",
			Next: "See what it waits for: " + shell.Command("klamm deletion why", d.Topic)}
	}
	return d, nil
}

// CancelWarnings describes what cancelling a deletion means for the brokers that are down.
func CancelWarnings(d *klammapi.Deletion) (out []string) {
	for _, id := range d.Absent() {
		out = append(out, fmt.Sprintf("Broker %d is down. If it runs klamm, it catches up when it returns. If it runs "+
			"Kafka, remove its replicas of %s by hand before it starts.", id, d.Topic))
	}
	return out
}

// FinishWithoutAbsent finishes a deletion without the absent brokers, and waits until it or ctx has ended.
func (c *Client) FinishWithoutAbsent(ctx context.Context, d *klammapi.Deletion) error {
	for _, id := range d.Absent() {
		if err := c.FinishDeletion(ctx, d.Topic, id); err != nil {
			return err
		}
	}
	for wait.Sleep(ctx, deletionPause/5) {
		if pending, err := c.pendingDeletion(ctx, d.TopicID); pending == nil && err == nil {
			break
		}
	}
	return nil
}
