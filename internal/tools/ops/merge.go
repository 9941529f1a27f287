package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

// mergeKey lets a restore take the place of an auto-created topic, whose records the brokers then append.
const mergeKey = "trash.restore.merge"

// mergePoll is the pause between two questions about a running merge.
const mergePoll = 100 * time.Millisecond

// Merge describes the part of a restore that keeps the records of an auto-created topic.
type Merge struct {
	StandInID string                 `json:"standInId"`
	Keys      *klammapi.KeyPlacement `json:"keys,omitempty"`   // nil if the merge had begun before
	Result    *klammapi.Merged       `json:"result,omitempty"` // nil in a preview
}

// restoreOrMerge restores a deleted topic under its own name, which clients may auto-create at any moment.
func (c *Client) restoreOrMerge(ctx context.Context, r Restore, request NewTopic, d *DeletedTopic, dry bool) (*Restored, error) {
	if d.StandInID == "" {
		t, err := c.restore(ctx, request, dry)
		if !errors.Is(err, kerr.TopicAlreadyExists) {
			return t, err
		}
		deleted, _ := c.DeletedTopics(ctx)
		if d = findDeleted(deleted, d.TopicID); d == nil || d.StandInID == "" {
			return nil, err
		}
	}
	return c.merge(ctx, r, request, d, dry)
}

// merge restores a deleted topic in place of its stand-in.
func (c *Client) merge(ctx context.Context, r Restore, request NewTopic, d *DeletedTopic, dry bool) (*Restored, error) {
	request.Settings[mergeKey] = "true"
	t, err := c.restore(ctx, request, true)
	if err != nil {
		return nil, err
	}
	t.ID, t.Partitions, t.Merge = d.TopicID, d.Partitions, &Merge{StandInID: d.StandInID}
	if t.Replaced, err = c.countReplaced(ctx, d.Topic); err != nil {
		return nil, err
	}
	if err := c.Ask(ctx, "/trash/keys/"+d.TopicID, &t.Merge.Keys); err != nil {
		return nil, err
	}
	if dry {
		return t, nil
	}
	if r.Confirm != nil {
		t.Expiry = expiry(d, t.retention, time.Now())
		if err := r.Confirm(t); err != nil {
			return nil, err
		}
	}
	_, refusal := c.restore(ctx, request, false) // after a timeout or a lost response, it may still have begun
	if err := c.awaitMerge(ctx, t, r.Progress); err != nil {
		return nil, err
	}
	if t.Merge.Result == nil {
		return nil, cmp.Or(refusal, notMerged(t))
	}
	return t, nil
}

// countReplaced counts the records of the topic that has a name. Each of its partitions must have a leader, because a
// restore that had to wait for one would leave producers without any topic.
func (c *Client) countReplaced(ctx context.Context, name string) (*klammapi.RecordCount, error) {
	use, err := c.TopicUse(ctx, name)
	if err != nil {
		return nil, err
	}
	if !use.counted() {
		return nil, &Error{Kind: Failed, Text: "cannot count the records of the topic that has the name " + name + " now",
			Next: "Each of its partitions needs a leader. See why one has none: klamm doctor"}
	}
	return &use.Stored, nil
}

func notMerged(t *Restored) error {
	return &Error{Kind: Failed, Text: "the restore of " + t.Name + " was stopped before it had appended the newer records",
		Next: "No record is lost. See where they are: klamm trash list"}
}

// runningMerge returns nil if there is none, which includes releases without merges.
func (c *Client) runningMerge(ctx context.Context, name string) (running *klammapi.RunningMerge, _ error) {
	err := c.Ask(ctx, "/trash/merge/"+name, &running)
	if NotFound.Is(err) {
		return nil, nil
	}
	return running, err
}

// awaitMerge waits until no merge of a topic runs, also across a change of the controller, and fills in its result.
func (c *Client) awaitMerge(ctx context.Context, t *Restored, progress func(klammapi.RunningMerge)) error {
	text := "the restore of " + t.Name + " has not ended yet"
	for reason := ""; ; {
		running, err := c.runningMerge(ctx, t.Name)
		if err == nil && running == nil && c.addMergeResult(ctx, t) == nil {
			return nil
		}
		if running != nil {
			reason = ": " + cmp.Or(running.Waits, "it has appended "+Plural(int(running.Records), "record"))
			if progress != nil {
				progress(*running)
			}
		}
		if !wait.Sleep(ctx, mergePoll) {
			return &Error{Kind: TimedOut, Text: text + reason,
				Next: fmt.Sprintf("The brokers continue it, and producers wait. Wait for it: %s. Or leave the newer records "+
					"in the trash: %s", shell.Command("klamm trash restore", t.Name),
					shell.Command("klamm trash restore", t.Name, shell.Option("--swap")))}
		}
	}
}

