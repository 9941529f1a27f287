package tools_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestTheToolsKnowGroupsOfTheConsumerProtocol(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	r.FillTopic(t, "t", []string{"a", "b", "c", "d", "e"})
	member := r.Client(t, kgo.ConsumerGroup("new"), kgo.ConsumeTopics("t"), kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer()),
		kgo.DisableAutoCommit(), kgo.ClientID("shop"))
	if err := member.CommitRecords(t.Context(), testbroker.PollRecords(t, member, 2)...); err != nil {
		t.Fatal(err)
	}
	r.AwaitOutput(t, "group list -o json", `"state": "stable", "members": 1, "topics": \[ "t" \], "behind": 3,.* "type": "consumer"`)
	r.AwaitOutput(t, "group show new", `new, stable, 1 member, .*3 .*\(consumer protocol\).* t 0 2 5 3 .*shop \(127.0.0.1\)`)
	r.AwaitOutput(t, "group seek new --to oldest --yes", "has 1 member")
	r.AwaitPage(t, "/groups/new", "consumer protocol")
	const describe = "kafka-consumer-groups --describe --group new"
	r.AwaitOutput(t, describe, `new t 0 2 5 3 \S+ /127.0.0.1 shop`)
	r.AwaitOutput(t, describe+" --members --verbose", `CURRENT-EPOCH CURRENT-ASSIGNMENT TARGET-EPOCH TARGET-ASSIGNMENT new .* shop 1 \d+ t:0 \d+ t:0$`)
	r.AwaitOutput(t, describe+" --state --verbose", `GROUP-EPOCH TARGET-ASSIGNMENT-EPOCH #MEMBERS new .* range Stable \d+ \d+ 1$`)
	r.AwaitOutput(t, "kafka-consumer-groups --reset-offsets --to-earliest --execute --topic t --group new", "the current state is Stable")
	r.AwaitOutput(t, "kafka-consumer-groups --list --type consumer", "^GROUP TYPE new Consumer$")
	r.AwaitOutput(t, "kafka-groups --list", "new Consumer consumer")

	member.Close()
	r.AwaitOutput(t, "group seek new --to 1 --yes", "Reset the offsets")
	r.AwaitOutput(t, "group show new", "new, empty, 0 members, .* t 0 1 5 4")
	r.AwaitOutput(t, "group delete new --yes", "Deleted group new")
	r.AwaitOutput(t, describe, "'new' does not exist")

	r.AwaitOutput(t, "kafka-console-consumer --topic t --from-beginning --max-messages 1 --group tool --consumer-property group.protocol=consumer", "total of 1 messages")
	r.AwaitOutput(t, "group show tool", `\(consumer protocol\)`)
}

func TestTheToolsKnowShareGroups(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	r.FillTopic(t, "t", []string{"a", "b", "c", "d", "e"})
	var oldest kadm.Offsets
	oldest.AddOffset("t", 0, 0, -1)
	admin := kadm.NewClient(r.Client(t))
	if !testcluster.Poll(t, func() bool {
		resp, err := admin.AlterShareGroupOffsets(t.Context(), "jobs", oldest)
		return err == nil && resp.Ok()
	}) {
		t.Fatal("the group cannot be created")
	}
	member := r.Client(t, kgo.ShareGroup("jobs"), kgo.ConsumeTopics("t"), kgo.ClientID("worker"))
	for i, record := range testbroker.PollRecords(t, member, 5) {
		if i == 1 || i == 4 {
			record.Ack(kgo.AckRenew) // neither done nor given back
		} else {
			record.Ack(kgo.AckAccept)
		}
	}
	if err := member.FlushAcks(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.AwaitOutput(t, "group list -o json", `"members": 1, "topics": \[ "t" \], "behind": 2,.* "type": "share"`)
	r.AwaitOutput(t, "group show jobs", `jobs, stable, 1 member, .*\(share group\).* t 0 1 5 2 .*worker \(127.0.0.1\)`)
	r.AwaitOutput(t, "topic delete t --dry-run", "jobs")
	r.AwaitPage(t, "/groups", "share group")
	r.AwaitPage(t, "/metrics", `kafka_consumergroup_lag_sum{consumergroup="jobs",topic="t"} 2`)
	r.AwaitOutput(t, "kafka-groups --list --share", "jobs Share share")
	r.AwaitOutput(t, "kafka-consumer-groups --describe --group jobs", `jobs is not a consumer group \(share\)`)

	member.Close()
	r.AwaitOutput(t, "group seek jobs --to oldest --yes", "Reset the offsets")
	r.AwaitOutput(t, "group show jobs", "jobs, empty, 0 members, .* t 0 0 5 5")
	r.AwaitOutput(t, "group forget jobs t --yes", "Deleted the offsets")
	r.AwaitOutput(t, "group list -o json", `"topics": \[\], "behind": 0`)
	r.AwaitOutput(t, "group delete jobs --yes", "Deleted group jobs")
	r.AwaitOutput(t, "group show jobs", "no group")
}
