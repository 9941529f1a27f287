package whole

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/vfs"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/logfile"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

// truncateAndErase purges records during faults, and follows them until no file and no object has them.
func (t *topic) truncateAndErase() {
	gone := t.truncate()
	t.purgeRecords()
	t.w.sleep(aWhile(30 * time.Second))
	t.w.calmly(func() { t.finishErasure(klammapi.RemainsRequest{LastPurge: true}, gone) })
}

// erase deletes a key or the oldest records for good.
func (t *topic) erase() {
	if !t.ledger.compacted || rand.N(2) == 0 {
		t.truncateAndErase()
		return
	}
	var secret *kgo.Record
	t.w.calmly(func() {
		secret = t.produce(1)[0]
		t.w.awaitPoint()
		t.deleteKey(secret)
		t.w.eachBroker((*machine).syncDisks) // a power cut of all could take the tombstone
	})
	t.purgeRecords()
	t.w.sleep(aWhile(30 * time.Second))
	t.w.calmly(func() { t.finishErasure(klammapi.RemainsRequest{Key: secret.Key}, []*kgo.Record{secret}) })
}

func (t *topic) deleteKey(r *kgo.Record) {
	t.send(t.ledger.newSuccessor(t.ledger.newProducer(), r, true))
}

// finishErasure waits for the logs, and prunes the bucket. Records may only stay where the command leaves them to a
// person.
func (t *topic) finishErasure(q klammapi.RemainsRequest, gone []*kgo.Record) {
	forPerson := []klammapi.Place{klammapi.InSetAside, klammapi.InStray, klammapi.InTrash}
	t.awaitRemains(q, append(forPerson, klammapi.InBackup)...)
	t.w.prune(t.name)
	if q.LastPurge && t.ledger.compacted {
		// Producers go on deleting keys, and once a tombstone is gone nothing shows that it came after the purge. The
		// search of the objects below allows no exception.
		forPerson = append(forPerson, klammapi.InBackup)
	}
	named := t.awaitRemains(q, forPerson...)
	for _, file := range t.filesWith(gone) {
		isNamed := func(r klammapi.Remnant) bool { return strings.HasPrefix(file, fmt.Sprint(r.Broker, ":", r.Where)) }
		if !slices.ContainsFunc(named, isNamed) {
			t.w.fail(leftBehind, "%s has erased records, and the command only names %v", file, named)
		}
	}
}

// awaitRemains waits until records only remain in some kinds of places.
func (t *topic) awaitRemains(q klammapi.RemainsRequest, allowed ...klammapi.Place) (places []klammapi.Remnant) {
	t.w.command("search for remains of "+t.name, func(ctx context.Context, tools *ops.Client) error {
		left, err := tools.Remains(ctx, t.name, q)
		if err != nil {
			return err
		}
		places = left.Places
		for _, p := range places {
			if !slices.Contains(allowed, p.Place) {
				return fmt.Errorf("it finds %v", p)
			}
		}
		return nil
	})
	return places
}

func (w *world) prune(topics ...string) {
	w.command("prune the bucket", func(ctx context.Context, tools *ops.Client) error {
		if err := w.releasePoints(ctx, tools); err != nil {
			return err
		}
		if err := backup.Prune(ctx, tools, klammapi.BucketPrune{Topics: topics}); err != nil {
			return err
		}
		return backup.AwaitPruned(ctx, tools)
	})
}

// releasePoints gives up the records that only the backup has.
func (w *world) releasePoints(ctx context.Context, tools *ops.Client) error {
	status, err := backup.Status(ctx, tools)
	if err != nil || len(status.Kept) == 0 {
		return err
	}
	if !w.lastBlackout.isSet() {
		w.fail(falseFinding, "the backup keeps %v without a loss", status.Kept)
	}
	w.bucket.noteRelease(status.Kept...)
	return backup.ReleasePoints(ctx, tools, status.Kept)
}

// filesWith searches the topic's directories, the journals and the whole bucket. It returns "BROKER:PATH" and the keys
// of objects.
func (t *topic) filesWith(records []*kgo.Record) (found []string) {
	var search func(disk *vfs.Mem, prefix, dir string)
	search = func(disk *vfs.Mem, prefix, dir string) {
		entries, _ := disk.ReadDir(dir) // a broker may just have removed it
		for _, e := range entries {
			name := path.Join(dir, e.Name())
			if tp, _, _ := logfile.ParseDir(name); dir == "." && tp.Topic != t.name {
				continue
			}
			if e.IsDir() {
				search(disk, prefix, name)
			} else if data, _ := vfs.ReadFile(disk, name); hasRecord(data, records) {
				found = append(found, prefix+name)
			}
		}
	}
	for _, m := range t.w.brokers() {
		for i, d := range m.allDisks() {
			prefix := fmt.Sprint(m.id, ":", logDirs[i], "/")
			search(d.files, prefix, ".")
			for _, e := range d.journalEntries() {
				if e.isOf(t) && hasRecord(e.batches, records) {
					found = append(found, prefix+e.file)
				}
			}
		}
	}
	t.w.bucket.mu.Lock()
	defer t.w.bucket.mu.Unlock()
	for key, data := range t.w.bucket.byKey {
		content, err := t.w.keys().Content(archive.Key(key), slices.Clone(data))
		if err != nil {
			t.w.fail(leftBehind, "cannot search the bucket: %v", err)
		}
		if hasRecord(content, records) {
			found = append(found, key)
		}
	}
	return found
}

// hasRecord reads batches as far as there are any, since producers compress them. Other topics have the same values,
// with another origin.
func hasRecord(data []byte, records []*kgo.Record) (has bool) {
	_ = archive.EachBatch(data, func(b record.Batch) error {
		return b.ForEach(record.DefaultMaxDecompressed, func(r *record.Record) error {
			headers, err := r.Headers()
			has = has || slices.ContainsFunc(records, func(x *kgo.Record) bool {
				return x.Timestamp.UnixMilli() == r.Timestamp && bytes.Equal(x.Key, r.Key) && bytes.Equal(x.Value, r.Value) &&
					(len(headers) < 2 || bytes.Equal(x.Headers[1].Value, headers[1].Value))
			})
			return err
		})
	})
	return has
}
