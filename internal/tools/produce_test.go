package tools_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/schemagen"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// stored reads a topic as an application would, and registers schemas.
type stored struct {
	t      *testing.T
	client *ops.Client
}

func storedIn(t *testing.T, b *testbroker.Broker) stored {
	client, err := ops.Open(t.Context(), []string{b.Addr})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return stored{t, client}
}

// records returns the records of a topic by partition and offset.
func (s stored) records(topic string) (all []*kgo.Record) {
	s.t.Helper()
	err := records.Consume(s.t.Context(), s.client, records.Read{Topic: topic, Partition: -1, Offset: -1}, func(r *kgo.Record) bool {
		all = append(all, r)
		return true
	})
	if err != nil {
		s.t.Fatal(err)
	}
	slices.SortStableFunc(all, func(a, b *kgo.Record) int { return cmp.Compare(a.Partition, b.Partition) })
	return all
}

// register returns the beginning of the records with a schema.
func (s stored) register(subject string, schema sr.Schema) (prefix string) {
	s.t.Helper()
	id, err := s.client.Registry(nil).API().RegisterSchema(s.t.Context(), subject, schema, -1, -1)
	if err != nil {
		s.t.Fatal(err, schema.Schema)
	}
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)))
}

// values returns the values of a topic with one partition, from an offset on.
func (s stored) values(topic string, from int) (all []string) {
	for _, r := range s.records(topic)[from:] {
		all = append(all, string(r.Value))
	}
	return all
}

// live returns the keys that have a value after compaction, with their partitions.
func (s stored) live(topic string) (keys []string) {
	for _, r := range s.records(topic) {
		key := fmt.Sprintf("%d %s", r.Partition, r.Key)
		if keys = slices.DeleteFunc(keys, func(k string) bool { return k == key }); r.Value != nil {
			keys = append(keys, key)
		}
	}
	return keys
}

func withValues(values ...string) (all []*kgo.Record) {
	for _, v := range values {
		all = append(all, &kgo.Record{Value: []byte(v)})
	}
	return all
}

// pipe runs two commands, of which the second reads the output of the first.
func (u user) pipe(first, second string, code int, texts ...string) {
	u.t.Helper()
	out, _ := u.run(first, 0)
	u.with(out).run(second, code, texts...)
}

func TestWhatConsumePrintsProduceWritesBack(t *testing.T) {
	t.Parallel()
	b, _ := startWithRegistry(t)
	for format, generate := range schemagen.Formats {
		for seed := range uint64(8) {
			t.Run(fmt.Sprint(format, "-", seed), func(t *testing.T) {
				u, s, r := userOf(t, b.Addr), storedIn(t, b), rand.New(rand.NewPCG(seed, 1))
				topic, schema := fmt.Sprint(format, seed), generate(r)
				u.run("topic create "+topic, 0)
				prefix := s.register(topic+"-value", schema.Schema)
				var written []*kgo.Record
				for i := range 20 {
					written = append(written, &kgo.Record{Key: fmt.Appendf(nil, "k%d", i), Value: append([]byte(prefix), schema.Record()...)})
				}
				writeRecords(t, b, topic, written...)
				for print, read := range map[string]string{"": "", `--format '%k\t%s\n'`: "-K '\t'", "-o json": "--input json", "-o yaml": "--input yaml"} {
					u.pipe("consume "+topic+" --max-messages 20 "+print, "produce "+topic+" "+read, 0, "Wrote 20 records")
					all := s.records(topic)
					for i, again := range all[len(all)-len(written):] {
						was := written[i]
						if !bytes.HasPrefix(again.Value, []byte(prefix)) || !schema.Same(was.Value[5:], again.Value[5:]) ||
							print != "" && !bytes.Equal(again.Key, was.Key) {
							t.Fatalf("%s\nwith %q, %q %q became %q %q", schema.Schema.Schema, print, was.Key, was.Value, again.Key, again.Value)
						}
					}
				}
			})
		}
	}
}

