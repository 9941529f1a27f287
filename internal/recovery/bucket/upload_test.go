package bucket

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/logfile"
)

// newLog returns a log with a batch of one record for each size. A negative size leaves a gap.
func newLog(t *testing.T, disk vfs.FS, sizes ...int) (_ *commitlog.Log, batches []byte) {
	m, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "d", FS: disk}}, BrokerID: 1,
		ClusterID: "c", LogConfig: func(string) *config.LogConfig { return config.Default().LogDefaults }})
	if err != nil {
		t.Fatal(err)
	}
	for offset, size := range sizes {
		if size >= 0 {
			b := record.NewBuilder(record.BuilderOptions{BaseOffset: int64(offset)})
			b.Append(0, nil, make([]byte, size))
			batch, _ := b.Build() // without compression it cannot fail
			batches = append(batches, batch...)
		}
	}
	log, err := m.GetOrCreate(cluster.TopicPartition{Topic: "t"}, cluster.TopicID{1}, true)
	if err == nil {
		_, err = log.AppendAsFollower(batches)
	}
	if err != nil {
		t.Fatal(err)
	}
	log.MaybeIncrementHighWatermark(log.LogEndOffset())
	return log, batches
}

func newObject(t *testing.T) *object {
	b, err := archive.Plain(nil).NewObject("", archive.Format{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return &object{Builder: b, limit: archive.ObjectBytes}
}

func TestObjectsEndAtBatches(t *testing.T) {
	log, want := newLog(t, vfs.NewMem(), readBytes/2, readBytes, 1, archive.ObjectBytes+1, 1, -1, 1)
	var got []byte
	var extents []string
	for from := int64(0); from < 7; {
		o := newObject(t)
		c, err := o.add(log, round.Range{From: from, To: 7})
		if err != nil || c.To <= from {
			t.Fatalf("from %d: %+v, %v", from, c, err)
		}
		got, from = append(got, o.Seal()[c.Position:][:c.Size]...), c.To
		extents = append(extents, fmt.Sprint(c.To, c.Gaps))
	}
	if !bytes.Equal(got, want) || fmt.Sprint(extents) != "[3 false 4 false 7 true]" {
		t.Errorf("%d bytes of %d, in %v", len(got), len(want), extents)
	}
}

func TestADamagedBatchIsNotUploaded(t *testing.T) {
	disk := vfs.NewMem()
	log, batches := newLog(t, disk, 10, 10)
	batches[len(batches)-3]++
	if err := vfs.WriteFile(disk, "t-0/"+logfile.Name(0, logfile.LogSuffix), batches); err != nil {
		t.Fatal(err)
	}
	if _, err := newObject(t).add(log, round.Range{To: 2}); !strings.Contains(fmt.Sprint(err), "offset 1 is damaged") {
		t.Error(err)
	}
}
