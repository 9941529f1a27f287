//go:build interop

package kraft

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// users use a cluster through all its lives, and know what it must have.
type users struct {
	*cluster
	// txn has an open transaction whenever the cluster stops. It commits when the next program serves.
	txn     *kgo.Client
	pending []string
	written []string            // to the topic orders, and committed
	read    map[string][]string // by group
	token   kadm.DelegationToken
	state   string // of describe, before the last stop
}

func newUsers(c *cluster) *users { return &users{cluster: c, read: map[string][]string{}} }

func (u *users) client(options ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, n := range u.brokers {
		seeds = append(seeds, n.plain)
	}
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(100 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 200 * time.Millisecond }), kgo.RequestRetries(1000), kgo.RetryTimeout(2 * time.Minute)}, options...)...)
	u.must(err)
	return cl
}

// as repeats an attempt with a new client, because a client remembers the metadata that it has seen.
func (u *users) as(what string, attempt func(context.Context, *kgo.Client, *kadm.Client) error, options ...kgo.Opt) {
	u.Helper()
	u.eventually(what, func(ctx context.Context) error {
		cl := u.client(options...)
		defer cl.Close()
		return attempt(ctx, cl, kadm.NewClient(cl))
	})
}

func (u *users) login(a scram.Auth) []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(u.brokers[0].sasl), kgo.SASL(a.AsSha256Mechanism())}
}

var alice = scram.Auth{User: "alice/x y", Pass: "her password"}

// awaitInSync waits until all brokers serve, and all replicas are in sync.
func (u *users) awaitInSync() {
	u.Helper()
	u.as("all replicas are in sync", func(ctx context.Context, _ *kgo.Client, admin *kadm.Client) (err error) {
		m, err := admin.Metadata(ctx)
		if err == nil && len(m.Brokers) != len(u.brokers) {
			return fmt.Errorf("the brokers are %v", m.Brokers)
		}
		m.Topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				err = fmt.Errorf("%+v", p)
			}
		})
		return err
	})
}

func (u *users) createTopic(name string, partitions int32, settings map[string]*string) {
	u.Helper()
	u.as("create "+name, func(ctx context.Context, _ *kgo.Client, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, partitions, int16(len(u.brokers)), settings, name)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
}

// settleIn creates what lasts through all lives.
func (u *users) settleIn() {
	u.awaitInSync()
	u.createTopic("orders", 2, map[string]*string{"retention.ms": new("-1"), "segment.bytes": new("2000000")})
	u.createTopic("empty", 3, map[string]*string{"cleanup.policy": new("compact")})
	u.as("set the password of alice", func(ctx context.Context, _ *kgo.Client, admin *kadm.Client) error {
		done, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: alice.User, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: alice.Pass}})
		return errors.Join(err, done.Error())
	})
	u.as("create a token", func(ctx context.Context, _ *kgo.Client, admin *kadm.Client) (err error) {
		u.token, err = admin.CreateDelegationToken(ctx, kadm.CreateDelegationToken{Renewers: []kadm.Principal{{Type: "User", Name: "bob"}}})
		return err
	}, u.login(alice)...)
}

