package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/tools/groups"
)

// A live reset changes the offsets of a group while it has members. The coordinator takes the partitions from them and
// gives them back, so that they fetch the new offsets.

const stopMembers = "Stop its members and reset it without --live, or use --wait instead."

// plainAssignors are known to send user data that does not have to match a member's partitions.
var plainAssignors = []string{"sticky", "cooperative-sticky"}

// whyNotLive returns the reason why the members of a group cannot follow a reset, or "".
func whyNotLive(g groups.Group) string {
	hasUserData := func(m groups.Member) bool { return m.HasUserData }
	switch {
	case len(g.Members) == 0, g.Type == groups.Streams:
		return ""
	case g.Type == groups.Share:
		return "it is a share group"
	case g.ProtocolType != "consumer":
		return fmt.Sprintf("it is not a consumer group: its protocol type is %q", g.ProtocolType)
	case g.Assignor == "stream":
		return "it is a Kafka Streams application, which shuts down if it loses the partitions of its tasks"
	case slices.ContainsFunc(g.Members, hasUserData) && !slices.Contains(plainAssignors, g.Assignor):
		return fmt.Sprintf("its assignor %q sends data to the members, which may have to match their partitions", g.Assignor)
	}
	return ""
}

const notLiveBecause = " cannot be reset while it runs, because "

func notLive(group, reason, next string) error {
	return &Error{Kind: Failed, Text: "group " + group + notLiveBecause + reason, Next: next, Cause: errFinal}
}

// ReasonNotLive returns the reason in an error of notLive, or "" for any other.
func ReasonNotLive(err error) string {
	refusal, ok := errors.AsType[*Error](err)
	if !ok {
		return ""
	}
	_, reason, _ := strings.Cut(refusal.Text, notLiveBecause)
	return reason
}

// hasMembers returns the refusal of a reset that is not live.
func hasMembers(name string, g groups.Group) error {
	e := &Error{Kind: TimedOut, Next: "Stop them and run this again, or add --wait.",
		Text: fmt.Sprintf("group %s has %s", name, klammapi.Plural(len(g.Members), "member"))}
	if whyNotLive(g) == "" {
		e.Next = "Add --live to reset it while they run. Or stop them and run this again, or add --wait."
	} else {
		e.Text += "; its offsets can only be changed while it has none"
	}
	return e
}

// CheckSeek returns the error with which Seek, or with live SeekLive, would refuse a group in its present state.
func (c *Client) CheckSeek(ctx context.Context, group string, live bool) error {
	_, err := c.checkSeek(ctx, group, live)
	return err
}

func (c *Client) checkSeek(ctx context.Context, group string, live bool) (groups.Group, error) {
	g, err := c.describeGroup(ctx, group)
	switch {
	case err != nil:
		return g, c.Conn.Failed("look up the group", err)
	case !live && len(g.Members) > 0:
		return g, hasMembers(group, g)
	case !live || g.Err != nil: // the commit reports the error
		return g, nil
	case whyNotLive(g) != "":
		return g, notLive(group, whyNotLive(g), stopMembers)
	}
	progress, err := c.resetProgressAt(ctx, g.Coordinator.NodeID, group)
	switch {
	case isNotKlamm(err) && len(g.Members) == 0:
		return g, nil
	case isNotKlamm(err):
		return g, besideKafka(g)
	case progress.ConsumerCommitted > 0:
		reason := fmt.Sprintf("a consumer that assigns its partitions itself committed %s ago, and would overwrite the "+
			"new offsets", progress.ConsumerCommitted)
		return g, notLive(group, reason, "Stop that consumer, and reset the group without --live.")
	}
	return g, err
}

func besideKafka(g groups.Group) error {
	return notLive(g.Name, "that needs klamm on all brokers, also on those that are down",
		"See what they run: klamm broker list -o wide. Or stop its members, and reset it without --live.")
}

// SeekLive is like Seek, but also accepts a group with members, and reports whether it has any. They follow within some
// heartbeats, for which AwaitReset waits. It updates Was in the steps, because members have committed since the plan.
// It leaves out the partitions in which they have passed an offset that was ahead of them: what the plan showed as a
// skip would now make them read records again.
func (c *Client) SeekLive(ctx context.Context, group string, steps []SeekStep) (isRunning bool, _ error) {
	g, err := c.checkSeek(ctx, group, true)
	if err != nil {
		return false, err
	}
	now, err := c.Committed(ctx, group)
	if err != nil && !NotFound.Is(err) {
		return false, err
	}
	for i, s := range steps {
		at, ok := now[s.Topic][s.Partition]
		if !ok || s.unnamed {
			continue
		}
		if steps[i].Was = klammapi.Count(at); s.skips && s.Next < steps[i].Was {
			steps[i].Next, steps[i].unnamed = steps[i].Was, true
		}
	}
	if len(g.Members) == 0 {
		return false, c.Seek(ctx, group, steps)
	}
	req := liveCommit(group, steps)
	if len(req.Topics) == 0 {
		return true, nil
	}
	resp, err := req.RequestWith(ctx, c.Conn.Kafka)
	if err != nil {
		return true, c.Conn.Failed("commit offsets", err)
	}
	return true, liveCommitError(g, resp)
}

func liveCommit(group string, steps []SeekStep) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation, req.MemberID = group, -1, klammapi.LiveResetMember
	for _, s := range steps {
		if s.unnamed || s.Next < 0 {
			continue
		}
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != s.Topic {
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: s.Topic})
		}
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset = s.Partition, int64(s.Next)
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, p)
	}
	return req
}

