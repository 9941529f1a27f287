package cli

import (
	"fmt"

	"github.com/spf13/pflag"

	"klamm/internal/klammapi"
	"klamm/internal/tools/backup"
)

func pruneCommand() Command {
	return Command{Path: "backup prune", Args: "[TOPIC...]", Max: -1, Short: "Erase deleted topics and all earlier restore points",
		Long: "The brokers write a new restore point, and delete all others. Topics in the arguments are first copied " +
			"again, without the records that their logs have deleted. It then says what remains of those. " +
			"With log.trash.locked, the brokers refuse this.",
		Example: "klamm backup prune", Changes: true, Run: pruneBucket,
		Flags: func(f *pflag.FlagSet) {
			f.Bool("all", false, "copy all topics again, as after a change of the key")
			f.Bool("cancel", false, "end a prune that is still uploading, and keep the restore points")
		}}
}

func pruneBucket(in *input) (*result, error) {
	if len(in.args) > 0 && in.on("all") || in.on("cancel") && (len(in.args) > 0 || in.on("all")) {
		return nil, usageNext("Choose one of them.", "topics, --all and --cancel exclude each other")
	}
	b, err := backup.Status(in, in.client)
	switch {
	case err != nil:
		return nil, err
	case in.on("cancel"):
		return cancelPrune(in, b)
	case in.dryRun:
		return said(b, "Would remove all earlier restore points from %s. Nothing has changed.", b.URL), nil
	}
	const loss = "Afterwards you cannot restore an earlier time or a deleted topic from the backup, not even a topic " +
		"that is in the trash."
	if err := in.confirmName(loss, "prune"); err != nil {
		return nil, err
	}
	if err := backup.Prune(in, in.client, klammapi.BucketPrune{Topics: in.args, All: in.on("all")}); err != nil {
		return nil, err
	}
	r := said(b, "Removed all earlier restore points. If the bucket keeps versions of objects, delete those, too.")
	if err := backup.AwaitPruned(in.untimed, in.client); err != nil {
		r.head = []string{"Began to remove all earlier restore points."}
		return done(r, err)
	}
	for _, topic := range in.args {
		r.tail = append(r.tail, in.leftOf(topic))
	}
	return r, nil
}

func cancelPrune(in *input, b *klammapi.Bucket) (*result, error) {
	switch {
	case !b.Pruning:
		return said(b, "No prune is running."), nil
	case in.dryRun:
		return said(b, "Would cancel the prune. Nothing has changed."), nil
	}
	return done(said(b, "Cancelled the prune."), backup.CancelPrune(in, in.client))
}

func describePrune(b *klammapi.Bucket) string {
	switch {
	case b.PruneError != "":
		return "Earlier restore points are being removed: " + b.PruneError + "."
	case b.Unpruned.Bytes > 0:
		return fmt.Sprintf("A prune has up to %s left to upload. To cancel it: klamm backup prune --cancel", b.Unpruned.Bytes)
	}
	return "Earlier restore points are being removed."
}

func releaseCommand() Command {
	return Command{Path: "backup release", Short: "Release the restore points that are kept for lost records",
		Long:    "If a log loses records that the backup has, the last restore point with them stays until this command.",
		Example: "klamm backup release --dry-run", Changes: true, Run: releasePoints}
}

func releasePoints(in *input) (*result, error) {
	b, err := backup.Status(in, in.client)
	if err != nil {
		return nil, err
	}
	if len(b.Kept) == 0 {
		return said(b, "The backup keeps no restore point for lost records."), nil
	}
	for _, kept := range b.Kept {
		in.noteKept(kept)
	}
	points := klammapi.Plural(len(b.Kept), "restore point")
	if in.dryRun {
		return said(b, "Would release %s. Nothing has changed.", points), nil
	}
	if err := in.confirmLoss("These records then expire by bucket.history.ms, possibly at once. Release them?",
		"release"); err != nil {
		return nil, err
	}
	return done(said(b, "Released %s.", points), backup.ReleasePoints(in, in.client, b.Kept))
}
