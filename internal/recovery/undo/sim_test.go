package undo

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/security/acl"
	"klamm/internal/storage/commitlog"
	"klamm/internal/testkit/testsize"
)

var seedsFlag = flag.Uint64("undo.seeds", testsize.Pick[uint64](30, 300), "how many random schedules to play")

// world has three replicas of one partition, with the shipped logs, settings and Service. The simulation replicates,
// elects and delivers notifications. Any call of the store may fail, or be overtaken by other steps.
type world struct {
	*testing.T
	r       *rand.Rand
	engine  *memstore.Engine
	brokers [3]*broker
	leader  *broker
	twin    [][]byte // the batches of a partition that was never changed, by offset
	// Records from safe on were never purged, and those below erased were.
	safe, erased int64
	purges       int
	calm         bool // the store neither fails nor is overtaken
	depth        int
	trace        []string
}

var (
	simTP = cluster.TopicPartition{Topic: "t"}
	simID = cluster.TopicID{7}
)

type broker struct {
	*Service
	w      *world
	id     cluster.BrokerID
	disk   *vfs.Mem
	log    *commitlog.Log
	inSync bool
}

func (b *broker) Leads(cluster.TopicPartition) bool { return b.w.leader == b }

func (b *broker) StartMoved(cluster.TopicPartition) {}

func (*broker) Sync(context.Context, ...cluster.TopicPartition) error { return nil }

func (b *broker) InSync(cluster.TopicPartition) (isr []cluster.BrokerID) {
	for _, o := range b.w.brokers {
		if o.inSync {
			isr = append(isr, o.id)
		}
	}
	return isr
}

func (b *broker) CheckDeleteRecords(p replica.DeleteRecordsPartition) (*commitlog.Log, int64, cluster.ErrorCode) {
	return b.log, p.Offset, cluster.None
}

// isEligible leaves out purges, since the simulation stores no erasures.
func (b *broker) isEligible() bool {
	return b.log.LogEndOffset() == int64(len(b.w.twin)) && b.w.purges == 0
}

// isFree reports whether a step that overtakes another one would not wait for that.
func (b *broker) isFree() bool {
	if !b.starts.TryLock() {
		return false
	}
	b.starts.Unlock()
	return true
}

type faultyStore struct {
	coord.Store
	w *world
}

// disturb runs other steps, and reports whether a call fails.
func (w *world) disturb() bool {
	for !w.calm && w.depth == 0 && w.r.IntN(4) == 0 {
		w.depth++
		w.step()
		w.depth--
	}
	return !w.calm && w.r.IntN(40) == 0
}

func (s faultyStore) Get(ctx context.Context, path string) (coord.Node, error) {
	node, err := s.Store.Get(ctx, path)
	if s.w.disturb() {
		return coord.Node{}, coord.ErrUnavailable
	}
	return node, err
}

func (s faultyStore) Multi(ctx context.Context, ops ...coord.Op) ([]coord.OpResult, error) {
	if s.w.disturb() {
		return nil, coord.ErrUnavailable
	}
	results, err := s.Store.Multi(ctx, ops...)
	if s.w.disturb() {
		return nil, coord.ErrUnknownOutcome
	}
	return results, err
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{T: t, r: rand.New(rand.NewPCG(seed, 0)), engine: memstore.New(), calm: true}
	store := w.engine.Client()
	w.must(coord.EnsurePersistentPaths(t.Context(), store))
	w.must(coord.EnsurePath(t.Context(), store, coord.TopicPath("t"), coord.EncodeTopic(coord.Topic{ID: simID})))
	for i := range w.brokers {
		w.brokers[i] = &broker{w: w, id: cluster.BrokerID(i), disk: vfs.NewMem(), inSync: true}
		w.brokers[i].start()
	}
	w.elect(w.brokers[0])
	return w
}

func (w *world) elect(b *broker) {
	w.leader = b
	w.storeLeader(b.id, 0)
}

