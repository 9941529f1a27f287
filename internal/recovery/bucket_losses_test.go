package recovery_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

// newSiteWithLostDisk returns a broker whose topic "t" had two extents and a committed offset.
func newSiteWithLostDisk(t *testing.T) (_ *bucketSite, records []string, last archive.Extent) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	s.point()
	s.commit(s.Admin(), "t", 2)
	s.write("t", 0, "end")
	records, extents := s.committedRecords("t"), s.point().Topics["t"].Partitions[0].Extents
	s.Stop(1)
	s.emptyLogDirs(1)
	s.Start(1)
	s.awaitRefusals()
	return s, records, extents[len(extents)-1]
}

func (s *bucketSite) emptyLogDirs(id int32) {
	for _, name := range s.dirs(id, "meta.properties") {
		s.Check(os.RemoveAll(filepath.Dir(name)))
	}
}

// awaitRefusals waits until no partition has a leader, and each waits for a decision.
func (s *bucketSite) awaitRefusals() {
	tools := s.Ops()
	s.Await("all partitions are offline", func() bool {
		all, _ := tools.Partitions(s.Context(), "")
		waiting := slices.DeleteFunc(tools.Recoveries(s.Context()), func(r klammapi.Recovery) bool {
			return !strings.Contains(r.String(), "has lost its log")
		})
		isLed := func(p ops.PartitionState) bool { return p.Leader >= 0 }
		return len(all) > 0 && len(waiting) == len(all) && !slices.ContainsFunc(all, isLed)
	})
}

func (s *bucketSite) write(topic string, partition int32, value string) {
	client := s.First().Client(s, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s.Check(client.ProduceSync(s.Context(), &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}).FirstErr())
}

// partialPoint waits for a partial point that begins after the call, with a number of partitions that are behind.
func (s *bucketSite) partialPoint(behind int) {
	now := time.Now()
	s.awaitStatus("a partial point", func(b *klammapi.Bucket) bool { return b.Partial.After(now) && b.Behind == behind })
}

// holdRequests delays the requests to the bucket that match, until release is called. arrived is closed at the first.
func (s *bucketSite) holdRequests(method, path string) (arrived <-chan struct{}, release func()) {
	first, released := make(chan struct{}), make(chan struct{})
	arrive := sync.OnceFunc(func() { close(first) })
	s.s3.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == method && strings.Contains(r.URL.Path, path) {
			arrive()
			select {
			case <-released:
			case <-s.Context().Done():
			}
		}
		server.ServeHTTP(w, r)
	})
	return first, func() { close(released) }
}

func TestTheDoctorOffersTheBackupAfterALostDisk(t *testing.T) {
	s, records, _ := newSiteWithLostDisk(t)
	state, err := s.Ops().Examine(t.Context())
	s.Check(err)
	if findings := fmt.Sprint(state.Findings()); !strings.Contains(findings, "backup fill") || strings.Contains(findings, "--unclean") {
		t.Errorf("the doctor says: %s", findings)
	}
	s.klamm("partition elect --unclean --dry-run", 0, "backup fill")
	s.klamm("backup fill --dry-run", 0, "offsets 0 to 3")
	s.klamm("backup fill --yes", 0, "elected leaders")
	for range 2 {
		s.wantRecords("t", records...)
		s.wantCommitted("t", 2)
		if p := s.point(); len(p.Kept) > 0 {
			t.Errorf("it keeps %+v", p.Kept)
		}
		s.Stop(1)
		s.Start(1)
	}
}

func TestHalfAFillIsNotElectedAfterARestart(t *testing.T) {
	s, records, last := newSiteWithLostDisk(t)
	_, release := s.holdRequests(http.MethodGet, string(last.Object))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	tools, q := s.Ops(), klammapi.BucketFill{Topic: "t"}
	plan, err := backup.PlanFill(ctx, tools, q)
	s.Check(err)
	err = backup.Fill(ctx, tools, q, plan, func(d klammapi.BucketDownload) {
		if d.Done > 0 {
			interrupt()
		}
	})
	if !ops.Partial.Is(err) {
		t.Fatal(err)
	}
	s.Stop(1)
	release()
	s.Start(1)
	s.awaitRefusals()
	if rest, err := backup.PlanFill(t.Context(), s.Ops(), q); err != nil || rest[0].Bytes >= plan[0].Bytes {
		t.Errorf("%+v is left of %+v: %v", rest, plan, err)
	}
	s.klamm("backup fill --yes", 0, "elected leaders")
	s.wantRecords("t", records...)
}

