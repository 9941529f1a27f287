package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/shard"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/commitlog/commitlogtest"
)

// testBroker is a coordinator on a replica manager with logs in memory, in one synctest bubble. __consumer_offsets has
// one partition, unless the test sets another number.
type testBroker struct {
	*Coordinator
	t         *testing.T
	ctx       context.Context
	replicas  *replica.Manager
	logs      *commitlog.Manager
	cache     *metadata.Cache
	disk      *brokenDisk
	files     *vfs.Mem
	logged    *logLines
	gone      func(topics []string) ([]string, error)    // the metadata store's answer; nil: all topics exist
	replaced  map[string]int64                           // the store's answer about topics that were created again
	ids       func() (map[string]cluster.TopicID, error) // the store's answer about the ids of topics; nil: it has none
	trashed   map[string]cluster.TopicDeletion           // the store's answer about recent deletions
	trashErr  error                                      // or its failure
	afterRead func()                                     // changes the store after a read of gone or ids
	dropped   chan []group.DroppedOffset                 // the offsets of deleted topics, if the test makes the channel
	saving    chan func()                                // reports that they are saved, if the test makes the channel; otherwise they are saved at once
	expired   atomic.Bool                                // this broker's session
	cancel    context.CancelFunc
	running   sync.WaitGroup
	epoch     int32 // leader epoch of the last lead or follow
}

var offsetsTopic = cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic}

// logLines has the warnings and errors of the log.
type logLines struct {
	mu   sync.Mutex
	text string
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text += string(p)
	return len(p), nil
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text
}

// brokenDisk fails every operation once it is broken.
type brokenDisk struct {
	mu     sync.Mutex
	broken bool
	onRead atomic.Pointer[func()] // called before each read
}

func (d *brokenDisk) breakNow() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.broken = true
}

func (d *brokenDisk) inject(op vfs.Op) error {
	if f := d.onRead.Load(); f != nil && op.Kind == vfs.OpRead {
		(*f)()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.broken {
		return errors.New("the disk is gone")
	}
	return nil
}

// inBubble runs a test with a broker that leads no partition yet.
func inBubble(t *testing.T, properties map[string]string, test func(b *testBroker)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := newTestBroker(t, properties)
		defer b.stop()
		test(b)
	})
}