// electAbsent elects an eligible replica, which has all records and may have missed any change of the start.
func (w *world) electAbsent(b *broker) {
	defer func(calm bool) { w.calm = calm }(w.calm)
	w.calm = true
	startOf, err := b.StoredStarts(true)
	w.must(err)
	w.must(b.log.TakeStart(startOf(simID, 0, 0)))
	for _, o := range w.brokers {
		o.inSync = o == b
	}
	w.elect(b)
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatalf("%v, after:\n%s", err, strings.Join(w.trace, "\n"))
	}
}

func (w *world) want(holds bool, format string, args ...any) {
	w.Helper()
	if !holds {
		w.must(fmt.Errorf(format, args...))
	}
}

func (b *broker) start() {
	w, log := b.w, slog.New(slog.DiscardHandler)
	dynamic, cache := config.NewDynamic(config.Default()), metadata.New(log)
	store := faultyStore{w.engine.Client(), w}
	cache.Apply(&kmsg.UpdateMetadataRequest{Version: 8, TopicStates: []kmsg.UpdateMetadataRequestTopicState{{
		Topic: "t", TopicID: simID, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Replicas: []int32{0, 1, 2}}}}}})
	b.disk = b.disk.Clone() // the lock stays with the killed process
	logs, err := commitlog.Open(w.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "/data", FS: b.disk}},
		BrokerID: b.id, ClusterID: "c", Log: log, LogConfig: func(topic string) *config.LogConfig {
			c := *dynamic.LogConfig(topic)
			c.SegmentBytes = 150 + 70*int(b.id) // replicas roll at different offsets
			return &c
		}})
	w.must(err)
	dynamic.OnTopic(func(topic string, _ *config.LogConfig) { logs.UpdateConfig(topic) })
	dynamic.OnBroker(func([]string, *config.Broker) { logs.UpdateAllConfigs() })
	b.log, err = logs.GetOrCreate(simTP, simID, true)
	w.must(err)
	b.log.MaybeIncrementHighWatermark(b.log.LogEndOffset())
	b.Service = New(Options{Log: log, Broker: b.id, Store: store, Config: dynamic, Topics: cache, Logs: logs, Replicas: b,
		Settings: settings.NewFollower(settings.FollowerOptions{Log: log, BrokerID: b.id, Store: store, Config: dynamic}),
		Versions: func() coord.Versions {
			return coord.Versions{Stored: coord.ClusterVersion{Version: coord.KlammVersion}}
		},
		Retention: func() time.Duration { return time.Hour }, IsController: func() bool { return true },
		Audit: func(klammapi.Change) {}})
	b.notify()
}

func (b *broker) notify() {
	b.w.must(b.o.Settings.Reload(b.w.Context(), []settings.Entity{settings.Topic("t"), settings.Broker("")}))
}

func (b *broker) read(offset int64, hidden bool) []byte {
	r, err := b.log.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneMessage: true, Hidden: hidden})
	b.w.must(err)
	defer r.Records.Release()
	batch := make([]byte, r.Records.Len())
	_, err = r.Records.ReadAt(batch, 0)
	b.w.must(err)
	return batch
}

// fetch catches up with the leader.
func (b *broker) fetch() {
	w, leader := b.w, b.w.leader.log
	if b == w.leader {
		return
	}
	if b.log.LogEndOffset() < leader.Floor() {
		w.must(b.log.TruncateFullyAndStartAt(leader.Floor()))
	}
	for b.log.LogEndOffset() < leader.LogEndOffset() {
		_, err := b.log.AppendAsFollower(w.leader.read(b.log.LogEndOffset(), true))
		w.must(err)
	}
	b.log.MaybeIncrementHighWatermark(leader.HighWatermark())
	w.must(errors.Join(b.log.CopyStart(leader.LogStartOffset(), true), b.o.Logs.SaveLogStarts([]*commitlog.Log{b.log})))
	b.inSync = true
}

func (w *world) replicate() {
	for _, b := range w.brokers {
		if b.inSync {
			b.fetch()
		}
	}
}

