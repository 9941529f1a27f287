package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

const resetLong = `The command shows the new offsets and asks. Afterwards it prints the command that restores the former
ones.

The group must have no members, unless --live is given. They then give up the partitions and continue at the new
offsets, and the command waits for that. A shift counts from the committed offsets that the command shows.

--to takes earliest, latest, a time (14:30, yesterday, 2h), an offset, +N or -N records from the present one,
group:OTHER for the offsets of another group, or a file of --save. An offset beyond the end of a log is refused. For one
before its start, the group gets that start.`

func resetCommand() Command {
	return Command{Path: "group reset-offsets", Args: "GROUP", Min: 1, Max: 1, Long: resetLong,
		Short: "Reset the offsets of a group, so that it reads records again or skips them",
		Example: "klamm group reset-offsets billing --to-earliest\n" +
			"klamm group reset-offsets billing --topic orders:0 --shift-by 1 --live\n" +
			"klamm group reset-offsets billing --to 13:00 --save before.json",
		Changes: true, Complete: groupNames, Run: seekGroup, MayBeZero: []string{"shift-by"},
		Flags: func(f *pflag.FlagSet) {
			f.Bool("to-earliest", false, "to the oldest record")
			f.Bool("to-latest", false, "to the end of the log")
			f.Int64("to-offset", -1, "to this offset")
			f.String("to-datetime", "", "to this time, such as 2026-12-17T14:30:00.000; UTC without a zone, as in Kafka")
			f.String("to-group", "", "to the offsets of this group")
			f.Int64("shift-by", 0, "by this many records; negative to go back")
			f.String("to", "", "the new position, as described above; times are local")
			f.StringArray("topic", nil, "only this topic, or some of its partitions as in orders:0,3; repeatable")
			alias(f, "topic", "topics")
			f.Int32SliceP("partition", "p", nil, "only these partitions of --topic")
			f.Bool("all-topics", false, "all topics in which the group has offsets; this is the default")
			f.Bool("clamp", false, "take the log end offset where the new offset is beyond it, as Kafka's tool does")
			f.Bool("execute", false, "the same as --yes")
			f.String("save", "", "write the current offsets to this file first; --to FILE restores them")
			f.Bool("wait", false, "wait until the group has no members")
			f.Bool("live", false, "reset the group while its members run")
		}}
}

// resetTarget returns the position that the options name.
func resetTarget(in *input) (ops.SeekTo, error) {
	to := ops.SeekTo{Oldest: in.on("to-earliest"), Newest: in.on("to-latest"), Group: in.str("to-group"),
		By: must(in.flags.GetInt64("shift-by"))}
	switch given := in.given("to", "to-earliest", "to-latest", "to-offset", "to-datetime", "to-group", "shift-by"); {
	case len(given) > 1:
		return to, usageNext("Choose one of them.", "%s and %s are different positions", given[0], given[1])
	case len(given) == 0, given[0] == "--to" && strings.TrimSpace(in.str("to")) == "":
		return to, usageNext("For example: --to-earliest, --shift-by -100, --to 14:30", "the new position is missing")
	case given[0] == "--to":
		return ops.ParsePosition(in.str("to"), in.Now(), os.ReadFile)
	case given[0] == "--to-offset":
		to.Offset = new(must(in.flags.GetInt64("to-offset")))
	case given[0] == "--to-datetime":
		when, err := parseTime(in.str("to-datetime"), in.Now().UTC())
		return ops.SeekTo{Time: when}, err
	}
	return to, nil
}

// resetScope returns the partitions that the options name, by topic. A topic without partitions stands for all.
func resetScope(in *input) (map[string][]int32, error) {
	named, usual := in.list("topic"), must(in.flags.GetInt32Slice("partition"))
	switch {
	case len(named) == 0 && len(usual) > 0:
		return nil, usageNext("For example: --topic orders --partition 3", "--partition needs --topic")
	case len(named) > 0 && in.on("all-topics"):
		return nil, usageNext("Choose one of them.", "--all-topics cannot be combined with --topic")
	}
	return ops.ParseScope(named, usual)
}

type seekRow struct {
	ops.SeekStep
	Effect string `json:"effect" col:"EFFECT"`
}

func seekRows(steps []ops.SeekStep) []seekRow {
	rows := make([]seekRow, len(steps))
	for i, s := range steps {
		rows[i] = seekRow{s, s.Effect()}
	}
	return rows
}

