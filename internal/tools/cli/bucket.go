package cli

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func bucketCommands() []Command {
	return []Command{
		{Path: "backup status", Short: "Show the age of the newest restore point, and what delays the next one",
			Long: "It exits with 1 if three restore points are missing, or if a check finds damage or cannot run. " +
				"docs/guide/backup.md describes the backup.",
			Example: "klamm backup status", Run: showBucket},
		{Path: "backup restore", Args: "TOPIC|ID [KEY=VALUE...]", Min: 1, Max: -1,
			Short: "Bring a topic back from the backup, also after a purge",
			Long: "The topic gets its records at their offsets, its settings and the committed offsets of groups, from the " +
				"newest restore point that has it. It appears when all its replicas are downloaded. Settings in the " +
				"arguments replace those that it had.",
			Example: "klamm backup restore orders --at 13:00 --as orders-1300 --wait", Changes: true, Run: restoreFromBucket,
			Flags: func(f *pflag.FlagSet) {
				PointFlags(f)
				f.String("as", "", "restore it with another name")
				f.Bool("partial", false, PartialUsage)
				f.Bool("wait", false, "show the progress until the topic exists")
			}},
		adoptCommand(),
		fillCommand(),
		pruneCommand(),
		releaseCommand(),
	}
}

const skipDamagedUsage = "skip the records of missing or damaged objects"

// PartialUsage describes the option --partial.
const PartialUsage = "accept incomplete transactions, because the backup of some partitions is behind"

// PointFlags defines the options of the commands that restore from a bucket.
func PointFlags(f *pflag.FlagSet) {
	f.String("at", "", "use the newest restore point up to this time, such as 13:00, 2h or 2026-12-17T14:30")
	f.Bool("skip-damaged", false, skipDamagedUsage)
}

// Point returns the values of PointFlags. at is zero for the newest point.
func (in *input) Point() (at time.Time, skipDamaged bool, err error) {
	if text := in.str("at"); text != "" {
		at, err = parsePast(text, in.Now())
	}
	return at, in.on("skip-damaged"), err
}

// PointTime formats the time of a restore point so that --at selects that point.
func PointTime(t time.Time) string { return klammapi.PointTime(t) }

func showBucket(in *input) (*result, error) {
	b, err := backup.Status(in, in.client)
	if err != nil {
		return nil, err
	}
	r := said(b, "Backup to %s: a restore point every %s, kept for %s.", b.URL,
		klammapi.Duration(time.Duration(b.IntervalMs)*time.Millisecond), klammapi.Duration(time.Duration(b.HistoryMs)*time.Millisecond))
	add := func(format string, args ...any) { r.head = append(r.head, fmt.Sprintf(format, args...)) }
	if b.Point.IsZero() {
		add("There is no whole restore point yet.")
	} else {
		add("The newest whole restore point is from %s, %s ago.", PointTime(b.Point), b.Age)
	}
	add("The backup has %s in %s.", b.Bytes, klammapi.Plural(b.Partitions, "partition"))
	r.head = append(r.head, describeHealth(b)...)
	if b.Behind > 0 {
		add("The restore point of %s is partial: the backup is behind for %s, such as %s. A partition may be "+
			"offline, or its first upload may still be running.", PointTime(b.Partial),
			klammapi.Plural(b.Behind, "partition"), cmp.Or(b.FirstBehind, "one that you may not describe"))
	}
	if b.Error != "" && !b.IsLate() {
		add("The last backup attempt failed: %s.", b.Error)
	}
	if b.Pruning {
		add("%s", describePrune(b))
	}
	if len(b.Skipped) > 0 {
		add("These topics have bucket.copy=false, so their records are not backed up: %s.", strings.Join(b.Skipped, ", "))
	}
	for _, d := range b.Downloads {
		add("%s", describeDownload(d))
	}
	for _, f := range finding.BucketFindings(b) {
		if f.Code == "backup-late" {
			return r, &ops.Error{Kind: ops.Failed, Text: "the backup is late", Next: f.What + " " + f.Ends}
		}
		add("%s %s %s Run: %s", f.What, f.Means, f.Ends, f.Next)
	}
	if b.IsInDoubt() {
		return r, &ops.Error{Kind: ops.Failed, Text: "a restore from the backup may fail", Next: "See what to do: klamm doctor"}
	}
	return r, nil
}

func describeDownload(d klammapi.BucketDownload) string {
	return fmt.Sprintf("Restoring %s: %s.", d.Topic, d.Progress())
}

func restoreFromBucket(in *input) (_ *result, err error) {
	q := klammapi.BucketRestore{Topic: in.args[0], As: in.str("as"), Partial: in.on("partial")}
	if q.At, q.SkipDamaged, err = in.Point(); err != nil {
		return nil, err
	}
	if q.Settings, err = rawSettings(in.args[1:]); err != nil {
		return nil, err
	}
	return restoreCopy(in, q, in.on("wait"))
}

func restoreCopy(in *input, q klammapi.BucketRestore, wait bool) (*result, error) {
	p, err := change.RestoreBackup(in, in.client, q, 0)
	if err != nil {
		return nil, err
	}
	t := p.Data.(*klammapi.BucketTopic)
	what := fmt.Sprintf("%s from the restore point of %s, with %s and %s", t.Name, PointTime(t.Point),
		klammapi.Plural(t.Partitions, "partition"), t.Bytes)
	in.noteAll(p.Warnings) // scripts get them, too
	if in.dryRun {
		return said(t, "Would restore %s. Nothing has changed.", what), nil
	}
	if _, err := in.agreeAndCarryOut(worded(p, "Restore "+what+"?")); err != nil {
		return nil, err
	}
	if !wait {
		return said(t, "Restoring %s. Progress: klamm backup status --watch", what), nil
	}
	err = backup.AwaitRestore(in.untimed, in.client, t, in.showProgress(describeDownload))
	return done(said(t, "Restored %s. See it: %s", what, shell.Command("klamm topic describe", t.Name)), err)
}

// showProgress returns a function that describes a download from time to time.
func (in *input) showProgress(describe func(klammapi.BucketDownload) string) func(klammapi.BucketDownload) {
	shown := in.Now()
	return func(d klammapi.BucketDownload) {
		if in.Now().Sub(shown) >= 5*time.Second {
			shown = in.Now()
			in.note("%s", describe(d))
		}
	}
}