func (c *Client) addMergeResult(ctx context.Context, t *Restored) error {
	deleted, err := c.DeletedTopics(ctx)
	if standIn := findDeleted(deleted, t.Merge.StandInID); standIn != nil {
		t.Merge.Result = standIn.Merged
	}
	return err
}

// resumeMerge serves a command that is repeated for a merge that has begun. It returns nil if there is none.
func (c *Client) resumeMerge(ctx context.Context, r Restore, deleted []DeletedTopic, dry bool) (*Restored, error) {
	d := findDeleted(deleted, r.Topic)
	if d == nil || r.As != "" {
		return nil, nil
	}
	running, err := c.runningMerge(ctx, d.Topic)
	t := &Restored{Topic: Topic{Name: d.Topic}}
	switch {
	case err != nil:
		return nil, err
	case running != nil && r.Swap:
		t.ID, t.Swapped = running.TopicID, []string{running.StandInID}
		if !dry {
			err = c.stopMerge(ctx, t, r.Settings)
		}
	case running != nil:
		t.ID, t.Merge = running.TopicID, &Merge{StandInID: running.StandInID}
		if !dry {
			err = c.awaitMerge(ctx, t, r.Progress)
		}
		if !dry && err == nil && t.Merge.Result == nil {
			err = notMerged(t)
		}
	case d.Merged != nil && (!r.Swap || r.Topic != d.TopicID): // a swap by name has come too late to stop it
		t.ID, t.Merge = d.Merged.Into, &Merge{StandInID: d.TopicID, Result: d.Merged}
	default:
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	detail, _ := c.topicDetail(ctx, t.Name) // it may not exist
	if running == nil && idText(detail.ID) != t.ID {
		return nil, nil // the restored topic was deleted since
	}
	t.Partitions, t.Copies = len(detail.Partitions), detail.Partitions.NumReplicas()
	return t, nil
}

// stopMerge ends a running merge as a swap.
func (c *Client) stopMerge(ctx context.Context, t *Restored, settings map[string]string) error {
	if err := c.change(ctx, "/trash/stop-merge/"+t.Name, nil); err != nil {
		return err
	}
	deleted, err := c.DeletedTopics(ctx)
	if findDeleted(deleted, t.ID) != nil {
		_, err = c.restore(ctx, restoreRequest(t.Name, t.ID, settings), false)
	}
	return err
}

// mergeNotes returns the sentences about a merge.
func (t *Restored) mergeNotes() (notes []string) {
	switch result := t.Merge.Result; {
	case result != nil:
		notes = append(notes, fmt.Sprintf("Appended %s of the topic that clients had auto-created meanwhile.",
			Plural(int(result.Records), "record")))
		if len(result.Incomplete) > 0 {
			notes = append(notes, "That topic had lost a disk or a broker. "+cluster.IncompleteNote(result.Incomplete)+".")
		}
	case t.Replaced == nil:
		return []string{"Its restore has begun already, and the brokers continue it."}
	default:
		notes = append(notes, fmt.Sprintf("Clients have auto-created %s again, and written %s to it. The restore appends them, "+
			"except aborted ones. Producers wait meanwhile.", t.Name, t.Replaced))
	}
	if t.Merge.Keys != nil && t.Partitions > 1 {
		notes = append(notes, keyNote(*t.Merge.Keys))
	}
	if t.isCompacted {
		notes = append(notes, "The topic is compacted, so newer records without a key only stay until the next compaction.")
	}
	return append(notes, "Groups continue where they were at the deletion, so they may read the newer records twice.", restartNote)
}

const restartNote = "Restart consumers that assign their partitions themselves, and clients that report UNKNOWN_TOPIC_ID."

func keyNote(p klammapi.KeyPlacement) string {
	const unplaced = " The newer records keep their partition numbers, so those with keys may be in the wrong partitions."
	placed := "Keyed records go to their partitions by " + p.Partitioner + "'s partitioner"
	switch {
	case p.Sampled == 0:
		return "The last old records have no keys, so their partitioner is not known." + unplaced
	case p.Partitioner == "":
		return "Warning: no partitioner of Java, librdkafka or sarama explains the old records." + unplaced
	case p.Explained < p.Sampled:
		return fmt.Sprintf("%s. Warning: it only explains %d of the last %d old records.", placed, p.Explained, p.Sampled)
	case p.Ambiguous:
		return placed + ". Warning: the old records have so few keys that another one explains them, too."
	}
	return placed + "."
}
