package node_test

import (
	"cmp"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testbroker"
)

const validates = " " + config.ValueValidationKey + "=true"

// startRegistry starts broker 1 alone with the registry, so that it leads _schemas.
func startRegistry(t *testing.T, settings map[string]string) *testbroker.Cluster {
	c := testbroker.NewCluster(t)
	c.Settings = testbroker.Settings(settings, map[string]string{"schema.registry.listen": "127.0.0.1:0", "web.access": "full"})
	c.Start(1)
	delete(c.Settings, "schema.registry.listen")
	return c
}

// addSchema registers a type of records, and returns a value with its id.
func addSchema(t testing.TB, b *testbroker.Broker, subject, name string) []byte {
	t.Helper()
	out, _ := b.Command(t, `{"type":"record","name":"`+name+`","fields":[]}`, "schema add "+subject+" - --type avro", 0)
	var id uint32
	if _, err := fmt.Sscanf(out[strings.LastIndex(out, " id "):], " id %d", &id); err != nil {
		t.Fatal(out, err)
	}
	return withSchemaID(id)
}

func withSchemaID(id uint32) []byte { return binary.BigEndian.AppendUint32([]byte{0}, id) }

func batchOfValues(t testing.TB, o record.BuilderOptions, values ...[]byte) []byte {
	b := record.NewBuilder(o)
	for _, value := range values {
		b.Append(time.Now().UnixMilli(), nil, value)
	}
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

// directly sends batches to partition 0 of a topic on one broker, and repeats none.
type directly struct {
	testing.TB
	to    *kgo.Broker
	topic string
}

func direct(t testing.TB, b *testbroker.Broker, topic string) directly {
	byName := kversion.Stable()
	byName.SetMaxKeyVersion(int16(kmsg.Produce), 12)
	return directly{t, b.Client(t, kgo.MaxVersions(byName)).SeedBrokers()[0], topic}
}

// send returns the outcome, with the offset or with the indexes of the refused records.
func (d directly) send(batch []byte) string {
	d.Helper()
	resp, err := (&kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: d.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}).RequestWith(d.Context(), d.to)
	if err != nil {
		d.Fatal(err)
	}
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode == 0 {
		return fmt.Sprint("written at ", p.BaseOffset)
	}
	var indexes []int32
	for _, e := range p.ErrorRecords {
		indexes = append(indexes, e.RelativeOffset)
	}
	return fmt.Sprint(cluster.ErrorCode(p.ErrorCode), " ", indexes, " ", *cmp.Or(p.ErrorMessage, new("")))
}

func (d directly) want(outcome string, values ...[]byte) {
	d.Helper()
	if got := d.send(batchOfValues(d, record.BuilderOptions{}, values...)); !strings.Contains(got, outcome) {
		d.Fatalf("got %q, want %q", got, outcome)
	}
}

// awaitValidation waits until the broker has the topic's setting.
func (d directly) awaitValidation(c *testbroker.Cluster) {
	d.Helper()
	c.Await("the topic refuses text", func() bool {
		return strings.HasPrefix(d.send(batchOfValues(d, record.BuilderOptions{}, []byte("text"))), "INVALID_RECORD")
	})
}