func liveCommitError(g groups.Group, resp *kmsg.OffsetCommitResponse) error {
	var first error
	var accepted int
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				accepted++
			}
			first = cmp.Or(first, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	switch {
	case errors.Is(first, kerr.UnknownMemberID):
		return besideKafka(g)
	case errors.Is(first, kerr.InconsistentGroupProtocol): // a group that rebalances does not show its assignor
		return notLive(g.Name, "it is a Kafka Streams application, or not a consumer group", stopMembers)
	}
	err := Refused("reset the offsets of", "group "+g.Name, first, "")
	if err != nil && accepted > 0 {
		return InPart(err, "only the offsets of %s were reset", klammapi.Plural(accepted, "partition"))
	}
	return err
}

// LiveOffsets returns the offsets of the partitions that a live reset changes: those before it, and the new ones. The
// members stay where they are in all others. A running group cannot return to having no offset.
func LiveOffsets(steps []SeekStep) (before, after klammapi.Offsets) {
	before, after = klammapi.Offsets{}, klammapi.Offsets{}
	for _, s := range steps {
		if s.unnamed || s.Next < 0 {
			continue
		}
		after.Add(s.Topic, s.Partition, int64(s.Next))
		if s.Was >= 0 {
			before.Add(s.Topic, s.Partition, int64(s.Was))
		}
	}
	return before, after
}

func (c *Client) resetProgressAt(ctx context.Context, coordinator int32, group string) (p ResetProgress, _ error) {
	body, _ := json.Marshal(klammapi.ResetQuery{Group: group}) // strings have no errors
	err := c.Conn.Send(ctx, coordinator, &wire.OwnRequest{Path: klammapi.ResetPath, Body: body}, &p.ResetProgress)
	return p, err
}

func (c *Client) resetProgress(ctx context.Context, group string) (ResetProgress, error) {
	ctx, cancel := context.WithTimeout(ctx, undoStepTimeout)
	defer cancel()
	g, err := c.describeGroup(ctx, group) // unlike a search for the coordinator, this notices that it has changed
	if err := cmp.Or(err, g.Err); err != nil {
		return ResetProgress{}, Refused("look up", "group "+group, err, "")
	}
	return c.resetProgressAt(ctx, g.Coordinator.NodeID, group)
}

// addReset leaves a report as it is if the coordinator does not answer, or has no live resets.
func (c *Client) addReset(ctx context.Context, g *GroupReport) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	if p, err := c.resetProgressAt(ctx, g.Coordinator, g.Name); err == nil && !p.IsDone() {
		g.Reset = &p
	}
}

// ResetProgress says how far the members of a group have followed a reset of its positions.
type ResetProgress struct{ klammapi.ResetProgress }

// WaitsFor returns what the reset waits for, such as "app (10.0.0.7) to give up its partitions", or "".
func (p ResetProgress) WaitsFor() string {
	switch {
	case len(p.Waiting) == 1:
		return namesOf(p.Waiting) + " to give up its partitions"
	case len(p.Waiting) > 1:
		return namesOf(p.Waiting) + " to give up their partitions"
	case len(p.Unfetched) > 0:
		return "the members to fetch the new offsets of " + klammapi.Some(p.Unfetched)
	}
	return ""
}

// Notes returns a sentence about the members that went without following, if there are any.
func (p ResetProgress) Notes() []string {
	if len(p.Removed) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s left or timed out during the reset: %s. Restart any that is blocked.",
		klammapi.Plural(len(p.Removed), "member"), namesOf(p.Removed))}
}

// namesOf names members like `group describe`. The instances of an application often share their name and host.
func namesOf(members []klammapi.ResetMember) string {
	count := map[string]int{}
	var names []string
	for _, m := range members {
		name := fmt.Sprintf("%s (%s)", cmp.Or(m.Name, m.ID), m.Host)
		if count[name]++; count[name] == 1 {
			names = append(names, name)
		}
	}
	for i, name := range names {
		if count[name] > 1 {
			names[i] = fmt.Sprintf("%d members of %s", count[name], name)
		}
	}
	return klammapi.Some(names)
}

const (
	resetPause = 250 * time.Millisecond
	// fetchPatience is the time for members to fetch the new offsets after all have given up the partitions. It is
	// shorter than the minute after which the coordinator stops tracking that.
	fetchPatience = 50 * time.Second
	// coordinatorPatience is the time for which a wait outlasts the errors of a coordinator that changes.
	coordinatorPatience = time.Minute
)

// AwaitReset waits until the members of a group have followed a live reset, and passes each state before that to seen.
// A blocked member delays it for its rebalance timeout. All its errors are Partial, because the offsets are reset.
func (c *Client) AwaitReset(ctx context.Context, group string, seen func(ResetProgress)) (ResetProgress, error) {
	var last ResetProgress
	answered, revoked := time.Now(), time.Now()
	watch := "The reset continues. See: " + shell.Command("klamm group describe", group)
	for {
		p, err := c.resetProgress(ctx, group)
		switch now := time.Now(); {
		case err != nil && (Denied.Is(err) || isNotKlamm(err) || now.Sub(answered) > coordinatorPatience):
			return last, InPart(err, "the offsets are reset, but it is not known whether the members use them yet")
		case err != nil:
			revoked = now
		case p.IsDone():
			return p, nil
		case len(p.Waiting) == 0 && now.Sub(revoked) > fetchPatience:
			return p, &Error{Kind: Partial, Text: "the offsets are reset, but no member has fetched those of " +
				klammapi.Some(p.Unfetched), Next: "If the application stores its offsets elsewhere, change them there."}
		default:
			if len(p.Waiting) > 0 {
				revoked = now
			}
			last, answered = p, now
			seen(p)
		}
		if !wait.Sleep(ctx, resetPause) {
			return last, &Error{Kind: Partial, Next: watch,
				Text: "the offsets are reset, but the group still waits for " + cmp.Or(last.WaitsFor(), "its members")}
		}
	}
}
