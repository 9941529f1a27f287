//go:build interop

package interop

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/upset"
	"klamm/internal/tools/ops"
)

// topicChaos plays the upsets of the simulator with real processes. Each begins when all replicas are in sync.
type topicChaos struct {
	*chaos
	tools    *ops.Client
	adm      *kadm.Client
	subjects map[cluster.TopicID]*subject
	backup   map[cluster.TopicID]subject // as they were at the last backup
	names    int
}

// subject is what the test knows of a topic.
type subject struct {
	name            string
	inTrash, purged bool
	// unknown is set if the store was put back to a time before the topic, or before a change of its replicas. A person
	// then decides about its logs.
	unknown bool
	changes int                // of the assignment
	acked   map[int32][]string // of the partitions that have a complete copy
	copies  map[int32][]int32  // the brokers with these copies
}

var topicUpsets = map[upset.Kind]func(*topicChaos){
	upset.Create: (*topicChaos).create,
	upset.Delete: func(x *topicChaos) { x.with(false, x.delete) },
	upset.Restore: func(x *topicChaos) {
		x.with(true, func(id cluster.TopicID, s *subject) { x.restore(id, s, s.name) })
	},
	upset.RestoreAs: func(x *topicChaos) {
		x.with(true, func(id cluster.TopicID, s *subject) { x.restore(id, s, x.newName()) })
	},
	upset.Swap: func(x *topicChaos) {
		x.with(true, func(id cluster.TopicID, s *subject) {
			x.with(false, func(_ cluster.TopicID, other *subject) { x.restore(id, s, other.name) })
		})
	},
	upset.Purge: func(x *topicChaos) {
		x.with(true, func(id cluster.TopicID, s *subject) {
			x.retry("purge", func(ctx context.Context) error { _, err := x.tools.PurgeTopic(ctx, id.String(), false); return err })
			s.purged = true
		})
	},
	upset.Move: func(x *topicChaos) { x.with(false, x.move) },
	upset.AddPartitions: func(x *topicChaos) {
		x.with(false, func(_ cluster.TopicID, s *subject) {
			s.changes++
			x.retry("add a partition", func(ctx context.Context) error {
				added, err := x.adm.CreatePartitions(ctx, 1, s.name)
				return errors.Join(err, added.Error())
			})
		})
	},
	upset.LoseDisk: func(x *topicChaos) { x.start(x.loseDisk()) },
	upset.Kill: func(x *topicChaos) {
		victims := x.someBrokers()
		x.end(victims...)
		if len(victims) == 1 { // the broker misses a deletion
			x.with(false, x.delete)
		}
		x.start(victims...)
	},
	upset.Backup:        (*topicChaos).takeBackup,
	upset.RestoreBackup: (*topicChaos).restoreBackup,
	upset.Forget:        (*topicChaos).forget,
}

// KLAMM_INTEROP_SEED repeats a run, and KLAMM_INTEROP_ROUNDS makes it longer.
func TestTopicsSurviveUpsetsInAnyOrder(t *testing.T) {
	seed := setting("KLAMM_INTEROP_SEED", rand.Uint64())
	t.Logf("KLAMM_INTEROP_SEED=%d", seed)
	c := startTrio(t, "log.trash.retention.ms=3600000", "log.trash.disk.percent=100", "log.segment.delete.delay.ms=0", "log.initial.task.delay.ms=1", "auto.create.topics.enable=false")
	x := &topicChaos{chaos: &chaos{trio: c, state: &etcdState{c}, r: rand.New(rand.NewPCG(seed, 5)), saved: filepath.Join(t.TempDir(), "state")},
		adm: kadm.NewClient(c.client()), subjects: map[cluster.TopicID]*subject{}}
	x.retry("connect", func(context.Context) (err error) { x.tools, err = ops.Open(t.Context(), c.addresses()); return err })
	defer x.tools.Close()
	x.create()
	x.create()
	x.checkAndWrite()
	for round := range setting("KLAMM_INTEROP_ROUNDS", 30) {
		kind, do := upset.Draw(x.r, topicUpsets)
		t.Logf("round %d: %s", round+1, kind)
		do(x)
		x.checkAndWrite()
	}
	for _, id := range x.pick(true) {
		x.restore(id, x.subjects[id], x.newName())
	}
	x.checkAndWrite()
	x.wantNoPurgedDirs()
}

func (x *topicChaos) retry(what string, do func(context.Context) error) {
	x.t.Helper()
	testcluster.Await(x.t, what, func() (bool, string) {
		ctx, cancel := context.WithTimeout(x.t.Context(), 20*time.Second)
		defer cancel()
		err := do(ctx)
		return err == nil, fmt.Sprint(err)
	})
}

