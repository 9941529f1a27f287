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

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// mergeKey lets a restore take the place of another topic, whose records the brokers then append. Its value is "true"
// for an auto-created topic, and the id of one that was created on purpose.
const mergeKey = "trash.restore.merge"

// mergePoll is the pause between two questions about a running merge.
const mergePoll = 100 * time.Millisecond

// Merge describes the part of a restore that keeps the records of the topic that had the name.
type Merge struct {
	StandInID string `json:"standInId"`
	// OnPurpose is set if somebody had created that topic.
	OnPurpose bool `json:"onPurpose,omitempty"`
	// Partitions and Bytes are those of that topic before the merge. They are 0 if they are not known.
	Partitions int              `json:"partitions,omitempty"`
	Bytes      klammapi.Bytes   `json:"bytes,omitempty"`
	Result     *klammapi.Merged `json:"result,omitempty"` // nil in a preview

	settings []string // the changes for a topic that was created on purpose
	failing  []string // the producers that may fail records
}

// restoreOrMerge restores a deleted topic under its own name, which clients may auto-create at any moment.
func (c *Client) restoreOrMerge(ctx context.Context, r Restore, request NewTopic, d *klammapi.DeletedTopic, dry bool) (*Restored, error) {
	if d.StandInID != "" {
		return c.merge(ctx, r, request, d, &Merge{StandInID: d.StandInID}, dry)
	}
	t, taken := c.restore(ctx, request, dry)
	if !errors.Is(taken, kerr.TopicAlreadyExists) {
		return t, taken
	}
	deleted, _ := c.DeletedTopics(ctx)
	if d = FindDeleted(deleted, d.TopicID); d == nil {
		return nil, taken
	}
	if d.StandInID != "" {
		return c.merge(ctx, r, request, d, &Merge{StandInID: d.StandInID}, dry)
	}
	if !r.Merge || !d.NameTaken {
		return nil, taken
	}
	id, err := c.TopicID(ctx, d.Topic)
	if err != nil || id == d.TopicID {
		return nil, taken
	}
	return c.merge(ctx, r, request, d, &Merge{StandInID: id, OnPurpose: true}, dry)
}

// merge restores a deleted topic in place of its stand-in.
func (c *Client) merge(ctx context.Context, r Restore, request NewTopic, d *klammapi.DeletedTopic, m *Merge, dry bool) (*Restored, error) {
	request.Settings = maps.Clone(request.Settings)
	request.Settings[mergeKey] = "true"
	if m.OnPurpose {
		request.Settings[mergeKey] = m.StandInID
	}
	t, err := c.restore(ctx, request, true)
	var refused *Error
	if errors.Is(err, kerr.PolicyViolation) && errors.As(err, &refused) {
		refused.Next = waysWithoutMerge(r.Topic, d.Topic)
	}
	if err != nil {
		return nil, err
	}
	use, err := c.useOfReplaced(ctx, d.Topic)
	if err != nil {
		return nil, err
	}
	m.Partitions, m.Bytes = len(use.Partitions), max(use.Bytes, 0)
	t.ID, t.Partitions, t.Replaced, t.Merge = d.TopicID, d.Partitions, &use.Stored, m
	readers := c.newerReaders(ctx, use)
	t.setRepeats(r.saved, readers)
	m.failing = c.failingProducers(ctx, d.Topic)
	if m.OnPurpose {
		m.settings = c.settingChanges(ctx, t)
	}
	if dry {
		return t, nil
	}
	if r.Confirm != nil {
		if err := r.Confirm(t); err != nil {
			return nil, err
		}
	}
	_, refusal := c.restore(ctx, request, false) // after a timeout or a lost response, it may still have begun
	if errors.As(refusal, new(*membersError)) {
		return nil, refusal
	}
	if err := c.awaitMerge(ctx, t, r.Progress); err != nil {
		return nil, err
	}
	if t.Merge.Result == nil {
		return nil, cmp.Or(refusal, notMerged(t))
	}
	c.updateReaders(ctx, m.StandInID, readers)
	t.setRepeats(r.saved, readers)
	return t, nil
}

// waysWithoutMerge returns the next step for a deleted topic whose name is taken. which is its id or its name.
func waysWithoutMerge(which, name string) string {
	return fmt.Sprintf("Restore the deleted topic under another name: %s. Or swap the two: %s. To keep the newer "+
		"records after that: %s", shell.Command("klamm trash restore", which, shell.Option("--as", name+"-restored")),
		shell.Command("klamm trash restore", which, shell.Option("--swap")), keepSwapped(name, name))
}

