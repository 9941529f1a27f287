//go:build interop

package interop

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// incarnation is a topic as it was before its deletion. No two have the same records, setting or group.
type incarnation struct {
	id      string
	records int64 // in each partition
	digests map[int32]string
	setting string // of retention.bytes
	group   string
	offsets map[int32]int64
}

// trashRun deletes, restores and purges topics, and kills a broker at each of these steps.
type trashRun struct {
	*trio
	r    *rand.Rand
	load *traffic
	adm  *kadm.Client
	ops  *ops.Client
	made int // incarnations
	down int // index of the broker that is down; -1 for none
}

// Each round deletes a topic, restores it in one of three ways, and purges it. KLAMM_INTEROP_SEED repeats a run, and
// KLAMM_INTEROP_ROUNDS makes it longer.
func TestThreeBrokersSurviveKillsWhileTopicsAreRestored(t *testing.T) {
	t.Parallel()
	seed := setting("KLAMM_INTEROP_SEED", rand.Uint64())
	t.Logf("KLAMM_INTEROP_SEED=%d", seed)
	c := newTrio(t, "log.trash.retention.ms=3600000", "log.trash.disk.percent=100", "log.segment.delete.delay.ms=0", "log.initial.task.delay.ms=1",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true",
		"etcd.without.tls=true", "auto.create.topics.enable=false", "offsets.topic.num.partitions=3")
	c.loadEvery = 20 * time.Millisecond
	c.timeouts = []kgo.Opt{kgo.DialTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.ProduceRequestTimeout(5 * time.Second)}
	c.start(0, 1, 2)
	c.createTopic("n")
	tools, err := ops.Open(t.Context(), c.addresses())
	if err != nil {
		t.Fatal(err)
	}
	defer tools.Close()
	x := &trashRun{trio: c, r: rand.New(rand.NewPCG(seed, 1)), load: c.startLoad("n"), ops: tools, down: -1,
		adm: kadm.NewClient(c.client(testcluster.OffsetsByName()))}
	for n := range setting("KLAMM_INTEROP_ROUNDS", 3) {
		x.round(fmt.Sprint("t", n), []string{"own name", "another name", "swap"}[(n+seed%3)%3])
		if t.Failed() {
			t.FailNow()
		}
	}
	x.load.finish()
}

func (x *trashRun) round(name, how string) {
	x.t.Logf("%s: %s", name, how)
	first := x.fill(name)
	rules := x.restrict(name)
	leader := x.leader(name, 0)
	x.step("delete", []int{leader, x.coordinator(first.group)}[x.r.IntN(2)], x.deletion(name))
	var second *incarnation // takes the name meanwhile
	if how != "own name" {
		x.heal()
		second = x.fill(name)
	} else if x.r.IntN(2) == 0 { // otherwise the broker misses the restoration, too
		x.heal()
	}
	restored := name
	if how == "another name" {
		restored = "old" + name
	}
	x.step("restore", leader, x.restoration(first, restored, how == "swap"))
	x.heal()
	x.verify(restored, first)
	if how == "swap" {
		x.until("restore the swapped topic", x.restoration(second, "old"+name, false))
		x.verify("old"+name, second)
	} else if second != nil {
		x.verify(name, second)
	}
	x.verifyRules(name, rules)
	x.until("delete again", x.deletion(name))
	if second != nil {
		x.until("delete again", x.deletion("old"+name))
		x.until("purge", x.purge(second))
	}
	x.step("purge", leader, x.purge(first))
	x.heal()
	x.verifyPurged(name, first)
}

// until repeats an attempt until it succeeds.
func (x *trashRun) until(what string, attempt func(context.Context) error) {
	x.t.Helper()
	testcluster.Await(x.t, what, func() (bool, string) {
		ctx, cancel := context.WithTimeout(x.t.Context(), 10*time.Second)
		defer cancel()
		err := attempt(ctx)
		return err == nil, fmt.Sprint(err)
	})
}

