//go:build interop

package production

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// These tests are about errors that Linux reports once, or not at all. They run one after the other, because each
// volume takes its size in memory.

// thin is a single broker with its logs on a thin volume, and the topic "orders".
type thin struct {
	*single
	overlay    *testcluster.Disk // nil unless the broker uses the volume through it
	partitions int
	acked      int
}

// noCheckpoints keeps the broker from noticing a failed disk by its own periodic syncs.
var noCheckpoints = []string{"replica.high.watermark.checkpoint.interval.ms=3600000", "log.initial.task.delay.ms=3600000"}

// noSyncs also lets it acknowledge records that the volume will refuse.
var noSyncs = append(noCheckpoints, "log.flush.interval.messages=9223372036854775807")

func startThin(t *testing.T, fileSystem string, partitions int, settings ...string) *thin {
	s := &thin{partitions: partitions,
		single: &single{t: t, Broker: testcluster.NewBroker(t, "log.dirs=volume/log", "etcd.data.dir=etcd")}}
	if path := filepath.Join(s.Dir, "volume"); fileSystem == "overlay" {
		s.disk = testcluster.NewThin(t, path+".below", "ext4")
		s.overlay = testcluster.NewOverlay(t, path, s.disk)
	} else {
		s.disk = testcluster.NewThin(t, path, fileSystem)
	}
	s.Set(settings...)
	s.Start()
	s.run(fmt.Sprint("topic create orders -p ", partitions))
	s.produce(partitions)
	return s
}

func onThinVolumes(t *testing.T, partitions int, test func(*thin), settings ...string) {
	for _, fileSystem := range []string{"ext4", "xfs", "btrfs", "overlay"} {
		t.Run(fileSystem, func(t *testing.T) { test(startThin(t, fileSystem, partitions, settings...)) })
	}
}

func orderText(n int) []byte { return fmt.Appendf(nil, "order %05d;", n) }

// order returns a record whose batch fills whole blocks; see ExhaustPool.
func (s *thin) order(n int) *kgo.Record {
	const valueBytes = 5*4096 - 72
	return &kgo.Record{Topic: "orders", Partition: int32(n % s.partitions),
		Value: append(bytes.Repeat([]byte{'.'}, valueBytes-len(orderText(n))), orderText(n)...)}
}

func (s *thin) produce(records int) {
	s.t.Helper()
	client := s.client(kgo.DisableIdempotentWrite())
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), testcluster.Patience)
	defer cancel()
	for range records {
		s.must(client.ProduceSync(ctx, s.order(s.acked)).FirstErr())
		s.acked++
	}
}

// loseWrites has records acknowledged that the volume refuses. Another program gets the errors.
func (s *thin) loseWrites() {
	s.t.Helper()
	s.disk.ExhaustPool()
	s.produce(2 * s.partitions)
	s.failWriteBack()
}

// failWriteBack lets the exhausted volume refuse the segments' pages, and then gives it space again.
func (s *thin) failWriteBack() {
	s.t.Helper()
	// A sync of the volume would also lose metadata, after which Btrfs takes no more writes.
	files, err := filepath.Glob(filepath.Join(s.Dir, "volume/log/orders-*/*.log"))
	s.must(err)
	if exec.Command("sync", append([]string{"--data"}, files...)...).Run() == nil {
		s.t.Fatal("the volume has taken the writes")
	}
	s.disk.GrowPool()
	_ = exec.Command("sync", "--file-system", s.disk.Path).Run() // it fails, too
}

// restartWithoutCache stops the broker, and starts it with only what the volume has.
func (s *thin) restartWithoutCache() {
	s.t.Helper()
	if code := s.Stop(); code != 0 {
		s.t.Errorf("the stop has ended with %d", code)
	}
	if s.overlay != nil {
		s.overlay.Unmount()
	}
	s.disk.Remount()
	if s.overlay != nil {
		s.overlay = testcluster.NewOverlay(s.t, s.overlay.Path, s.disk)
	}
	s.Start()
}

// wantAllAfterRestart starts the stopped broker, and checks that its earlier and later records reach the volume.
func (s *thin) wantAllAfterRestart() {
	s.t.Helper()
	s.Start()
	s.produce(2 * s.partitions)
	s.restartWithoutCache()
	client := s.client(kgo.ConsumeTopics("orders"))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), testcluster.Patience)
	defer cancel()
	for read := map[string]bool{}; len(read) < s.acked; {
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) { read[string(r.Value)] = true })
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("%d of %d acknowledged records can be read: %v", len(read), s.acked, err)
		}
	}
}

