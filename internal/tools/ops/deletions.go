package ops

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// Deletions returns the deletions that run or wait, by topic. Only klamm's controllers have this list.
func (c *Client) Deletions(ctx context.Context) ([]klammapi.Deletion, error) {
	all, err := c.Conn.cache.deletions.Get(c.Conn.cache.Life, func() ([]klammapi.Deletion, error) {
		out := []klammapi.Deletion{}
		return out, c.Conn.Ask(ctx, "/deletions", &out)
	})
	return slices.Clone(all), err
}

// Deletion returns the deletion of one topic.
func (c *Client) Deletion(ctx context.Context, topic string) (*klammapi.Deletion, error) {
	d := &klammapi.Deletion{}
	err := c.Conn.Ask(ctx, "/topics/"+url.PathEscape(topic)+"/deletion", d)
	var e *Error
	if errors.As(err, &e) && e.Kind == NotFound {
		if _, missing := c.TopicDetail(ctx, topic); missing != nil {
			return nil, missing
		}
		e.Next = "It exists: " + shell.Command("klamm topic describe", topic)
	}
	return d, err
}

// Leftovers returns the replicas that brokers must remove when they, or their log dirs, are back.
func (c *Client) Leftovers(ctx context.Context) ([]klammapi.Leftover, error) {
	out := []klammapi.Leftover{}
	return out, c.Conn.Ask(ctx, "/leftovers", &out)
}

// FinishDeletion ends the deletion of a topic without the offline replicas of a broker.
func (c *Client) FinishDeletion(ctx context.Context, topic string, without int32) error {
	return c.Conn.change(ctx, fmt.Sprintf("/deletions/%s/without/%d", topic, without), nil)
}

// FinishEffect describes the effect of FinishDeletion.
func FinishEffect(d *klammapi.Deletion, without int32) (string, error) {
	for _, b := range d.ByBroker() {
		if b.Broker == without && slices.Contains(d.Absent(), without) {
			return fmt.Sprintf("This leaves %s of %s on the disk of broker %d. A klamm broker removes them when it returns. On a Kafka broker, remove them by hand before it starts.",
				klammapi.Plural(b.All-b.Gone, "replica"), d.Topic, without), nil
		}
	}
	return "", &Error{Kind: Usage, Text: fmt.Sprintf("the deletion of %s cannot finish without broker %d", d.Topic, without),
		Next: "See what it waits for: " + shell.Command("klamm deletion why", d.Topic)}
}
