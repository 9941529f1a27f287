package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Restore is a request to restore a deleted topic.
type Restore struct {
	Topic string // id, or name for the latest deletion
	As    string // new name; "" for the old one
	// Swap deletes the topic that has the name now. It can be restored, too.
	Swap bool
	// Merge also appends the records of a topic that was created on purpose, and deletes it. An auto-created one is
	// always merged.
	Merge bool
	// Settings replace those that the topic had.
	Settings map[string]string
	// Confirm gets the preview of a merge before it begins, and Progress its state while it runs. Both may be nil.
	Confirm  func(*Restored) error
	Progress func(klammapi.RunningMerge)
	// ConfirmSwap, if set, gets the preview of a swap that takes records out of use.
	ConfirmSwap func(*Restored) error
	// Waits, if set, gets the reason now and then while members of groups are slow to give up the replaced topic.
	Waits func(reason string)

	saved *klammapi.TrashedOffsets // nil if they are not known
}

// Restored is a restored topic.
type Restored struct {
	klammapi.Topic
	// Incomplete are the partitions that may lack records, because disks or brokers were lost.
	Incomplete []int32 `json:"incomplete,omitempty"`
	// Swapped has the id of the topic that a swap has deleted.
	Swapped []string `json:"swapped,omitempty"`
	// Replaced counts the records of the topic that had the name, before a swap or a merge. It is nil if that has failed.
	Replaced *klammapi.RecordCount `json:"replaced,omitempty"`
	// Merge is set if the records of that topic are appended.
	Merge *Merge `json:"merge,omitempty"`
	// Repeats are the groups that get records which they may not want.
	Repeats []Repeat `json:"repeats,omitempty"`

	deletedAt   time.Time
	retention   time.Duration // after which records are removed; negative for never, or if it is not known
	settings    map[string]kadm.Config
	isCompacted bool
	stopsMerge  bool
	isSwap      bool
	isStandIn   bool // the topic was auto-created itself, in place of one that is still in the trash
}

// Warnings returns the sentences about incomplete partitions, and about the topic that had the name.
func (t *Restored) Warnings() (out []string) {
	if len(t.Incomplete) > 0 {
		out = append(out, cluster.IncompleteNote(t.Incomplete)+". Their complete replicas were lost with a disk or a "+
			"broker, so the most complete remaining ones become leaders.")
	}
	if t.isSwap {
		records := "its records, which could not be counted"
		if t.Replaced != nil {
			records = t.Replaced.String()
		}
		out = append(out, "The swap puts the other topic into the trash with "+records+". They expire there.", restartNote)
	}
	if t.stopsMerge {
		out = append(out, "The swap stops the running restore. The newer records that it has not appended yet stay in the "+
			"trash, and expire there.")
	}
	if len(t.Swapped) == 1 && (t.Replaced == nil || t.Replaced.Records > 0) {
		out = append(out, "To keep them, restore that topic under another name: "+keepSwapped(t.Swapped[0], t.Name))
	}
	if t.Merge != nil {
		out = append(out, t.mergeNotes()...)
	}
	out = append(out, t.repeatNotes()...)
	if t.isStandIn {
		out = append(out, "This topic was auto-created itself, and the trash has an earlier topic of the name. Restore that one, "+
			"too: "+shell.Command("klamm trash restore", t.Name))
	}
	return out
}

// Note returns the sentence that names the lost partitions, without its full stop.
func (l TrashLoss) Note() string { return cluster.IncompleteNote(l.Lost) }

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
	if t, err := c.resumeMerge(ctx, r, deleted, dry); t != nil || err != nil {
		return t, err
	}
	name, which := cmp.Or(r.As, r.Topic), "latest"
	d := FindDeleted(deleted, r.Topic)
	if d != nil && d.Merged != nil && d.TopicID != r.Topic {
		d = nil
	}
	if d != nil {
		name, which = cmp.Or(r.As, d.Topic), d.TopicID
	} else if r.As != "" || r.Swap {
		return nil, noDeleted(r.Topic)
	}
	request := restoreRequest(name, which, r.Settings)
	request.waits = r.Waits
	if d != nil {
		r.saved = c.trashedOffsets(ctx, d.TopicID)
	}
	var t *Restored
	if d != nil && d.Topic == name && !r.Swap {
		t, err = c.restoreOrMerge(ctx, r, request, d, dry)
	} else {
		t, err = c.restore(ctx, request, dry)
	}
	if d != nil && errors.Is(err, kerr.TopicAlreadyExists) && c.isBeingDeleted(ctx, d) {
		return nil, &Error{Kind: TimedOut, Text: d.Topic + " can only be restored after its deletion has ended",
			Next: "See why: " + shell.Command("klamm deletion why", d.Topic), Cause: err}
	}
	if r.Swap && errors.Is(err, kerr.TopicAlreadyExists) {
		t, err = c.swap(ctx, r, request, dry)
	}
	if err == nil && t.Merge == nil && !t.isSwap {
		t.setRepeats(r.saved, nil)
	}
	if err == nil && d != nil {
		t.isStandIn = d.AutoCreated && d.Topic == name && !r.Swap && slices.ContainsFunc(deleted, func(other klammapi.DeletedTopic) bool {
			return other.Topic == name && other.Merged == nil && other.DeletedAt.Before(d.DeletedAt)
		})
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
		e.Next = waysWithoutMerge(r.Topic, name)
		if d != nil && d.Topic == name && !r.Merge && c.canMerge(ctx, request) {
			e.Next = "Restore the deleted one with --as under another name, or with --swap in its place. Or keep the " +
				"records of both, which deletes the current topic: " +
				shell.Command("klamm trash restore", r.Topic, shell.Option("--merge"))
		}
	}
	return t, err
}

