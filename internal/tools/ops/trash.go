package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

// restoreKey is the setting of CreateTopics that restores a topic, and swapKey validates that as if the name were free.
// The others are the retention of deleted topics, of the brokers and of one topic.
const (
	restoreKey        = "trash.restore"
	swapKey           = "trash.restore.swap"
	trashRetentionKey = "log.trash.retention.ms"
	topicRetentionKey = "trash.retention.ms"
)

// DeletedTopics returns the topics that can be restored, the latest deletion first.
func (c *Client) DeletedTopics(ctx context.Context) ([]DeletedTopic, error) {
	out := []DeletedTopic{}
	return out, c.Ask(ctx, "/trash", &out)
}

// GroupsOfDeleted returns how many groups get their offsets back with each deleted topic, by topic id.
func (c *Client) GroupsOfDeleted(ctx context.Context) (map[string]int, error) {
	out := map[string]int{}
	return out, c.Ask(ctx, "/trash/groups", &out)
}

// controllerSettings returns some settings of the controller's broker by key, or none if it does not report them.
func (c *Client) controllerSettings(ctx context.Context, keys ...string) map[string]string {
	now, err := c.Cluster(ctx)
	if err != nil || now.Controller < 0 {
		return nil
	}
	id := strconv.Itoa(int(now.Controller))
	all, _ := settingsOf(ctx, c.conn.Broker(int(now.Controller)), kmsg.ConfigResourceTypeBroker, []string{id}, keys)
	return all[id]
}

// Milliseconds returns the duration of a setting, or 0 if the value is not a number.
func Milliseconds(value string) time.Duration {
	ms, _ := strconv.ParseInt(value, 10, 64)
	return time.Duration(min(ms, int64(math.MaxInt64/time.Millisecond))) * time.Millisecond
}

// TrashRetention returns how long a topic that is deleted now can be restored. It is 0 if the brokers do not report it.
func (c *Client) TrashRetention(ctx context.Context) time.Duration {
	return c.TrashRules(ctx).Retention
}

// TrashRules returns the settings about deletions, as the controller has them.
func (c *Client) TrashRules(ctx context.Context) TrashRules {
	const percentKey, lockedKey, protectedKey = "log.trash.disk.percent", "log.trash.locked", "deletion.protection.topics"
	s := c.controllerSettings(ctx, trashRetentionKey, percentKey, lockedKey, protectedKey)
	percent, _ := strconv.ParseFloat(s[percentKey], 64) // a broker only sends numbers
	r := TrashRules{Known: len(s) > 0, Retention: Milliseconds(s[trashRetentionKey]), Percent: percent, Locked: s[lockedKey] == "true"}
	if patterns := s[protectedKey]; patterns != "" {
		r.Protected = strings.Split(patterns, ",")
	}
	return r
}

// findDeleted returns a deleted topic by its id, or the latest one with a name. It returns nil for none.
func findDeleted(all []DeletedTopic, topic string) *DeletedTopic {
	at := slices.IndexFunc(all, func(d DeletedTopic) bool { return d.Topic == topic || d.TopicID == topic })
	if at < 0 {
		return nil
	}
	return &all[at]
}

func noDeleted(topic string) error {
	return &Error{Kind: NotFound, Text: fmt.Sprintf("no deleted topic %q can be restored", topic),
		Next: "If it was purged, or removed from a full disk, klamm audit says so. " + lookElsewhere(topic)}
}

func lookElsewhere(topic string) string {
	return "Look in the undo entries and the backup: " + klammapi.UndoCommand(topic)
}

// Restore is a request to restore a deleted topic.
type Restore struct {
	Topic string // id, or name for the latest deletion
	As    string // new name; "" for the old one
	// Swap deletes the topic that has the name now. It can be restored, too.
	Swap bool
	// Settings replace those that the topic had.
	Settings map[string]string
}

// Restored is a restored topic.
type Restored struct {
	Topic
	// Expiry warns of records whose retention has passed in the trash. It is empty if there are none.
	Expiry string `json:"expiry,omitempty"`
	// Incomplete are the partitions that may lack records, because disks or brokers were lost.
	Incomplete []int32 `json:"incomplete,omitempty"`
	// Swapped are the ids of the topics that a swap has deleted. There are several if a client created the topic again.
	Swapped []string `json:"swapped,omitempty"`

	retention time.Duration // after which records are removed; negative for never, or if it is not known
}

