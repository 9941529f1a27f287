package restore

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// The tests write a log as words, one for each record: a letter as its value, and a digit as its leader epoch. Records
// from the copy have the letter c, and a replica's own the letter o.

var (
	topicID = cluster.TopicID{1}
	first   = cluster.TopicPartition{Topic: "t"}
	noLog   = slog.New(slog.DiscardHandler)
)

// rig has the disk and the logs of broker 1, a metadata store and a bucket.
type rig struct {
	*testing.T
	config  *config.Dynamic
	disk    *vfs.Mem
	logs    *commitlog.Manager
	store   coord.Store
	url     string
	objects *archive.Bucket
	uploads uint64
	points  int64
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, config: config.NewDynamic(config.Default()), disk: vfs.NewMem(), store: memstore.New().Client(),
		url: "file://" + t.TempDir()}
	store, err := objstore.Open(r.url, "")
	r.must(err)
	r.objects = archive.Plain(store)
	r.write(coord.TrashPath, nil)
	r.restart()
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// wantError checks that an error has a text, or that there is none if want is empty.
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("the error is %v, want %q", err, want)
	}
}

func (r *rig) dirs() []commitlog.DirSpec { return []commitlog.DirSpec{{Path: "d", FS: r.disk}} }

// restart opens the logs as after a kill. Each batch gets a segment of its own.
func (r *rig) restart() {
	r.disk = r.disk.Clone() // the lock stays with the killed process
	cfg := *r.config.LogConfig("t")
	cfg.SegmentBytes = 100
	logs, err := commitlog.Open(r.Context(), commitlog.Options{Dirs: r.dirs(), BrokerID: 1, ClusterID: "c", Log: noLog,
		LogConfig: func(string) *config.LogConfig { return &cfg }})
	r.must(err)
	r.logs = logs
}

func (r *rig) write(path string, data []byte) {
	r.Helper()
	r.must(coord.EnsurePath(r.Context(), r.store, path, data))
}

// batch returns the batch of a word.
func (r *rig) batch(offset int64, word string) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(time.Now().UnixMilli(), nil, []byte(word[:1]))
	batch, err := b.Build()
	r.must(err)
	record.Assign(batch, offset, int32(word[1]-'0'), -1)
	return batch
}

// newLog creates the replica of a partition with some records.
func (r *rig) newLog(tp cluster.TopicPartition, id cluster.TopicID, words string) *commitlog.Log {
	log, err := r.logs.GetOrCreate(tp, id, true)
	r.must(err)
	for offset, word := range strings.Fields(words) {
		_, err := log.AppendAsFollower(r.batch(int64(offset), word))
		r.must(err)
	}
	log.MaybeIncrementHighWatermark(log.LogEndOffset())
	return log
}

// upload appends a batch of one record to a copy, in an object of its own.
func (r *rig) upload(p *archive.Partition, batch []byte) {
	h, err := record.ParseHeader(batch)
	r.must(err)
	r.uploads++
	key := archive.NewKey(archive.Pieces, r.points+1, r.uploads)
	object, err := r.objects.NewObject(key, archive.Format{}, nil)
	r.must(err)
	object.Add(batch)
	e := object.Extent(h.BaseOffset, h.BaseOffset+1)
	e.Epoch, e.NoMarkers = cluster.LeaderEpoch(h.PartitionLeaderEpoch), !h.IsControl()
	object.EndExtent()
	r.must(r.objects.Put(r.Context(), string(key), object.Seal()))
	p.Extents, p.End, p.Epoch = append(p.Extents, e), e.To, e.Epoch
}

// newCopy uploads some records.
func (r *rig) newCopy(words string) (p archive.Partition) {
	for offset, word := range strings.Fields(words) {
		r.upload(&p, r.batch(int64(offset), word))
	}
	return p
}

// lose removes the object of an extent, and returns a function that puts it back.
func (r *rig) lose(e archive.Extent) (putBack func()) {
	data, err := r.objects.Get(r.Context(), string(e.Object))
	r.must(err)
	r.must(r.objects.Delete(r.Context(), string(e.Object)))
	return func() { r.must(r.objects.Put(r.Context(), string(e.Object), data)) }
}

func minute(n int64) time.Time { return time.Unix(60*n, 0) }

// newPoint returns the next point, whose topic t has some partitions. Point n is of minute n.
func (r *rig) newPoint(partitions ...archive.Partition) *archive.Point {
	r.points++
	p := &archive.Point{Head: archive.Head{ClusterID: "c", State: archive.NewKey(archive.States, 1, 0)},
		Topics: map[string]archive.Topic{}}
	if len(partitions) > 0 {
		p.Topics["t"] = archive.Topic{ID: topicID, Partitions: partitions}
	}
	p.Key = archive.NewPointKey(r.points, 0, minute(r.points), p.Totals().Behind == 0)
	return p
}

func (r *rig) put(p *archive.Point) *archive.Point {
	r.must(p.Put(r.Context(), r.objects, &archive.Point{}))
	return p
}

// words returns the records of a log from its start on. A marker is "abort" or "commit", and a missing offset "-".
func (r *rig) words(log *commitlog.Log) string {
	var words []string
	for offset := log.LogStartOffset(); offset < log.LogEndOffset(); offset++ {
		words = append(words, r.wordAt(log, offset))
	}
	return strings.Join(words, " ")
}

func (r *rig) wordAt(log *commitlog.Log, offset int64) (word string) {
	read, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneMessage: true, Isolation: commitlog.LogEnd})
	if err != nil || read.Records.Len() == 0 {
		return "-"
	}
	defer read.Records.Release()
	data := make([]byte, read.Records.Len())
	_, err = read.Records.ReadInto(data)
	r.must(err)
	b, _, err := record.NextBatch(data)
	r.must(err)
	if b.BaseOffset > offset {
		return "-"
	}
	if b.IsControl() {
		marker, err := record.ParseEndTxnMarker(b)
		r.must(err)
		return map[record.ControlType]string{record.Abort: "abort", record.Commit: "commit"}[marker.Type]
	}
	r.must(b.ForEach(0, func(rec *record.Record) error {
		word = fmt.Sprintf("%s%d", rec.Value, b.PartitionLeaderEpoch)
		return nil
	}))
	return word
}
