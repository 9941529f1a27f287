package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
)

// deletionPause is the time after which DeleteTopics asks a klamm controller for the progress of deletions.
const deletionPause = 500 * time.Millisecond

// DeleteTopics deletes topics and returns those that are gone for clients. The error names a refused one; its kind is
// Partial if others were deleted. Its kind is TimedOut if a deletion has begun and waits.
func (c *Client) DeleteTopics(ctx context.Context, names []string) (gone []string, err error) {
	adm := kadm.NewClient(c.Conn.Kafka)
	isKlamm := c.Conn.Ask(ctx, "/broker", &klammapi.Release{}) == nil
	if isKlamm {
		adm.SetTimeoutMillis(int32(deletionPause.Milliseconds()))
	}
	resp, err := adm.DeleteTopics(ctx, names...)
	if err != nil {
		return nil, c.Conn.Failed("delete topics", err)
	}
	var first error
	var running []string
	for _, r := range resp.Sorted() {
		switch {
		case r.Err == nil:
			gone = append(gone, r.Topic)
		case errors.Is(r.Err, kerr.RequestTimedOut):
			running = append(running, r.Topic)
		case first != nil:
		case errors.Is(r.Err, kerr.PolicyViolation) && strings.Contains(r.ErrMessage, protectionKey):
			first = ProtectedError([]string{r.Topic})
		default:
			first = Refused("delete", "topic "+r.Topic, r.Err, r.ErrMessage)
		}
	}
	hidden, waits := c.awaitDeletions(ctx, running)
	if waits == nil && isKlamm && len(gone) > 0 {
		waits = blockedDeletion(ctx, slices.Sorted(slices.Values(gone)), c.Deletions)
	}
	gone = append(gone, hidden...)
	switch {
	case first == nil:
		return gone, waits
	case len(gone) > 0:
		return gone, InPart(first, "%d of %d topics were not deleted; the first error", len(names)-len(gone), len(names))
	}
	return nil, first
}

// awaitDeletions waits until deletions have ended, or until one needs a broker that is away. It returns the topics
// whose deletion the controller has begun.
func (c *Client) awaitDeletions(ctx context.Context, topics []string) (begun []string, err error) {
	for i, topic := range topics {
		for {
			d, err := c.Deletion(ctx, topic)
			var e *Error
			if err == nil && d.EndedAt != nil || errors.As(err, &e) && e.Asked != "" { // the controller only remembers the last ones
				break
			}
			if err == nil && isBlocked(d) {
				return topics, blockedError(d)
			}
			if isNotKlamm(err) || !wait.Sleep(ctx, deletionPause/5) {
				return topics[:i], &Error{Kind: TimedOut, Text: "the deletion of " + topic + " has not ended in time, and may continue",
					Next: "See why: " + shell.Command("klamm deletion why", topic)}
			}
		}
	}
	return topics, nil
}

// blockedDeletion returns an error if the deletion of one of the topics stays blocked, or if ctx ends before list has
// answered. A broker confirms a deletion as soon as clients no longer see the topic. Most deletions end a moment later,
// also if a broker is away.
func blockedDeletion(
	ctx context.Context, sorted []string, list func(context.Context) ([]klammapi.Deletion, error),
) error {
	var blocked error
	for until := time.Now().Add(2 * deletionPause); ; {
		all, err := list(ctx)
		if err != nil && blocked == nil && ctx.Err() != nil {
			return &Error{Kind: TimedOut, Text: "the controller has not said in time whether the deletion is complete",
				Next: "See the deletions: klamm deletion list", Cause: err}
		}
		if err != nil {
			return blocked // the user may lack the permission to see deletions
		}
		at := slices.IndexFunc(all, func(d klammapi.Deletion) bool {
			_, named := slices.BinarySearch(sorted, d.Topic)
			return named && d.EndedAt == nil && isBlocked(&d)
		})
		if at < 0 {
			return nil
		}
		if blocked = blockedError(&all[at]); time.Now().After(until) || !wait.Sleep(ctx, deletionPause/10) {
			return blocked
		}
	}
}

// isBlocked reports whether a deletion needs a broker that is away, or a broker has failed to remove its replicas.
func isBlocked(d *klammapi.Deletion) bool {
	return slices.ContainsFunc(d.Reasons, func(r klammapi.DeletionReason) bool {
		// The controller ends a deletion without an offline broker, unless Detail has a reason to wait for it.
		needsBroker := r.WaitsFor == "broker is offline" && r.Detail != "" || r.WaitsFor == "log dir is offline"
		return needsBroker || d.Attempts > 0
	})
}

func blockedError(d *klammapi.Deletion) error {
	return &Error{Kind: TimedOut,
		Text: fmt.Sprintf("%s is marked for deletion, and its name cannot be reused yet: %s", d.Topic, d.Waits()),
		Next: "See why: " + shell.Command("klamm deletion why", d.Topic)}
}