// Warnings returns the sentences about incomplete partitions, and about a swap that has deleted several topics.
func (t *Restored) Warnings() (out []string) {
	if len(t.Incomplete) > 0 {
		out = append(out, cluster.IncompleteNote(t.Incomplete)+". Their complete replicas were lost with a disk or a broker, so the best remaining ones lead.")
	}
	if len(t.Swapped) > 1 {
		out = append(out, fmt.Sprintf("A client created %s again during the swap, so the newer records are in %d topics in the trash: %s.", t.Name, len(t.Swapped), strings.Join(t.Swapped, ", ")))
	}
	return out
}

// Note returns the sentence that names the lost partitions, without its full stop.
func (l TrashLoss) Note() string { return cluster.IncompleteNote(l.Lost) }

// expiryNoticed is the time in the trash from which the loss of the oldest records is worth a warning.
const expiryNoticed = time.Minute

// expiry returns the warning for a topic with this retention. The age of its records is not known. But the topic held
// the records of one retention at most, so the time in the trash limits the loss.
func expiry(d *DeletedTopic, retention time.Duration, now time.Time) string {
	switch away := now.Sub(d.DeletedAt); {
	case retention < 0 || d.Bytes == 0 && len(d.On) > 0: // without reports the size is not known
		return ""
	case away >= retention:
		return fmt.Sprintf("All its records are older than its retention.ms of %s. The brokers remove them at their next check.", Duration(retention))
	case away >= expiryNoticed:
		return fmt.Sprintf("Its records have aged by %s in the trash. The brokers remove those older than its retention.ms of %s at their next check.",
			Duration(away), Duration(retention))
	}
	return ""
}

// retentionOf returns the age at which a topic with these settings removes records, or a negative one.
func retentionOf(settings map[string]kadm.Config) time.Duration {
	policy, age := settings["cleanup.policy"], settings["retention.ms"]
	if !strings.Contains(policy.MaybeValue(), "delete") {
		return -1
	}
	return Milliseconds(age.MaybeValue())
}

// RestoreTopic restores a deleted topic. With dry it only checks whether that is possible.
func (c *Client) RestoreTopic(ctx context.Context, r Restore, dry bool) (*Restored, error) {
	deleted, err := c.DeletedTopics(ctx)
	if err != nil {
		return nil, err
	}
	name, which := cmp.Or(r.As, r.Topic), "latest"
	d := findDeleted(deleted, r.Topic)
	if d != nil {
		name, which = cmp.Or(r.As, d.Topic), d.TopicID
	} else if r.As != "" || r.Swap {
		return nil, noDeleted(r.Topic)
	}
	request := NewTopic{Name: name, Settings: map[string]string{restoreKey: which}}
	maps.Copy(request.Settings, r.Settings)
	t, err := c.restore(ctx, request, dry)
	if d != nil && errors.Is(err, kerr.TopicAlreadyExists) && c.isBeingDeleted(ctx, d) {
		return nil, &Error{Kind: TimedOut, Text: d.Topic + " can only be restored after its deletion has ended",
			Next: "See why: " + shell.Command("klamm deletion why", d.Topic), Cause: err}
	}
	if r.Swap && errors.Is(err, kerr.TopicAlreadyExists) {
		t, err = c.swap(ctx, request, dry)
	}
	if err == nil && d != nil {
		t.Expiry = expiry(d, t.retention, time.Now())
	}
	if d != nil && d.Topic != name && !r.Swap && len(r.Settings) == 0 && errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, &Error{Kind: Denied, Text: fmt.Sprintf("could not restore %s as %s: this needs the permissions create and write on topic %[2]s, and read and delete on topic %[1]s", d.Topic, name),
			Next: "An administrator can grant them: klamm acl allow --help", Cause: err}
	}
	var e *Error
	if d == nil && errors.As(err, &e) && e.Kind != Denied && e.Kind != TimedOut {
		e.Text, e.Next = fmt.Sprintf("the trash has no topic %q that you may see", r.Topic), lookElsewhere(r.Topic)
		return nil, e
	}
	if !r.Swap && errors.As(err, &e) && errors.Is(err, kerr.TopicAlreadyExists) {
		e.Next = fmt.Sprintf("Restore the deleted one under another name: %s. Or swap the two: %s",
			shell.Command("klamm trash restore", r.Topic, shell.Option("--as", name+"-restored")),
			shell.Command("klamm trash restore", r.Topic, shell.Option("--swap")))
	}
	return t, err
}

