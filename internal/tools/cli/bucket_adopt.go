package cli

import (
	"klamm/internal/klammapi"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

func adoptCommand() Command {
	return Command{Path: "backup adopt", Short: "Make a restored cluster the writer of its backup",
		Long: "Until then the cluster only reads the backup, and its retention is paused. Do not run it in a " +
			"rehearsal. It names the records and topics that only the backup has, and keeps them until `klamm backup " +
			"release`.",
		Example: "klamm backup adopt", Changes: true, Run: adoptBucket}
}

// adoption is the output of `klamm backup adopt`.
type adoption struct {
	klammapi.Bucket
	klammapi.BucketAdoption
}

func adoptBucket(in *input) (*result, error) {
	b, err := backup.Status(in, in.client)
	if err != nil {
		return nil, err
	}
	plan, err := backup.PlanAdoption(in, in.client)
	if err != nil {
		return nil, err
	}
	in.noteAdoption(plan)
	if in.dryRun {
		return said(adoption{*b, plan}, "Would make this cluster the writer of %s. Nothing has changed.", b.URL), nil
	}
	question := "No other cluster can then write to " + b.URL + ", and retention deletes expired records. Adopt it?"
	if err := in.confirm(question); err != nil {
		return nil, err
	}
	if err := backup.Adopt(in, in.client); err != nil {
		return nil, err
	}
	now, err := backup.Status(in, in.client)
	if ops.NotFound.Is(err) {
		return said(b, "Retention runs again. The brokers have no bucket.url, so this cluster has no backup."), nil
	}
	if err != nil {
		return nil, err
	}
	return said(adoption{*now, plan}, "This cluster now writes its backup to %s. See it: klamm backup status", b.URL), nil
}

func (in *input) noteAdoption(plan klammapi.BucketAdoption) {
	for _, kept := range plan.OnlyInBucket {
		in.noteKept(kept)
	}
	switch {
	case len(plan.OnlyInBucket) == 0:
	case plan.Drops:
		in.note("The cluster was restored to an earlier time with --at, so these records expire with bucket.history.ms.")
	default:
		in.note("The backup keeps these records until you run klamm backup release. To restore them afterwards, see: " +
			"klamm doctor")
	}
}

// noteKept lists the first losses of a point, and one for each further topic.
func (in *input) noteKept(kept klammapi.BucketKept) {
	const most = 20
	if kept.Partitions == 0 {
		in.note("The restore point of %s cannot be read, and may have records that the cluster lacks.", PointTime(kept.Point))
		return
	}
	has, listed := "has", 0
	if !kept.IsCertain() {
		has = "may have"
	}
	in.note("The restore point of %s %s the only copy of records of %s:", PointTime(kept.Point), has,
		klammapi.Plural(kept.Partitions, "partition"))
	for i, loss := range kept.Losses {
		if i < most || loss.TopicID != kept.Losses[i-1].TopicID {
			in.note("  %s", loss)
			listed++
		}
	}
	if listed < kept.Partitions {
		in.note("  and %d more", kept.Partitions-listed)
	}
}