func (x *topicChaos) newName() string {
	x.names++
	return fmt.Sprint("t", x.names)
}

// pick returns the existing topics or those in the trash, in an order that does not depend on their random ids.
func (x *topicChaos) pick(inTrash bool) []cluster.TopicID {
	ids := slices.SortedFunc(maps.Keys(x.subjects), func(a, b cluster.TopicID) int { return strings.Compare(x.subjects[a].name, x.subjects[b].name) })
	return slices.DeleteFunc(ids, func(id cluster.TopicID) bool {
		s := x.subjects[id]
		return s.purged || s.unknown || s.inTrash != inTrash
	})
}

func (x *topicChaos) with(inTrash bool, do func(cluster.TopicID, *subject)) {
	if ids := x.pick(inTrash); len(ids) > 0 {
		id := ids[x.r.IntN(len(ids))]
		do(id, x.subjects[id])
	}
}

func (x *topicChaos) create() {
	replicas, minISR := upset.Copies(x.r, 3)
	x.retry("create a topic", func(ctx context.Context) error {
		name := x.newName()
		made, err := x.adm.CreateTopic(ctx, 2, int16(replicas), map[string]*string{"min.insync.replicas": kadm.StringPtr(fmt.Sprint(minISR))}, name)
		if err == nil {
			x.subjects[cluster.TopicID(made.ID)] = &subject{name: name, acked: map[int32][]string{}, copies: map[int32][]int32{}}
		}
		return err
	})
}

func (x *topicChaos) delete(id cluster.TopicID, s *subject) {
	s.inTrash = true
	x.retry("delete "+s.name, func(ctx context.Context) error {
		_, failure := x.adm.DeleteTopic(ctx, s.name)
		deleted, err := x.tools.DeletedTopics(ctx)
		if !slices.ContainsFunc(deleted, func(d klammapi.DeletedTopic) bool { return d.TopicID == id.String() }) {
			return errors.Join(errors.New("it is not in the trash"), failure, err)
		}
		return nil
	})
}

// restore restores a topic under a name, and swaps it with the topic that has the name.
func (x *topicChaos) restore(id cluster.TopicID, s *subject, as string) {
	if len(s.acked) == 0 {
		return // no broker has its records
	}
	for _, other := range x.pick(false) {
		x.subjects[other].inTrash = x.subjects[other].name == as
	}
	x.retry("restore "+s.name+" as "+as, func(ctx context.Context) error {
		_, err := x.tools.RestoreTopic(ctx, ops.Restore{Topic: id.String(), As: as, Swap: true}, false)
		if now, _ := x.tools.TopicID(ctx, as); now == id.String() {
			return nil // the answer may have been lost
		}
		return err
	})
	s.name, s.inTrash = as, false
}

func (x *topicChaos) move(_ cluster.TopicID, s *subject) {
	var to []int32
	for _, i := range x.r.Perm(3)[:max(len(s.copies[0]), 2)] {
		to = append(to, int32(i+1))
	}
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(s.name, 0, to)
	s.changes++
	x.retry("move "+s.name, func(ctx context.Context) error {
		moved, err := x.adm.AlterPartitionAssignments(ctx, req)
		if err = errors.Join(err, moved.Error()); err != nil {
			return err
		}
		if left, err := x.adm.ListPartitionReassignments(ctx, kadm.TopicsSet{s.name: {0: {}}}); err != nil || len(left) > 0 {
			return errors.Join(errors.New("the move has not ended"), err)
		}
		return nil
	})
}

// loseDisk stops a broker and empties its log dir. Records without another copy are no longer demanded.
func (x *topicChaos) loseDisk() (victim int) {
	victim = x.r.IntN(3)
	x.end(victim)
	if err := os.RemoveAll(x.brokers[victim].logDir()); err != nil {
		x.t.Fatal(err)
	}
	for _, s := range x.subjects {
		for p, on := range s.copies {
			if s.copies[p] = slices.DeleteFunc(slices.Clone(on), func(id int32) bool { return int(id) == victim+1 }); len(s.copies[p]) == 0 {
				delete(s.acked, p)
			}
		}
	}
	return victim
}

// forget gives up a broker's copies in the trash, and restores a topic without it. A new machine then gets its id.
func (x *topicChaos) forget() {
	victim := x.loseDisk()
	x.retry("forget a broker", func(ctx context.Context) error {
		return x.tools.Forget(ctx, &ops.BrokerRemoval{Broker: int32(victim + 1), Plan: &ops.Plan{}, Trash: []ops.TrashLoss{{}}})
	})
	x.with(true, func(id cluster.TopicID, s *subject) {
		if len(s.copies[0]) < 2 && len(s.acked) > 0 { // otherwise two brokers are too few for its replicas
			s.changes++
			x.restore(id, s, x.newName())
		}
	})
	x.start(victim)
}