func (w *world) produce() {
	batch, end := record.NewBuilder(record.BuilderOptions{}), int64(len(w.twin))
	batch.Append(time.Now().Add(-time.Hour).UnixMilli(), nil, fmt.Append(nil, end))
	raw, err := batch.Build()
	w.must(err)
	_, err = w.leader.log.AppendAsLeader(raw, commitlog.AppendOptions{})
	w.must(err)
	w.leader.log.MaybeIncrementHighWatermark(end + 1)
	w.twin = append(w.twin, w.leader.read(end, false))
	w.replicate()
}

func (w *world) user() context.Context {
	return WithRequest(w.Context(), &Request{By: fmt.Sprint(w.r.IntN(2))})
}

func anybody(acl.Operation, acl.ResourceType, string) bool { return true }

// set changes a setting, or with "" removes it.
func (b *broker) set(key, value string) {
	a := &settings.Alteration{Entity: settings.Topic("t"), Edit: config.Edit{Changes: []config.Change{{Name: key, Value: &value}}}}
	if strings.HasPrefix(key, "log.") {
		a.Entity = settings.Broker("")
	}
	if value == "" {
		a.Changes[0].Op = config.Delete
	}
	m := settings.Manager{Log: b.o.Log, Config: b.o.Config, Store: b.o.Store, Recovery: settings.Recovery{BeforeWrites: b.BeforeSettings}}
	purges := b.w.purges
	m.Alter(b.w.user(), []*settings.Alteration{a}, false)
	if b.w.purges != purges && a.Kind == coord.BrokerConfigs { // that purge may have made it final for the topic
		b.w.endShortRetention()
	}
}

func (w *world) deleteRecords(offset int64) {
	b, purges := w.leader, w.purges
	b.DeleteRecords(w.user(), []replica.DeleteRecordsPartition{{TP: simTP, Offset: offset}}, func(codes []cluster.ErrorCode) {
		if codes[0] == cluster.None {
			w.must(errors.Join(b.log.MaybeIncrementLogStartOffset(offset, ""), b.o.Logs.SaveLogStarts([]*commitlog.Log{b.log})))
		}
	})
	if w.purges != purges { // the purge may have ended its entry
		w.safe = max(w.safe, offset)
	}
}

func (b *broker) retain() { _ = b.o.Logs.Retainer().Check(b.w.Context(), []*commitlog.Log{b.log}) }

func (b *broker) pending() []klammapi.UndoEntry {
	list, _ := b.List(b.w.Context(), anybody, klammapi.UndoRequest{})
	return list.Entries
}

// undo does what the command does, and gives up like one that is interrupted.
func (b *broker) undo(id string) (err error) {
	w, q := b.w, klammapi.UndoRequest{ID: id}
	if _, err := b.Apply(w.Context(), anybody, q); err != nil {
		return err
	}
	for range 2 {
		progress := map[int32]klammapi.UndoProgress{}
		for _, o := range w.brokers {
			if !o.inSync || !o.isFree() {
				continue
			}
			if p, err := o.Show(w.Context(), anybody, q); err == nil {
				progress[int32(o.id)] = p
			}
		}
		if len(progress) > 0 && klammapi.UndoPending(progress) == 0 {
			_, err = b.Finish(w.Context(), anybody, q)
			return err
		}
		w.replicate()
	}
	return errors.New("the undo is not finished")
}

var retentionKeys = []string{"retention.ms", "retention.bytes", "log.retention.ms"}

// purge makes all changes final, and ends a short retention.
func (b *broker) purge() {
	w := b.w
	defer func(calm bool) { w.calm = calm }(w.calm)
	w.calm = true
	if _, err := b.Purge(w.Context(), anybody, klammapi.UndoRequest{Topic: "t"}); err != nil {
		w.want(strings.Contains(err.Error(), "not finished"), "purge: %v", err)
		return
	}
	w.replicate()
	w.erased = w.leader.log.LogStartOffset()
	w.safe, w.purges = max(w.safe, w.erased), w.purges+1
	w.endShortRetention()
}

// giveWay gives up the oldest segment that only entries keep, as a crowded volume does.
func (b *broker) giveWay() {
	w := b.w
	v, err := b.journal.read(w.Context())
	if err != nil {
		return
	}
	if candidates, _ := b.candidates(v, b.log); len(candidates) > 0 {
		c := claim{below: candidates[0].End, start: b.log.LogStartOffset()}
		w.safe = max(w.safe, c.below)
		_ = b.giveUp(w.Context(), v, map[*commitlog.Log]claim{b.log: c}, math.MaxInt64)
	}
}