// step kills a broker before, during or right after an action, unless one is down already. The broker starts again at
// once, or stays down until heal.
func (x *trashRun) step(what string, leader int, attempt func(context.Context) error) {
	x.t.Helper()
	role, moment, delay, stays := x.r.IntN(3), x.r.IntN(4), between(x.r, 0, 30*time.Millisecond), x.r.IntN(2) == 0
	if x.down >= 0 {
		x.until(what, attempt)
		return
	}
	controller := -1
	x.until("there is a controller", func(ctx context.Context) error {
		m, err := x.adm.BrokerMetadata(ctx)
		if controller = int(m.Controller) - 1; err == nil && controller < 0 {
			return errors.New("none")
		}
		return err
	})
	victim := []int{controller, leader, x.others(controller, leader)[0]}[role]
	x.t.Logf("  %s: kill broker %d (%s) %s; stays down: %t", what, victim+1, []string{"controller", "leader or coordinator", "other"}[role],
		[]string{"before", "after", fmt.Sprint("at ", delay), fmt.Sprint("at ", delay)}[moment], stays)
	done := make(chan error, 1)
	kill := func() {
		x.brokers[victim].Kill()
		if stays {
			done <- nil
			return
		}
		go func() { done <- x.brokers[victim].tryStart() }()
	}
	switch moment {
	case 0:
		kill()
		x.until(what, attempt)
	case 1:
		x.until(what, attempt)
		kill()
	default:
		time.AfterFunc(delay, kill)
		x.until(what, attempt)
	}
	if err := <-done; err != nil {
		x.t.Fatalf("broker %d did not start: %v", victim+1, err)
	}
	if stays {
		x.down = victim
	}
}

// heal starts the broker that is down, and waits until the load's topic has all replicas and new records.
func (x *trashRun) heal() {
	x.t.Helper()
	if x.down >= 0 {
		x.start(x.down)
		x.down = -1
	}
	x.awaitInSync("n")
	x.load.awaitProgress()
}

// fill creates a topic with a setting, records and the offsets of a group.
func (x *trashRun) fill(name string) *incarnation {
	x.t.Helper()
	x.made++
	in := &incarnation{records: 20 + x.r.Int64N(200), setting: fmt.Sprint(1<<30 + x.made), group: fmt.Sprint("g", x.made), offsets: map[int32]int64{}}
	x.until("create "+name, func(ctx context.Context) error {
		_, err := x.adm.CreateTopic(ctx, trioPartitions, 3, map[string]*string{"retention.bytes": &in.setting}, name)
		return err
	})
	x.awaitInSync(name)
	in.id = x.topicID(x.t.Context(), name)
	var records []*kgo.Record
	var offsets kadm.Offsets
	for p := range int32(trioPartitions) {
		for n := range in.records {
			records = append(records, &kgo.Record{Topic: name, Partition: p, Key: []byte(in.id), Value: fmt.Append(nil, p, n)})
		}
		in.offsets[p] = 1 + x.r.Int64N(in.records)
		offsets.AddOffset(name, p, in.offsets[p], -1)
	}
	cl := x.client()
	defer cl.Close()
	ctx, cancel := context.WithTimeout(x.t.Context(), 60*time.Second)
	defer cancel()
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		x.t.Fatal(err)
	}
	in.digests = x.digests(name, in.records)
	x.until("commit", func(ctx context.Context) error { return kadm.NewClient(cl).CommitAllOffsets(ctx, in.group, offsets) })
	return in
}

// topicID returns the id of a topic, or "" if it is not known.
func (x *trashRun) topicID(ctx context.Context, name string) string {
	m, err := x.adm.Metadata(ctx, name)
	if topic := m.Topics[name]; err == nil && topic.Err == nil {
		return base64.RawURLEncoding.EncodeToString(topic.ID[:])
	}
	return ""
}

func (x *trashRun) coordinator(group string) (index int) {
	x.until("find the coordinator", func(ctx context.Context) error {
		found := x.adm.FindGroupCoordinators(ctx, group)[group]
		index = int(found.NodeID) - 1
		return found.Err
	})
	return index
}

func (x *trashRun) deletion(name string) func(context.Context) error {
	return func(ctx context.Context) error {
		if _, err := x.adm.DeleteTopic(ctx, name); !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
		return nil // the answer to an earlier attempt was lost
	}
}

func (x *trashRun) restoration(in *incarnation, name string, swap bool) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		if swap {
			_, err = x.ops.RestoreTopic(ctx, ops.Restore{Topic: in.id, Swap: true}, false)
		} else {
			_, err = x.adm.CreateTopic(ctx, -1, -1, map[string]*string{"trash.restore": &in.id}, name)
		}
		if err != nil && x.topicID(ctx, name) == in.id {
			return nil // the answer was lost
		}
		return err
	}
}

func (x *trashRun) purge(in *incarnation) func(context.Context) error {
	listed := false
	return func(ctx context.Context) error {
		if !listed { // the controller may not have moved it to the trash yet
			if _, err := x.ops.PurgeTopic(ctx, in.id, true); err != nil {
				return err
			}
			listed = true
		}
		if _, err := x.ops.PurgeTopic(ctx, in.id, false); !ops.NotFound.Is(err) {
			return err
		}
		return nil // the answer to an earlier attempt was lost
	}
}

