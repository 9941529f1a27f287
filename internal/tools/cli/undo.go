package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func undoCommands() []Command {
	return []Command{
		{Path: "undo", Args: "[NAME]", Max: 1, Short: nounHelp["undo"], Example: "klamm undo orders",
			Long: "It looks for a topic or a group in the pending deletions, the trash, the undo entries and the " +
				"backup. It also finds deleted ACLs by their principal or resource, and a change of the brokers' " +
				"defaults by its key. It lists the ways to restore it, and offers the first. Without a name it " +
				"lists the latest changes. Put -- before a name such as list.",
			Changes: true, Complete: undoableNames, Run: undoName},
		{Path: "undo list", Short: "List the changes that can be undone, the newest first", Example: "klamm undo list",
			Long: "These are deleted topics, records, groups, offsets and ACLs, offset resets, and shorter retentions or other " +
				"cleanup policies, from any client. They stay for log.trash.retention.ms.", Run: listUndoable},
		{Path: "undo apply", Args: "ID", Min: 1, Max: 1, Short: "Undo a change", Example: "klamm undo apply uq4mzk2x7a",
			Long: "It needs the ACLs of the change, and READ for records. Later changes of the topic's records are undone " +
				"with it. A group must have no members. If the command is interrupted, repeat it.",
			Changes: true, Complete: undoIDs, Run: applyUndo},
		{Path: "undo purge", Args: "[ID]", Max: 1, Short: "Make a change final, and erase its records from the logs",
			Long: "Earlier changes of the topic's records become final with it, and a compacted topic is compacted. The " +
				"brokers refuse this for a protected topic, and with log.trash.locked. It exits with 0 once the change is " +
				"final: klamm topic remains checks the erasure.",
			Example: "klamm undo purge uq4mzk2x7a", Changes: true, Complete: undoIDs, Run: purgeUndo,
			Flags: func(f *pflag.FlagSet) {
				f.String("topic", "", "instead of an id: erase all deleted records and keys of this topic, and keep the others")
			}},
	}
}

func undoIDs(in *input) []string {
	if in.client == nil {
		return nil
	}
	list, _ := in.client.Undoable(in) // no completion without a cluster
	return names(list.Entries)
}

func listUndoable(in *input) (*result, error) {
	list, err := in.client.Undoable(in)
	if err != nil {
		return nil, err
	}
	r := &result{data: list.Entries}
	if len(list.Entries) == 0 {
		r.head = []string{"No change can be undone."}
	}
	switch {
	case list.Off != "":
		r.tail = []string{"Only deleted topics are kept now. " + list.Off}
	case list.KeptMs == 0:
		r.tail = []string{"Changes are final here. To keep later ones: klamm config set brokers log.trash.retention.ms=1d"}
	}
	for _, e := range slices.Backward(list.Entries) { // the oldest gives way first
		if warnings := e.Warnings(); len(warnings) > 0 {
			r.tail = append(r.tail, e.ID+": "+strings.Join(warnings, " "))
			break
		}
	}
	return r, nil
}

// effectsShown limits the lines of a preview. -o json has all.
const effectsShown = 10

// undoLines describes an undo or a purge below its first line.
func undoLines(r *klammapi.UndoResult, first, also string) []string {
	lines := []string{first}
	for _, effect := range r.Effects[:min(len(r.Effects), effectsShown)] {
		lines = append(lines, "  "+effect)
	}
	if more := len(r.Effects) - effectsShown; more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	for _, e := range r.Also {
		lines = append(lines, fmt.Sprintf("%s: %s (%s).", also, e.What, e.ID))
	}
	return append(lines, r.Notes...)
}

// carryOutEntry shows the lines of an entry's plan, asks, and carries it out.
func (in *input) carryOutEntry(p *change.Plan, lines []string) (*change.Result, error) {
	if !in.yes {
		in.noteAll(lines)
	}
	return in.agreeAndCarryOut(p)
}

func applyUndo(in *input) (*result, error) {
	id := in.args[0]
	if ops.IsTopicID(id) {
		return restoreByID(in, id)
	}
	r, err := applyEntry(in, id)
	if ops.NotFound.Is(err) && slices.Contains(undoableNames(in), id) {
		return nil, &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("%q is a name, not the id of an undo entry", id),
			Next: "See what can be undone: " + klammapi.UndoCommand(id)}
	}
	return r, err
}