// change changes each kind of the cluster's state, in a way that has the name of the life.
func (u *users) change(life string) {
	u.createTopic("of-"+life, 1, map[string]*string{"max.message.bytes": new(fmt.Sprint(100000 + len(u.written)))})
	u.createTopic("deleted-by-"+life, 1, nil)
	u.as("change the state", func(ctx context.Context, cl *kgo.Client, admin *kadm.Client) error {
		user, client := kadm.ClientQuotaEntityComponent{Type: "user", Name: &alice.User}, kadm.ClientQuotaEntityComponent{Type: "client-id", Name: new("<" + life + ">")}
		quotas, e1 := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{
			{Entity: kadm.ClientQuotaEntity{user, client}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 12345678}}},
			{Entity: kadm.ClientQuotaEntity{{Type: "user"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "request_percentage", Value: 1000.5 + float64(len(u.written))}}},
			{Entity: kadm.ClientQuotaEntity{{Type: "ip", Name: new("10.1.2.3")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "connection_creation_rate", Value: 7}}},
		})
		for _, q := range quotas {
			e1 = errors.Join(e1, q.Err)
		}
		_, e2 := admin.CreateACLs(ctx, kadm.NewACLs().Topics("of-"+life).Groups("secret").ResourcePatternType(kadm.ACLPatternPrefixed).Deny("User:"+alice.User).Operations(kadm.OpAll))
		_, e3 := admin.CreateACLs(ctx, kadm.NewACLs().TransactionalIDs("of-"+life).ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:bob").Operations(kadm.OpWrite))
		_, e4 := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "message.max.bytes", Value: new(fmt.Sprint(2000000 + len(u.written)))}})
		return errors.Join(e1, e2, e3, e4)
	})
	u.as("use a topic", func(ctx context.Context, cl *kgo.Client, admin *kadm.Client) error {
		var at kadm.Offsets
		at.AddOffset("deleted-by-"+life, 0, 1, -1)
		return errors.Join(cl.ProduceSync(ctx, &kgo.Record{Topic: "deleted-by-" + life}).FirstErr(), admin.CommitAllOffsets(ctx, "late", at))
	})
	u.as("delete it", func(ctx context.Context, _ *kgo.Client, admin *kadm.Client) error {
		_, err := admin.DeleteTopic(ctx, "deleted-by-"+life)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil
		}
		return err
	})
}

// describe returns the state of the cluster as clients see it.
func describe(ctx context.Context, cl *kgo.Client, admin *kadm.Client) (string, error) {
	var lines []string
	add := func(values ...any) { lines = append(lines, fmt.Sprintln(values...)) }
	m, e1 := admin.Metadata(ctx)
	add("cluster", m.Cluster)
	m.Topics.EachPartition(func(p kadm.PartitionDetail) { add(p.Topic, p.Partition, m.Topics[p.Topic].ID, p.Replicas) })
	topics, e2 := admin.DescribeTopicConfigs(ctx, m.Topics.Names()...)
	brokers, e3 := admin.DescribeBrokerConfigs(ctx)
	for _, r := range append(topics, brokers...) {
		for _, c := range r.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig || c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig && r.Name == "" {
				add(r.Name, c.Key, c.MaybeValue())
			}
		}
	}
	var e4 error
	for _, filter := range [][]kadm.DescribeClientQuotaComponent{{{Type: "user", MatchType: 2}}, {{Type: "ip", MatchType: 2}}} {
		quotas, err := admin.DescribeClientQuotas(ctx, false, filter)
		for _, q := range quotas {
			slices.SortFunc(q.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
			add(q.Entity, q.Values)
		}
		e4 = errors.Join(e4, err)
	}
	rules, e5 := admin.DescribeACLs(ctx, kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Deny().DenyHosts().Operations())
	for _, r := range rules {
		for _, rule := range r.Described {
			add(rule)
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), ""), errors.Join(e1, e2, e3, e4, e5)
}

// finds checks that the cluster has what the last life has left, and commits the open transaction.
func (u *users) finds() {
	u.Helper()
	u.awaitInSync()
	u.as("the state is the same", func(ctx context.Context, cl *kgo.Client, admin *kadm.Client) error {
		now, err := describe(ctx, cl, admin)
		if err == nil && now != u.state {
			return fmt.Errorf("it is\n%swant\n%s", now, u.state)
		}
		return err
	})
	for _, a := range []scram.Auth{alice, {User: u.token.TokenID, Pass: base64.StdEncoding.EncodeToString(u.token.HMAC), IsToken: true}} {
		u.as("log in and be denied as "+a.User, func(ctx context.Context, _ *kgo.Client, admin *kadm.Client) error {
			if _, err := admin.FetchOffsets(ctx, "secret-group"); !errors.Is(err, kerr.GroupAuthorizationFailed) {
				return fmt.Errorf("the answer is %v", err)
			}
			return nil
		}, u.login(a)...)
	}
	u.produce(u.txn, &u.pending, "continued")
	u.must(u.txn.EndTransaction(u.Context(), kgo.TryCommit))
	u.written, u.pending = append(u.written, u.pending...), nil
	u.txn.Close()
}

// produce writes a record to each partition of orders.
func (u *users) produce(cl *kgo.Client, to *[]string, what string) {
	u.Helper()
	ctx, cancel := context.WithTimeout(u.Context(), 3*time.Minute)
	defer cancel()
	for p := range int32(2) {
		value := fmt.Sprintf("%s %d.%d", what, len(u.written), p)
		u.must(cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: p, Value: []byte(value)}).FirstErr())
		*to = append(*to, value)
	}
}

