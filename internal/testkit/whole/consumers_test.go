package whole

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
)

// groupType is the kind of application of a group. Each topic has the first three, and others by the plan.
type groupType int

const (
	classicGroup groupType = iota
	consumerGroup
	shareGroup
	latestGroup    // see latestPromise
	keepingGroup   // see member
	processorGroup // see process
	streamsGroup   // see thread
	groupTypes
)

func (t *topic) group(g groupType) string {
	return t.name + "-" + [...]string{"classic", "consumer", "share", "latest", "keeping", "processor", "streams"}[g]
}

func (t *topic) groups() []groupType {
	return append([]groupType{classicGroup, consumerGroup, shareGroup}, t.w.plan.moreGroups...)
}

func (t *topic) startApplications() {
	t.startProducers()
	t.startConsumers()
}

func (t *topic) startConsumers() {
	for _, g := range t.groups() {
		t.startGroup(g)
	}
}

func (t *topic) startGroup(g groupType) {
	members := cmp.Or(t.w.plan.members, 1)
	program := func(ctx context.Context) error { return t.consume(ctx, g, 10*time.Second+rand.N(time.Minute)) }
	switch g {
	case keepingGroup:
		program = t.consumeAsOtherClients
	case streamsGroup:
		program = func(ctx context.Context) error { return t.runThread(ctx, 20*time.Second+rand.N(2*time.Minute)) }
	case processorGroup:
		if t.outputs == nil {
			t.outputs = t.w.newTopic("outputs-of-" + t.name)
			t.outputs.isOutput = true
		}
		members, program = 1, t.process // it has one transactional id
	}
	for range members {
		t.consumers = append(t.consumers, t.w.launch(t.group(g), program))
	}
}

// consume is a member that ends after a time, so that the next depends on the committed offsets. It commits without
// leader epochs, as applications do that commit by hand.
func (t *topic) consume(ctx context.Context, g groupType, lifetime time.Duration) error {
	opts := []kgo.Opt{kgo.ShareGroup(t.group(g))}
	if g != shareGroup {
		opts = []kgo.Opt{kgo.ConsumerGroup(t.group(g)), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit(),
			kgo.BlockRebalanceOnPoll(), kgo.SessionTimeout(12 * time.Second), kgo.RebalanceTimeout(20 * time.Second),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}
	}
	if g == consumerGroup || g == latestGroup {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	if g == latestGroup {
		opts = append(opts, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	}
	if t.w.plan.isBrisk {
		opts = append(opts, kgo.HeartbeatInterval(300*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond))
	}
	client := t.w.client(append(opts, kgo.ConsumeTopics(t.name), kgo.MetadataMaxAge(30*time.Second))...)
	defer client.CloseAllowingRebalance()
	ctx, cancel := context.WithTimeout(ctx, lifetime)
	defer cancel()
	for wait.Sleep(ctx, t.w.plan.pause(rand.N(3*time.Second))) {
		fetches := client.PollFetches(ctx)
		records := fetches.Records()
		for _, r := range records {
			t.deliver(g, r)
			r.LeaderEpoch = -1
		}
		err := fetches.Err()
		if g != shareGroup && len(records) > 0 { // the next poll of a share group acknowledges its records
			err = client.CommitRecords(ctx, records...)
		}
		if g == latestGroup && err == nil {
			t.noteLatestCommit(records)
		}
		client.AllowRebalance()
		t.w.detail("%s has read %v: %v", t.group(g), describeRead(records), err)
	}
	return nil
}

// deliver notes that a member has fetched and processed a record.
func (t *topic) deliver(g groupType, r *kgo.Record) {
	t.checkIsNew(g, r)
	t.noteRead(g, r)
}

func (t *topic) noteRead(g groupType, r *kgo.Record) {
	if broken := t.ledger.deliver(g, r); broken != nil {
		t.w.fail(broken.kind, "group %s: %s", t.group(g), broken.text)
	}
}

func describeRead(records []*kgo.Record) (read []string) {
	for _, r := range records {
		read = append(read, fmt.Sprintf("%d:%v", numberOf(r), position{r.Partition, r.Offset}))
	}
	return read
}

// awaitGroups waits until each group has got all records so far.
func (t *topic) awaitGroups() {
	now := time.Now()
	for _, g := range t.groups() {
		t.awaitGroup(g, now)
	}
}

// awaitGroup waits until a group has got the records from before a time. A group that still gets some has more time:
// after many crashes, a share group gets each record in a poll of its own.
func (t *topic) awaitGroup(g groupType, before time.Time) {
	unread := func() error {
		if g == latestGroup {
			return t.ledger.unreadOf(g, before, t.latest.covers)
		}
		return t.ledger.unread(g, before)
	}
	for first := unread(); first != nil; first = unread() {
		t.w.await(skipped, "group "+t.group(g), func(context.Context) error {
			if now := unread(); now != nil && now.Error() == first.Error() {
				return now
			}
			return nil
		})
	}
	if g == processorGroup {
		t.awaitOutputs(before)
	}
}

// configureShareGroup lets the share group read what the other groups read.
func (t *topic) configureShareGroup() {
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: t.group(shareGroup),
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
			{Name: "share.isolation.level", Value: new("read_committed")},
		},
	}
	t.w.request("configure "+resource.ResourceName, func(ctx context.Context, client *kgo.Client) error {
		req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	})
	t.w.sleep(2 * time.Second) // the other brokers learn it after the response
}
