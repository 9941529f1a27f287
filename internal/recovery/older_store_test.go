package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/compat/zkdoctor"
	"klamm/internal/klammapi/finding"
	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

// storeCopies is a dev cluster. Its etcd can be replaced by an older copy while all brokers are stopped.
type storeCopies struct {
	t    *testing.T
	dir  string
	size int
	c    node.DevCluster
	stop func()
}

func newStores(t *testing.T, brokers int) *storeCopies {
	s := &storeCopies{t: t, dir: t.TempDir(), size: brokers}
	s.start()
	t.Cleanup(func() { s.stop() })
	return s
}

func (s *storeCopies) start() {
	s.t.Helper()
	c, stop := testbroker.Dev(s.t, s.dir, s.size, map[string]string{"log.segment.delete.delay.ms": "0", "file.delete.delay.ms": "0"})
	s.c, s.stop = c, func() { stop(); s.stop = func() {} }
}

// backUp stops the cluster and copies its etcd.
func (s *storeCopies) backUp() {
	s.t.Helper()
	s.stop()
	if err := os.CopyFS(filepath.Join(s.dir, "backup"), os.DirFS(filepath.Join(s.dir, "etcd"))); err != nil {
		s.t.Fatal(err)
	}
	s.start()
}

// restore replaces the etcd by the copy.
func (s *storeCopies) restore() {
	s.t.Helper()
	s.stop()
	if err := errors.Join(os.RemoveAll(filepath.Join(s.dir, "etcd")), os.CopyFS(filepath.Join(s.dir, "etcd"), os.DirFS(filepath.Join(s.dir, "backup")))); err != nil {
		s.t.Fatal(err)
	}
	s.start()
}

func (s *storeCopies) client(opts ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(s.c.Bootstrap...), kgo.MetadataMinAge(10 * time.Millisecond)}, opts...)...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(cl.Close)
	return cl
}

func (s *storeCopies) create(topic string, replicas ...int32) {
	s.t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 10_000
	of := kmsg.NewCreateTopicsRequestTopic()
	of.Topic, of.NumPartitions, of.ReplicationFactor = topic, -1, -1
	of.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	req.Topics = append(req.Topics, of)
	resp, err := req.RequestWith(s.t.Context(), s.client())
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		s.t.Fatalf("create %s: %v, %+v", topic, err, resp)
	}
}

func (s *storeCopies) produce(topic string, n int) {
	s.t.Helper()
	cl := s.client(kgo.DefaultProduceTopic(topic), kgo.RequiredAcks(kgo.AllISRAcks()))
	for i := range n {
		if err := cl.ProduceSync(s.t.Context(), kgo.StringRecord(fmt.Sprint(i))).FirstErr(); err != nil {
			s.t.Fatalf("produce: %v", err)
		}
	}
}

// move assigns other replicas to the only partition of a topic, and waits until the former replicas are removed.
func (s *storeCopies) move(topic string, to ...int32) {
	s.t.Helper()
	adm := kadm.NewClient(s.client())
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, to)
	if _, err := adm.AlterPartitionAssignments(s.t.Context(), req); err != nil {
		s.t.Fatal(err)
	}
	s.await("the move of "+topic, func(ctx context.Context) bool {
		left, err := adm.ListPartitionReassignments(ctx, kadm.TopicsSet{topic: {0: {}}})
		return err == nil && len(left) == 0
	})
}

func (s *storeCopies) await(what string, is func(context.Context) bool) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), testcluster.Patience)
	defer cancel()
	if !testcluster.Poll(s.t, func() bool { return is(ctx) }) {
		s.t.Fatalf("%s did not end in time", what)
	}
}

// bytes returns the size of a partition's segments on a broker, under any name of its directory except that of a
// deleted one.
func (s *storeCopies) bytes(broker int, pattern string) (sum int64) {
	s.t.Helper()
	names, err := filepath.Glob(filepath.Join(s.dir, fmt.Sprintf("broker-%d", broker), pattern, "*.log"))
	if err != nil {
		s.t.Fatal(err)
	}
	for _, name := range names {
		info, err := os.Stat(name)
		if os.IsNotExist(err) { // a running broker has set it aside since the listing
			continue
		}
		if err != nil {
			s.t.Fatal(err)
		}
		sum += info.Size()
	}
	return sum
}

func (s *storeCopies) end(topic string) int64 {
	s.t.Helper()
	adm := kadm.NewClient(s.client())
	var end kadm.ListedOffset
	s.await("an election for "+topic, func(ctx context.Context) bool {
		ends, err := adm.ListEndOffsets(ctx, topic)
		end, _ = ends.Lookup(topic, 0)
		return errors.Join(err, end.Err) == nil
	})
	return end.Offset
}

