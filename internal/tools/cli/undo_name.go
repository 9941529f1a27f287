package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// undoName shows the ways back of a name, and takes the best one.
func undoName(in *input) (*result, error) {
	if len(in.args) == 0 {
		return listLatest(in)
	}
	back := in.client.WaysBack(in.Context, in.args[0])
	in.restartTimeout() // a source that hangs must not use up the time for the others
	in.noteWays(back)
	best, err := back.Best()
	if err != nil {
		return nil, err
	}
	ofSubjectOnly := func(w ops.Way) bool { return w.Subject != best.Subject && w.Name() != "" && w.From != ops.FromBackup }
	if in.yes && slices.ContainsFunc(back.Ways, ofSubjectOnly) {
		return nil, usageNext("Leave out --yes, or undo the latest change with: "+best.Command,
			"both a subject and a topic or group named %q have changes to undo", back.Name)
	}
	ofNamesake := func(w ops.Way) bool { return w.Group != best.Group && w.Name() != "" && w.From != ops.FromBackup }
	if in.yes && slices.ContainsFunc(back.Ways, ofNamesake) {
		return nil, usageNext("Leave out --yes, or undo the latest change with: "+best.Command,
			"both a topic and a group named %q have changes to undo", back.Name)
	}
	if in.yes && best.Concerns == klammapi.ConcernsResource { // a script that repeats a restore must grant nothing
		return nil, usageNext("Leave out --yes, or bring them back with: "+best.Command,
			"the only change of %q to undo is a deletion of ACLs", back.Name)
	}
	r, err := in.take(best)
	if r == nil {
		return nil, err
	}
	r.data = undone{back.Name, back.Ways, back.Unasked, must(json.Marshal(r.data))}
	hidesMore := func(w ops.Way) bool { return w.From == ops.FromUndo && w.OfRecords() && w.Topic == best.Topic }
	if !in.dryRun && best.Topic != "" && slices.ContainsFunc(back.Ways[1:], hidesMore) {
		r.tail = append(r.tail, "An earlier change can be undone, too: "+klammapi.UndoCommand(best.Topic))
	}
	if i := slices.IndexFunc(back.Ways[1:], func(w ops.Way) bool { return w.Kind == "acls" }); i >= 0 && !in.dryRun {
		r.tail = append(r.tail, "A deletion of ACLs can be undone, too: "+back.Ways[1+i].Command)
	}
	return r, err
}

// latestShown limits the changes that klamm undo lists without a name.
const latestShown = 10

func listLatest(in *input) (*result, error) {
	if in.yes {
		return nil, usageNext("For example: klamm undo orders --yes", "--yes needs the name of what to undo")
	}
	r, err := listUndoable(in)
	if err != nil {
		return nil, err
	}
	entries := r.data.([]klammapi.UndoEntry)
	if more := len(entries) - latestShown; more > 0 {
		r.rows, r.tail = entries[:latestShown], append(r.tail, fmt.Sprintf("And %d more: klamm undo list", more))
	}
	r.tail = append(r.tail, "Undo a change with klamm undo NAME, which also looks in the backup. See: klamm undo --help")
	return r, nil
}

// undone is the data of klamm undo NAME. Result is that of the first way's command.
type undone struct {
	Name    string          `json:"name" col:",name"`
	Ways    []ops.Way       `json:"ways"`
	Unasked []ops.Unasked   `json:"unasked,omitempty"`
	Result  json.RawMessage `json:"result"`
}

func (in *input) take(w ops.Way) (*result, error) {
	switch w.From {
	case ops.FromUndo:
		return applyEntry(in, w.ID)
	case ops.FromBackup:
		return restoreCopy(in, w.BucketRestore(), true)
	case ops.FromDeletion:
		return cancelDeletion(in, w.ID)
	}
	return offerRestore(in, w.ID)
}

func cancelDeletion(in *input, topicID string) (*result, error) {
	restore := ops.Restore{Topic: topicID}
	p, err := change.CancelDeletion(in, in.client, restore)
	if ops.NotFound.Is(err) { // it has just ended
		return offerRestore(in, topicID)
	}
	if err != nil {
		return nil, err
	}
	d := p.Data.(*klammapi.Deletion)
	in.noteAll(p.Warnings) // scripts get them, too
	if in.dryRun {
		return said(d, "Would cancel the deletion of %s, and restore it. Nothing has changed.", d.Topic), nil
	}
	if err := in.agreeAndVerify(worded(p, p.Question)); err != nil {
		return nil, err
	}
	if err := in.client.FinishWithoutAbsent(in, d); err != nil {
		return nil, err
	}
	// A producer can create the name as soon as it is free. The question about that merge has premises of its own.
	restore.Confirm = func(t *ops.Restored) error {
		return in.agreeAbout(restoreQuestion(new(change.Plan), t), t.Name)
	}
	r, err := restoreDeleted(in, restore)
	if err != nil {
		return nil, ops.InPart(err, "the deletion of %s has ended, but the topic is still in the trash", d.Topic)
	}
	return r, nil
}

// waysShown limits the ways before the question. -o json has all.
const waysShown = 5

// noteWays lists the ways below their changes. Those that are not offered have their command.
func (in *input) noteWays(b *ops.WaysBack) {
	if !in.ForPeople() {
		return
	}
	for i, w := range b.Ways[:min(len(b.Ways), waysShown)] {
		switch {
		case i > 0 && b.Ways[i-1].ID == w.ID:
		case w.From == ops.FromBackup: // it knows neither the time nor the user
			in.note("%s", w.What)
		default:
			ago := klammapi.Duration(max(in.Now().Sub(w.At), time.Second))
			in.note("%s, %s ago%s (%s)", w.What, ago, w.ByWhom(), zonedTime(w.At))
		}
		if w.From == ops.FromBackup {
			w.Returns += " as of " + zonedTime(w.Point)
		}
		in.note("  %d  from %s: %s; %s left", i+1, w.From.Named(), w.Returns, in.left(w.Until))
		if i > 0 || w.From == ops.FromBackup && !w.NameTaken { // that command takes the settings of the preview's notes
			in.note("     %s", w.Command)
		}
	}
	if more := len(b.Ways) - waysShown; more > 0 {
		in.note("And %d more, which --dry-run -o json shows.", more)
	}
	for _, u := range b.Unasked {
		in.note("%s", u)
	}
}

func zonedTime(t time.Time) string { return t.Local().Format("2 Jan 15:04:05 MST") }

func (in *input) left(until time.Time) string {
	return klammapi.Duration(max(until.Sub(in.Now()).Round(time.Minute), time.Minute))
}

// wayBack returns the command that undoes a change. Programs get the exact one, which they were written against.
func (in *input) wayBack(name, exact string) string {
	if in.Terminal && name != "" {
		return klammapi.UndoCommand(name)
	}
	return exact
}

// noteHiddenRecords points to the undo for a topic that seems empty.
func (in *input) noteHiddenRecords(topic string) {
	ctx, cancel := context.WithTimeout(in, hintTimeout)
	defer cancel()
	if in.client.Outlook(ctx, topic).HasEntries() {
		in.note("A recent change may have deleted records. Bring them back: %s", klammapi.UndoCommand(topic))
	}
}

// hintTimeout keeps a silent controller from delaying a command that has done its work.
const hintTimeout = 3 * time.Second

func undoableNames(in *input) (names []string) {
	if in.client == nil {
		return nil
	}
	for _, w := range in.client.FindWays(in, func(w ops.Way) bool { return w.Name() != "" }).Ways {
		names = append(names, w.Name())
	}
	slices.Sort(names)
	return slices.Compact(names)
}
