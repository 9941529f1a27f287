//go:build interop

package kafkatools

import (
	"context"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// twin is one of the two equal clusters of a script.
type twin struct {
	t                 *testing.T
	addr, data, files string
	login             []kgo.Opt
	admin             *kadm.Client
	hmac              string // of the token of the step "client token"
}

var commonSettings = []string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0"}

// startCluster starts the brokers of a script. With a file server.properties, it has one broker with SASL.
func startCluster(t *testing.T, sc script) *twin {
	c := &twin{t: t, data: t.TempDir(), files: t.TempDir()}
	args := []string{"dev", "--brokers", sc.brokers, "--port", "0", "--web", "", "--dir", c.data}
	withLogin := slices.ContainsFunc(sc.files, func(f txtar.File) bool { return f.Name == "server.properties" })
	if withLogin {
		c.addr = testport.Address(t)
		args = []string{"serve", filepath.Join(c.files, "server.properties")}
		c.login = []kgo.Opt{kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism())}
	}
	args = append(args, "--override", "audit.topic.enable=false") // it would appear at another moment in each cluster
	for _, setting := range slices.Concat(commonSettings, sc.settings) {
		args = append(args, "--override", setting)
	}
	for _, f := range sc.files {
		if err := os.WriteFile(filepath.Join(c.files, f.Name), []byte(c.expand(string(f.Data))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n := testcluster.NewNode(t, "klamm")
	n.Exec(append([]string{testcluster.Binary()}, args...)...)
	if withLogin {
		n.AwaitOutput("is ready after")
	} else {
		c.addr = n.AwaitOutput(`(?m)^bootstrap\.servers=([^,\s]+)`)
	}
	c.admin = kadm.NewClient(c.client())
	return c
}

func (c *twin) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *twin) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(slices.Concat(opts, c.login, []kgo.Opt{kgo.SeedBrokers(c.addr), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner())})...)
	c.must(err)
	c.t.Cleanup(client.Close)
	return client
}

var logOfPartition = regexp.MustCompile(`\$DIR\(([^)]+)\)`)

// expand replaces the variables of a script. $DIR(t-0) is the folder of a partition.
func (c *twin) expand(text string) string {
	text = logOfPartition.ReplaceAllStringFunc(text, func(variable string) (dir string) {
		c.must(filepath.WalkDir(c.data, func(path string, _ os.DirEntry, _ error) error {
			if filepath.Base(path) == logOfPartition.FindStringSubmatch(variable)[1] {
				dir = path
			}
			return nil
		}))
		return dir
	})
	return strings.NewReplacer("$ADDR", c.addr, "$DATA", c.data, "$FILES", c.files, "$HMAC", c.hmac).Replace(text)
}

func (c *twin) arguments(s step) (args []string) {
	if !s.has("offline") {
		args = []string{"--bootstrap-server", c.addr}
	}
	for _, arg := range s.args {
		args = append(args, c.expand(arg))
	}
	return args
}

// act runs the step of a Go client:
//
//	write TOPIC PARTITION TIME...   a record for each timestamp
//	begin ID TOPIC PARTITION        opens a transaction with one record
//	hang ID TOPIC PARTITION         writes a record of that transaction without telling the coordinator
//	join GROUP TOPIC [PROTOCOL]     a member that offers only the range assignor, as librdkafka and Connect's sinks do
//	token                           creates the delegation token of $HMAC
func (c *twin) act(words []string) {
	ctx := c.t.Context()
	number := func(i int) int64 {
		n, err := strconv.ParseInt(words[i], 10, 64)
		c.must(err)
		return n
	}
	switch words[0] {
	case "write":
		client := c.client()
		for i := 3; i < len(words); i++ {
			c.must(client.ProduceSync(ctx, &kgo.Record{Topic: words[1], Partition: int32(number(2)), Key: fmt.Appendf(nil, "key%d", i-3),
				Value: fmt.Appendf(nil, "value-%02d", i-3), Timestamp: time.UnixMilli(number(i))}).FirstErr())
		}
	case "begin":
		client := c.client(kgo.TransactionalID(words[1]), kgo.TransactionTimeout(15*time.Minute))
		c.must(client.BeginTransaction())
		c.must(client.ProduceSync(ctx, &kgo.Record{Topic: words[2], Partition: int32(number(3)), Value: []byte("open")}).FirstErr())
	case "hang":
		c.hang(words[1], words[2], int32(number(3)))
	case "join":
		joined := make(chan struct{})
		c.client(kgo.ConsumerGroup(words[1]), kgo.ConsumeTopics(words[2]), kgo.Balancers(kgo.RangeBalancer()), kgo.DisableAutoCommit(),
			kgo.GroupProtocol(append(words[3:], "consumer")[0]), kgo.HeartbeatInterval(200*time.Millisecond),
			kgo.OnPartitionsAssigned(onFirstCall(joined)))
		<-joined
	case "token":
		token, err := c.admin.CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
		c.must(err)
		c.hmac = base64.StdEncoding.EncodeToString(token.HMAC)
	default:
		c.t.Fatal("unknown step of a client: ", words)
	}
}