// keepSwapped returns the steps that do the work of a merge after a swap. which is the id or the name of the topic that
// the swap has put into the trash. Its records must come last, because a compacted topic keeps the last value of a key.
func keepSwapped(which, name string) string {
	return shell.Command("klamm trash restore", which, shell.Option("--as", name+"-newer")) + ". Then append them: " +
		shell.Command("klamm topic copy", name+"-newer", name, shell.Option("--keep-timestamps"))
}

// settingChanges returns the settings in which a topic that is about to be restored differs from the one that has its
// name. It returns none if the user may not see them.
func (c *Client) settingChanges(ctx context.Context, t *Restored) (changes []string) {
	present, _ := c.Conn.Admin.DescribeTopicConfigs(ctx, t.Name)
	for _, topic := range present {
		for _, now := range topic.Configs {
			if then, known := t.settings[now.Key]; known && then.MaybeValue() != now.MaybeValue() {
				changes = append(changes, fmt.Sprintf("%s is %s instead of %s", now.Key,
					Readable(now.Key, then.MaybeValue()), Readable(now.Key, now.MaybeValue())))
			}
		}
	}
	slices.Sort(changes)
	return changes
}

// failingProducers returns the names of the applications that write to a topic with librdkafka. It fails records
// instead of retrying them while the name changes its topic. The list lacks the clients that the user may not see.
func (c *Client) failingProducers(ctx context.Context, topic string) (names []string) {
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	all, _ := c.Clients(ctx) // a restore must not depend on them
	isLibrdkafka := func(software string) bool {
		return strings.Contains(software, "rdkafka") || strings.HasPrefix(software, "confluent-kafka")
	}
	for _, client := range all.Clients {
		if slices.Contains(client.Writes, topic) && slices.ContainsFunc(client.Software, isLibrdkafka) {
			names = append(names, client.Name())
		}
	}
	return names
}

// useOfReplaced describes the topic that has a name. Each of its partitions must have a leader, because a restore that
// had to wait for one would leave producers without any topic.
func (c *Client) useOfReplaced(ctx context.Context, name string) (*TopicUse, error) {
	use, err := c.TopicUse(ctx, name)
	if err != nil {
		return nil, err
	}
	if !use.counted() {
		return nil, &Error{Kind: Failed, Text: "cannot count the records of the topic that has the name " + name + " now",
			Next: "Each of its partitions needs a leader. See why one has none: klamm doctor"}
	}
	return use, nil
}

func notMerged(t *Restored) error {
	return &Error{Kind: Failed, Text: "the restore of " + t.Name + " was stopped before it had appended the newer records",
		Next: "No record is lost. See where they are: klamm trash list"}
}

// runningMerge returns nil if there is none.
func (c *Client) runningMerge(ctx context.Context, name string) (running *klammapi.RunningMerge, _ error) {
	err := c.Conn.Ask(ctx, "/trash/merge/"+name, &running)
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
			reason = ": " + cmp.Or(running.Waits, "it has appended "+klammapi.Plural(int(running.Records), "record"))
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
	if standIn := FindDeleted(deleted, t.Merge.StandInID); standIn != nil {
		t.Merge.Result, t.Merge.OnPurpose = standIn.Merged, !standIn.AutoCreated
	}
	return err
}

