package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/coord/migrate"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// site is a cluster on a store in memory. Its brokers stop and start one by one.
type site struct {
	*testing.T
	settings map[string]string // of the brokers that start next
	dir      string
	engine   *memstore.Engine
	brokers  map[int32]*running
	stores   []*memstore.Client // of all starts
}

func newSite(t *testing.T, ids ...int32) *site {
	t.Parallel()
	s := &site{T: t, dir: t.TempDir(), engine: memstore.New(), brokers: map[int32]*running{}}
	s.start(ids...)
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) await(what string, is func() bool) {
	s.Helper()
	if !testcluster.Poll(s.T, is) {
		s.Fatalf("not in time: %s\n%s", what, s.first().log)
	}
}

func (s *site) home(id int32) string { return filepath.Join(s.dir, fmt.Sprint(id)) }

func (s *site) start(ids ...int32) {
	s.Helper()
	for _, id := range ids {
		settings := map[string]string{"broker.id": fmt.Sprint(id), "log.trash.disk.percent": "100",
			"log.segment.delete.delay.ms": "0", "log.initial.task.delay.ms": "1", "controlled.shutdown.enable": "false",
			"replica.fetch.backoff.ms": "20"}
		maps.Copy(settings, s.settings)
		store := s.engine.Client()
		s.stores = append(s.stores, store)
		s.brokers[id] = startOn(s.T, configure(s.T, s.home(id), settings), store)
	}
	s.awaitBrokers()
}

func (s *site) stop(ids ...int32) {
	s.Helper()
	for _, id := range ids {
		s.check(s.brokers[id].stop())
		delete(s.brokers, id)
	}
	s.awaitBrokers()
}

// awaitBrokers waits until all running brokers know each other and a running controller.
func (s *site) awaitBrokers() {
	s.Helper()
	for _, r := range s.brokers {
		seed := r.client(s).SeedBrokers()[0]
		s.await("the brokers know each other", func() bool {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(s.Context(), seed)
			return err == nil && len(m.Brokers) == len(s.brokers) && s.brokers[m.ControllerID] != nil
		})
	}
}

// first is broker 1, which runs whenever a test sends requests.
func (s *site) first() *running { return s.brokers[1] }

func (s *site) admin() *kadm.Client { return kadm.NewClient(s.first().client(s)) }

func (s *site) tools() *ops.Client {
	s.Helper()
	c, err := ops.Open(s.Context(), []string{s.first().addr})
	s.check(err)
	s.Cleanup(c.Close)
	return c
}

// create creates a topic with the replicas of each partition, and writes three records to each.
func (s *site) create(name string, replicas ...[]int32) {
	s.Helper()
	req, topic := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	for n, on := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(n), Replicas: on})
	}
	req.Topics, req.TimeoutMillis = append(req.Topics, topic), 30_000
	if resp, err := req.RequestWith(s.Context(), s.first().client(s)); err != nil || resp.Topics[0].ErrorCode != 0 {
		s.Fatalf("create %s: %+v, %v", name, resp, err)
	}
	for n := range replicas {
		s.produce(name, int32(n))
	}
}

func (s *site) produce(name string, partition int32) {
	s.Helper()
	cl := s.first().client(s, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(30*time.Second))
	for range 3 {
		s.check(cl.ProduceSync(s.Context(), &kgo.Record{Topic: name, Partition: partition}).FirstErr())
	}
}

// delete deletes a topic, and waits until the running brokers have reported their replicas.
func (s *site) delete(name string) {
	s.Helper()
	store := s.engine.Client()
	topic, err := coord.ReadTopic(s.Context(), store, name)
	s.check(err)
	deleteTopicNamed(s.T, s.admin(), name)
	s.await("the deletion of "+name, func() bool {
		var reads coord.Reads
		record, marker := reads.TrashedTopic(topic.ID), reads.DeletionMarker(name)
		return reads.Do(s.Context(), store) == nil && !marker.Exists() && !slices.ContainsFunc(record.Value.Brokers(), func(id cluster.BrokerID) bool {
			var reads coord.Reads
			report := reads.TrashReport(topic.ID, id)
			return s.brokers[int32(id)] != nil && (reads.Do(s.Context(), store) != nil || report.Value.Marker != record.Value.Marker)
		})
	})
}

// restore restores a topic, and checks that the preview and the answer name the same incomplete partitions.
func (s *site) restore(r ops.Restore, incomplete ...int32) {
	s.Helper()
	for _, dry := range []bool{true, false} {
		t, err := s.tools().RestoreTopic(s.Context(), r, dry)
		if s.check(err); !slices.Equal(t.Incomplete, incomplete) {
			s.Errorf("with dry=%v the incomplete partitions are %v, want %v", dry, t.Incomplete, incomplete)
		}
	}
}