// KeepsLess reports whether the settings of a restoration may make the topic remove records that its own would keep.
func (c *Client) KeepsLess(ctx context.Context, r Restore) (bool, error) {
	if len(r.Settings) == 0 {
		return false, nil
	}
	with, err := c.RestoreTopic(ctx, r, true)
	if err != nil {
		return false, err
	}
	if size, set := r.Settings["retention.bytes"]; set && size != "-1" || r.Settings["cleanup.policy"] != "" {
		return true, nil
	}
	r.Settings = nil
	without, err := c.RestoreTopic(ctx, r, true)
	if err != nil {
		return false, err
	}
	return with.retention >= 0 && (without.retention < 0 || with.retention < without.retention), nil
}

// isBeingDeleted reports whether the controller is known to have not yet ended the deletion of a topic in the trash.
func (c *Client) isBeingDeleted(ctx context.Context, t *DeletedTopic) bool {
	d, err := c.Deletion(ctx, t.Topic)
	return err == nil && d.EndedAt == nil && d.TopicID == t.TopicID
}

// Right after a deletion, brokers may not have reported the records that they keep. They do so within a moment.
const (
	reportPause = 100 * time.Millisecond
	reportTries = 50
)

func (c *Client) restore(ctx context.Context, request NewTopic, dry bool) (*Restored, error) {
	for try := 1; ; try++ {
		t, answer, err := c.createTopic(ctx, request, dry)
		if err == nil {
			return &Restored{Topic: *t, Incomplete: cluster.ParseIncompleteNote(answer.ErrMessage, t.Partitions), retention: retentionOf(answer.Configs)}, nil
		}
		if !errors.Is(err, kerr.ReplicaNotAvailable) || try == reportTries || !wait.Sleep(ctx, reportPause) {
			return nil, err
		}
	}
}

// swapTries limits the attempts of a restoration while clients recreate the topic by writing to it.
const swapTries = 5

// swap deletes the topic with a name and restores another one under that name. First it checks that both can be
// restored.
func (c *Client) swap(ctx context.Context, request NewTopic, dry bool) (*Restored, error) {
	name := request.Name
	if r := c.Restorable(ctx, []string{name}); r.For == 0 || r.AtRisk() {
		return nil, &Error{Kind: Failed, Text: fmt.Sprintf("the topic that has the name %s now could not be restored after the swap", name),
			Next: r.Text("it") + " Restore the deleted one with another name by --as."}
	}
	trial := NewTopic{Name: name, Settings: maps.Clone(request.Settings)}
	trial.Settings[swapKey] = "true"
	if t, err := c.restore(ctx, trial, true); err != nil || dry {
		return t, err
	}
	// This keeps producers from creating the topic again in between. Earlier releases refuse it.
	trial.Settings[swapKey] = "begin"
	_, _, _ = c.createTopic(ctx, trial, true)
	var swapped []string
	for try := 1; ; try++ {
		id, _ := c.TopicID(ctx, name) // only for the answer
		if _, err := c.DeleteTopics(ctx, []string{name}); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, err
		}
		if id != "" && !slices.Contains(swapped, id) {
			swapped = append(swapped, id)
		}
		t, err := c.restore(ctx, request, false)
		if err == nil {
			t.Swapped = swapped
		}
		if !errors.Is(err, kerr.TopicAlreadyExists) || try == swapTries {
			return t, err
		}
	}
}

// PurgeTopic removes a deleted topic permanently. With dry it only looks for it.
func (c *Client) PurgeTopic(ctx context.Context, topic string, dry bool) (*DeletedTopic, error) {
	all, err := c.DeletedTopics(ctx)
	if err != nil {
		return nil, err
	}
	d := findDeleted(all, topic)
	if d == nil {
		return nil, noDeleted(topic)
	}
	same := 0
	for _, x := range all {
		if x.Topic == topic {
			same++
		}
	}
	if same > 1 {
		return nil, &Error{Kind: Usage, Text: fmt.Sprintf("%d deleted topics had the name %s", same, topic), Next: "Use the id of the topic. klamm trash list shows it."}
	}
	if dry {
		return d, nil
	}
	return d, c.change(ctx, "/trash/purge", map[string]string{"topicId": d.TopicID})
}

// PurgeDeleted permanently removes topics that have just been deleted. It finds them by id, so that earlier topics with
// the same names stay in the trash.
func (c *Client) PurgeDeleted(ctx context.Context, topics []Topic) error {
	for _, t := range topics {
		err := c.change(ctx, "/trash/purge", map[string]string{"topicId": t.ID})
		if err != nil && !NotFound.Is(err) {
			return &Error{Kind: Partial, Text: fmt.Sprintf("%s is deleted, but still in the trash: %v", t.Name, err),
				Next: "Try again: " + shell.Command("klamm trash purge", t.ID), Cause: err}
		}
	}
	return nil
}