func applyEntry(in *input, id string) (*result, error) {
	const also = "With it, a later change"
	describe := func(r *klammapi.UndoResult, format string) []string {
		if r.State == "applied" {
			return undoLines(r, id+" was undone already.", also)
		}
		return undoLines(r, fmt.Sprintf(format, r.What, r.Returns), also)
	}
	p, err := change.ApplyEntryAgain(in, in.client, id)
	if err != nil {
		return nil, err
	}
	lines := describe(p.Data.(*klammapi.UndoResult), "Would undo %q, and bring back %s.")
	if in.dryRun {
		return &result{data: p.Data, head: append(lines, "Nothing has changed.")}, nil
	}
	made, err := in.carryOutEntry(worded(p, "Undo it?"), lines)
	if err != nil {
		return nil, err
	}
	r := made.Data.(*klammapi.UndoResult)
	out, isLive := &result{data: r, head: describe(r, "Undid %q, and brought back %s.")}, r.Live && r.State != "applied"
	if r.State = "applied"; len(made.Next) > 0 {
		out.tail = []string{"Groups may have skipped these records. To read them, run this:"}
	}
	for _, step := range made.Next {
		out.tail = append(out.tail, step.Command)
	}
	if !isLive {
		return out, nil
	}
	notes, err := in.awaitReset(r.Group)
	out.tail = append(out.tail, notes...)
	return done(out, err)
}

const alsoFinal = "With it, an earlier change"

func purgeUndo(in *input) (*result, error) {
	id, topic := strings.Join(in.args, ""), in.str("topic")
	switch {
	case (len(in.args) == 0) == (topic == ""):
		return nil, &ops.Error{Kind: ops.Usage, Text: "name either the id of a change or --topic",
			Next: "See the ids: klamm undo list"}
	case ops.IsTopicID(id):
		return purgeTopic(in)
	}
	p, err := change.PurgeEntries(in, in.client, klammapi.UndoRequest{ID: id, Topic: topic})
	if err != nil {
		return nil, err
	}
	r := p.Data.(*klammapi.UndoResult)
	first := fmt.Sprintf("Would make %q final. You could then no longer restore %s.", r.What, r.Returns)
	if topic != "" {
		first = "Would purge the deleted records of " + topic + "."
	}
	lines := undoLines(r, first, alsoFinal)
	if in.dryRun {
		return &result{data: r, head: append(lines, "Nothing has changed.")}, nil
	}
	made, err := in.carryOutEntry(worded(p, "This cannot be undone."), lines)
	if err != nil {
		return nil, err
	}
	r = made.Data.(*klammapi.UndoResult)
	r.State, first = "purged", fmt.Sprintf("Made %q final.", r.What)
	if topic != "" {
		first = "Purged the deleted records of " + topic + "."
	}
	return &result{data: r, head: undoLines(r, first, alsoFinal)}, nil
}

// purgeFlag defines the option of commands that hide records.
func purgeFlag(f *pflag.FlagSet) {
	f.Bool("purge", false, "free the space of deleted records now; this and earlier deletions in the topic cannot be undone")
}

// needsPurge refuses a deletion that a full disk would make final.
func needsPurge(full klammapi.Brokers) error {
	return &ops.Error{Kind: ops.Failed, Text: "nothing was deleted, because " + ops.NoRoomText(full),
		Next: "To delete them permanently, add --purge. To be able to undo it, free some space first: klamm doctor"}
}

// outlook asks what becomes of the records that a command hides. purges is set if the command has to purge them. It
// fails if the brokers would refuse --purge.
func (in *input) outlook(topic string) (o ops.Outlook, purges bool, err error) {
	if o = in.client.Outlook(in, topic); !in.on("purge") {
		return o, false, nil
	}
	if o.Kept = 0; !o.On || topic == "" {
		return o, o.On, nil
	}
	_, err = in.client.PurgeUndo(in, klammapi.UndoRequest{Topic: topic, DryRun: true})
	// Neither a protection nor log.trash.locked may close the way out of a full disk, which takes what it needs.
	if ops.Denied.Is(err) && len(in.client.WithoutRoom(in, topic)) > 0 {
		return o, false, nil
	}
	return o, true, err
}

// purged purges after a change, and adds what is still on a disk to its result.
func (in *input) purged(r *result, q klammapi.UndoRequest) (*result, error) {
	left, err := in.client.PurgeUndo(in, q)
	if err != nil {
		return nil, ops.InPart(err, "the change is made, but its records are not purged")
	}
	r.tail = append(r.tail, left.Notes...)
	return r, nil
}

// withUndo adds the way back to a result, if the change has an entry.
func (in *input) withUndo(r *result, e *klammapi.UndoEntry) *result {
	if e == nil {
		return r
	}
	command := in.wayBack(cmp.Or(e.Topic, e.Group), shell.Command("klamm undo apply", e.ID))
	r.tail = append(r.tail, fmt.Sprintf("Undo within %s: %s", in.left(e.Until), command))
	r.tail = append(r.tail, e.Warnings()...)
	if e.OfRecords() {
		r.tail = append(r.tail, "The deleted records use disk space until then, unless a disk runs low. To free it now: "+
			shell.Command("klamm undo purge", e.ID))
	}
	return r
}