// canMerge reports whether the brokers would merge the topic that has the name of a restore.
func (c *Client) canMerge(ctx context.Context, request NewTopic) bool {
	id, err := c.TopicID(ctx, request.Name)
	if err != nil {
		return false
	}
	request.Settings = maps.Clone(request.Settings)
	request.Settings[mergeKey] = id
	_, _, err = c.createTopic(ctx, request, true)
	return err == nil
}

// restoreRequest returns the creation that restores a topic. which is its id, or "latest".
func restoreRequest(name, which string, settings map[string]string) NewTopic {
	request := NewTopic{Name: name, Settings: map[string]string{restoreKey: which}}
	maps.Copy(request.Settings, settings)
	return request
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
func (c *Client) isBeingDeleted(ctx context.Context, t *klammapi.DeletedTopic) bool {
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
		t, answer, err := c.createAfterMembers(ctx, request, dry)
		if err == nil {
			policy := answer.Configs["cleanup.policy"]
			return &Restored{Topic: *t, Incomplete: cluster.ParseIncompleteNote(answer.ErrMessage, t.Partitions),
				settings: answer.Configs, retention: retentionOf(answer.Configs),
				isCompacted: strings.Contains(policy.MaybeValue(), "compact")}, nil
		}
		if !errors.Is(err, kerr.ReplicaNotAvailable) || try == reportTries || !wait.Sleep(ctx, reportPause) {
			return nil, err
		}
	}
}

// swap deletes the topic with a name and restores another one under that name. First it checks that both can be
// restored.
func (c *Client) swap(ctx context.Context, r Restore, request NewTopic, dry bool) (*Restored, error) {
	name := request.Name
	present := c.Restorable(ctx, []string{name})
	present.Full = nil // even on a full disk, brokers keep a topic that a swap has put into the trash
	if present.For == 0 || present.AtRisk() {
		return nil, &Error{Kind: Failed,
			Text: fmt.Sprintf("the current topic %s could not be restored after the swap", name),
			Next: present.Text("it") + " Restore the deleted topic under another name with --as."}
	}
	trial := NewTopic{Name: name, Settings: maps.Clone(request.Settings), waits: request.waits}
	trial.Settings[swapKey] = "true"
	t, err := c.restore(ctx, trial, true)
	if err != nil {
		return nil, err
	}
	var replaced *klammapi.RecordCount
	var readers map[string]newerReader
	if use, err := c.useOfReplaced(ctx, name); err == nil { // a topic without a leader can be swapped, too
		replaced, readers = &use.Stored, swappedReaders(use)
	}
	t.Replaced, t.isSwap = replaced, true
	t.setRepeats(r.saved, readers)
	if dry {
		return t, nil
	}
	if r.ConfirmSwap != nil && (replaced == nil || replaced.Records > 0) {
		if err := r.ConfirmSwap(t); err != nil {
			return nil, err
		}
	}
	if t, err = c.deleteAndRestore(ctx, request, trial); err != nil {
		return nil, err
	}
	t.Replaced, t.isSwap = replaced, true
	t.setRepeats(r.saved, readers)
	return t, nil
}

// deleteAndRestore carries out a swap whose trial has succeeded.
func (c *Client) deleteAndRestore(ctx context.Context, request, trial NewTopic) (*Restored, error) {
	// This keeps producers from creating the topic again in between.
	trial.Settings[swapKey] = "begin"
	if _, err := c.restore(ctx, trial, true); err != nil {
		return nil, err
	}
	id, lookupErr := c.TopicID(ctx, request.Name) // only for the answer
	if _, err := c.DeleteTopics(ctx, []string{request.Name}); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, err
	}
	t, err := c.restore(ctx, request, false)
	if err == nil && lookupErr == nil {
		t.Swapped = []string{id}
	}
	return t, err
}