func (s *storeCopies) leaderEpoch(topic string) int32 {
	s.t.Helper()
	topics, err := kadm.NewClient(s.client()).ListTopics(s.t.Context(), topic)
	if err != nil {
		s.t.Fatal(err)
	}
	return topics[topic].Partitions[0].LeaderEpoch
}

func TestALogThatWasMovedHereAfterTheBackupOfTheStoreIsKept(t *testing.T) {
	t.Parallel()
	s := newStores(t, 2)
	s.create("t", 1)
	s.produce("t", 100)
	s.backUp()
	s.move("t", 2)
	s.produce("t", 50)
	s.stop()
	want := s.bytes(2, "t-0")
	s.start()
	s.restore()
	s.stop()
	if got := s.bytes(2, "t-0"); got != want {
		t.Errorf("broker 2 has %d bytes of the partition, had %d", got, want)
	}
	dirs := zkdoctor.ReadLogDirs([]string{filepath.Join(s.dir, "broker-2")})
	if !slices.ContainsFunc(dirs[0].Entries, func(e zkdoctor.LogDirEntry) bool { return e.Name == "t-0" && e.Kept }) {
		t.Errorf("the doctor does not see that the log is kept: %+v", dirs[0].Entries)
	}
	s.start() // and it stays so when the store has caught up
	if state := s.wantFinding("kept-logs", finding.Warning, "broker-2/t-0"); hasFinding(state, "store-was-older") {
		t.Errorf("the doctor reports an older store after a restart: %+v", state.Findings())
	}
	s.stop()
	if got := s.bytes(2, "t-0"); got != want {
		t.Errorf("after one more start broker 2 has %d bytes of the partition, had %d", got, want)
	}
	// A person moves the log to the directory where the broker expects it.
	to := filepath.Join(s.dir, "broker-1", "t-0")
	if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(filepath.Join(s.dir, "broker-2", "t-0")))); err != nil {
		t.Fatal(err)
	}
	s.start()
	if got := s.end("t"); got != 150 {
		t.Errorf("the partition ends at %d, want 150", got)
	}
}

func TestTheLogOfATopicThatTheStoreDoesNotKnowYetIsSetAside(t *testing.T) {
	t.Parallel()
	s := newStores(t, 1)
	s.create("t", 1)
	s.produce("t", 10)
	s.backUp()
	adm := kadm.NewClient(s.client())
	if _, err := adm.DeleteTopic(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	s.create("t", 1)
	s.produce("t", 50)
	s.stop()
	want := s.bytes(1, "t-0")
	s.start()
	s.restore()
	s.produce("t", 1) // the topic of the backup serves
	if state := s.wantFinding("kept-logs", finding.Warning, "broker-1/t-0.*-stray"); !hasFinding(state, "store-was-older") {
		t.Errorf("the doctor does not report the older store: %+v", state.Findings())
	}
	s.stop()
	if got := s.bytes(1, "t-0.*-stray"); got != want {
		t.Errorf("%d bytes are set aside, want %d", got, want)
	}
	// A person moves the records to the topic in the backup.
	aside, err := filepath.Glob(filepath.Join(s.dir, "broker-1", "t-0.*-stray"))
	if err != nil || len(aside) != 1 {
		t.Fatal(aside, err)
	}
	to := filepath.Join(s.dir, "broker-1", "t-0")
	if err := errors.Join(os.RemoveAll(to), os.Remove(filepath.Join(aside[0], "partition.metadata")), os.Rename(aside[0], to)); err != nil {
		t.Fatal(err)
	}
	s.start()
	if got := s.end("t"); got != 50 {
		t.Errorf("the partition ends at %d, want 50", got)
	}
}

// The copy of the store has the topic, but no record of its deletion.
func TestATopicThatWasDeletedAfterTheBackupOfTheStoreHasItsRecords(t *testing.T) {
	t.Parallel()
	s := newStores(t, 1)
	s.create("t", 1)
	adm, hour := kadm.NewClient(s.client()), "3600000"
	if _, err := adm.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "trash.retention.ms", Value: &hour}}, "t"); err != nil {
		t.Fatal(err)
	}
	s.produce("t", 10)
	s.backUp()
	if _, err := kadm.NewClient(s.client()).DeleteTopic(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	s.await("the deletion", func(context.Context) bool {
		kept, err := filepath.Glob(filepath.Join(s.dir, "broker-1", "t-0.*-delete"))
		return err == nil && len(kept) == 1
	})
	s.restore()
	if got := s.end("t"); got != 10 {
		t.Errorf("the partition ends at %d, want 10", got)
	}
}

