package bucket

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/objstore"
	"klamm/internal/base/vfs"
	"klamm/internal/broker/metadata"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// rig is the backup on broker 1, which is the controller and leads all its logs in epoch 3. Broker 2 runs, too.
type rig struct {
	*Service
	t      *testing.T
	holds  []commitlog.HoldSource
	other  func() (any, error) // the response of broker 2 to any request
	pauses int                 // of commits, which have not ended
}

// newRig lets change set the broker's configuration, and what the store says before the start. change may be nil.
func newRig(t *testing.T, change func(*config.Broker, *coord.Bucket)) *rig {
	r, log, store := &rig{t: t}, slog.New(slog.DiscardHandler), memstore.New().Client()
	cfg := config.Default()
	cfg.Bucket.URL = "file://" + t.TempDir()
	stored := coord.Bucket{URL: cfg.Bucket.URL}
	if change != nil {
		change(cfg, &stored)
	}
	r.must(coord.EnsurePath(t.Context(), store, coord.BucketPath, coord.EncodeBucket(stored)))
	settings := config.NewDynamic(cfg)
	logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "d", FS: vfs.NewMem()}},
		BrokerID: 1, ClusterID: "c", Log: log, LogConfig: settings.LogConfig})
	r.must(err)
	access, err := Open(t.Context(), AccessOptions{Config: settings, Store: store, OpenBucket: objstore.Open,
		AddHolds: func(s commitlog.HoldSource) { r.holds = append(r.holds, s) }})
	r.must(err)

	r.Service = New(access, Options{Log: log, Broker: 1, ClusterID: "c", Logs: logs, Topics: metadata.New(log),
		SettledLog: func(tp cluster.TopicPartition) (*commitlog.Log, cluster.LeaderEpoch) {
			l, _ := logs.Get(tp)
			return l, 3
		},
		PauseCommits:  r.pauseCommits,
		AwaitsMarkers: func(cluster.TopicID, int32) bool { return false },
		AwaitsOffsets: func(int32) bool { return false },
		IsController:  func() bool { return true },
		IsSupported:   func() bool { return true },
	})
	r.brokers.client = r
	r.announce(1)
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// wantError checks that an error has a text, or that there is none if want is empty.
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("the error is %v, want %q", err, want)
	}
}

// announce gives the metadata both brokers, and the topic t with a leader.
func (r *rig) announce(leader cluster.BrokerID) {
	partitions := []kmsg.UpdateMetadataRequestTopicPartition{{Leader: int32(leader)}}
	r.o.Topics.Apply(&kmsg.UpdateMetadataRequest{Version: 8,
		LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}, {ID: 2}},
		TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: "t", TopicID: cluster.TopicID{1},
			PartitionStates: partitions}}})
}

// pauseCommits is that of a coordinator of partition 0, in epoch 7.
func (r *rig) pauseCommits(context.Context) func() map[int32]cluster.LeaderEpoch {
	r.pauses++
	return func() map[int32]cluster.LeaderEpoch {
		r.pauses--
		return map[int32]cluster.LeaderEpoch{0: 7}
	}
}

func (r *rig) Call(_ context.Context, _ cluster.BrokerID, _ string, _, response any) error {
	answer, err := r.other()
	if err != nil {
		return err
	}
	body, err := json.Marshal(answer)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, response)
}

func (r *rig) Close() {}

// produce appends a replicated record to the first partition of a topic.
func (r *rig) produce(topic string) *commitlog.Log {
	log := r.append(topic)
	log.MaybeIncrementHighWatermark(log.LogEndOffset())
	return log
}

// append is like produce for a record that no follower has yet.
func (r *rig) append(topic string) *commitlog.Log {
	log, err := r.o.Logs.GetOrCreate(cluster.TopicPartition{Topic: topic}, cluster.TopicID{topic[len(topic)-1]}, true)
	r.must(err)
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(time.Now().UnixMilli(), []byte("key"), nil)
	batch, err := b.Build()
	r.must(err)
	_, err = log.AppendAsLeader(batch, commitlog.AppendOptions{})
	r.must(err)
	return log
}

// wantHolds checks what the sources that Open has added say about a log.
func (r *rig) wantHolds(log *commitlog.Log, want ...retention.Hold) {
	r.t.Helper()
	var got []retention.Hold
	for _, source := range r.holds {
		got = append(got, source(r.t.Context(), []*commitlog.Log{log})(log)...)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Errorf("the holds are %+v, want %+v", got, want)
	}
}

// somePoint is the key of a point that need not exist.
var somePoint = archive.NewPointKey(5, 0, time.Unix(60, 0), true)