// resumeMerge serves a command that is repeated for a merge that has begun. It returns nil if there is none.
func (c *Client) resumeMerge(ctx context.Context, r Restore, deleted []klammapi.DeletedTopic, dry bool) (*Restored, error) {
	d := FindDeleted(deleted, r.Topic)
	if d == nil || r.As != "" {
		return nil, nil
	}
	running, err := c.runningMerge(ctx, d.Topic)
	if err == nil && running == nil && d.NameTaken && d.Merged == nil { // a merge may have ended since the list
		deleted, err = c.DeletedTopics(ctx)
		d = cmp.Or(FindDeleted(deleted, d.TopicID), d)
	}
	t := &Restored{Topic: klammapi.Topic{Name: d.Topic}}
	switch {
	case err != nil:
		return nil, err
	case running != nil && r.Swap:
		t.ID, t.Swapped, t.stopsMerge = running.TopicID, []string{running.StandInID}, true
		err = c.stopMerge(ctx, t, r, dry)
	case running != nil:
		t.ID, t.Merge = running.TopicID, &Merge{StandInID: running.StandInID}
		if !dry {
			err = c.awaitMerge(ctx, t, r.Progress)
		}
		if !dry && err == nil && t.Merge.Result == nil {
			err = notMerged(t)
		}
	case d.Merged != nil && (!r.Swap || r.Topic != d.TopicID): // a swap by name has come too late to stop it
		t.ID, t.Merge = d.Merged.Into, &Merge{StandInID: d.TopicID, OnPurpose: !d.AutoCreated, Result: d.Merged}
	default:
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	detail, _ := c.TopicDetail(ctx, t.Name) // it may not exist
	if running == nil && IDText(detail.ID) != t.ID {
		return nil, nil // the restored topic was deleted since
	}
	t.Partitions, t.Copies = len(detail.Partitions), detail.Partitions.NumReplicas()
	return t, nil
}

// stopMerge ends a running merge as a swap.
func (c *Client) stopMerge(ctx context.Context, t *Restored, r Restore, dry bool) error {
	if dry {
		return nil
	}
	if r.ConfirmSwap != nil {
		if err := r.ConfirmSwap(t); err != nil {
			return err
		}
	}
	if err := c.Conn.change(ctx, "/trash/stop-merge/"+t.Name, nil); err != nil {
		return err
	}
	deleted, err := c.DeletedTopics(ctx)
	if FindDeleted(deleted, t.ID) != nil {
		_, err = c.restore(ctx, restoreRequest(t.Name, t.ID, r.Settings), false)
	}
	return err
}

// mergeNotes returns the sentences about a merge.
func (t *Restored) mergeNotes() (notes []string) {
	m := t.Merge
	switch {
	case m.Result != nil:
		whose := "auto-created"
		if m.OnPurpose {
			whose = "new"
		}
		notes = append(notes,
			fmt.Sprintf("Appended %s of the %s topic.", klammapi.Plural(int(m.Result.Records), "record"), whose))
		if len(m.Result.Incomplete) > 0 {
			notes = append(notes, "That topic had lost a disk or a broker. "+cluster.IncompleteNote(m.Result.Incomplete)+".")
		}
	case t.Replaced == nil:
		return []string{"Its restore is already running."}
	case m.OnPurpose:
		notes = append(notes, fmt.Sprintf("Somebody has created %s again, and it has %s. The restore deletes that topic, and "+
			"appends its records, except aborted ones.", t.Name, t.Replaced), abortNote, waitNote(m.Bytes))
	default:
		notes = append(notes, fmt.Sprintf("Clients have auto-created %s again, and written %s to it. The restore appends them, "+
			"except aborted ones.", t.Name, t.Replaced), abortNote, waitNote(m.Bytes))
	}
	if len(m.failing) > 0 {
		notes = append(notes, "In producers with librdkafka, sends can fail during the deletion and the restore. "+
			"Check their delivery reports, and send those records again: "+klammapi.Some(m.failing)+".")
	}
	if len(m.settings) > 0 {
		notes = append(notes, "The settings of the deleted topic apply to all records: "+strings.Join(m.settings, "; ")+".")
	}
	if m.Partitions > 0 && m.Partitions != t.Partitions && t.Partitions > 1 {
		notes = append(notes, fmt.Sprintf("Warning: the newer topic has %s instead of %d. Its records are not "+
			"repartitioned by key, so a key may be in two partitions. Restart producers that use keys.",
			klammapi.Plural(m.Partitions, "partition"), t.Partitions))
	}
	if t.isCompacted {
		notes = append(notes, "The topic is compacted, so newer records without a key only stay until the next compaction.")
	}
	return append(notes, restartNote)
}

const restartNote = "Restart consumers that assign their partitions themselves, and clients that report UNKNOWN_TOPIC_ID."

const abortNote = "Open transactions in that topic are aborted. Their producers get the same errors as after a " +
	"transaction timeout."

// mergeRate is the number of bytes that a merge copies in a second on a small machine.
const mergeRate = 100e6

// waitNote says how long producers wait for a copy. bytes is 0 if the size is not known.
func waitNote(bytes klammapi.Bytes) string {
	const impatient = " Sends fail in producers that give up sooner, as sarama and kafka-python 2.0 do by default."
	if bytes == 0 {
		return "Producers wait meanwhile, about 10 s for each GB." + impatient
	}
	wait := (time.Second + time.Duration(float64(bytes)/mergeRate*float64(time.Second))).Round(time.Second)
	note := fmt.Sprintf("Producers wait about %s while %s are copied, and longer on slow disks or networks.", klammapi.Duration(wait), bytes)
	if wait >= 2*time.Minute {
		return note + " Sends fail after 2 minutes by default in Java's producers, and sooner in others."
	}
	return note + impatient
}
