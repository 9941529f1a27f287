package cli

import (
	"fmt"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func trashCommands() []Command {
	return []Command{
		{Path: "trash list", Short: "List deleted topics that can be restored", Example: "klamm trash list",
			Long: "Deleted topics are kept for log.trash.retention.ms, a setting of the brokers. The default is a day; klamm dev has 10 minutes.", Run: listDeleted},
		{Path: "trash restore", Args: "TOPIC|ID [KEY=VALUE...]", Min: 1, Max: -1, Short: "Restore a deleted topic with its records and settings",
			Long: "A name selects the last topic with this name. Applications can keep running, and groups continue " +
				"at their old offsets. If clients have auto-created the name meanwhile, it asks, and appends their " +
				"records. On a terminal, this is also offered for a topic that was created on purpose with as " +
				"many partitions. Settings replace those that the topic had. Records do not age in the trash.",
			Example: "klamm trash restore orders",
			Changes: true, Complete: deletedNames, Run: restoreTopic,
			Flags: func(f *pflag.FlagSet) {
				f.String("as", "", "restore it with another name")
				f.Bool("swap", false, "delete the topic that has the name now; that one can be restored, too")
				f.Bool("merge", false, "delete the topic that has the name now and append its records, also if it was created on purpose")
			}},
		{Path: "trash purge", Args: "TOPIC|ID", Min: 1, Max: 1,
			Short: "Remove a deleted topic from the trash permanently", Example: "klamm trash purge orders",
			Long: "This frees its disk space. Afterwards the topic cannot be restored. With log.trash.locked, the brokers refuse this.", Changes: true,
			Complete: deletedNames, Run: purgeTopic},
	}
}

func listDeleted(in *input) (*result, error) {
	topics, err := in.client.DeletedTopics(in)
	if err != nil {
		return nil, err
	}
	r := &result{data: topics}
	for _, d := range topics {
		if d.Merged != nil {
			r.tail = append(r.tail, fmt.Sprintf("The records of %s were appended to the restored %s.", d.TopicID, d.Topic))
		}
		if d.Displaced && d.Bytes > 0 {
			r.tail = append(r.tail, fmt.Sprintf("%s was moved to the trash by a restore that took its name. It is "+
				"not purged early to free disk space.", d.TopicID))
		}
	}
	if len(topics) > 0 {
		return r, nil
	}
	r.head = []string{"No deleted topic can be restored."}
	if rules := in.client.TrashRules(in); rules.Known && rules.Retention == 0 {
		r.tail = []string{"Deletions are final here. To keep topics that are deleted later: klamm config set brokers log.trash.retention.ms=7d"}
	}
	return r, nil
}

func restoreTopic(in *input) (*result, error) {
	settings, err := rawSettings(in.args[1:])
	if err != nil {
		return nil, err
	}
	restore := ops.Restore{Topic: in.args[0], As: in.str("as"), Swap: in.on("swap"), Merge: in.on("merge"), Settings: settings}
	if restore.Merge && (restore.Swap || restore.As != "") {
		return nil, usageNext("Choose one of them.", "--merge does not go with --swap or --as")
	}
	restore.Merge = restore.Merge || in.offersMerge()
	p, err := in.planQuestions(&restore)
	if err != nil {
		return nil, err
	}
	less, err := in.client.KeepsLess(in, restore)
	if err != nil {
		return nil, withSettingHint(err, settings)
	}
	if less {
		in.note("With these settings, the brokers may delete records that the topic kept before. Changing the settings back does not restore them.")
	}
	if less && !in.dryRun {
		if err := in.agreeAndVerify(worded(p, "Restore it with them?")); err != nil {
			return nil, err
		}
	}
	return restoreDeleted(in, restore)
}

// offersMerge reports whether a person will be asked before a merge. Scripts must not delete a topic that somebody has
// created, unless they say so.
func (in *input) offersMerge() bool { return in.Interactive && !in.yes }

// planQuestions lets a restore ask before a merge or a swap, which only turn out on its way. It returns the plan that
// has the premises of all its questions.
func (in *input) planQuestions(restore *ops.Restore) (*change.Plan, error) {
	p := new(change.Plan)
	if in.asks() {
		same, err := change.SameRestore(in, in.client, *restore)
		if err != nil {
			return nil, err
		}
		p.Assume(same)
	}
	restore.Confirm = func(t *ops.Restored) error { // with --yes, the result has the same warnings
		return in.agreeAndVerify(restoreQuestion(p, t))
	}
	if in.Interactive { // scripts swap without --yes
		restore.ConfirmSwap = restore.Confirm
	}
	return p, nil
}

// restoreQuestion gives a plan the question about the preview of a restore.
func restoreQuestion(p *change.Plan, t *ops.Restored) *change.Plan {
	p.Question, p.Forecasts = "Restore "+t.Name+" from the trash?", t.Warnings()
	return p
}

// restoreByID restores a topic, and only asks before a merge.
func restoreByID(in *input, id string) (*result, error) {
	restore := ops.Restore{Topic: id, Merge: in.offersMerge()}
	if _, err := in.planQuestions(&restore); err != nil {
		return nil, err
	}
	return restoreDeleted(in, restore)
}

// offerRestore is restoreByID with a preview and one question in any case.
func offerRestore(in *input, id string) (*result, error) {
	if in.dryRun || in.yes {
		return restoreByID(in, id)
	}
	d, err := change.Deleted(in, in.client, id)
	if err != nil {
		return nil, err
	}
	restore := ops.Restore{Topic: id, Merge: in.offersMerge()}
	p, err := change.RestoreTopic(in, in.client, d, restore)
	if err != nil {
		return nil, err
	}
	p.Effect = "" // the list of the ways back has it
	if err := in.agreeAndVerify(p); err != nil {
		return nil, err
	}
	return restoreDeleted(in, restore)
}

func restoreDeleted(in *input, restore ops.Restore) (*result, error) {
	progress, copied := newRecordProgress(in.Env), int64(0)
	restore.Progress = func(m klammapi.RunningMerge) {
		if m.Records > copied { // only a merge that stands still times out
			copied = m.Records
			in.restartTimeout()
			progress.show("Appended", int(copied), 0, 0)
		}
	}
	var shown string
	restore.Waits = func(reason string) {
		if !in.flags.Changed("timeout") { // the wait ends by itself
			in.restartTimeout()
		}
		if reason != shown {
			shown = reason
			in.note("%s", reason)
		}
	}
	t, err := in.client.RestoreTopic(in, restore, in.dryRun)
	progress.clear()
	if err != nil {
		return nil, err
	}
	r := said(t, "Restored %s with %s. See it: %s", t.Name, klammapi.Plural(t.Partitions, "partition"),
		shell.Command("klamm topic describe", t.Name))
	if in.dryRun {
		r = said(t, "Would restore %s. Nothing has changed.", t.Name)
	}
	if len(t.Swapped) == 1 {
		r.head = append(r.head, "The topic that had the name is in the trash, with id "+t.Swapped[0]+".")
	}
	r.head = append(r.head, t.Warnings()...)
	return r, nil
}

const filesGoSoon = "Running brokers remove the files in the background. "

func purgeTopic(in *input) (*result, error) {
	p, err := change.PurgeTopic(in, in.client, in.args[0])
	if err != nil {
		return nil, err
	}
	d := p.Data.(*klammapi.DeletedTopic)
	r := said(d, "Would remove %s permanently. Nothing has changed.", d.Topic)
	r.tail = in.client.TopicInBucket(in, d.Topic, d.TopicID)
	if in.dryRun {
		return r, nil
	}
	made, err := in.agreeAndCarryOut(p)
	if err != nil {
		return nil, err
	}
	r.head = []string{made.Text}
	r.tail = append(r.tail, filesGoSoon+ops.CheckErasure(d.Topic))
	return r, nil
}