func (w *world) endShortRetention() {
	defer func(calm bool) { w.calm = calm }(w.calm)
	w.calm = true
	for _, key := range retentionKeys {
		w.leader.set(key, "")
	}
	for _, o := range w.brokers {
		o.notify()
	}
}

// undoAll must bring back every record that was not purged, for good.
func (w *world) undoAll() {
	defer func(calm bool) { w.calm = calm }(w.calm)
	w.calm = true
	for list := w.leader.pending(); len(list) > 0; list = w.leader.pending() {
		w.must(w.leader.undo(list[0].ID))
	}
	for _, b := range w.brokers {
		b.retain()
	}
	for _, b := range w.brokers {
		b.fetch()
		if w.purges == 0 { // after a purge, each replica applies a short retention by itself
			w.want(b.log.LogStartOffset() == w.leader.log.LogStartOffset(), "broker %d lacks records of the leader", b.id)
		}
		for offset := w.safe; offset < int64(len(w.twin)); offset++ {
			w.want(bytes.Equal(b.read(offset, false), w.twin[offset]), "broker %d differs at offset %d", b.id, offset)
		}
	}
}

func (w *world) step() {
	b, key := w.brokers[w.r.IntN(3)], retentionKeys[w.r.IntN(3)]
	isFollower, isAlone := b != w.leader, w.depth == 0
	steps := []struct {
		name    string
		weight  int
		allowed bool
		run     func()
	}{
		{"produce", 6, true, w.produce},
		{"fetch", 3, true, b.fetch},
		{"notify", 4, true, b.notify},
		{"retain", 8, b.isFree(), b.retain},
		{"shorten " + key, 2, true, func() { b.set(key, "1") }},
		{"remove " + key, 1, true, func() { b.set(key, "") }},
		{"delete records", 2, w.leader.isFree(), func() { w.deleteRecords(w.r.Int64N(int64(len(w.twin)) + 1)) }},
		{"undo", 3, true, func() {
			if list := b.pending(); len(list) > 0 {
				_ = b.undo(list[w.r.IntN(len(list))].ID)
			}
		}},
		{"undo all", 1, isAlone, w.undoAll},
		{"purge", 1, true, b.purge},
		{"give way", 1, true, b.giveWay},
		{"elect", 2, isAlone && b.inSync, func() { w.elect(b) }},
		{"elect an absent replica", 8, isAlone && !b.inSync && b.isEligible(), func() { w.electAbsent(b) }},
		{"follow the store", 2, b.isFree(), func() { _ = b.followStarts(w.Context(), b.journal.known()) }},
		{"kill", 1, isAlone, func() { b.inSync = !isFollower; b.start() }},
		{"lose the disk", 1, isAlone && isFollower, func() { b.inSync, b.disk = false, vfs.NewMem(); b.start() }},
	}
	s := steps[w.r.IntN(len(steps))]
	for !s.allowed || w.r.IntN(8) >= s.weight {
		s = steps[w.r.IntN(len(steps))]
	}
	<-time.After(time.Millisecond) // entries are ordered by the fake clock
	w.trace = append(w.trace, fmt.Sprintf("%*s%d: %s (start %d)", 2*w.depth, "", b.id, s.name, w.leader.log.LogStartOffset()))
	s.run()
	for _, b := range w.brokers {
		w.want(b.log.Floor() <= w.safe, "broker %d has lost records: floor %d, purged below %d", b.id, b.log.Floor(), w.safe)
	}
	w.want(w.leader.log.LogStartOffset() >= w.erased, "records below %d were purged, and are back", w.erased)
}

func TestNoOrderOfChangesFaultsAndUndosLosesARecord(t *testing.T) {
	for seed := range *seedsFlag {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, seed)
				for w.calm = false; len(w.trace) < 150; {
					w.step()
				}
				w.undoAll()
			})
		})
	}
}
