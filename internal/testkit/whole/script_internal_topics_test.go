package whole

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
	"klamm/internal/tools/ops"
)

func (w *world) alterInternal(name, settings string) { (&topic{w: w, name: name}).alter(settings) }

func TestNoRequestBreaksAnInternalTopic(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.startApplications()
		orders.commit()
		for _, name := range internaltopic.Names() {
			for _, m := range mistakes {
				w.checkRefuses(m, name)
			}
			w.alterInternal(name, "min.insync.replicas=2 segment.bytes=2000000 unclean.leader.election.enable=false")
		}
		w.cause("kill-all", (*world).killAll)
		orders.checkParkedOffset()
		w.finish()
	})
}

func TestAnInternalTopicIsCreatedDeletedAndRestoredOnPurpose(t *testing.T) {
	const name = cluster.GroupOffsetsTopic
	creation := func(settings string) mistake {
		return mistake{"create with " + settings, kerr.InvalidConfig, func(ctx context.Context, admin *kadm.Client, topic string) error {
			values := map[string]*string{}
			for key, value := range pairs(settings) {
				values[key] = &value
			}
			resp, err := admin.CreateTopics(ctx, -1, -1, values, topic)
			return cmp.Or(err, resp.Error())
		}}
	}
	simulate(t, plan{}, func(w *world) {
		w.checkRefuses(creation("cleanup.policy=delete"), name)
		w.request("create "+name, func(ctx context.Context, client *kgo.Client) error {
			resp, err := kadm.NewClient(client).CreateTopic(ctx, 5, 3, nil, name)
			if policy := resp.Configs["cleanup.policy"]; err == nil && policy.Source != kmsg.ConfigSourceDynamicTopicConfig {
				w.fail(unguarded, "%s has no cleanup policy of its own", name)
			}
			return err
		})
		orders := w.newTopic("orders")
		orders.commit()
		w.command("unprotect "+name, func(ctx context.Context, tools *ops.Client) error {
			_, err := tools.Unprotect(ctx, name, time.Minute, false)
			return err
		})
		w.request("delete "+name, func(ctx context.Context, client *kgo.Client) error {
			_, err := kadm.NewClient(client).DeleteTopic(ctx, name)
			return err
		})
		w.checkRefuses(creation("trash.restore=latest cleanup.policy=delete"), name)
		w.request("restore "+name, func(ctx context.Context, client *kgo.Client) error {
			return creation("trash.restore=latest").send(ctx, kadm.NewClient(client), name)
		})
		orders.checkParkedOffset()
	})
}

func TestTheDoctorFindsAnInternalTopicThatWasChangedInTheStore(t *testing.T) {
	const name = cluster.GroupOffsetsTopic
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		for i := range 8 {
			orders.commitFor(fmt.Sprint("group", i), 0)
		}
		store := w.store.engine.Client()
		write := func(ops ...coord.Op) {
			group := &coord.AtomicGroup{Ops: ops}
			coord.WriteGroups(w.ctx, store, []*coord.AtomicGroup{group})
			must(0, group.Err)
		}
		wrong := coord.EncodeConfig(pairs("cleanup.policy=delete"))
		write(coord.Set(coord.ConfigEntityPath(coord.TopicConfigs, name), wrong, coord.AnyVersion),
			coord.CreateSequential(coord.ConfigChangePrefix, coord.EncodeConfigChange("topics/"+name)))
		w.awaitFinding("internal-topic-retention")
		w.alterInternal(name, "cleanup.policy=compact")
		w.awaitSilentDoctor()

		grown := must(coord.DecodeTopic(must(store.Get(w.ctx, coord.TopicPath(name))).Data))
		grown.Partitions[2] = grown.Partitions[0]
		write(coord.Set(coord.TopicPath(name), coord.EncodeTopic(grown), coord.AnyVersion))
		w.awaitFinding("internal-topic-grown")
		w.cause("kill-all", (*world).killAll)
		w.awaitFinding("internal-topic-grown")
	})
}