func TestWholeRecordsWithoutSchemasStayTheSame(t *testing.T) {
	t.Parallel()
	b, u := startWithRegistry(t)
	s := storedIn(t, b)
	u.run("topic create from -p 2", 0)
	payloads := [][]byte{nil, {}, []byte("null"), []byte(`"text"`), []byte("text"), []byte("yes"), []byte("12.50"), []byte("1e400"),
		[]byte("\xff\x00"), []byte("two\nlines"), []byte("{\n  \"a\": 1\n}"), []byte(" 1"), []byte(`{"base64":"AA=="}`),
		[]byte(`{"b":[[],{},[1,{"c":"---"}]],"a":9999999999999999.9998,"a":"\u0000"}`), []byte(`{"` + strings.Repeat("k", 2000) + `":1}`)}
	var written []*kgo.Record
	for i, key := range payloads {
		for j, value := range payloads {
			headers := []kgo.RecordHeader{{Key: "z", Value: []byte("1")}, {Key: "a", Value: key}, {Key: "z", Value: value}}
			written = append(written, &kgo.Record{Partition: int32(i % 2), Key: key, Value: value, Headers: headers[:j%4]})
		}
	}
	writeRecords(t, b, "from", written...)
	whole := func(topic string) (all []string) {
		for _, r := range s.records(topic) {
			all = append(all, fmt.Sprintf("%d %d %#v %#v %#v", r.Partition, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers))
		}
		return all
	}
	for _, format := range []string{"json", "yaml"} {
		u.run("topic create -p 2 "+format, 0)
		u.pipe("consume from -o "+format, "produce "+format, 2, "--input "+format)
		u.pipe("consume from -o "+format, "produce "+format+" --partitioner same --keep-timestamps --input "+format, 0)
		u.wantSame(whole(format), whole("from"))
	}
	u.with("{\n  \"a\": 1\n}\n").run("produce from", 2, "jq -c")
	u.with(`{"key":"a","valu":1}`).run("produce from --input json", 1, `line 1`, `no field "valu"`)
	u.wantSame(whole("json"), whole("from"))
}

func TestEachRecordKeepsItsVersionInWholeRecords(t *testing.T) {
	t.Parallel()
	b, u := startWithRegistry(t)
	s := storedIn(t, b)
	u.run("topic create orders", 0)
	v1, v2 := s.register("orders-value", sr.Schema{Schema: orderV1}), s.register("orders-value", sr.Schema{Schema: orderV2})
	inHeader := &kgo.Record{Value: []byte("\x06"), Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: []byte(v1)}}}
	writeRecords(t, b, "orders", append(withValues(v1+"\x02", v2+"\x04\x00"), inHeader)...)
	printed, _ := u.run("consume orders -o json", 0)
	u.with(printed).run("produce orders --input json", 0)
	u.wantSame(s.values("orders", 3), []string{v1 + "\x02", v2 + "\x04\x00", "\x06"})
	u.prints("consume orders --last 1", "{\"total\":3}\n")

	// In another registry, the same ids stand for other schemas.
	b, u = startWithRegistry(t)
	s = storedIn(t, b)
	u.run("topic create orders", 0)
	s.register("other-value", sr.Schema{Schema: strings.ReplaceAll(orderV1, "long", "double")})
	u.with(printed).run("produce orders --input json", 1, "line 1", "does not have its Avro schema 1")
	v1, v2 = s.register("orders-value", sr.Schema{Schema: orderV1}), s.register("orders-value", sr.Schema{Schema: orderV2})
	u.with(printed).run("produce orders --input json", 0)
	u.wantSame(s.values("orders", 0), []string{v1 + "\x02", v2 + "\x04\x00", "\x06"})
}

