package whole

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/coord/migrate"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/restore"
	"klamm/internal/storage/archive"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

// awaitPoint waits for a whole restore point that began after the returned time.
func (w *world) awaitPoint() time.Time {
	now := time.Now()
	w.command("wait for a restore point", func(ctx context.Context, tools *ops.Client) error {
		status, err := backup.Status(ctx, tools)
		if err == nil && !status.Point.After(now) {
			err = fmt.Errorf("there is none; error %q, behind %q", status.Error, status.FirstBehind)
		}
		return err
	})
	return now
}

// download restores a topic from the bucket under this name. It returns false if a full disk has ended that.
func (t *topic) download(source cluster.TopicID) (ok bool) {
	began, request := time.Now(), klammapi.BucketRestore{Topic: source.String(), As: t.name}
	request.At = began.AddDate(100, 0, 0) // the newest point, even if an earlier one has lost records
	request.Partial = true                // no later point has a purged topic, and the ledger only relies on a whole one
	t.trashedAt.Store(&began)
	var plan *klammapi.BucketTopic
	t.w.calmly(func() { // replicas only go to running brokers, and the promises need three
		t.w.command("begin to download "+t.name, func(ctx context.Context, tools *ops.Client) (err error) {
			if plan != nil { // the last attempt may have begun it
				plan.TopicID, err = t.findDownload(ctx, tools)
				if !ops.NotFound.Is(err) {
					return err
				}
			}
			next, err := backup.PlanRestore(ctx, tools, request)
			if err != nil {
				return err
			}
			plan = next
			if strings.Contains(strings.Join(plan.Notes, " "), "even with auto.offset.reset=latest") {
				t.settled.change(func() { t.settled.isWarned = true })
			}
			return backup.BeginRestore(ctx, tools, request, plan)
		})
	})
	t.w.command("download "+t.name, func(ctx context.Context, tools *ops.Client) error {
		err := backup.AwaitRestore(ctx, tools, plan, func(klammapi.BucketDownload) {})
		ok = err == nil
		switch {
		case ok:
			err = t.adopt(ctx)
			t.partitions = int32(plan.Partitions) // the metadata lacks a partition until its first leader
		case t.gaveWay(ctx, tools, began):
			return nil
		case t.w.lastFullDisk.after(began) && strings.Contains(err.Error(), "has no space"):
			_, err = tools.PurgeTopic(ctx, plan.TopicID, false) // as the message says
		}
		return err
	})
	return ok
}

// findDownload returns the id of a running or completed download.
func (t *topic) findDownload(ctx context.Context, tools *ops.Client) (string, error) {
	status, err := backup.Status(ctx, tools)
	if err != nil {
		return "", err
	}
	for _, d := range status.Downloads {
		if d.Topic == t.name {
			return d.TopicID, nil
		}
	}
	return tools.TopicID(ctx, t.name)
}

// purgeAndDownload brings a purged topic back from the bucket.
func (t *topic) purgeAndDownload() {
	if t.w.plan.autoCreates() { // producers would take the name
		defer t.startProducers()
		t.w.once(func() { t.producers.stop() })
	}
	point := t.w.awaitPoint()
	t.delete()
	t.purge()
	if rand.N(4) == 0 {
		t.w.sleep(90 * time.Second) // longer than the time between two collections of the bucket
	}
	if !t.download(t.id) {
		t.createAgain()
		return
	}
	t.checkParkedOffset()
	t.awaitWrites()
	t.trashedAt.Store(nil)
	t.ledger.doubtSince(point)
	t.mayProcessAgain(point)
	t.latest.lapse(0)
}

// downloadCopy restores the topic beside itself.
func (t *topic) downloadCopy() {
	point := t.w.awaitPoint()
	second := &topic{w: t.w, name: fmt.Sprint(t.name, "-copy", t.ledger.newProducer())}
	t.trashedAt.Store(new(time.Now())) // faults only know this topic, and a download waits in the trash
	defer t.trashedAt.Store(nil)
	if !second.download(t.id) {
		return
	}
	second.ledger = t.ledger.clone()
	second.ledger.doubtSince(point)
	t.w.calmly(second.checkReplicas) // faults do not know its ledger
	second.delete()
	second.purge()
}

// rebuild loses all disks and the metadata store while the applications run, and restores the cluster from the
// bucket.
func (w *world) rebuild() {
	began := time.Now()
	point := w.awaitPoint()
	w.sleep(aWhile(20 * time.Second))
	w.calmly(func() {
		defer w.schemas.mayLose()()
		w.eachBroker((*machine).kill)
		for _, t := range w.allTopics() {
			t.producers.stop()
			t.ledger.doubtSince(point)
		}
		w.eachBroker((*machine).replaceDisks)
		w.store = newStore()
		w.await(stuck, "restore the cluster", w.restoreMetadata)
		w.startDownloads()
		w.awaitRecovery()
		w.adopt()
		for _, t := range w.allTopics() {
			t.checkReplicas()
			t.checkParkedOffset()
			if !w.lastBlackout.after(began) {
				t.checkTransactionsAreWhole(began)
			}
			if !t.isOutput {
				t.startProducers()
			}
		}
		w.lapseLatest()
	})
}

// restoreMetadata is `klamm cluster restore URL`.
func (w *world) restoreMetadata(ctx context.Context) error {
	source := w.keys().Open(bucketClient{w.bucket, new(atomic.Bool)})
	source = source.Via(objstore.Attended(source.Store, nil))
	_, key, err := archive.Newest(ctx, source, time.Time{}) // the ledgers expect a whole point
	if err != nil {
		return err
	}
	m := oneOf(w.brokers())
	r := restore.Rebuilding{URL: bucketURL, Bucket: source, Config: m.config(), Disks: mounts{&process{m: m, disks: m.disks}},
		Accept: slices.Collect(maps.Keys(m.config().Shared())), // all brokers keep their files, which may differ
		Brokers: func([]cluster.BrokerID) (ids []cluster.BrokerID, _ error) {
			w.eachBroker(func(m *machine) { ids = append(ids, cluster.BrokerID(m.id)) })
			return ids, nil
		}}
	if r.Point, err = restore.NewestPoint(ctx, source, key.Time()); err != nil {
		return err
	}
	r.IsChosen = true
	for _, later := range w.bucket.past().points() {
		if later > key {
			w.bucket.noteRelease(klammapi.BucketKept{Point: later.Time()})
		}
	}
	plan, err := r.Plan(ctx)
	if err == nil {
		_, err = migrate.Copy(ctx, plan.State.Tree, w.store.connect(func() {}), nil)
	}
	return err
}

// checkTransactionsAreWhole looks at the transactions that began after a time. A check must have come before, which
// ends the doubt about the records that are there.
func (t *topic) checkTransactionsAreWhole(since time.Time) {
	l := t.ledger
	l.each(func(e *entry) {
		for _, number := range e.transaction {
			if other := l.entries[number]; e.sentAt.After(since) && e.fate == kept && other.fate != kept {
				t.w.fail(torn, "%s has %s without %s", t.name, l.describe(e), l.describe(other))
			}
		}
	})
}
