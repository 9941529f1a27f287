package restore

import (
	"testing"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/config/configtest"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

func TestRecordsDoNotAgeInTheBackup(t *testing.T) {
	const day = 24 * time.Hour
	// The first record is as old as the second extent says.
	for keepsAges, want := range map[bool][]time.Duration{true: {20 * day, 0}, false: {0, 0}} {
		r := newRig(t)
		copied, tp := r.newCopy("a0 b0 c0"), cluster.TopicPartition{Topic: "t"}
		for i := range copied.Extents {
			copied.Extents[i].CopiedMs = minute(1).Add(time.Duration(i-3) * 10 * day).UnixMilli()
		}
		d := &downloader{log: noLog, logs: r.logs, bucket: r.objects, point: r.newPoint(copied), class: volume.Produce,
			keepsAges: keepsAges, progress: new(progress)}
		r.must(d.run(r.Context(), []replicaCopy{{tp, topicID, configtest.LogConfig(), copied}}))
		r.restart()
		log, err := r.logs.GetOrCreate(tp, topicID, false)
		r.must(err)
		for i, offset := range []int64{0, 2} {
			read, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: 1 << 20})
			r.must(err)
			if age := time.Since(time.UnixMilli(read.Records.AppendTime())).Round(day); age != want[i] {
				t.Errorf("keepsAges=%v: offset %d is %v old, want %v", keepsAges, offset, age, want[i])
			}
			read.Records.Release()
		}
	}
}