func (s *site) purge(name string) {
	s.Helper()
	_, err := s.tools().PurgeTopic(s.Context(), name, false)
	s.check(err)
}

func (s *site) move(name string, to ...int32) {
	s.Helper()
	adm, req := s.admin(), kadm.AlterPartitionAssignmentsReq{}
	req.Assign(name, 0, to)
	moved, err := adm.AlterPartitionAssignments(s.Context(), req)
	s.check(errors.Join(err, moved.Error()))
	s.await("the move of "+name, func() bool {
		left, err := adm.ListPartitionReassignments(s.Context(), kadm.TopicsSet{name: {0: {}}})
		return err == nil && len(left) == 0
	})
}

// wantEnds waits until all replicas of a topic are in sync, and checks the ends of its partitions.
func (s *site) wantEnds(name string, want ...int64) {
	s.Helper()
	adm := s.admin()
	var got []int64
	s.await("all replicas of "+name+" are in sync", func() bool {
		ctx, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		topics, err := adm.ListTopics(ctx, name)
		if err != nil || slices.ContainsFunc(topics[name].Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return len(p.ISR) < len(p.Replicas) }) {
			return false
		}
		ends, err := adm.ListEndOffsets(ctx, name)
		got = nil
		for _, n := range slices.Sorted(maps.Keys(ends[name])) {
			got = append(got, ends[name][n].Offset)
		}
		return errors.Join(err, ends.Error()) == nil && slices.Equal(got, want)
	})
}

// dirs returns the directories of a broker that match a pattern.
func (s *site) dirs(id int32, pattern string) []string {
	s.Helper()
	found, err := filepath.Glob(filepath.Join(s.home(id), "data", pattern))
	s.check(err)
	return found
}

func (s *site) backUp() migrate.Backup {
	s.Helper()
	b, err := migrate.TakeBackup(s.Context(), s.engine.Client(), "memory")
	s.check(err)
	return b
}

// putBack stops the brokers, and starts them again on a new store with the backup.
func (s *site) putBack(b migrate.Backup, ids ...int32) {
	s.Helper()
	s.stop(ids...)
	state, err := b.Restorable()
	s.check(err)
	s.engine = memstore.New()
	_, err = migrate.Copy(s.Context(), state, s.engine.Client(), nil)
	s.check(err)
	s.start(ids...)
}

// The empty replica led because it was the last one in the ISR, and the other one truncated its log.
func TestARestorationKeepsTheLastCopyOfAPartition(t *testing.T) {
	s := newSite(t, 1, 2, 3)
	s.create("t", []int32{2, 3}, []int32{1, 3})
	s.stop(3)
	s.delete("t")
	s.stop(2)
	s.check(os.RemoveAll(s.home(2)))
	s.start(2)
	if _, err := s.tools().RestoreTopic(s.Context(), ops.Restore{Topic: "t"}, true); err == nil {
		t.Fatal("the topic can be restored while the only copy of a partition is away")
	}
	s.start(3)
	s.restore(ops.Restore{Topic: "t"}, 0)
	s.wantEnds("t", 3, 3)
}

// The partition had a leader epoch below those in its logs, and a leader that had given up its replica.
func TestATopicInTheTrashOfABackupReturnsWithItsLaterRecords(t *testing.T) {
	for _, as := range []string{"t", "other"} {
		t.Run(as, func(t *testing.T) {
			s := newSite(t, 1, 2, 3)
			s.create("t", []int32{1, 2, 3})
			s.delete("t")
			backup := s.backUp()
			s.restore(ops.Restore{Topic: "t", As: as})
			s.move(as, 2, 3)
			s.produce(as, 0)
			s.putBack(backup, 1, 2, 3)
			s.restore(ops.Restore{Topic: "t"})
			s.produce("t", 0)
			s.wantEnds("t", 9)
			if aside := slices.Concat(s.dirs(2, "*-stray"), s.dirs(3, "*-stray")); len(aside) > 0 {
				t.Errorf("complete logs were set aside: %v", aside)
			}
		})
	}
}

func TestATopicOfABackupFindsItsLogsUnderALaterName(t *testing.T) {
	s := newSite(t, 1)
	s.create("a", []int32{1})
	backup := s.backUp()
	s.delete("a")
	s.restore(ops.Restore{Topic: "a", As: "b"})
	s.produce("b", 0)
	s.putBack(backup, 1)
	s.wantEnds("a", 6)
}