// The same backup is restored twice. The second time its epochs must also rise above those since the first time.
func TestFollowersFollowAfterTheStoreWentBackToLowerLeaderEpochs(t *testing.T) {
	t.Parallel()
	s := newStores(t, 2)
	s.create("t", 1, 2)
	s.produce("t", 10)
	s.backUp()
	for range 2 {
		for _, replicas := range [][]int32{{2, 1}, {1, 2}, {2, 1}} { // each change has a new leader epoch
			s.move("t", replicas...)
			s.produce("t", 10)
		}
		before := s.leaderEpoch("t")
		s.restore()
		if after := s.leaderEpoch("t"); after <= before {
			t.Errorf("leader epoch %d, was %d before the backup was restored", after, before)
		}
		s.produce("t", 10)
		adm := kadm.NewClient(s.client())
		s.await("replication", func(ctx context.Context) bool {
			topics, err := adm.ListTopics(ctx, "t")
			return err == nil && len(topics["t"].Partitions[0].ISR) == 2
		})
	}
	if got := s.end("t"); got != 90 {
		t.Errorf("the partition ends at %d, want 90", got)
	}
	s.stop()
	if one, two := s.bytes(1, "t-0"), s.bytes(2, "t-0"); one != two {
		t.Errorf("broker 1 has %d bytes, broker 2 %d", one, two)
	}
}

// No log has a later leader epoch than the store, because there was no election after the backup. Only the number of
// changes shows that the store is older.
func TestAStoreThatWentBackWithoutElectionsIsNoticed(t *testing.T) {
	t.Parallel()
	s := newStores(t, 1)
	s.create("t", 1)
	s.produce("t", 10)
	s.backUp()
	for i := range 5 {
		s.create(fmt.Sprint("later-", i), 1)
	}
	s.restore()
	if epoch := s.leaderEpoch("t"); epoch < 1_000_000 {
		t.Errorf("leader epoch %d: it was not raised", epoch)
	}
	if got := s.end("t"); got != 10 {
		t.Errorf("the partition ends at %d, want 10", got)
	}
}

// The partition gets no records after its move, so no log has a later leader epoch than the store. The broker deleted
// the only copy.
func TestALogThatWasMovedHereAfterTheBackupIsKeptAlsoWithoutLaterRecords(t *testing.T) {
	t.Parallel()
	s := newStores(t, 2)
	s.create("t", 2)
	s.produce("t", 10)
	s.move("t", 2) // the store's leader epoch is above that of the records
	s.backUp()
	want := s.bytes(2, "t-0")
	s.move("t", 1)
	s.await("the removal of the former replica", func(context.Context) bool {
		_, err := os.Stat(filepath.Join(s.dir, "broker-2", "t-0"))
		return err != nil
	})
	s.end("t") // broker 1 leads
	s.stop()
	for _, broker := range []string{"broker-1", "broker-2"} { // as after a kill, before the file has the move
		if err := os.Remove(filepath.Join(s.dir, broker, ".klamm_store")); err != nil {
			t.Fatal(err)
		}
	}
	s.restore()
	s.stop()
	if got := s.bytes(1, "t-0"); got != want {
		t.Errorf("broker 1 has %d bytes of the partition, had %d", got, want)
	}
}

// The log of the partition was taken for the new one. It was deleted if another broker got that.
func TestTheLogOfAPartitionThatWasAddedAfterTheBackupOfTheStoreIsSetAside(t *testing.T) {
	t.Parallel()
	s := newStores(t, 1)
	grow := func() {
		t.Helper()
		if r, err := kadm.NewClient(s.client()).UpdatePartitions(t.Context(), 2, "t"); err != nil || r.Error() != nil {
			t.Fatal(err, r.Error())
		}
		cl := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: 1}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	s.create("t", 1)
	s.backUp()
	grow()
	want := s.bytes(1, "t-1")
	s.restore()
	if _, err := os.Stat(filepath.Join(s.dir, "broker-1", "t-1", "keep")); err != nil {
		t.Errorf("the log is not kept: %v", err)
	}
	grow()
	if got := s.bytes(1, "t-1.*-stray"); got != want {
		t.Errorf("%d bytes are set aside, want %d", got, want)
	}
}

// The default in the backup applied at once, and deleted records that a person had decided to keep.
func TestRecordsAreKeptIfTheRestoredStoreHasAnEarlierDefaultRetention(t *testing.T) {
	t.Parallel()
	s := newStores(t, 1)
	s.create("t", 1)
	s.produce("t", 1)
	s.backUp()
	adm, forever := kadm.NewClient(s.client()), "-1"
	if _, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: &forever}}); err != nil {
		t.Fatal(err)
	}
	s.stop()
	s.start() // it has applied the default now
	s.restore()
	s.stop()
	data, err := os.ReadFile(filepath.Join(s.dir, "broker-1", ".klamm_retention"))
	if err != nil || !strings.Contains(string(data), `"doubted":{"t":`) {
		t.Errorf("the records of the topic are not kept: %s, %v", data, err)
	}
}
