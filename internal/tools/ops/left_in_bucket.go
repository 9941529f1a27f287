package ops

import (
	"context"
	"fmt"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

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
		return "The topic's last restore point has none of its records. Earlier restore points may have some."
	}
	d := max(time.Duration(left.LeftMs)*time.Millisecond, time.Minute).Round(time.Minute)
	return fmt.Sprintf("The backup keeps %s for another %s, plus a few hours.", what, klammapi.Duration(d))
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
