package cli

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"klamm/internal/klammapi"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func fillCommand() Command {
	return Command{Path: "backup fill", Args: "[TOPIC]", Max: 1, Complete: topicNames, Changes: true, Run: fillFromBucket,
		Short: "Fill partitions without a leader from the backup, and elect leaders",
		Long: "Use it if the complete replicas are lost. The running replicas download what they lack, and an unclean " +
			"election follows. Only records after the backup are lost. Without a topic, committed offsets return, too.",
		Example: "klamm backup fill --dry-run",
		Flags:   func(f *pflag.FlagSet) { f.Bool("skip-damaged", false, skipDamagedUsage) }}
}

func fillFromBucket(in *input) (*result, error) {
	q := klammapi.BucketFill{Topic: cmp.Or(in.args...), SkipDamaged: in.on("skip-damaged")}
	if _, err := backup.Status(in, in.client); err != nil {
		return nil, err
	}
	plan, err := backup.PlanFill(in, in.client, q)
	if err != nil {
		return nil, err
	}
	if len(plan) == 0 {
		return said(plan, "Each partition has a leader. For records that are lost already, see: klamm backup status"), nil
	}
	sum := summarizeFill(plan)
	if sum.partitions == 0 {
		return nil, sum.strandedError(ops.Failed)
	}
	if len(sum.away) > 0 {
		in.note("Later records may be on %s. If those replicas can return, wait for them instead.", sum.away.Named())
	}
	if i := slices.IndexFunc(plan, func(p backup.Fillable) bool { return !p.Unread.IsZero() }); i >= 0 {
		in.note("The restore point of %s cannot be read, and may have later records. If you can put the missing or "+
			"damaged file in points/ back, do that first. See: klamm doctor", PointTime(plan[i].Unread))
	}
	partitions := klammapi.Plural(sum.partitions, "partition")
	if in.dryRun {
		return &result{data: plan, rows: sum.shown, tail: []string{fmt.Sprintf("Would download %s, and elect leaders for %s. "+
			"Nothing has changed.", sum.bytes, partitions)}}, nil
	}
	question := fmt.Sprintf("Download %s, and elect leaders for %s? Records that neither the backup nor a running replica "+
		"has are lost, also parts of committed transactions.", sum.bytes, partitions)
	asked := &change.Plan{Question: question, Risk: change.Loses, Name: cmp.Or(q.Topic, "all")}
	if err := in.agreeAbout(asked, topicsOf(plan, func(p backup.Fillable) string { return p.Topic })...); err != nil {
		return nil, err
	}
	err = backup.Fill(in.untimed, in.client, q, plan, in.showProgress(func(d klammapi.BucketDownload) string {
		return "Downloading: " + d.Progress()
	}))
	if err != nil {
		return nil, err
	}
	return said(plan, "Filled %s, and elected leaders. See what is lost: klamm partition losses", partitions),
		sum.strandedError(ops.Partial)
}

type fillSummary struct {
	partitions int
	bytes      klammapi.Bytes
	away       klammapi.Brokers
	shown      []backup.Fillable // without the many empty partitions of internal topics
	stranded   []backup.Fillable // without a running replica
}

func summarizeFill(plan []backup.Fillable) (s fillSummary) {
	for _, p := range plan {
		if !p.IsUnused() {
			s.shown = append(s.shown, p)
		}
		if len(p.Brokers) == 0 {
			s.stranded = append(s.stranded, p)
			continue
		}
		s.partitions, s.bytes, s.away = s.partitions+1, s.bytes+p.Bytes, append(s.away, p.Away...)
	}
	s.away = slices.Compact(slices.Sorted(slices.Values(s.away)))
	return s
}

func (s fillSummary) strandedError(kind ops.Kind) error {
	if len(s.stranded) == 0 {
		return nil
	}
	first := s.stranded[0]
	return &ops.Error{Kind: kind,
		Text: fmt.Sprintf("no running broker has a replica of %s, such as %s", klammapi.Plural(len(s.stranded), "partition"), first.Name),
		Next: fmt.Sprintf("Start %s, if necessary on a new machine with empty log dirs. Then repeat this command.", first.Away.Named())}
}

// noteBackup offers the backup for partitions without a leader.
func (in *input) noteBackup() {
	if b, err := backup.Status(in, in.client); err == nil && b.HasPoint() {
		in.note("%s", klammapi.FillAdvice)
	}
}