func (x *topicChaos) takeBackup() {
	x.retry("deletions end", func(ctx context.Context) error {
		all, err := x.tools.Deletions(ctx)
		if slices.ContainsFunc(all, func(d klammapi.Deletion) bool { return d.EndedAt == nil }) {
			return errors.New("a deletion is running")
		}
		return err
	})
	x.end(0, 1, 2)
	x.keepState()
	x.backup = map[cluster.TopicID]subject{}
	for id, s := range x.subjects {
		x.backup[id] = *s
	}
	x.start(0, 1, 2)
}

// restoreBackup puts the store back. The topics of the backup must have their later records, too.
func (x *topicChaos) restoreBackup() {
	if x.backup == nil {
		return
	}
	x.restoreOldState()
	for id, s := range x.subjects {
		then, known := x.backup[id]
		if known && then.purged {
			continue
		}
		if s.unknown = s.unknown || !known || s.purged || then.changes != s.changes; known {
			s.name, s.inTrash = then.name, then.inTrash
		}
	}
	for _, s := range x.subjects { // their names must not be used again
		for _, other := range x.subjects {
			other.unknown = other.unknown || s.unknown && !s.inTrash && other.inTrash && other.name == s.name
		}
	}
}

// checkAndWrite waits for a leader and all replicas of each existing partition, reads its records and adds one.
func (x *topicChaos) checkAndWrite() {
	producer := x.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	for _, id := range x.pick(false) {
		s := x.subjects[id]
		for _, p := range x.awaitReplicas(s) {
			x.wantRecords(s, p.Partition)
			value := fmt.Sprint(x.r.Uint64())
			x.retry("write to "+s.name, func(ctx context.Context) error {
				return producer.ProduceSync(ctx, &kgo.Record{Topic: s.name, Partition: p.Partition, Value: []byte(value)}).FirstErr()
			})
			s.acked[p.Partition], s.copies[p.Partition] = append(s.acked[p.Partition], value), p.Replicas
		}
	}
}

// awaitReplicas accepts the loss of partitions without a complete copy. All others must get a leader by themselves.
func (x *topicChaos) awaitReplicas(s *subject) (partitions []kadm.PartitionDetail) {
	x.retry("all replicas of "+s.name+" are in sync", func(ctx context.Context) error {
		topics, err := x.adm.ListTopics(ctx, s.name)
		if err = errors.Join(err, topics.Error()); err != nil {
			return err
		}
		partitions = topics[s.name].Partitions.Sorted()
		for _, p := range partitions {
			if _, demanded := s.acked[p.Partition]; p.Leader < 0 && !demanded {
				_, _ = x.adm.ElectLeaders(ctx, kadm.ElectLiveReplica, kadm.TopicsSet{s.name: {p.Partition: {}}}) // the next attempt shows the result
			}
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%+v", p)
			}
		}
		ends, err := x.adm.ListEndOffsets(ctx, s.name) // a leader may be about to refuse
		return errors.Join(err, ends.Error())
	})
	return partitions
}

func (x *topicChaos) wantRecords(s *subject, partition int32) {
	ctx, cancel := context.WithTimeout(x.t.Context(), 60*time.Second)
	defer cancel()
	reader := x.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.name: {partition: kgo.NewOffset().AtStart()}}))
	defer reader.Close()
	for missing := slices.Clone(s.acked[partition]); len(missing) > 0; {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			missing = slices.DeleteFunc(missing, func(v string) bool { return v == string(r.Value) })
		})
		if ctx.Err() != nil {
			x.t.Fatalf("%s-%d lacks %d of %d acknowledged records", s.name, partition, len(missing), len(s.acked[partition]))
		}
	}
}

// wantNoPurgedDirs looks for the directories of purged topics in the brokers' trash.
func (x *topicChaos) wantNoPurgedDirs() {
	for id, s := range x.subjects {
		for _, b := range x.brokers {
			testcluster.Await(x.t, "the purged topic "+s.name+" is removed", func() (bool, string) {
				left, err := filepath.Glob(filepath.Join(b.logDir(), "*."+hex.EncodeToString(id[:])+"*"))
				return !s.purged || s.unknown || err == nil && len(left) == 0, fmt.Sprint(left, err)
			})
		}
	}
}