func TestRecordsOutlastAFailedSyncAndARestart(t *testing.T) {
	test := func(s *thin) {
		s.disk.ExhaustPool()
		client := s.client(kgo.DisableIdempotentWrite(), kgo.RecordRetries(1))
		if client.ProduceSync(s.t.Context(), s.order(s.acked)).FirstErr() == nil {
			s.t.Fatal("a record is acknowledged although its sync has failed")
		}
		client.Close()
		s.Kill()
		s.disk.GrowPool()
		s.wantAllAfterRestart()
	}
	onThinVolumes(t, 1, test, noCheckpoints...)
	t.Run("ext4,data=journal", func(t *testing.T) { test(startThin(t, "ext4,data=journal", 1, noCheckpoints...)) })
}

// The journal overwrites blocks that the volume has, so it takes a record whose segment finds none.
func TestTheJournalKeepsARecordThatItsSegmentHasLost(t *testing.T) {
	for _, fileSystem := range []string{"ext4", "xfs"} {
		for _, ending := range []string{"kill", "stop"} {
			t.Run(fileSystem+"/"+ending, func(t *testing.T) {
				s := startThin(t, fileSystem, 1, noCheckpoints...)
				s.produce(1) // this creates the journal, with room for one more
				s.disk.ExhaustPool()
				s.produce(1)
				s.failWriteBack()
				if ending == "kill" {
					s.Kill()
				} else {
					if s.Stop() == 0 {
						t.Error("the stop has succeeded")
					}
					s.disk.Remount()
				}
				s.wantAllAfterRestart()
				if ending == "stop" && !s.Log.Contains("wrote records from the journal") {
					t.Error("no start has needed the journal")
				}
			})
		}
	}
}

func TestRecordsOutlastAKillBeforeTheirErrorIsSeen(t *testing.T) {
	onThinVolumes(t, 20, func(s *thin) {
		s.loseWrites()
		s.Kill()
		s.wantAllAfterRestart()
	}, noSyncs...)
}

// With data=journal, O_DIRECT reads the cache, too. The lost records cannot be found and written again, so recovery
// must cut them off. Otherwise they would be a hole before all later ones.
func TestLostWritesLeaveNoHoleWhereTheCacheCannotBeBypassed(t *testing.T) {
	s := startThin(t, "ext4,data=journal", 1, noSyncs...)
	stored := s.acked
	s.loseWrites()
	s.Kill()
	s.acked = stored
	s.wantAllAfterRestart()
}

func TestAStopHidesNoLostWrite(t *testing.T) {
	onThinVolumes(t, 20, func(s *thin) {
		s.loseWrites()
		if s.Stop() == 0 {
			s.t.Error("the stop has succeeded")
		}
		s.wantAllAfterRestart()
	}, noSyncs...)
}

func TestABadBlockInAFetchTakesItsReplicaOffline(t *testing.T) {
	s := startThin(t, "btrfs", 1)
	s.produce(40)
	s.disk.Spoil(orderText(20))
	for _, fetchBytes := range []int32{mib, 200_000, 50_000} { // sent by the writer, by the reader, and copied
		s.restartWithoutCache()
		client := s.client(kgo.ConsumeTopics("orders"), kgo.FetchMaxPartitionBytes(fetchBytes))
		s.Await("the doctor reports the replica", func() (bool, string) {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			for ctx.Err() == nil {
				client.PollFetches(ctx)
			}
			out, _ := s.try("doctor --pause 100ms")
			return strings.Contains(out, "replica-failed") && strings.Contains(out, "no-leader"), out
		})
		client.Close()
	}
}

func TestMetadataOutlastsAFailedSyncAndARestart(t *testing.T) {
	s := startThin(t, "xfs", 1, "log.dirs=log", "etcd.data.dir=volume/etcd")
	s.Log.ExpectedPanic = "failed to save Raft hard state and entries"
	s.disk.ExhaustPool()
	if out, err := s.try("topic create large -p 3000"); err == nil { // its entry takes several blocks
		t.Fatalf("the volume has taken the writes: %s", out)
	}
	s.Kill()
	s.disk.GrowPool()
	s.wantAllAfterRestart()
}