func TestAnUncleanElectionDoesNotEmptyTheBackup(t *testing.T) {
	s, records, _ := newSiteWithLostDisk(t)
	s.klamm("partition elect --unclean --yes", 0, "new leader")
	var at string
	for _, kept := range s.point().Kept {
		if kept.Losses[0].Topic == "t" {
			at = cli.PointTime(kept.Point.Time())
		}
	}
	s.AwaitFinding("records-only-in-backup", true)
	s.klamm("backup status", 0, "backup restore t retention.ms=forever --at "+at)
	s.klamm("backup prune --yes", 1, "backup release")
	s.klamm("backup restore t --as back --yes", 1, "--at "+at+" has offsets 0 to 3 of t-0")
	s.klamm("backup restore t --as back --yes --wait --at "+at, 0, "Restored")
	s.wantRecords("back", records...)
	s.klamm("backup release --yes", 0, "Released")
	s.AwaitFinding("records-only-in-backup", false)
	s.klamm("backup prune --yes", 0, "Removed all")
}

func TestThePointBeforeALostSegmentIsKept(t *testing.T) {
	s := newBucketSite(t, 1)
	s.writeOld("t", "--config retention.ms=-1", 10)
	s.point()
	// If the stop came after the upload of a point and before its confirmation, that point would be kept as well.
	arrived, _ := s.holdRequests(http.MethodPut, archive.Points)
	<-arrived
	s.Stop(1)
	s.s3.Inject(nil)
	s.Check(os.Remove(s.dirs(1, "t-0/*000.log")[0]))
	s.Start(1)
	s.point()
	if kept := s.point().Kept; len(kept) != 1 || kept[0].Losses[0].From != 0 {
		t.Errorf("it keeps %+v", kept)
	}
}

func TestAPartitionOfALostBrokerIsFilledOnAnother(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Start(2)
	s.Create("t", []int32{2})
	s.point()
	s.Stop(2)
	s.partialPoint(1)
	s.klamm("backup fill --yes", 1, "Start broker 2")
	_, err := s.Admin().AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {1}}})
	s.Check(err)
	tools := s.Ops()
	s.Await("the new replica", func() bool {
		plan, err := backup.PlanFill(t.Context(), tools, klammapi.BucketFill{})
		return err == nil && len(plan[0].Brokers) > 0
	})
	s.klamm("backup fill --yes", 0, "elected leaders")
	s.WantEnds("t", 3)
}

func TestEachPartitionIsRestoredWithItsNewestCopy(t *testing.T) {
	s := newBucketSite(t, 1)
	producer := s.First().Client(t, kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	_, _, err := producer.ProducerID(t.Context())
	s.Check(err)
	s.Start(2)
	s.Create("t", []int32{1}, []int32{2})
	s.point()
	s.Stop(2)
	s.write("t", 0, "late")
	s.partialPoint(1)
	s.klamm("backup restore t --as plain --wait --yes", 0, "t-1 is as of")
	s.WantEnds("plain", 4, 3)

	s.Check(producer.BeginTransaction())
	s.Check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	s.Check(producer.EndTransaction(t.Context(), kgo.TryCommit))
	s.partialPoint(1)
	s.klamm("backup restore t --as torn --yes", 1, "transactions of t-0 may be incomplete")
	s.klamm("backup restore plain --as other --dry-run", 0, "Would restore")
	s.klamm("backup restore t --as torn --partial --wait --yes", 0, "Restored")
	s.WantEnds("torn", 6, 3)
}

func TestAPruneCanBeCancelled(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	before := s.point()
	arrived, release := s.holdRequests(http.MethodPut, archive.Tails)
	s.Check(backup.Prune(t.Context(), s.Ops(), klammapi.BucketPrune{All: true}))
	<-arrived
	s.klamm("backup prune --cancel", 0, "Cancelled")
	release()
	if p := s.point(); p.PrunedBelow != 0 || s.load(before.Key.Time()).Key != before.Key || backup.AwaitPruned(t.Context(), s.Ops()) == nil {
		t.Errorf("the prune has succeeded: %+v", p.Head)
	}
}

// Kafka Streams deletes the records of its repartition topics without an undo entry.
func TestRecordsOfARunningRoundOutlastTheirDeletion(t *testing.T) {
	const topic = "app-x-repartition"
	s := newBucketSite(t, 1)
	s.point()
	arrived, endRound := s.holdRequests(http.MethodPut, archive.Points)
	<-arrived
	s.Create(topic, []int32{1})
	arrived, beginUploads := s.holdRequests(http.MethodPut, archive.States)
	endRound()
	<-arrived
	afterCut := time.Now()
	s.deleteRecords(topic, 3)
	s.klamm("topic describe "+topic, 0, "the restore point that is being written")
	beginUploads()
	s.point()
	if got := s.load(afterCut).Topics[topic].Partitions[0]; got.Behind || got.Start != 0 || got.End != 3 {
		t.Errorf("the copy is %+v", got)
	}
}