// verify checks that a topic is the incarnation, on all brokers.
func (x *trashRun) verify(name string, in *incarnation) {
	x.t.Helper()
	x.awaitInSync(name)
	x.until(name+" has its id, end offsets and setting", func(ctx context.Context) error {
		if id := x.topicID(ctx, name); id != in.id {
			return fmt.Errorf("the id is %q, was %s", id, in.id)
		}
		ends, err := x.adm.ListEndOffsets(ctx, name)
		for p := range int32(trioPartitions) {
			if end := ends[name][p]; err != nil || end.Offset != in.records {
				return fmt.Errorf("partition %d ends at %+v, want %d: %v", p, end, in.records, err)
			}
		}
		settings, err := x.ops.TopicSettings(ctx, name)
		if !slices.ContainsFunc(settings, func(s ops.Setting) bool { return s.Key == "retention.bytes" && s.Value == in.setting }) {
			return fmt.Errorf("retention.bytes is not %s: %v", in.setting, err)
		}
		return nil
	})
	if got := x.digests(name, in.records); !maps.Equal(got, in.digests) {
		x.t.Fatalf("the digests of %s are %v, were %v", name, got, in.digests)
	}
	x.compareReplicas(name)
	x.verifyOffsets(name, in)
}

// verifyOffsets waits for the offsets of the incarnation's group. Those at risk may stay away, but may not be wrong.
func (x *trashRun) verifyOffsets(name string, in *incarnation) {
	x.t.Helper()
	x.until(in.group+" has its offsets in "+name+", and no others", func(ctx context.Context) error {
		all, err := x.adm.FetchOffsets(ctx, in.group)
		if err != nil {
			return err
		}
		got := map[int32]int64{}
		for p, o := range all[name] {
			got[p] = o.At
		}
		if len(all) != 1 || !maps.Equal(got, in.offsets) {
			return fmt.Errorf("%v, want %v", all, in.offsets)
		}
		return nil
	})
}

// restrict adds rules that allow everything on a topic but new partitions. It returns a filter for them.
func (x *trashRun) restrict(name string) *kadm.ACLBuilder {
	on := func() *kadm.ACLBuilder {
		return kadm.NewACLs().Topics(name).ResourcePatternType(kadm.ACLPatternLiteral)
	}
	for _, rule := range []*kadm.ACLBuilder{on().Allow("User:*").Operations(kadm.OpAll), on().Deny("User:*").Operations(kadm.OpAlter)} {
		x.until("add a rule", func(ctx context.Context) error {
			results, err := x.adm.CreateACLs(ctx, rule)
			if err != nil {
				return err
			}
			return results[0].Err
		})
	}
	return on().Allow().AllowHosts().Deny().DenyHosts().Operations()
}

func (x *trashRun) verifyRules(name string, filter *kadm.ACLBuilder) {
	x.t.Helper()
	x.until("the rules of "+name+" exist and hold", func(ctx context.Context) error {
		found, err := x.adm.DescribeACLs(ctx, filter)
		if err != nil || len(found) != 1 || len(found[0].Described) != 2 {
			return fmt.Errorf("the rules are %+v: %v", found, err)
		}
		grown, err := x.adm.ValidateCreatePartitions(ctx, 1, name)
		if !errors.Is(grown[name].Err, kerr.TopicAuthorizationFailed) {
			return fmt.Errorf("new partitions are not denied: %+v, %v", grown, err)
		}
		return nil
	})
}

// verifyPurged checks that no broker has files of the round's topics, and that the incarnation cannot be restored.
func (x *trashRun) verifyPurged(name string, in *incarnation) {
	x.t.Helper()
	x.until("the files of "+name+" are gone", func(context.Context) error {
		for i, b := range x.brokers {
			for _, topic := range []string{name, "old" + name} {
				if live, deleted := b.dirs(topic); live+deleted > 0 {
					return fmt.Errorf("broker %d has %d live and %d deleted directories of %s", i+1, live, deleted, topic)
				}
			}
		}
		return nil
	})
	x.until("the restoration is refused", func(ctx context.Context) error {
		_, err := x.adm.CreateTopic(ctx, -1, -1, map[string]*string{"trash.restore": &in.id}, name)
		if err == nil {
			x.t.Fatalf("%s was restored after its purge", name)
		}
		if errors.Is(err, kerr.InvalidConfig) {
			return nil
		}
		return err
	})
}