// consume reads as a member of a group, which must continue where it has stopped.
func (u *users) consume(group string, options ...kgo.Opt) {
	u.Helper()
	cl := u.client(append(options, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(u.Context(), 3*time.Minute)
	defer cancel()
	for len(u.read[group]) < len(u.written) && ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { u.read[group] = append(u.read[group], string(r.Value)) })
	}
	if got, want := slices.Sorted(slices.Values(u.read[group])), slices.Sorted(slices.Values(u.written)); !slices.Equal(got, want) {
		u.Fatalf("group %s has read %q, want %q", group, got, want)
	}
	if group == "share" {
		cl.MarkAcks(kgo.AckAccept)
		u.must(cl.FlushAcks(ctx))
	} else {
		u.must(cl.CommitUncommittedOffsets(ctx))
	}
}

// expectType checks that a group has the type that is its name. A client falls back to the classic one silently.
func (u *users) expectType(group string) {
	u.as("group "+group+" has its type", func(ctx context.Context, cl *kgo.Client, _ *kadm.Client) error {
		list, err := (&kmsg.ListGroupsRequest{TypesFilter: []string{group}}).RequestWith(ctx, cl)
		if err == nil && (len(list.Groups) != 1 || list.Groups[0].Group != group) {
			return fmt.Errorf("the groups of that type are %+v", list.Groups)
		}
		return err
	})
}

// setUpShareGroup gives the share group a setting in its first life. In each life, it waits until all brokers have it.
func (u *users) setUpShareGroup() {
	const key, value = "share.auto.offset.reset", "earliest"
	u.as("the share group has its setting", func(ctx context.Context, cl *kgo.Client, _ *kadm.Client) error {
		if u.read["share"] == nil {
			set := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: 32, ResourceName: "share",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: new(value)}}}
			if _, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{set}}).RequestWith(ctx, cl); err != nil {
				return err
			}
		}
		for _, n := range u.brokers {
			ask := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: 32, ResourceName: "share", ConfigNames: []string{key}}}}
			got, err := ask.RequestWith(ctx, cl.Broker(n.id))
			if err != nil || len(got.Resources[0].Configs) != 1 || *got.Resources[0].Configs[0].Value != value {
				return fmt.Errorf("broker %d has %+v: %v", n.id, got, err)
			}
		}
		return nil
	})
}

// live uses the cluster while one program serves it, and leaves a transaction open.
func (u *users) live(life string) {
	u.Helper()
	if u.state == "" {
		u.settleIn()
	} else {
		u.finds()
	}
	u.change(life)
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	producer := u.client(manual)
	u.produce(producer, &u.written, life)
	producer.Close()
	u.consume("classic", kgo.ConsumerGroup("classic"))
	if life != "kafka2" {
		u.consume("consumer", kgo.ConsumerGroup("consumer"), kgo.ServerSideBalancer())
		u.expectType("consumer")
	}
	if life != "kafka2" && kafka4 >= "4.2" {
		u.setUpShareGroup()
		u.consume("share", kgo.ShareGroup("share"))
		u.expectType("share")
	}
	u.txn = u.client(manual, kgo.TransactionalID("open"), kgo.TransactionTimeout(14*time.Minute))
	u.Cleanup(u.txn.Close)
	u.must(u.txn.BeginTransaction())
	u.produce(u.txn, &u.pending, "begun by "+life)
	u.awaitInSync()
	for _, n := range u.brokers {
		u.as("a broker knows the changes", func(ctx context.Context, cl *kgo.Client, admin *kadm.Client) (err error) {
			if u.state, err = describe(ctx, cl, admin); err != nil {
				return err
			}
			// The life's name is in a partition, a setting, two rules and a quota.
			if strings.Contains(u.state, "deleted-by-") || strings.Count(u.state, "of-"+life) < 4 || !strings.Contains(u.state, "<"+life+">") ||
				!strings.Contains(u.state, fmt.Sprint(" message.max.bytes ", 2000000+len(u.written)-2)) {
				return errors.New(u.state)
			}
			return nil
		}, kgo.SeedBrokers(n.plain))
	}
	u.step(life + " has served")
}
