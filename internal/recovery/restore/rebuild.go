package restore

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/base/volume"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// RebuildOptions has the parts that Rebuild uses. Fields are required unless their comment says otherwise.
type RebuildOptions struct {
	Log    *slog.Logger
	Broker cluster.BrokerID
	Config *config.Dynamic
	Store  coord.Store
	Logs   *commitlog.Manager
	Dirs   []commitlog.DirSpec
	Backup *bucket.Access        // nil if the broker has no bucket
	Show   func(progress string) // is called about once a second during the download
}

// Rebuild downloads this broker's replicas if the cluster was restored from the bucket, and the broker has never
// registered in it. Afterwards a lost disk is an ordinary one, since the cluster may have later records.
//
// Each start must call it before the broker registers, also without a bucket. It then removes the note of a
// RebuildAttempt, and the unfinished logs that no restore of a topic will continue.
func Rebuild(ctx context.Context, o RebuildOptions) error {
	if err := o.downloadIfNew(ctx); err != nil {
		return err
	}
	o.Logs.RemoveUnfinished(ctx, func(id cluster.TopicID) bool {
		waiting, err := readWaitingTopic(ctx, o.Store, id.String())
		return waiting == nil && err == nil
	})
	return o.endAttempt()
}

func (o RebuildOptions) downloadIfNew(ctx context.Context) error {
	if o.Backup == nil {
		return nil
	}
	stored := o.Backup.Stored()
	if stored.Rebuild == nil || stored.Rebuild.StateOnly {
		return nil
	}
	member, err := coord.ReadKlammBroker(ctx, o.Store, o.Broker)
	if err != nil || len(member.LogDirs) > 0 {
		return err
	}
	attempt, err := o.beginAttempt(RebuildAttempt{URL: stored.URL, Point: archive.Key(stored.Point),
		SkipDamaged: stored.Rebuild.SkipDamaged})
	if err != nil {
		return err
	}
	began, p := time.Now(), new(progress)
	defer p.follow(ctx, o.Log, o.Show)()
	switch err := o.download(ctx, attempt, p); {
	case archive.IsLost(err):
		return fmt.Errorf("download the replicas from %s: %w. Put the object back, or run `%s` to go on without its "+
			"records. The next start continues", attempt.URL, err, shell.Command("klamm cluster restore", attempt.URL,
			shell.Option("--config", "FILE"), shell.Option("--skip-damaged")))
	case err != nil:
		return fmt.Errorf("download the replicas from %s: %w. The next start continues", attempt.URL, err)
	}
	o.Log.Info("downloaded the replicas from the backup", "bytes", int64(p.describe().Total), "duration", time.Since(began))
	return nil
}

func (o RebuildOptions) download(ctx context.Context, a RebuildAttempt, p *progress) error {
	source, err := o.Backup.ObjectsAt(a.URL)
	if err != nil {
		return err
	}
	d := &downloader{log: o.Log, logs: o.Logs, bucket: patient(source, p), class: volume.Produce,
		skipDamaged: a.SkipDamaged, keepsAges: true, progress: p}
	d.point, err = archive.Load(ctx, d.bucket, a.Point)
	if err != nil {
		return err
	}
	if err := d.checkNoOtherLogs(); err != nil {
		return err
	}
	topics, err := coord.ReadTopics(ctx, o.Store, slices.Sorted(maps.Keys(d.point.Topics)))
	if err != nil {
		return err
	}
	var replicas []replicaCopy
	for tp, saved := range d.point.All() {
		t := topics[tp.Topic]
		isAssigned := t.ID == d.point.Topics[tp.Topic].ID && slices.Contains(t.Partitions[tp.Partition].Replicas, o.Broker)
		if _, exists := d.logs.Get(tp); isAssigned && !exists {
			replicas = append(replicas, replicaCopy{tp, t.ID, o.Config.LogConfig(tp.Topic), saved})
		}
	}
	written := slices.DeleteFunc(slices.Clone(replicas), func(r replicaCopy) bool { return r.End == 0 })
	if err := d.run(ctx, d.missing(written)); err != nil {
		return err
	}
	for _, r := range replicas {
		if _, err := d.logs.GetOrCreate(r.tp, r.id, true); err != nil {
			return err
		}
	}
	// The broker has acknowledged no record yet, so a power cut during an earlier attempt has lost none.
	return d.logs.SetComplete(d.logs.Logs())
}

// checkNoOtherLogs refuses logs that no interrupted download can have left. They may have records that the bucket
// lacks, and would be truncated or removed.
func (d *downloader) checkNoOtherLogs() error {
	check := func(dir string, tp cluster.TopicPartition, id cluster.TopicID, log cluster.ReplicaLog) error {
		saved, ok := d.point.Partition(tp, id)
		if ok && (log.End == saved.End || log.Epoch == closingEpoch(saved)) {
			return nil
		}
		return fmt.Errorf("the log dir %s has a log of %s that is not from this restore point. Give the broker empty "+
			"log dirs. To keep these logs instead, restore the cluster again with --state-only", dir, tp)
	}
	for _, log := range d.logs.Logs() {
		if err := check(log.Dir(), log.TopicPartition(), log.TopicID(), log.Report()); err != nil {
			return err
		}
	}
	names := map[cluster.TopicID]string{} // that of a directory may be cut off
	for name, t := range d.point.Topics {
		names[t.ID] = name
	}
	for _, h := range d.logs.Held() {
		log, err := d.logs.Examine(h)
		if err == nil {
			tp := cluster.TopicPartition{Topic: cmp.Or(names[h.TopicID], h.Topic), Partition: h.Partition}
			err = check(h.Dir, tp, h.TopicID, log)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