func TestAnEventKeepsItsType(t *testing.T) {
	t.Parallel()
	b, u := startWithRegistry(t)
	s := storedIn(t, b)
	event := func(name string) string {
		return `{"type":"record","name":"shop.` + name + `","fields":[{"name":"id","type":"int"}]}`
	}
	placed, cancelled := sr.Schema{Schema: event("Placed")}, sr.Schema{Schema: event("Cancelled")}
	union := s.register("union-value", sr.Schema{Schema: "[" + placed.Schema + "," + cancelled.Schema + "]"})
	file := s.register("file-value", sr.Schema{Type: sr.TypeProtobuf,
		Schema: `syntax = "proto3"; package shop; message Placed { int32 id = 1; } message Cancelled { int32 id = 1; }`})
	for topic, values := range map[string][]string{
		"union":      {union + "\x00\x0e", union + "\x02\x0e"},
		"file":       {file + "\x00\x08\x07", file + "\x02\x02\x08\x07"},
		"by-topic":   {s.register("by-topic-shop.Placed", placed) + "\x0e", s.register("by-topic-shop.Cancelled", cancelled) + "\x0e"},
		"by-records": {s.register("shop.Placed", placed) + "\x0e", s.register("shop.Cancelled", cancelled) + "\x0e"},
	} {
		u.run("topic create "+topic, 0)
		writeRecords(t, b, topic, withValues(values...)...)
		u.prints("consume "+topic+" --filter Cancelled", `{"@type":"shop.Cancelled","id":7}`+"\n")
		u.prints("consume "+topic+` --filter '@type == "shop.Placed" && id == 7'`, `{"@type":"shop.Placed","id":7}`+"\n")
		u.pipe("consume "+topic, "produce "+topic, 0)
		u.run("produce "+topic+` '{"id":7}'`, 1, "is ambiguous", "shop.Placed", "shop.Cancelled")
		u.wantSame(s.values(topic, 2), values)
	}
}

func TestValuesGetTheSchemaThatTheRecordsOfTheTopicHave(t *testing.T) {
	t.Parallel()
	b, u := startWithRegistry(t)
	s := storedIn(t, b)
	u.run("topic create orders", 0)
	u.run("topic create foreign", 0)
	prefix := s.register("orders-value", sr.Schema{Schema: orderV1})
	writeRecords(t, b, "orders", withValues(prefix+"\x02")...)
	u.run("schema delete orders-value --yes", 0)
	u.run(`produce orders '{"total":2}'`, 0)
	u.run("produce orders hello", 1, "does not fit Avro schema 1", "--subject", "--raw")
	u.wantSame(s.values("orders", 1), []string{prefix + "\x04"})

	// A member @type of a JSON Schema's document, or the name of a reference, chooses no other subject.
	s.register("shop.Money", sr.Schema{Schema: `{"type":"record","name":"shop.Money","fields":[]}`})
	for topic, code := range map[string]int{"in-json": 0, "in-avro": 1} {
		u.run("topic create "+topic, 0)
		schema := map[int]sr.Schema{0: {Type: sr.TypeJSON, Schema: "{}"}, 1: {Schema: orderV1}}[code]
		own := s.register(topic+"-value", schema)
		u.run("produce "+topic+` '{"@type":"shop.Money"}'`, code)
		u.wantSame(s.values(topic, 0), []string{own + `{"@type":"shop.Money"}`}[code:])
	}

	writeRecords(t, b, "foreign", withValues("\x00\x00\x00\x00\x63\x02")...)
	u.run(`produce foreign '{"total":2}'`, 1, "have a schema, such as 99", "--registry", "--subject", "--raw")
	u.run(`produce foreign '{"total":2}' --raw`, 0)
	u.wantSame(s.values("foreign", 1), []string{`{"total":2}`})
}

