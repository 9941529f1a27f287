package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/config/topicrule"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

const ruleIgnored violationKind = "a broker does not obey a rule"

// alterRule ends when all brokers that are up have the change.
func (w *world) alterRule(pattern string, c topicrule.Change) {
	w.once(func() {
		w.command(fmt.Sprint("change the rule ", pattern, ": ", c), func(ctx context.Context, tools *ops.Client) error {
			p, err := change.AlterRule(ctx, tools, pattern, c)
			if ops.NotFound.Is(err) { // an earlier attempt has deleted it
				return nil
			}
			if err == nil {
				_, err = p.CarryOut(ctx, tools)
			}
			return err
		})
	})
}

func (w *world) deleteRule(pattern string) {
	w.alterRule(pattern, topicrule.Change{Unset: topicrule.Keys()})
}

// awaitRuleRefusal repeats a request that only validates, until the rule refuses it.
func (t *topic) awaitRuleRefusal(what string, validate func(context.Context, *kadm.Client) error) {
	t.w.await(ruleIgnored, "the refusal of "+what+" for "+t.name, func(ctx context.Context) error {
		client := t.w.client()
		defer client.Close()
		return except(cmp.Or(validate(ctx, kadm.NewClient(client)), errors.New("it is accepted")), kerr.PolicyViolation)
	})
}

// exhaustBudget stops the topic's producers with a rule for some time. They must lose and repeat nothing.
func (t *topic) exhaustBudget() {
	t.awaitWrites() // so that each leader has bytes of the topic
	t.w.alterRule(t.name, topicrule.Change{Set: topicrule.Limits{topicrule.BytesMax: 1, topicrule.PartitionsMax: partitionsMax,
		topicrule.RetentionMax: 30 * 86_400_000}})
	t.awaitRuleRefusal("more partitions", func(ctx context.Context, admin *kadm.Client) error {
		resp, err := admin.ValidateUpdatePartitions(ctx, partitionsMax+1, t.name)
		return cmp.Or(err, resp.Error())
	})
	t.awaitRuleRefusal("an endless retention", func(ctx context.Context, admin *kadm.Client) error {
		forever := []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}
		return alterError(admin.ValidateAlterTopicConfigs(ctx, forever, t.name))
	})
	t.w.await(ruleIgnored, "the refusal of a producer of "+t.name, t.meetsBudget)
	t.w.outage()
	t.w.deleteRule(t.name)
	t.awaitWrites()
}

// meetsBudget sends a batch that is too large for the topic, so the ledger needs no entry for it. Brokers check the
// budget first.
func (t *topic) meetsBudget(ctx context.Context) error {
	const size = 1_200_000
	producer := t.w.client(kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.ProducerBatchMaxBytes(2*size),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer producer.Close()
	err := producer.ProduceSync(ctx, &kgo.Record{Topic: t.name, Value: make([]byte, size)}).FirstErr()
	if !errors.Is(err, kerr.KafkaStorageError) {
		return fmt.Errorf("the producer gets %v", err)
	}
	return t.w.withTools(func(ctx context.Context, tools *ops.Client) error {
		rules, _, err := tools.TopicRules(ctx)
		isUsedUp := func(r ops.TopicRule) bool { return strings.HasPrefix(r.Pattern, t.name) && r.IsUsedUp() }
		if err == nil && !slices.ContainsFunc(rules, isUsedUp) {
			err = fmt.Errorf("the rules are %+v", rules)
		}
		return err
	})(ctx)
}
