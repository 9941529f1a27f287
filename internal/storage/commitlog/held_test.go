package commitlog

import (
	"testing"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/record"
)

// The producer's sequence numbers went on in another topic of the name. librdkafka ends at the first refused batch.
func TestTheFirstBatchOfAProducerAfterARestorationMayJump(t *testing.T) {
	defaults := *config.Default().LogDefaults
	m, err := Open(t.Context(), Options{Dirs: []DirSpec{{Path: "d", FS: vfs.NewMem()}}, BrokerID: 1, ClusterID: "c",
		LogConfig: func(string) *config.LogConfig { return &defaults }})
	if err != nil {
		t.Fatal(err)
	}
	l, err := m.GetOrCreate(cluster.TopicPartition{Topic: "t"}, cluster.TopicID{1}, true)
	if err != nil {
		t.Fatal(err)
	}
	const restored = 1 + cluster.RestorationRise
	for _, step := range []struct {
		what     string
		epoch    cluster.LeaderEpoch
		sequence int32
		code     cluster.ErrorCode
		end      int64
	}{
		{"the first batch", 0, 0, cluster.None, 1},
		{"a gap after an election", 1, 5, cluster.OutOfOrderSequenceNumber, 1},
		{"a repeated batch after the restoration", restored, 0, cluster.None, 1},
		{"a gap after the restoration", restored, 50, cluster.None, 2},
		{"its repetition", restored, 50, cluster.None, 2},
		{"a second gap", restored, 60, cluster.OutOfOrderSequenceNumber, 2},
		{"a lower number after another restoration", 2 * restored, 49, cluster.None, 3},
		{"a number that was used before", 2 * restored, 50, cluster.None, 4},
	} {
		b := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: 7, BaseSequence: step.sequence})
		b.Append(time.Now().UnixMilli(), nil, nil)
		batch, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		if _, err = l.AppendAsLeader(batch, AppendOptions{LeaderEpoch: step.epoch, Origin: record.Client}); Code(err) != step.code || l.LogEndOffset() != step.end {
			t.Fatalf("%s: %v, and the log ends at %d; want %v and %d", step.what, err, l.LogEndOffset(), step.code, step.end)
		}
	}
}
