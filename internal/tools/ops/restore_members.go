package ops

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// A restore that replaces a topic waits until the members of groups have given that up. A slow member takes longer than
// one request may.

// membersError is the response to a restore that still waits for members.
type membersError struct{ reason string }

func (e *membersError) Error() string { return e.reason }

// awaitedMembers returns a *membersError if that is what the message of a creation says, and otherwise nil.
func awaitedMembers(message string) error {
	if !strings.HasPrefix(message, cluster.AwaitsMembersNote) {
		return nil
	}
	return &membersError{message}
}

// createAfterMembers is createTopic for a restore. If ctx ends first, the error has the *membersError as its cause.
func (c *Client) createAfterMembers(ctx context.Context, request NewTopic, dry bool) (*klammapi.Topic, *kadm.CreateTopicResponse, error) {
	var last *membersError
	for {
		t, answer, err := c.createTopic(ctx, request, dry)
		waits := errors.As(err, &last)
		switch {
		case err != nil && last != nil && ctx.Err() != nil:
			return nil, nil, &Error{Kind: TimedOut, Text: "the restore of " + request.Name + " has timed out", Cause: last,
				Next: last.reason + " Repeat the command then, or stop that application."}
		case !waits:
			return t, answer, err
		case request.waits != nil:
			request.waits(last.reason)
		}
		wait.Sleep(ctx, reportPause)
	}
}
