package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/shell"
	"klamm/internal/tools/fetchsize"
	"klamm/internal/tools/groups"
	"klamm/internal/tools/ops"
)

// GroupRead describes a member of a group.
type GroupRead struct {
	Topic, Group string
	Type         string // classic, consumer or share; "" for that of the group
	Limit        int    // of records; 0 for none
	Committed    bool   // only records of committed transactions
	// PrefersCommitted is Committed, except in a share group, whose setting decides.
	PrefersCommitted bool
	// FromBeginning insists on what is the default, except in share groups.
	FromBeginning bool
	Warn          func(error) // gets the errors after which the member continues
}

const (
	pollRecords  = 500              // as in Java's consumer
	leaveTimeout = 30 * time.Second // for the last commit, and for leaving the group
)

// ConsumeInGroup passes records to use until the limit, an error or the end of ctx. It commits or accepts records only
// after use has returned nil for them, so a failure can repeat records, but loses none.
func ConsumeInGroup(ctx context.Context, c *ops.Client, r GroupRead, use func([]*kgo.Record) error) error {
	if _, err := detailFor(ctx, c, Read{Topic: r.Topic}); err != nil {
		return err
	}
	kind, err := typeToJoin(ctx, c, r)
	if err != nil {
		return err
	}
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	login := watchLogin(ctx)
	defer login.stop(nil)
	opts := append(consumerOptions(c), kgo.WithContext(life), kgo.WithHooks(login))
	client, err := kgo.NewClient(append(opts, r.options(kind)...)...)
	if err != nil {
		return err
	}
	err = r.poll(login.ctx, client, kind, use)
	err = cmp.Or(login.refusal(c), err)

	defer time.AfterFunc(leaveTimeout, end).Stop()
	defer client.Close()
	finish := client.CommitMarkedOffsets
	if kind == groups.Share {
		finish = client.FlushAcks
	}
	return cmp.Or(err, ops.Refused("commit offsets of", "group "+r.Group, finish(life), ""))
}

// heartbeats has the request that the members of each type need.
var heartbeats = map[groups.Type]kmsg.Key{
	groups.Classic: kmsg.Heartbeat, groups.Consumer: kmsg.ConsumerGroupHeartbeat, groups.Share: kmsg.ShareGroupHeartbeat,
}

// typeToJoin returns the type of the member. It finds the mistakes after which the client library would retry for
// ever, or silently choose another type.
func typeToJoin(ctx context.Context, c *ops.Client, r GroupRead) (groups.Type, error) {
	present, err := c.GroupType(ctx, r.Group)
	if errors.Is(err, kerr.GroupAuthorizationFailed) { // the permission to describe it would not be enough
		err = ops.Refused("read as a member of", "group "+r.Group, kerr.GroupAuthorizationFailed, "")
	}
	if err != nil && !ops.NotFound.Is(err) {
		return "", err
	}
	exists, kind := err == nil, groups.Classic
	if exists {
		kind = present
	}
	kind = cmp.Or(groups.Type(r.Type), kind)
	heartbeat, known := heartbeats[kind]
	switch {
	case exists && present == groups.Streams:
		return "", &ops.Error{Kind: ops.Usage, Text: r.Group + " is a streams group, which only its application can join",
			Next: "Choose another group."}
	case !known:
		return "", &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%q is not a type of group that a consumer can join", kind),
			Next: "Write classic, consumer or share."}
	case exists && (kind == groups.Share) != (present == groups.Share):
		return "", &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%s is a %s group", r.Group, present),
			Next: "Leave out --group-type, or choose another group."}
	case kind == groups.Share && r.FromBeginning:
		return "", needsShareSetting(r.Group, "share.auto.offset.reset=earliest")
	case kind == groups.Share && r.Committed:
		return "", needsShareSetting(r.Group, "share.isolation.level=read_committed")
	}
	versions, err := (&kmsg.ApiVersionsRequest{}).RequestWith(ctx, c.Conn.Kafka)
	if err != nil {
		return "", c.Conn.Failed("ask for the supported requests", err)
	}
	for _, offered := range versions.ApiKeys {
		if offered.ApiKey == heartbeat.Int16() {
			return kind, nil
		}
	}
	return "", &ops.Error{Text: fmt.Sprintf("the cluster offers no groups of the type %s", kind), Next: "See why: klamm doctor"}
}

func needsShareSetting(group, setting string) error {
	return &ops.Error{Kind: ops.Usage, Text: "a member of a share group cannot choose its start or its isolation level",
		Next: "Instead of the option, run: " + shell.Command("klamm config set", "group/"+group, setting)}
}

func (r GroupRead) options(kind groups.Type) []kgo.Opt {
	opts := []kgo.Opt{kgo.ConsumeTopics(r.Topic)}
	switch kind {
	case groups.Share:
		// Each record that is fetched counts as delivered, also if it is not used. A strict client asks one broker at a
		// time, which is too slow for many records.
		if r.Limit > 0 && r.Limit <= pollRecords {
			opts = append(opts, kgo.ShareMaxRecords(int32(r.Limit)), kgo.ShareMaxRecordsStrict())
		}
		return append(opts, kgo.ShareGroup(r.Group),
			kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
				if err := results.Error(); err != nil {
					r.Warn(fmt.Errorf("records were not acknowledged, and may be delivered again: %w", err))
				}
			}))
	case groups.Consumer:
		opts = append(opts, kgo.ServerSideBalancer())
	case groups.Classic: // the members need an assignor in common
		opts = append(opts, kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer(), kgo.RoundRobinBalancer(),
			kgo.StickyBalancer()))
	}
	if r.Committed || r.PrefersCommitted {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	// The markers of transactions are committed too. Otherwise the group would keep a lag.
	return append(opts, kgo.ConsumerGroup(r.Group), kgo.AutoCommitMarks(), kgo.KeepControlRecords(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
}

func (r GroupRead) poll(ctx context.Context, client *kgo.Client, kind groups.Type, use func([]*kgo.Record) error) error {
	for left := cmp.Or(r.Limit, math.MaxInt); left > 0 && ctx.Err() == nil; {
		fetches := client.PollRecords(ctx, min(left, pollRecords))
		records := slices.DeleteFunc(fetches.Records(), func(r *kgo.Record) bool { return r.Attrs.IsControl() })
		if err := use(records); err != nil {
			client.MarkAcks(kgo.AckRelease)
			return err
		}
		if kind == groups.Share {
			client.MarkAcks(kgo.AckAccept)
		} else {
			client.MarkCommitRecords(fetches.Records()...)
		}
		left -= len(records)
		for _, e := range fetches.Errors() {
			switch {
			case ctx.Err() != nil, errors.Is(e.Err, fetchsize.ErrPostponed):
			case !endsMember(e.Err):
				r.Warn(e.Err)
			case e.Topic != "":
				return ops.Refused("read", "topic "+e.Topic, e.Err, "")
			default:
				return ops.Refused("read as a member of", "group "+r.Group, e.Err, "")
			}
		}
	}
	return nil
}

// endsMember reports whether an error of a poll would come again.
func endsMember(err error) bool {
	if _, truncated := errors.AsType[*kgo.ErrDataLoss](err); truncated {
		return false
	}
	switch code, _ := errors.AsType[*kerr.Error](err); code {
	case nil:
		_, rejoins := errors.AsType[*kgo.ErrGroupSession](err)
		return !rejoins
	case kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.RebalanceInProgress, kerr.FencedMemberEpoch,
		kerr.StaleMemberEpoch:
		return false
	default:
		return !code.Retriable || code == kerr.UnknownTopicID
	}
}