func TestDeletedTopicsAreRestoredWithoutAForgottenBroker(t *testing.T) {
	s := newSite(t, 1, 2, 4)
	s.create("single", []int32{4}, []int32{1}, []int32{2})
	s.create("double", []int32{4, 1})
	s.delete("single")
	s.delete("double")
	s.stop(4)
	plan, err := s.tools().PlanBrokerRemoval(t.Context(), 4)
	s.check(err)
	lost := map[string][]int32{}
	for _, d := range plan.Trash {
		lost[d.Topic] = d.Lost
	}
	if got := fmt.Sprint(lost); got != "map[double:[] single:[0]]" {
		t.Errorf("the preview names the losses %s", got)
	}
	s.check(s.tools().Forget(t.Context(), plan))
	s.restore(ops.Restore{Topic: "single"}, 0)
	s.restore(ops.Restore{Topic: "double"})
	s.produce("single", 0)
	s.wantEnds("single", 3, 3, 3)
	s.wantEnds("double", 3)
	if topics, err := s.admin().ListTopics(t.Context(), "double"); err != nil || !slices.Equal(topics["double"].Partitions[0].Replicas, []int32{1, 2}) {
		t.Errorf("the replicas are %v, %v", topics["double"].Partitions[0].Replicas, err)
	}
}

func TestABrokerRemovesItsCopyOfARestoredTopicThatWasMovedAway(t *testing.T) {
	s := newSite(t, 1, 3)
	s.create("a", []int32{1, 3})
	s.delete("a")
	s.stop(3)
	s.restore(ops.Restore{Topic: "a"})
	s.move("a", 1)
	s.start(3)
	s.await("broker 3 removes its replica", func() bool { return len(s.dirs(3, "a-0*")) == 0 })
	s.wantEnds("a", 3)
}

func TestARestoredBackupRemovesOnlyWhatItKnows(t *testing.T) {
	s := newSite(t, 1)
	s.create("known", []int32{1})
	s.delete("known")
	backup := s.backUp()
	s.create("later", []int32{1})
	s.delete("later")
	s.putBack(backup, 1)
	s.await("the log of the later topic is set aside", func() bool { return len(s.dirs(1, "later-0.*-stray/*.log")) == 1 })
	s.create("new", []int32{1})
	s.delete("new")
	s.purge("new")
	s.purge("known")
	s.await("purged topics are removed", func() bool { return len(s.dirs(1, "known-0*"))+len(s.dirs(1, "new-0*")) == 0 })
}

func TestAnIdempotentProducerContinuesAfterASwap(t *testing.T) {
	s := newSite(t, 1)
	s.create("t", []int32{1})
	cl := s.first().client(t, kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.StopProducerOnDataLossDetected(), kgo.UnknownTopicRetries(-1))
	write := func() {
		t.Helper()
		err := cl.ProduceSync(t.Context(), &kgo.Record{}).FirstErr()
		if errors.Is(err, kerr.UnknownTopicID) { // franz-go leaves it to the application to accept another topic
			cl.PurgeTopicsFromClient("t")
			err = cl.ProduceSync(t.Context(), &kgo.Record{}).FirstErr()
		}
		s.check(err)
	}
	write()
	s.delete("t")
	write() // creates the topic again
	swapped, err := s.tools().RestoreTopic(t.Context(), ops.Restore{Topic: "t", Swap: true}, false)
	if s.check(err); len(swapped.Swapped) != 1 {
		t.Errorf("the swap has deleted %v", swapped.Swapped)
	}
	write()
	s.wantEnds("t", 5)
}

// A producer created the topic again between the two steps of a swap, which then had to delete that one, too.
func TestNobodyTakesTheNameDuringASwap(t *testing.T) {
	s := newSite(t, 1)
	s.create("t", []int32{1})
	s.delete("t")
	deleted, err := s.tools().DeletedTopics(t.Context())
	s.check(err)
	s.create("t", []int32{1})
	begin, request := "begin", restoreWith(deleted[0].TopicID)
	request["trash.restore.swap"] = &begin
	checked, err := s.admin().ValidateCreateTopics(t.Context(), -1, -1, request, "t")
	s.check(errors.Join(err, checked.Error()))
	s.delete("t")
	if err := createWith(t, s.admin(), "t", nil); err == nil {
		t.Fatal("another topic has taken the name")
	}
	s.restore(ops.Restore{Topic: deleted[0].TopicID})
	s.delete("t")
	s.check(createWith(t, s.admin(), "t", nil))
}
