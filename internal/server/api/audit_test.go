package api

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

func audited(b *testBroker) *[]klammapi.Change {
	told := &[]klammapi.Change{}
	b.h.d.Audit = func(c klammapi.Change) { *told = append(*told, c) }
	for _, a := range b.h.apis() {
		if a.describe != nil {
			b.h.add(a)
		}
	}
	return told
}

func whats(told *[]klammapi.Change) (out []string) {
	for _, c := range *told {
		text := c.What
		if c.Undo != "" {
			text += " | " + c.Undo
		}
		if c.Refused != "" {
			text += " | refused: " + c.Refused
		}
		out = append(out, text)
	}
	*told = nil
	return out
}

func TestChangesAreRecordedWithTheirUndo(t *testing.T) {
	inBubble(t, map[string]string{"log.trash.retention.ms": "1000"}, func(b *testBroker) {
		told := audited(b)
		b.do(7, createRequest(1000, newTopic("orders", 1, 1)))
		same(t, []string{"create topic orders | klamm topic delete orders"}, whats(told))
		b.alter(1, changes(topicResource, "orders", set("retention.ms", "7")))
		same(t, []string{"set retention.ms=7 of topic orders | klamm config unset topic/orders retention.ms"}, whats(told))
		b.alter(1, changes(topicResource, "orders", set("retention.ms", "x")))
		same(t, []string(nil), whats(told)) // a mistake changes nothing
		b.alter(1, changes(brokerResource, "", set("ssl.key.password", "geheim")))
		for _, text := range whats(told) {
			same(t, "set ssl.key.password=(hidden) of all brokers", text)
		}
		orders, _ := b.inStore("orders")
		b.deletes(6, "orders")
		same(t, []string{"delete topic orders | klamm trash restore " + orders.ID.String()}, whats(told))
	})
}

func TestAFinalDeletionByIDHasNoUndo(t *testing.T) {
	inBubble(t, map[string]string{"log.trash.retention.ms": "0"}, func(b *testBroker) {
		id := b.topic("orders", []cluster.BrokerID{0})
		told := audited(b)
		b.do(6, deleteByID(1000, id))
		same(t, []string{"delete topic orders"}, whats(told))
	})
}

func TestRefusedChangesAreRecorded(t *testing.T) {
	settings := map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}
	inBubble(t, settings, func(b *testBroker) {
		told := audited(b)
		b.deletes(3, "orders")
		same(t, []string{"delete topic orders | refused: the ACLs do not allow it"}, whats(told))
	})
}

func TestAnUndoRestoresTheValueOfTheRequestBefore(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		told, arrived := audited(b), make(chan struct{})
		// The first request holds back the others until all have arrived.
		b.h.served[kmsg.DescribeClientQuotas].handle = b.h.onWorker(func(ctx context.Context, r *wire.Request) {
			<-arrived
			b.h.handleDescribeClientQuotas(ctx, r)
		})
		limit := func(rate float64) kmsg.Request {
			return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{
				{Entity: quotaEntity("user", "u"), Ops: []kmsg.AlterClientQuotasRequestEntryOp{quotaOp("producer_byte_rate", rate)}}}}
		}
		answer := b.behind(kmsg.NewPtrDescribeClientQuotasRequest(), limit(100), limit(200))
		close(arrived)
		answer(2)
		same(t, klammapi.QuotaCommand("user=u", "producer_byte_rate", 100), (*told)[1].Undo)
	})
}

// The audit describes requests of clients without any right, too. Its work must not grow with the square of their size.
func TestRepeatedEntriesAreAuditedOnce(t *testing.T) {
	const times = 100
	inGroupBubble(t, func(b *testBroker) {
		items := -1
		count := func(key kmsg.Key) {
			handle := b.h.served[key].handle
			b.h.served[key].handle = func(ctx context.Context, r *wire.Request) {
				list := b.h.served[key].describe(b.h.audit, r)
				r.OnAnswer = func(answer wire.Response) { items = len(list(answer)) }
				handle(ctx, r)
			}
		}
		alter := &kmsg.IncrementalAlterConfigsRequest{Resources: slices.Repeat([]kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: topicResource, ResourceName: "t"}}, times)}
		alter.Resources[0].Configs = slices.Repeat([]kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "k", Value: pointer("v")}}, times)
		replace := &kmsg.AlterConfigsRequest{Resources: slices.Repeat([]kmsg.AlterConfigsRequestResource{{ResourceType: topicResource, ResourceName: "t"}}, times)}
		replace.Resources[0].Configs = slices.Repeat([]kmsg.AlterConfigsRequestResourceConfig{{Name: "k", Value: pointer("v")}}, times)
		commit := commitRequest("g", "t", 1)
		commit.Topics = slices.Repeat(commit.Topics, times)
		b.do(3, &kmsg.ApiVersionsRequest{ClientSoftwareName: wire.OwnSoftware, ClientSoftwareVersion: "1"})
		for req, want := range map[kmsg.Request]int{alter: times, replace: times, commit: 1} {
			count(kmsg.Key(req.Key()))
			if b.do(1, req); items != want {
				t.Errorf("%T has %d changes, want %d", req, items, want)
			}
		}
	})
}

func TestChangesOfListsAreRecordedAsSuch(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.topic("t", []cluster.BrokerID{0})
		told := audited(b)
		b.alter(1, changes(topicResource, "t", configOp{"cleanup.policy", kmsg.IncrementalAlterConfigOpAppend, ptr("compact")}))
		b.alter(1, changes(topicResource, "t", configOp{"cleanup.policy", kmsg.IncrementalAlterConfigOpSubtract, ptr("delete")}))
		same(t, "add compact to cleanup.policy of topic t", (*told)[0].What)
		same(t, "remove delete from cleanup.policy of topic t", (*told)[1].What)
	})
}

// Brokers do not cache the settings that only klamm knows.
func TestChangesOfProtectionAndTrashRetentionAreRecorded(t *testing.T) {
	inBubble(t, map[string]string{"log.trash.retention.ms": "1000"}, func(b *testBroker) {
		b.do(7, createRequest(1000, newTopic("t", 1, 1, withConfig(protection, ptr("true")), withConfig("trash.retention.ms", ptr("0")))))
		told := audited(b)
		b.alter(1, changes(topicResource, "t", set(protection, "false")))
		b.alter(1, changes(topicResource, "t", unset(protection)))
		b.deletes(6, "t")
		same(t, []string{
			"set deletion.protection=false of topic t | klamm config set topic/t 'deletion.protection=true'",
			"remove deletion.protection of topic t | klamm config set topic/t 'deletion.protection=false'",
			"delete topic t",
		}, whats(told))
	})
}
