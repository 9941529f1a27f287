package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

const withACLs = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer allow.everyone.if.no.acl.found=true " +
	"bucket.without.encryption=true"

// Each round deletes a topic, restores it in one of three ways, and purges it, with a kill at each of these steps.
func TestTopicsAreRestoredAndPurgedDuringKills(t *testing.T) {
	simulate(t, plan{brokerSettings: withACLs}, func(w *world) {
		w.newTopic("bystander").startApplications()
		for i, way := range slices.Repeat([]string{"own-name", "other-name", "swap"}, 2) {
			w.restoreDuringKills(fmt.Sprint(way, i), way)
		}
		w.finish()
	})
}

func (w *world) restoreDuringKills(name, way string) {
	first := w.newIncarnation(name)
	first.denyGrowth()
	all, kills := []*topic{first}, killer{w: w}
	kills.during(first.delete)
	if way != "own-name" {
		kills.heal()
		all = append(all, w.newIncarnation(name, first.id))
	}
	switch way {
	case "own-name":
		kills.during(first.restore)
	case "other-name":
		kills.during(func() { first.restoreAs(name + "-old") })
	case "swap":
		all[1].trashedAt.Store(new(time.Now()))
		kills.during(func() { first.restoreWith(ops.Restore{Swap: true}) })
		kills.heal()
		all[1].restoreAs(name + "-old")
	}
	kills.heal()
	w.checkGrowthIsDenied(name)
	for _, t := range all {
		t.checkReplicas()
		t.checkParkedOffset()
		t.checkOwnSetting()
		t.delete()
		kills.during(t.purge)
		kills.heal()
	}
	w.request("see the restore of a purged topic refused", func(ctx context.Context, client *kgo.Client) error {
		_, err := kadm.NewClient(client).CreateTopic(ctx, -1, -1, map[string]*string{"trash.restore": new(first.id.String())}, name)
		if err == nil {
			w.fail(revived, "%s was restored after its purge", name)
		}
		return except(err, kerr.InvalidConfig)
	})
}

// killer keeps at most one broker down.
type killer struct {
	w    *world
	down *machine
}

// during kills a broker before, during or right after a step. The broker starts again at once, or stays down.
func (k *killer) during(step func()) {
	if k.down != nil {
		step()
		return
	}
	victim := oneOf([]*machine{k.w.controller(), k.w.anyBroker()})
	k.w.together(step, func() {
		k.w.sleep(aWhile(500 * time.Millisecond))
		k.w.faults.Add(1)
		victim.kill()
		if rand.N(2) == 0 {
			victim.start()
		} else {
			k.down = victim
		}
	})
}

func (k *killer) heal() {
	if k.down != nil {
		k.down.start()
		k.down = nil
	}
	k.w.awaitRecovery()
}

// newIncarnation creates a topic whose setting and offsets differ from those of the former ones with its name.
func (w *world) newIncarnation(name string, formerIDs ...cluster.TopicID) *topic {
	t := &topic{w: w, name: name, ledger: &ledger{clock: w.clock, origin: name}, parked: parkedOffset{offset: -1},
		formerIDs: formerIDs}
	t.create()
	t.produce(20 + 100*len(formerIDs))
	t.checkParkedOffset()
	t.commit()
	t.commitFor(name+"-old-parked", t.parked.offset) // the parked group after a change of the name
	t.alter("retention.bytes=" + t.ownSetting())
	return t
}

func (t *topic) ownSetting() string { return fmt.Sprint(1<<30 + t.parked.offset) }

func (t *topic) checkOwnSetting() {
	t.w.command("see the setting of "+t.name, func(ctx context.Context, tools *ops.Client) error {
		all, err := tools.TopicSettings(ctx, t.name)
		isOwn := func(s ops.Setting) bool { return s.Key == "retention.bytes" && s.Value == t.ownSetting() }
		if err == nil && !slices.ContainsFunc(all, isOwn) {
			err = fmt.Errorf("retention.bytes is not %s", t.ownSetting())
		}
		return err
	})
}

// denyGrowth adds ACLs that allow everything but new partitions.
func (t *topic) denyGrowth() {
	for _, rule := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:*").Operations(kadm.OpAll), kadm.NewACLs().Deny("User:*").Operations(kadm.OpAlter),
	} {
		rule.Topics(t.name).ResourcePatternType(kadm.ACLPatternLiteral)
		t.w.request("add an ACL", func(ctx context.Context, client *kgo.Client) error {
			results, err := kadm.NewClient(client).CreateACLs(ctx, rule)
			if err != nil {
				return err
			}
			return results[0].Err
		})
	}
}

func (w *world) checkGrowthIsDenied(name string) {
	w.request("see the ACLs of "+name+" hold", func(ctx context.Context, client *kgo.Client) error {
		grown, err := kadm.NewClient(client).ValidateCreatePartitions(ctx, 1, name)
		if err == nil && !errors.Is(grown[name].Err, kerr.TopicAuthorizationFailed) {
			err = fmt.Errorf("new partitions get %v", grown[name].Err)
		}
		return err
	})
}
