package bucket

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/base/volume"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// Rebuild downloads this broker's replicas if the cluster was restored from the bucket, and the broker has never
// registered in it. Afterwards a lost disk is an ordinary one, since the cluster may have later records.
func (s *Service) Rebuild(ctx context.Context, show func(progress string)) error {
	node := s.known()
	if node.Rebuild == nil || node.Rebuild.StateOnly {
		return nil
	}
	member, err := coord.ReadKlammBroker(ctx, s.Store, s.Broker)
	if err != nil || len(member.LogDirs) > 0 {
		return err
	}
	attempt, err := s.beginAttempt(Attempt{URL: node.URL, Point: archive.Key(node.Point), SkipDamaged: node.Rebuild.SkipDamaged})
	if err != nil {
		return err
	}
	began, p := time.Now(), new(progress)
	defer p.follow(ctx, s.Log, show)()
	switch err := s.rebuild(ctx, attempt, p); {
	case archive.IsLost(err):
		return fmt.Errorf("download the replicas from %s: %w. Put the object back, or run `%s` to go on without its "+
			"records. The next start continues", attempt.URL, err, shell.Command("klamm cluster restore", attempt.URL,
			shell.Option("--config", "FILE"), shell.Option("--skip-damaged")))
	case err != nil:
		return fmt.Errorf("download the replicas from %s: %w. The next start continues", attempt.URL, err)
	}
	s.Log.Info("downloaded the replicas from the bucket", "bytes", int64(p.describe().Total), "duration", time.Since(began))
	return nil
}

func (s *Service) rebuild(ctx context.Context, a Attempt, p *progress) error {
	source, err := s.open(a.URL)
	if err != nil {
		return err
	}
	d, err := s.newDownload(ctx, source, a.Point, volume.Produce, p)
	if err != nil {
		return err
	}
	d.skipDamaged = a.SkipDamaged
	if err := d.checkNoOtherLogs(); err != nil {
		return err
	}
	topics, err := coord.ReadTopics(ctx, d.Store, slices.Sorted(maps.Keys(d.point.Topics)))
	if err != nil {
		return err
	}
	var replicas []replicaCopy
	for tp, saved := range d.point.All() {
		t := topics[tp.Topic]
		isAssigned := t.ID == d.point.Topics[tp.Topic].ID && slices.Contains(t.Partitions[tp.Partition].Replicas, d.Broker)
		if _, exists := d.Logs.Get(tp); isAssigned && !exists {
			replicas = append(replicas, replicaCopy{tp, t.ID, d.Config.LogConfig(tp.Topic), saved})
		}
	}
	written := slices.DeleteFunc(slices.Clone(replicas), func(r replicaCopy) bool { return r.End == 0 })
	if err := d.run(ctx, d.missing(written)); err != nil {
		return err
	}
	for _, r := range replicas {
		if _, err := d.Logs.GetOrCreate(r.tp, r.id, true); err != nil {
			return err
		}
	}
	// The broker has acknowledged no record yet, so a power cut during an earlier attempt has lost none.
	return d.Logs.SetComplete(d.Logs.Logs())
}

// EndRebuild removes the note of an Attempt, and the unfinished logs that no job will continue. Each start calls it
// before the broker registers, also without a bucket.
func (l Local) EndRebuild(ctx context.Context) error {
	l.Logs.RemoveUnfinished(ctx, func(id cluster.TopicID) bool {
		node, err := readJob(ctx, l.Store, id.String())
		return node == nil && err == nil
	})
	return l.endAttempt()
}

// checkNoOtherLogs refuses logs that no interrupted download can have left. They may have records that the bucket
// lacks, and would be truncated or removed.
func (d *download) checkNoOtherLogs() error {
	check := func(dir string, tp cluster.TopicPartition, id cluster.TopicID, log cluster.ReplicaLog) error {
		saved, ok := d.point.Partition(tp, id)
		if ok && (log.End == saved.End || log.Epoch == closingEpoch(saved)) {
			return nil
		}
		return fmt.Errorf("the log dir %s has a log of %s that is not from this restore point. Give the broker empty "+
			"log dirs. To keep these logs instead, restore the cluster again with --state-only", dir, tp)
	}
	for _, log := range d.Logs.Logs() {
		if err := check(log.Dir(), log.TopicPartition(), log.TopicID(), log.Report()); err != nil {
			return err
		}
	}
	names := map[cluster.TopicID]string{} // that of a directory may be cut off
	for name, t := range d.point.Topics {
		names[t.ID] = name
	}
	for _, h := range d.Logs.Held() {
		log, err := d.Logs.Examine(h)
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
