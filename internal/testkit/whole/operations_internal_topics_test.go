package whole

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/internaltopic"
)

const unguarded violationKind = "a request can break an internal topic"

// mistake is a request that would cost a coordinator its state.
type mistake struct {
	name    string
	refusal *kerr.Error
	send    func(ctx context.Context, admin *kadm.Client, topic string) error
}

var mistakes = []mistake{
	{"grow", kerr.InvalidPartitions, func(ctx context.Context, admin *kadm.Client, topic string) error {
		resp, err := admin.UpdatePartitions(ctx, 7, topic)
		return cmp.Or(err, resp.Error())
	}},
	{"validate the growth of", kerr.InvalidPartitions, func(ctx context.Context, admin *kadm.Client, topic string) error {
		resp, err := admin.ValidateUpdatePartitions(ctx, 7, topic)
		return cmp.Or(err, resp.Error())
	}},
	{"delete", kerr.PolicyViolation, func(ctx context.Context, admin *kadm.Client, topic string) error {
		resp, err := admin.DeleteTopics(ctx, topic)
		return cmp.Or(err, resp.Error())
	}},
	{"truncate", kerr.InvalidTopicException, func(ctx context.Context, admin *kadm.Client, topic string) error {
		var ends kadm.Offsets
		ends.AddOffset(topic, 0, -1, -1)
		resp, err := admin.DeleteRecords(ctx, ends)
		return cmp.Or(err, resp.Error())
	}},
	{"change the policy of", kerr.InvalidConfig, func(ctx context.Context, admin *kadm.Client, topic string) error {
		return alterError(admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact,delete")}}, topic))
	}},
	{"remove the policy of", kerr.InvalidConfig, func(ctx context.Context, admin *kadm.Client, topic string) error {
		return alterError(admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "cleanup.policy"}}, topic))
	}},
	{"replace the settings of", kerr.InvalidConfig, func(ctx context.Context, admin *kadm.Client, topic string) error {
		return alterError(admin.AlterTopicConfigsState(ctx, []kadm.AlterConfig{{Name: "segment.ms", Value: new("60000")}}, topic))
	}},
}

func alterError(resp kadm.AlterConfigsResponses, err error) error {
	if err != nil {
		return err
	}
	return resp[0].Err
}

// checkRefuses repeats a mistake until it gets its refusal.
func (w *world) checkRefuses(m mistake, topic string) {
	w.request("try to "+m.name+" "+topic, func(ctx context.Context, client *kgo.Client) error {
		err := m.send(ctx, kadm.NewClient(client), topic)
		if err == nil {
			w.fail(unguarded, "a client can %s %s", m.name, topic)
		}
		return except(err, m.refusal)
	})
}

// mistreatInternalTopic needs the applications, which create the internal topics.
func (t *topic) mistreatInternalTopic() {
	t.commit()
	t.w.checkRefuses(oneOf(mistakes), oneOf(internaltopic.Names()))
	t.checkParkedOffset()
}