func TestAKeyFindsItsPartition(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u, s := userOf(t, b.Addr), storedIn(t, b)
	for topic, partitionOf := range map[string]func(i int, key []byte) uint32{
		"librdkafka": func(_ int, key []byte) uint32 { return crc32.ChecksumIEEE(key) % 6 },
		"grown":      func(_ int, key []byte) uint32 { return crc32.ChecksumIEEE(key) % 4 },
		"custom":     func(i int, _ []byte) uint32 { return uint32(i % 6) },
	} {
		u.run("topic create "+topic+" -p 6 cleanup.policy=compact", 0)
		var written []*kgo.Record
		var lines string
		for i := range 200 {
			key := fmt.Appendf(nil, "user-%d", i)
			written, lines = append(written, &kgo.Record{Partition: int32(partitionOf(i, key)), Key: key, Value: key}), lines+string(key)+"=new\n"
		}
		writeRecords(t, b, topic, written...)
		u.with(lines).run("produce -K = "+topic, 0)
		for i := range 6 {
			u.run(fmt.Sprintf("produce %s --key user-%d --tombstone", topic, i), 0)
		}
		if live := s.live(topic); len(live) != 194 {
			t.Errorf("%s has %d values: %v", topic, len(live), live)
		}
	}
	u.run("produce librdkafka --key new-user hello", 0, fmt.Sprintf("librdkafka %d at", crc32.ChecksumIEEE([]byte("new-user"))%6))
	u.run("produce librdkafka --key nobody --tombstone", 0, "has no record with the key nobody")

	// The topic has grown, and only an old record shows that. The search may not see the value of the same input.
	old := (crc32.ChecksumIEEE([]byte("user-7")) + 1) % 6
	u.run("topic create old -p 6", 0)
	writeRecords(t, b, "old", &kgo.Record{Partition: int32(old), Key: []byte("user-7"), Value: []byte("a")})
	u.run("topic copy librdkafka old --partitioner crc32 --filter 'key != \"user-7\"' --yes", 0)
	u.with(`{"key":"user-8","value":null}`+"\n"+`{"key":"user-9","value":null}`+"\n"+`{"key":"user-7","value":1}`+"\n"+
		`{"key":"user-7","value":null}`).run("produce old --input json", 0)
	if left := slices.DeleteFunc(s.live("old"), func(key string) bool { return !strings.HasSuffix(key, " user-7") }); len(left) > 0 {
		t.Errorf("the key still has values: %q", left)
	}

	u.run("topic create split -p 3", 0)
	writeRecords(t, b, "split", &kgo.Record{Partition: 0, Key: []byte(`{"id":8,"r":"eu"}`), Value: []byte("a")},
		&kgo.Record{Partition: 2, Key: []byte(`{"r": "eu", "id": 8}`), Value: []byte("b")},
		&kgo.Record{Partition: 1, Key: []byte(`{"id":9,"r":"eu"}`), Value: []byte("c")})
	u.run(`produce split --key '{"id": 8, "r": "eu"}' --tombstone`, 0)
	u.run(`produce split --key '{"r": "eu", "id": 9}' d`, 0)
	u.wantSame(s.live("split"), []string{`1 {"id":9,"r":"eu"}`})
}

func TestAKeyKeepsItsSchemaIfTheRegistryIsSlow(t *testing.T) {
	t.Parallel()
	registry := srfake.New()
	t.Cleanup(registry.Close)
	const key = `{"type":"record","name":"K","doc":"%d","fields":[{"name":"id","type":"int"}]}`
	for n := 1; n <= 2; n++ {
		registry.SeedSchema("t-key", n, n, sr.Schema{Schema: fmt.Sprintf(key, n)})
	}
	var stalls atomic.Int32
	var isBusy atomic.Bool
	registry.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path != "/schemas/ids/1":
			return false
		case isBusy.Load():
			http.Error(w, `{"error_code":503,"message":"busy"}`, http.StatusServiceUnavailable)
		case stalls.Add(-1) >= 0:
			<-r.Context().Done()
		default:
			return false
		}
		return true
	})
	b, u := startWithRegistry(t)
	const stored = "\x00\x00\x00\x00\x01\x0e"
	u.run("topic create t -p 1 cleanup.policy=compact", 0)
	writeRecords(t, b, "t", &kgo.Record{Key: []byte(stored), Value: []byte("old")})
	produce := `produce t --key '{"id":7}' new --registry ` + registry.URL()
	stalls.Store(1)
	u.run(produce, 0)
	stalls.Store(100)
	u.run(produce+" --timeout 1s", 6, "could not read the newest records of t")
	isBusy.Store(true)
	u.run(produce, 1, "could not read the schema of the newest keys of t")
	u.wantSame(storedIn(t, b).live("t"), []string{"0 " + stored})
}