func onFirstCall(done chan struct{}) func(context.Context, *kgo.Client, map[string][]int32) {
	once := sync.OnceFunc(func() { close(done) })
	return func(context.Context, *kgo.Client, map[string][]int32) { once() }
}

func (c *twin) hang(id, topic string, partition int32) {
	ctx := c.t.Context()
	described, err := c.admin.DescribeTransactions(ctx, id)
	c.must(err)
	record := kmsg.Record{Value: []byte("hangs")}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	const transactional, beforeLength, beforeChecked = 0x10, 12, 21
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{Magic: 2, Attributes: transactional, FirstTimestamp: now, MaxTimestamp: now, PartitionLeaderEpoch: -1,
		ProducerID: described[id].ProducerID, ProducerEpoch: described[id].ProducerEpoch, NumRecords: 1, Records: record.AppendTo(nil)}
	batch.Length = int32(len(batch.AppendTo(nil)) - beforeLength)
	batch.CRC = int32(crc32.Checksum(batch.AppendTo(nil)[beforeChecked:], crc32.MakeTable(crc32.Castagnoli)))
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = &id, -1, 30_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch.AppendTo(nil)}}}}
	// From version 12 on, the broker would add the partition to the transaction.
	resp, err := req.RequestWith(ctx, c.client(kgo.MaxVersions(kversion.V3_8_0())).SeedBrokers()[0])
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// state describes everything that the tools can change. Errors are part of it, since some features may be turned off.
func (c *twin) state() string {
	ctx := c.t.Context()
	var lines []string
	add := func(values ...any) {
		lines = append(lines, strings.ReplaceAll(fmt.Sprintln(values...), c.data, "$DATA"))
	}
	addConfigs := func(all kadm.ResourceConfigs, err error) {
		add("configs", err)
		for _, r := range all {
			for _, x := range r.Configs {
				if strings.HasPrefix(x.Source.String(), "DYNAMIC") {
					add("config", r.Name, x.Source, x.Key, x.MaybeValue())
				}
			}
		}
	}
	m, err := c.admin.Metadata(ctx)
	c.must(err)
	m.Topics.FilterInternal()
	addConfigs(c.admin.DescribeBrokerConfigs(ctx, m.Brokers.NodeIDs()...))
	if names := m.Topics.Names(); len(names) > 0 {
		addConfigs(c.admin.DescribeTopicConfigs(ctx, names...))
		starts, _ := c.admin.ListStartOffsets(ctx, names...)
		stable, _ := c.admin.ListCommittedOffsets(ctx, names...)
		ends, _ := c.admin.ListEndOffsets(ctx, names...)
		m.Topics.EachPartition(func(p kadm.PartitionDetail) {
			add("partition", p.Topic, p.Partition, "leader", p.Leader, "replicas", p.Replicas, "offsets",
				starts[p.Topic][p.Partition].Offset, stable[p.Topic][p.Partition].Offset, ends[p.Topic][p.Partition].Offset)
		})
	}
	groups, err := c.admin.ListGroups(ctx)
	add("groups", err)
	for _, group := range groups.Groups() {
		// A group without offsets is left out. Kafka's console consumer makes one up, and klamm's needs none.
		offsets, _ := c.admin.FetchOffsets(ctx, group)
		offsets.Each(func(o kadm.OffsetResponse) { add("offset", group, o.Topic, o.Partition, o.At) })
	}
	rules, _ := c.admin.DescribeACLs(ctx, kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow().AllowHosts().Deny().DenyHosts())
	for _, r := range rules {
		for _, rule := range r.Described {
			add("rule", rule)
		}
	}
	quotas, err := c.admin.DescribeClientQuotas(ctx, false, nil)
	add("quotas", err)
	for _, q := range quotas {
		for _, v := range q.Values {
			add("quota", q.Entity, v)
		}
	}
	users, err := c.admin.DescribeUserSCRAMs(ctx)
	add("users", err)
	for _, u := range users {
		for _, credential := range u.CredInfos {
			add("user", u.User, credential)
		}
	}
	tokens, _ := c.admin.DescribeDelegationTokens(ctx)
	for _, token := range tokens {
		add("token", token.Owner, token.Renewers, token.MaxTimestamp.Sub(token.IssueTimestamp), token.ExpiryTimestamp.Sub(token.IssueTimestamp).Round(time.Hour))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
