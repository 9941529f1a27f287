package whole

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/objstore"
	"klamm/internal/base/vfs"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/logfile"
)

const givenUp violationKind = "the backup has given up a record that nobody has deleted"

// backupHistory has each object as it was written, whatever has happened to it since.
type backupHistory struct {
	objstore.Store // nil; it is only read
	written        map[string][]byte
	spoiled        map[string]bool // by the test
	released       []time.Time     // the points whose records an operator has given up
}

func (h *backupHistory) Get(_ context.Context, key string) ([]byte, error) {
	return slices.Clone(h.written[key]), nil
}

func (h *backupHistory) ReadAt(_ context.Context, key string, dst []byte, position int64) error {
	copy(dst, h.written[key][position:])
	return nil
}

func (h *backupHistory) points() (keys []archive.Key) {
	for _, name := range slices.Sorted(maps.Keys(h.written)) {
		if key := archive.Key(name); key.In(archive.Points) {
			keys = append(keys, key)
		}
	}
	return keys
}

// past returns a copy of the history.
func (o *objects) past() *backupHistory {
	o.mu.Lock()
	defer o.mu.Unlock()
	h := o.history
	h.written, h.spoiled = maps.Clone(h.written), maps.Clone(h.spoiled)
	return &h
}

func (o *objects) noteRelease(points ...klammapi.BucketKept) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, kept := range points {
		o.history.released = append(o.history.released, kept.Point)
	}
}

func (o *objects) has(key archive.Key) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.byKey[string(key)] != nil || o.history.spoiled[string(key)]
}

// placedRecord is a record of a ledger at one of its positions.
type placedRecord struct {
	position
	number int
}

func addRecords(to map[placedRecord]bool, partition int32, batches []byte) error {
	return archive.EachBatch(batches, func(b record.Batch) error {
		if b.IsControl() {
			return nil
		}
		return b.ForEach(record.DefaultMaxDecompressed, func(r *record.Record) error {
			to[placedRecord{position{partition, r.Offset}, must(strconv.Atoi(string(must(r.Headers())[0].Value)))}] = true
			return nil
		})
	})
}

// checkBackup requires that each record that a point has had is in a log, was deleted on purpose, or is in a point that
// is kept or was released. It also looks at topics that the cluster has lost.
func (w *world) checkBackup(lostTopics ...*topic) {
	earlier := w.bucket.past().points()
	w.awaitPoint()
	var kept []klammapi.BucketKept
	w.awaitBackup("the kept points", func(b *klammapi.Bucket) bool { kept = b.Kept; return true })
	h := w.bucket.past()
	source := w.keys().Open(h)
	var all, safe []*archive.Point
	for _, key := range h.points() {
		p := must(archive.Load(context.Background(), source, key))
		isKept := slices.ContainsFunc(kept, func(k klammapi.BucketKept) bool { return k.Point.Equal(key.Time()) })
		if isKept {
			w.checkIsInBucket(p)
		}
		if isKept || slices.ContainsFunc(h.released, key.Time().Equal) {
			safe = append(safe, p)
		} else if slices.Contains(earlier, key) {
			all = append(all, p)
		}
	}
	for _, t := range append(w.allTopics(), lostTopics...) {
		had, spared, logs, starts := t.recordsIn(source, all), t.recordsIn(source, safe), t.recordsOnDisks(), kadm.ListedOffsets{}
		if !slices.Contains(lostTopics, t) {
			w.request("list the starts of "+t.name, func(ctx context.Context, client *kgo.Client) (err error) {
				starts, err = kadm.NewClient(client).ListStartOffsets(ctx, t.name)
				return cmp.Or(err, starts.Error())
			})
		}
		l := t.ledger.clone()
		for r := range had {
			e := l.entries[r.number]
			mayBeAborted := e.transaction != nil && (e.outcome != confirmed || e.wasInDoubt)
			isDeleted := r.offset < starts[t.name][r.partition].Offset || e.fate == deleted
			mayBeCompacted := l.mayBeCompacted(e) || l.compacted && (mayBeAborted || e.mayBeTwice) // by its own repeat
			if !logs[r] && !spared[r] && !isDeleted && !mayBeCompacted {
				w.fail(givenUp, "%s: %s was at %v, and the backup keeps %v", t.name, l.describe(e), r.position, kept)
			}
		}
	}
}

func (w *world) checkIsInBucket(p *archive.Point) {
	needed := append([]archive.Key{p.Key, p.State}, p.Chain...)
	for _, copied := range p.All() {
		for _, e := range copied.Extents {
			needed = append(needed, e.Object)
		}
	}
	for _, key := range needed {
		if !w.bucket.has(key) {
			w.fail(givenUp, "the kept point %s has lost %q", p.Key, key)
		}
	}
}

// recordsIn returns the topic's records in some points.
func (t *topic) recordsIn(source *archive.Bucket, points []*archive.Point) map[placedRecord]bool {
	found, isRead := map[placedRecord]bool{}, map[archive.Extent]bool{}
	for _, p := range points {
		for n, copied := range p.Topics[p.TopicNames()[t.id]].Partitions {
			var unread archive.Partition
			for _, e := range copied.Extents {
				if !isRead[e] {
					unread.Extents, isRead[e] = append(unread.Extents, e), true
				}
			}
			add := func(batches []byte) error { return addRecords(found, int32(n), batches) }
			must(0, unread.Read(context.Background(), source, cluster.TopicPartition{}, nil, add))
		}
	}
	return found
}

// recordsOnDisks returns those in the segments of any replica, also the aborted ones.
func (t *topic) recordsOnDisks() map[placedRecord]bool {
	found := map[placedRecord]bool{}
	for _, m := range t.w.brokers() {
		for p := range t.partitions {
			for _, s := range t.segmentsOn(m, p) {
				data, _ := vfs.ReadFile(s.files, s.name) // retention may just have removed it
				_ = addRecords(found, p, data)           // the last batch may be incomplete
			}
		}
	}
	return found
}

type segmentFile struct {
	files *vfs.Mem
	name  string
}

// segmentsOn returns those of a replica, in order.
func (t *topic) segmentsOn(m *machine, partition int32) (all []segmentFile) {
	dir := fmt.Sprint(t.name, "-", partition)
	for _, d := range m.allDisks() {
		entries, _ := d.files.ReadDir(dir) // at most one disk has it
		for _, e := range entries {
			if strings.HasSuffix(strings.TrimSuffix(e.Name(), logfile.SwapSuffix), logfile.LogSuffix) {
				all = append(all, segmentFile{d.files, path.Join(dir, e.Name())})
			}
		}
	}
	return all
}