func TestAKeyFindsItsBytes(t *testing.T) {
	t.Parallel()
	b, u := startWithRegistry(t)
	s := storedIn(t, b)
	for topic, c := range map[string]struct {
		kind     sr.SchemaType
		v1, v2   string
		key, new string // with the ids 7 and 8
	}{
		"avro": {sr.TypeAvro, `{"type":"record","name":"K","fields":[{"name":"id","type":"int"}]}`,
			`{"type":"record","name":"K","doc":"A key","fields":[{"name":"id","type":"int"}]}`, "\x0e", "\x10"},
		"protobuf": {sr.TypeProtobuf, `syntax = "proto3"; message K { int32 id = 1; }`,
			`syntax = "proto3"; message K { int32 id = 1; string region = 2; }`, "\x00\x08\x07", "\x00\x08\x08"},
		"json": {sr.TypeJSON, `{"type":"object"}`, `{"type":"object","description":"A key"}`, `{"id": 7}`, `{"id":8}`},
	} {
		u.run("topic create "+topic+" -p 6 cleanup.policy=compact", 0)
		v1 := s.register(topic+"-key", sr.Schema{Type: c.kind, Schema: c.v1})
		writeRecords(t, b, topic, &kgo.Record{Partition: 3, Key: []byte(v1 + c.key), Value: []byte("old")})
		s.register(topic+"-key", sr.Schema{Type: c.kind, Schema: c.v2})
		u.run("produce "+topic+` --key '{"id":7}' new`, 0)
		u.wantSame(s.live(topic), []string{"3 " + v1 + c.key})

		browser := b.Browser(t)
		preview := browser.Post("/topics/"+topic+"/record", url.Values{"key": {`{"id":7}`}, "value": {"newer"}})
		browser.Press(browser.Shows(preview, "3, chosen by the key"), "Produce")
		u.wantSame(s.live(topic), []string{"3 " + v1 + c.key})
		u.prints("consume "+topic, "old\nnew\nnewer\n")

		u.run("produce "+topic+` --key '{"id":7}' --tombstone`, 0)
		u.run("produce "+topic+` --key '{"id":8}' -p 0 other`, 0)
		u.wantSame(s.live(topic), []string{"0 " + v1 + c.new})
		u.run("produce "+topic+` --key '{"id":8}' --key-schema-version 2 other`, 0)
		if live := s.live(topic); len(live) != 2 {
			t.Errorf("the version that was named has not made a key of its own: %q", live)
		}
	}
}

func TestATombstoneIsRefusedIfItsKeyCannotBeFound(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	_, err := s.admin.CreateTopic(t.Context(), ops.NewTopic{Name: "people", Partitions: 3}, false)
	s.check(err)
	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "write", Kind: "topic", Name: "people"}}))
	u := userOf(t, s.brokers[0])
	u.login = "--command-config " + u.file("anna.properties", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="anna" password="first";`)
	u.run("produce people --key ada hello", 0)
	u.run("produce people --key ada again", 0)
	u.run("produce people --key ada --tombstone", 2, "without READ on topic people", "--partitioner murmur2")
	u.run("produce people --key ada --tombstone --partitioner murmur2", 0)
}

func TestATerminalShowsHeaders(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, b.Addr)
	u.run("topic create dead", 0)
	trace := strings.Repeat("at Main.run ", 30)
	u.run("produce dead order -H reason=timeout -H 'trace="+trace+"'", 0)
	u.atTerminal("").run("consume dead", 0, "order\n    reason=timeout\n    trace=at Main.run", "(-o wide shows all)")
	u.atTerminal("").run("consume dead -o wide", 0, trace)
}