func newTestBroker(t *testing.T, properties map[string]string) *testBroker {
	t.Helper()
	props := map[string]string{"broker.id": "1", "listeners": "PLAINTEXT://b1:9092", "log.dirs": "/data", "offsets.topic.num.partitions": "1",
		"group.initial.rebalance.delay.ms": "100"}
	for k, v := range properties {
		props[k] = v
	}
	static, _, err := config.FromProperties(props)
	if err != nil {
		t.Fatal(err)
	}
	logged := &logLines{}
	log := slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
	dynamic := config.NewDynamic(static)
	b := &testBroker{t: t, logged: logged, cache: metadata.New(log), disk: &brokenDisk{}, files: vfs.NewMem()}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.logs, err = commitlog.Open(b.ctx, commitlog.Options{
		Dirs: []commitlog.DirSpec{{Path: "/data", FS: vfs.NewFault(b.files, b.disk.inject)}}, BrokerID: 1, ClusterID: "test", Log: log,
		LogConfig:    dynamic.LogConfig,
		OnDirFailure: func(dir string, err error) { b.replicas.OnLogDirFailure(dir, err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	b.replicas, err = replica.New(replica.Options{
		Config: config.Default().WithID(1), Logs: b.logs, Metadata: b.cache, Log: log, Controller: noController{},
		BrokerEpoch: func() cluster.BrokerEpoch { return 1 }, Registered: func() bool { return !b.expired.Load() },
		Dial: func(context.Context, cluster.BrokerID) (replica.Conn, error) { return nil, errors.New("nobody there") },
	})
	if err != nil {
		t.Fatal(err)
	}
	b.logs.Retainer().SetKeeper(commitlogtest.NoUndo{Leads: b.replicas.Leads})
	b.Coordinator = New(Options{Log: log, Config: dynamic, Cache: b.cache, Replicas: b.replicas,
		Topics: storedTopics{b: b},
		Recovery: Recovery{KeepOffsets: func(_ int32, offsets []group.DroppedOffset, saved func()) {
			if b.dropped != nil {
				b.dropped <- offsets
			}
			if b.saving == nil {
				saved()
			} else {
				b.saving <- saved
			}
		}}})
	for _, run := range []func(context.Context) error{b.replicas.Run, b.logs.Run, b.cache.Run, b.Run} {
		b.running.Go(func() { _ = run(b.ctx) })
	}
	b.announce()
	return b
}

func (b *testBroker) stop() {
	b.cancel()
	b.running.Wait()
}

// noController never accepts an ISR change.
type noController struct{}

func (noController) Request(ctx context.Context, _ kmsg.Request) (kmsg.Response, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// lead makes this broker the leader of the partitions (0 if there are none) in the next epoch, with the ISR. It waits
// until all goroutines are idle.
func (b *testBroker) lead(isr []int32, partitions ...int32) {
	b.t.Helper()
	b.beginToLead(isr, partitions...)
	synctest.Wait()
}

// beginToLead does the same without waiting for the load.
func (b *testBroker) beginToLead(isr []int32, partitions ...int32) {
	b.t.Helper()
	b.epoch++
	b.leaderAndISR(1, isr, partitions)
}

// follow makes broker 2 the leader.
func (b *testBroker) follow(partitions ...int32) {
	b.t.Helper()
	b.epoch++
	b.leaderAndISR(2, []int32{2, 1}, partitions)
}

func (b *testBroker) leaderAndISR(leader int32, isr, partitions []int32) {
	b.t.Helper()
	if partitions == nil {
		partitions = []int32{0}
	}
	req := kmsg.NewPtrLeaderAndISRRequest()
	req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 4, 1, 1, -1
	topic := kmsg.NewLeaderAndISRRequestTopicState()
	topic.Topic = cluster.GroupOffsetsTopic
	for _, i := range partitions {
		p := kmsg.NewLeaderAndISRRequestTopicPartition()
		p.Partition, p.Leader, p.LeaderEpoch, p.ISR, p.Replicas, p.ControllerEpoch = i, leader, b.epoch, isr, []int32{1, 2}, 1
		p.ZKVersion, p.IsNew = b.epoch, b.epoch == 1 // the first request makes the partition
		topic.PartitionStates = append(topic.PartitionStates, p)
	}
	req.TopicStates = append(req.TopicStates, topic)
	resp := b.replicas.HandleLeaderAndISR(req, 0)
	for _, p := range resp.Partitions {
		if p.ErrorCode != 0 {
			b.t.Fatalf("LeaderAndIsr of partition %d: %v", p.Partition, cluster.ErrorCode(p.ErrorCode))
		}
	}
}

// announce sends the live brokers and the topics' partitions with their leaders to the broker.
func (b *testBroker) announce(states ...kmsg.UpdateMetadataRequestTopicState) {
	b.t.Helper()
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version, req.ControllerEpoch, req.BrokerEpoch, req.TopicStates = 8, 1, -1, states
	for _, id := range []int32{1, 2} {
		req.LiveBrokers = append(req.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: id, Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{
			{Host: "h", Port: 1, ListenerName: "PLAINTEXT"}}})
	}
	if resp := b.replicas.HandleUpdateMetadata(req, 0); resp.ErrorCode != 0 {
		b.t.Fatalf("UpdateMetadata: %v", cluster.ErrorCode(resp.ErrorCode))
	}
}

func topicState(name string, partitions int, leader int32) kmsg.UpdateMetadataRequestTopicState {
	s := kmsg.UpdateMetadataRequestTopicState{Topic: name}
	for i := range partitions {
		s.PartitionStates = append(s.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{Partition: int32(i), ControllerEpoch: 1, Leader: leader,
			ISR: []int32{1}, Replicas: []int32{1}})
	}
	return s
}

// answer holds a future result.
type answer[R any] struct {
	ch chan R
	t  *testing.T
}

// begin sends a request without waiting.
func begin[R any](b *testBroker, r group.Request) answer[R] {
	a := answer[R]{make(chan R, 1), b.t}
	b.Ask("client", r, func(v any) { a.ch <- v.(R) }) // a second answer would block, and the bubble would not end
	return a
}

// wait returns the result. Fake time passes if necessary.
func (a answer[R]) wait() R { return <-a.ch }

// open reports whether there is no result when all goroutines are idle.
func (a answer[R]) open() bool {
	synctest.Wait()
	return len(a.ch) == 0
}

func ask[R any](b *testBroker, r group.Request) R { return begin[R](b, r).wait() }

func commit(id string, tp cluster.TopicPartition, offset int64) group.Commit {
	return group.Commit{Group: id, Generation: -1, Offsets: []group.CommitOffset{{TopicPartition: tp, Offset: offset, LeaderEpoch: -1,
		CommitTimestamp: -1, ExpireTimestamp: -1}}}
}

// commit stores an offset of topic t, partition 0, and returns the error code.
func (b *testBroker) commit(id string, offset int64) cluster.ErrorCode {
	b.t.Helper()
	return ask[group.CommitResult](b, b.withID(commit(id, cluster.TopicPartition{Topic: "t"}, offset))).Errs[0]
}

// withID adds the id of the topic to a commit, as package api does.
func (b *testBroker) withID(c group.Commit) group.Commit {
	c.Offsets[0].TopicID = b.cache.Image().TopicID(c.Offsets[0].Topic)
	return c
}

// committed returns that offset, or -1 if there is none.
func (b *testBroker) committed(id string) (int64, cluster.ErrorCode) {
	b.t.Helper()
	r := ask[group.FetchOffsetsResult](b, group.FetchOffsets{Group: id, Partitions: []cluster.TopicPartition{{Topic: "t"}}})
	if r.Err != cluster.None {
		return -1, r.Err
	}
	return r.Offsets[0].Offset, cluster.None
}

func (b *testBroker) wantCommitted(id string, want int64) {
	b.t.Helper()
	if got, code := b.committed(id); got != want || code != cluster.None {
		b.t.Errorf("group %s is at %d (%v), want %d", id, got, code, want)
	}
}

func (b *testBroker) wantCode(what string, got, want cluster.ErrorCode) {
	b.t.Helper()
	if got != want {
		b.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func join(id, instance string) group.Join {
	return group.Join{Group: id, InstanceID: instance, ClientID: "c", ClientHost: "/h", NewMemberID: id + "-member", SessionTimeoutMs: 10_000,
		RebalanceTimeoutMs: 30_000, ProtocolType: "consumer", Protocols: []group.Protocol{{Name: "range", Metadata: []byte{0, 0, 0, 0, 0, 1, 0, 1, 't'}}}}
}

// member joins a group alone and gets its assignment "p".
func (b *testBroker) member(id string) group.JoinResult {
	b.t.Helper()
	j := ask[group.JoinResult](b, join(id, ""))
	b.wantCode("join", j.Err, cluster.None)
	s := ask[group.SyncResult](b, group.Sync{Group: id, MemberID: j.MemberID, Generation: j.Generation,
		Assignments: []group.Assignment{{MemberID: j.MemberID, Data: []byte("p")}}})
	b.wantCode("sync", s.Err, cluster.None)
	return j
}

func (b *testBroker) heartbeat(id string, j group.JoinResult) cluster.ErrorCode {
	b.t.Helper()
	return ask[group.ErrorResult](b, group.Heartbeat{Group: id, MemberID: j.MemberID, Generation: j.Generation}).Err
}

const second = time.Second

// storedTopics answers with the fields of the broker.
type storedTopics struct {
	shard.Topics
	b *testBroker
}

func (s storedTopics) Fates(_ context.Context, topics map[string]cluster.TopicCommits) (f cluster.TopicFates, err error) {
	if s.b.afterRead != nil {
		defer s.b.afterRead()
	}
	if s.b.gone != nil {
		f.Gone, err = s.b.gone(slices.Sorted(maps.Keys(topics)))
	}
	if s.b.ids != nil && err == nil {
		f.IDs, err = s.b.ids()
	}
	return f, err
}

func (s storedTopics) DeletedSince(context.Context, int64) (map[string]cluster.TopicDeletion, error) {
	return s.b.trashed, s.b.trashErr
}

func (s storedTopics) Replaced(context.Context, []string) (map[string]int64, error) {
	return s.b.replaced, nil
}