func TestEveryKindOfProducerNeedsARegisteredSchema(t *testing.T) {
	c := startRegistry(t, map[string]string{"transaction.state.log.num.partitions": "1",
		"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1"})
	b := c.First()
	b.Command(t, "", "topic create orders --partitions 1"+validates, 0)
	order, other := addSchema(t, b, "orders-value", "Order"), addSchema(t, b, "refunds-value", "Refund")
	d := direct(t, b, "orders")
	d.want("INVALID_RECORD [1 3 4] Record 1 of the batch: The value has schema id 2, and topic orders only accepts the "+
		"schemas of subject orders-value.", order, other, nil, []byte("text"), withSchemaID(99))
	d.want("written at 0", order, nil)

	producers := map[string][]kgo.Opt{
		"transactional": {kgo.TransactionalID("x")},
		"magic 0":       {kgo.MaxVersions(kversion.V0_9_0()), kgo.DisableIdempotentWrite()},
		"magic 1":       {kgo.MaxVersions(kversion.V0_10_2()), kgo.DisableIdempotentWrite()},
		"version 3":     {kgo.MaxVersions(kversion.V0_11_0())},
		"acks=1":        {kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()},
	}
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(),
		kgo.Lz4Compression(), kgo.ZstdCompression()} {
		producers[record.Codec(i).String()] = []kgo.Opt{kgo.ProducerBatchCompression(codec)}
	}
	for _, name := range slices.Sorted(maps.Keys(producers)) {
		cl := b.Client(t, append(producers[name], kgo.DefaultProduceTopic("orders"), kgo.ProducerLinger(0))...)
		if name == "transactional" {
			c.Check(cl.BeginTransaction())
		}
		produce := func(id []byte) error {
			return cl.ProduceSync(t.Context(), &kgo.Record{Value: slices.Concat(id, make([]byte, 1000))}).FirstErr()
		}
		if good, bad := produce(order), produce(other); good != nil || !errors.Is(bad, kerr.InvalidRecord) {
			t.Errorf("%s: %v with the topic's schema, and %v with another", name, good, bad)
		}
	}
	d.want(fmt.Sprint("written at ", 2+len(producers)), order)
	b.AwaitOutput(t, "client describe kgo", "Its batches for topic orders are rejected: The value has schema id 2, and")
	state, err := c.Ops().Examine(t.Context())
	if found := fmt.Sprint(state.FindingsWithInfo()); err != nil || !strings.Contains(found, "The value has schema id 2") {
		t.Errorf("the doctor finds %s, %v", found, err)
	}
}