func seekGroup(in *input) (*result, error) {
	to, targetErr := resetTarget(in)
	scope, scopeErr := resetScope(in)
	if err := cmp.Or(targetErr, scopeErr); err != nil {
		return nil, err
	}
	if in.on("live") && in.on("wait") {
		return nil, usageNext("Choose one of them.", "--live resets a group with members, and --wait waits until it has none")
	}
	to.Partitions, to.Live, to.Clamp = scope, in.on("live"), in.on("clamp")
	group := in.args[0]
	in.yes = in.yes || in.on("execute")
	if in.on("wait") && !in.dryRun { // before the plan, because members still commit
		if err := in.awaitNoMembers(group); err != nil {
			return nil, err
		}
	}
	p, err := change.ResetOffsets(in, in.client, group, to)
	if e, ok := errors.AsType[*ops.Error](err); ok && errors.Is(err, ops.ErrBeyondEnd) {
		e.Next += " To skip them only in such partitions, add --clamp."
	}
	if err != nil {
		return nil, err
	}
	in.noteTime(to.Time)
	in.noteAll(p.Warnings) // scripts get them, too
	steps := p.Data.(change.Reset).Steps
	if to.Live || !in.dryRun { // a preview is useful before the members are stopped
		if err := in.client.CheckSeek(in, group, to.Live); err != nil {
			return nil, err
		}
	}
	if in.dryRun {
		return &result{data: seekRows(steps), tail: []string{"Nothing has changed."}}, nil
	}
	if in.asks() {
		t := in.table(seekRows(steps))
		t.write(in.Stderr, in.Width)
	}
	if err := in.agreeAndVerify(worded(p, "Reset the offsets?")); err != nil {
		return nil, err
	}
	file := in.str("save")
	if file != "" { // after the premises, because a file that is left would make the next run fail
		if err := saveOffsets(file, steps); err != nil {
			return nil, err
		}
	}
	made, err := p.CarryOutVerified(in, in.client)
	if err != nil {
		return nil, err
	}
	if made.Data.(change.Reset).IsRunning {
		return in.finishLiveReset(group, made)
	}
	r := &result{data: seekRows(steps),
		tail: []string{fmt.Sprintf("Reset the offsets of %s in %s.", group, klammapi.Plural(len(steps), "partition"))}}
	if file != "" {
		r.tail = append(r.tail, "Undo: "+change.ResetCommand(group, file, false))
	} else if made.Undo != nil {
		r.tail = append(r.tail, "Undo: "+made.Undo.Command)
	}
	return r, nil
}

// finishLiveReset waits for the members. Its result has the way back even if they do not follow.
func (in *input) finishLiveReset(group string, made *change.Result) (*result, error) {
	steps := made.Data.(change.Reset).Steps
	_, after := ops.LiveOffsets(steps)
	r := &result{data: seekRows(steps)}
	if len(after) == 0 {
		r.tail = []string{"Nothing has changed."}
		return r, nil
	}
	notes, err := in.awaitReset(group)
	first := fmt.Sprintf("Reset the offsets of %s in %s.", group, klammapi.Plural(after.Len(), "partition"))
	r.tail = append([]string{first}, notes...)
	if made.Undo != nil {
		r.tail = append(r.tail, "Undo: "+made.Undo.Command)
	}
	return done(r, err)
}

// resetQuiet is the time for which a live reset waits before it names the members. Most follow within a heartbeat.
const resetQuiet = 10 * time.Second

// awaitReset waits until the members have followed a live reset, and returns sentences about them. It only has a time
// limit if --timeout is given.
func (in *input) awaitReset(group string) ([]string, error) {
	ctx := in.untimed
	if in.flags.Changed("timeout") {
		ctx = in.Context
	}
	var shown string
	var shownAt time.Time
	progress, err := in.client.AwaitReset(ctx, group, func(p ops.ResetProgress) {
		switch {
		case shownAt.IsZero():
			in.note("Waiting for the members of %s to rebalance. Ctrl-C ends the wait, but not the reset.", group)
			shownAt = time.Now()
		case p.WaitsFor() != shown && time.Since(shownAt) >= resetQuiet:
			shown, shownAt = p.WaitsFor(), time.Now()
			in.note("Waiting for %s.", shown)
		}
	})
	if err != nil || len(progress.Removed) > 0 {
		return progress.Notes(), err
	}
	return []string{"Its members continue at the new offsets."}, nil
}

// awaitNoMembers waits until a group has no members. It only has a time limit if --timeout is given.
func (in *input) awaitNoMembers(group string) error {
	for shown := 0; ; {
		g, err := in.client.Group(in, group)
		if ops.NotFound.Is(err) || err == nil && g.Members == 0 {
			return nil
		}
		if err != nil {
			return err
		}
		if g.Members != shown {
			shown = g.Members
			in.note("Waiting for %s of %s to stop. Ctrl-C ends the wait.", klammapi.Plural(shown, "member"), group)
		}
		if !wait.Sleep(in, time.Second) {
			return &ops.Error{Kind: ops.TimedOut, Text: fmt.Sprintf("group %s still has %s", group, klammapi.Plural(shown, "member")), Next: "Nothing was changed."}
		}
		if !in.flags.Changed("timeout") {
			in.restartTimeout()
		}
	}
}

// saveOffsets writes the present offsets as topic, partition, offset.
func saveOffsets(file string, steps []ops.SeekStep) error {
	text, err := json.MarshalIndent(ops.OffsetsBefore(steps), "", "  ")
	if err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // never overwrites earlier offsets
	if err != nil {
		return err
	}
	if _, err := f.Write(append(text, '\n')); err != nil {
		return err
	}
	return f.Close()
}