func TestASchemaCountsOnAllBrokersAtOnceAndOutlivesItsRegistry(t *testing.T) {
	c := startRegistry(t, nil)
	addSchema(t, c.First(), "other-value", "Other")
	c.Start(2)
	c.Create("events", []int32{2})
	c.First().Command(t, "", "topic alter events"+validates+" confluent.value.subject.name.strategy="+
		string(config.TopicRecordNameStrategy), 0)
	d := direct(t, c.Brokers[2], "events")
	d.awaitValidation(c)
	for id := uint32(2); id < 12; id++ {
		name := fmt.Sprint("shop.Event", id)
		d.want("only accepts the schemas of subject events-TYPE", withSchemaID(id))
		d.want("written", addSchema(t, c.First(), "events-"+name, name))
	}
	unused := addSchema(t, c.First(), "events-Late", "Late")

	c.Stop(1)
	d.want("written", withSchemaID(2))
	d.want("NOT_ENOUGH_REPLICAS [] The schema registry cannot confirm schema id 12 for topic events", unused)
	d.want("INVALID_RECORD [0]", []byte("text"))

	// The later batches of a producer must not overtake the one that waits.
	cl := c.Brokers[2].Client(t, kgo.DefaultProduceTopic("events"), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(1024),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	offsets := make(chan int64, 20)
	for i := range cap(offsets) {
		value := slices.Concat(withSchemaID(2), make([]byte, 600))
		if i == 0 {
			copy(value, unused)
		}
		cl.Produce(t.Context(), &kgo.Record{Value: value}, func(r *kgo.Record, err error) {
			if offsets <- r.Offset; err != nil {
				t.Errorf("record %d: %v", i, err)
			}
		})
	}
	c.Brokers[2].AwaitOutput(t, "client describe kgo", "The schema registry cannot confirm schema id 12 .* Start the brokers")
	c.Settings["schema.registry.listen"] = "127.0.0.1:0"
	c.Start(1)
	first := <-offsets
	for i := range int64(cap(offsets) - 1) {
		if got := <-offsets; got != first+1+i {
			t.Fatalf("record %d is at %d, and the first at %d", i+1, got, first)
		}
	}
}

func TestTheRetryOfAWrittenBatchSucceedsWithoutASchema(t *testing.T) {
	c := startRegistry(t, nil)
	c.Create("orders", []int32{1})
	d := direct(t, c.First(), "orders")
	numbered := func(sequence int32) []byte {
		return batchOfValues(t, record.BuilderOptions{Idempotent: true, ProducerID: 1 << 20, BaseSequence: sequence}, []byte("text"))
	}
	batch := numbered(0)
	first := d.send(batch)
	c.First().Command(t, "", "topic alter orders"+validates, 0)
	d.awaitValidation(c)
	if again, next := d.send(batch), d.send(numbered(1)); first != "written at 3" || again != first ||
		!strings.HasPrefix(next, "INVALID_RECORD [0]") {
		t.Errorf("the batch: %s; its retry: %s; the next one: %s", first, again, next)
	}
}

func TestDeadLettersNeedNoSchema(t *testing.T) {
	c := startRegistry(t, testbroker.QuickShareGroups())
	b := c.First()
	c.ToolPrints(deadLetterGroup+",errors.deadletterqueue.copy.record.enable=true", "Completed")
	b.Command(t, "", "topic create dlq.jobs errors.deadletterqueue.group.enable=true"+validates, 0)
	b.Command(t, "", "topic create jobs", 0)
	b.Command(t, "text\n", "produce jobs", 0)
	c.AcknowledgeAll("jobs", kgo.AckReject)
	deadLetters(c, "dlq.jobs", 1)
	direct(t, b, "dlq.jobs").want("INVALID_RECORD", []byte("text"))
}

func TestATopicIsRestoredAndChangedWhileItsRegistryIsOff(t *testing.T) {
	c := startRegistry(t, nil)
	c.Create("orders", []int32{1})
	c.First().Command(t, "", "topic alter orders"+validates, 0)
	c.Delete("orders")
	c.Stop(1)
	c.Start(1)
	c.First().AwaitOutput(t, "undo orders --yes", "Restored")
	c.WantEnds("orders", 3)
	c.First().Command(t, "", "topic alter orders segment.bytes=2000000"+validates, 0)
	direct(t, c.First(), "orders").awaitValidation(c)
	c.ToolPrints("configs --alter --topic orders --delete-config "+config.ValueValidationKey, "Completed")
}

func TestValidationIsRefusedWhereItCannotWork(t *testing.T) {
	refuses := func(c *testbroker.Cluster, line, reason string) {
		c.Helper()
		c.ToolPrints("topics --create --topic new --config "+line, reason)
		c.ToolPrints("configs --alter --topic old --add-config "+line, reason)
	}
	t.Run("registry off", func(t *testing.T) {
		c := testbroker.NewCluster(t, 1)
		c.Create("old", []int32{1})
		refuses(c, validates, "needs klamm's schema registry, which is off. Restart a broker with schema.registry.listen")
		refuses(c, "confluent.key.subject.name.strategy=Mine", "Mine for configuration confluent.key.subject.name.strategy")
		// MirrorMaker copies these from Confluent's topics.
		c.ToolPrints("topics --create --topic new --config confluent.value.schema.validation=false --config "+
			"confluent.key.subject.name.strategy="+string(config.RecordNameStrategy), "Created")
	})
	t.Run("older brokers", func(t *testing.T) {
		c := startRegistry(t, map[string]string{"klamm.cluster.version.max": "7"})
		c.Create("old", []int32{1})
		refuses(c, validates, "needs version 8 of the cluster, which has version 7: remove klamm.cluster.version.max")
		c.ToolPrints("topics --create --topic new --config "+config.ValueValidationKey+"=false", "Created")
		if stored := c.Tool("configs --describe --topic new"); strings.Contains(stored, "confluent") {
			t.Errorf("older brokers would refuse all changes of the topic: %s", stored)
		}
	})
	t.Run("Kafka", func(t *testing.T) {
		c := startRegistry(t, nil)
		addSchema(t, c.First(), "old-value", "Old")
		c.Create("old", []int32{1})
		c.ToolPrints("configs --alter --topic _schemas --add-config"+validates, "have no schemas")
		c.First().AddKafka(t, c.Engine.Client())
		refuses(c, validates, "needs klamm on all brokers, and broker 2 runs Kafka. Until then, leave that setting out.")
	})
}

func TestATopicOfConfluentsBrokersKeepsItsProducersWithTheirRegistry(t *testing.T) {
	c := testbroker.NewCluster(t, 1)
	c.Create("orders", []int32{1})
	c.Stop(1)
	stored := coord.EncodeConfig(map[string]string{config.ValueValidationKey: "true"})
	_, err := c.Engine.Client().Multi(t.Context(), coord.Set(coord.ConfigEntityPath(coord.TopicConfigs, "orders"), stored,
		coord.AnyVersion))
	c.Check(err)
	c.Start(1)
	d := direct(t, c.First(), "orders")
	d.awaitValidation(c)
	d.want("written", withSchemaID(100_001))
}

func TestTheToolsExplainARefusedSchema(t *testing.T) {
	b := startRegistry(t, nil).First()
	b.Command(t, "", "topic create orders"+validates, 0)
	const reason = "topic orders refuses a record: each value needs a schema of subject orders-value"
	if _, said := b.Command(t, "text\n", "produce orders", 1); !strings.Contains(said, reason) {
		t.Errorf("klamm produce says %q", said)
	}
	browser := b.Browser(t)
	browser.Shows(browser.Change("/topics/orders/record", "value", "text"), reason)
	addSchema(t, b, "orders-value", "Order")
	b.Command(t, "{}\n", "produce orders", 0)
}

// BenchmarkProduceWithSchemas sends the same batches in turns to a topic that validates their values, and to one that
// does not. It reports the time of the second, and what the first takes beyond that.
func BenchmarkProduceWithSchemas(b *testing.B) {
	broker := testbroker.Start(b, testbroker.Config(b, b.TempDir(), map[string]string{
		"schema.registry.listen": "127.0.0.1:0", "log.flush.interval.messages": config.NoSyncs}))
	run := 0
	for _, codec := range []record.Codec{record.None, record.LZ4, record.Zstd} {
		for _, shape := range []struct {
			records, bytes int
			headers        int // the GUID, and then one that differs in each record
		}{{1, 100, 0}, {150, 100, 0}, {5000, 100, 0}, {5000, 10, 0}, {500, 1000, 0}, {5000, 100, 1}, {5000, 100, 2}} {
			b.Run(fmt.Sprintf("%v/%dx%dB/headers=%d", codec, shape.records, shape.bytes, shape.headers), func(b *testing.B) {
				run++
				plain, checked := fmt.Sprint("plain", run), fmt.Sprint("checked", run)
				broker.Command(b, "", "topic create "+plain+" trash.retention.ms=0", 0)
				broker.Command(b, "", "topic create "+checked+" trash.retention.ms=0"+validates, 0)
				defer broker.Command(b, "", "topic delete --yes "+plain+" "+checked, 0)
				id := addSchema(b, broker, checked+"-value", "Order")
				guid := md5.Sum([]byte(`{"type":"record","name":"Order","fields":[]}`))
				builder := record.NewBuilder(record.BuilderOptions{Compression: record.Compression{Codec: codec}})
				for i := range shape.records {
					value := fmt.Appendf(slices.Clone(id), "%-*x", shape.bytes-len(id), i*i*40503%1_000_000)
					headers := []record.Header{{Key: record.ValueSchemaHeader, Value: append([]byte{1}, guid[:]...)},
						{Key: "trace", Value: fmt.Appendf(nil, "%016x", i)}}
					builder.Append(time.Now().UnixMilli(), nil, value, headers[:shape.headers]...)
				}
				batch, _ := builder.Build()
				compareProduces(b, batch, destination{broker, plain}, destination{broker, checked})
			})
		}
	}
}
