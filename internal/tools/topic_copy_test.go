package tools_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

// user runs commands as they are typed or pasted.
type user struct {
	t     *testing.T
	env   cli.Env
	ctx   context.Context
	login string // the option that each command gets; "" for none
}

func userOf(t *testing.T, address string) user {
	getenv := func(name string) string { return map[string]string{"KLAMM_BROKERS": address}[name] }
	return user{t, cli.Env{Stdin: strings.NewReader(""), Now: time.Now, Getenv: getenv}, t.Context(), ""}
}

// atTerminal returns the user at a terminal, who types a text.
func (u user) atTerminal(typed string) user {
	u.env.Terminal, u.env.Interactive, u.env.Stdin = true, true, strings.NewReader(typed)
	return u
}

// run checks the exit code of a command, and that its output has the texts.
func (u user) run(line string, code int, texts ...string) (stdout, all string) {
	u.t.Helper()
	var out, errs strings.Builder
	u.env.Stdout, u.env.Stderr = &out, &errs
	got := cli.Main(u.ctx, shell.Words(u.login+" "+strings.TrimPrefix(line, "klamm ")), u.env, "test")
	all = errs.String() + out.String()
	if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) }) {
		u.t.Fatalf("%s: exit code %d, want %d and %q:\n%s", line, got, code, texts, all)
	}
	return out.String(), all
}

// step returns the command that follows some words in a message.
func (u user) step(message, after string) string {
	u.t.Helper()
	found := regexp.MustCompile(`(?m)` + after + ` (klamm .*?)(\. |\.?$)`).FindStringSubmatch(message)
	if found == nil {
		u.t.Fatalf("no command after %q in:\n%s", after, message)
	}
	return found[1]
}

// records returns the records of a topic by partition and offset.
func (u user) records(topic, format string) []string {
	u.t.Helper()
	out, _ := u.run("consume "+topic+` --format '%p `+format+`\n'`, 0)
	lines := slices.Collect(strings.Lines(out))
	slices.SortStableFunc(lines, func(a, b string) int { return int(a[0]) - int(b[0]) })
	return lines
}

func (u user) wantSame(got, want []string) {
	u.t.Helper()
	if !slices.Equal(got, want) {
		u.t.Fatalf("got %d records, want %d:\n%.2000s\n%.2000s", len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
	}
}

func writeRecords(t *testing.T, r *testbroker.Broker, topic string, records ...*kgo.Record) {
	t.Helper()
	client := r.Client(t, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// numbered returns records with the values 0, 1, 2 and so on, some padding, and 50 keys that stay in their partitions.
func numbered(n, partitions, padding int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, &kgo.Record{Partition: int32(i % 50 % partitions), Key: fmt.Appendf(nil, "k%d", i%50),
			Value: fmt.Appendf(nil, `{"n":%d}%*s`, i, padding, ""), Timestamp: time.UnixMilli(1.7e12 + int64(i)*1000)})
	}
	return records
}

func TestACopyHasTheCommittedRecordsAsTheyAre(t *testing.T) {
	t.Parallel()
	r, _ := testbroker.StartForTransactions(t)
	u := userOf(t, r.Addr)
	u.run("topic create to", 0)
	headers := []kgo.RecordHeader{{Key: "h", Value: []byte{0xff}}, {Key: "h"}, {Key: "", Value: []byte{}}}
	writeRecords(t, r, "t", &kgo.Record{Key: []byte("gone")}, &kgo.Record{Key: []byte{}, Value: []byte{}},
		&kgo.Record{Value: []byte{0, 0xfe}, Headers: headers})
	want, _ := u.run("topic export t -", 0)
	if err := r.BeginTransaction(t, "a", "aborted", time.Now()).EndTransaction(t.Context(), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	open := r.BeginTransaction(t, "b", "open", time.Now())
	writeRecords(t, r, "t", kgo.StringRecord("after"))

	u.run("topic copy t to", 2, "--yes")
	u.run("topic copy t to --dry-run --timeout 2s", 0, "Would copy 3 records from t to to.", "before an open transaction",
		"1 record without a value")
	u.atTerminal("n\n").run("topic copy t to --timeout 2s", 1, "Copy 3 records from t to to?")
	_, said := u.run("topic copy t to --keep-timestamps --yes --timeout 2s", 7, "Copied 3 records")
	u.run("topic export to -", 0, want)

	if err := open.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	writeRecords(t, r, "t", kgo.StringRecord("too late"))
	r.AwaitOutput(t, "consume t --read-committed", "too late")
	u.run(u.step(said, "copy the rest:"), 0, "Copied 2 records")
	u.wantSame(u.records("to", "%s")[3:], []string{"0 open\n", "0 after\n"})
}

func TestACopySelectsWhatConsumePrints(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	u.run("topic create from -p 3 retention.ms=-1", 0)
	records := numbered(300, 3, 0)
	records[295].Timestamp = records[0].Timestamp // a partition need not be in the order of time
	writeRecords(t, r, "from", records...)
	for i, options := range []string{"--key k7", "--filter 'n >= 290'", "--filter k49", "--last 7", "--last 3 --key k7",
		"--last 5 --until 1700000100000", "--last 9 --filter 'n > 296'", "--since 1700000280000 --until 1700000290000",
		"--partition 1 --offset 90 --max-messages 4"} {
		to := fmt.Sprint("to", i)
		u.run("topic create -p 3 "+to, 0)
		want := u.records("from "+options, "%k %s")
		u.atTerminal("y\n").run("topic copy from "+to+" "+options, 0, "Copy "+klammapi.Plural(len(want), "record"), "Copied ")
		u.wantSame(u.records(to, "%k %s"), want)
	}
	u.wantSame(u.records("to0 --until 1h", "%s"), nil) // the timestamps are new
	u.run("topic copy from to0 --keep-timestamps --dry-run", 0, "The copies keep their timestamps")
	u.run("topic copy from to0 --filter 'm > 1' --dry-run", 0, "No record of from matches (searched 300", "the field m")
	u.run("topic copy from from --yes", 0, "Copied 300 records")
	u.run("topic copy from nosuch --yes", 3, "nosuch")
	u.run("topic copy from to0 --yes --resume 0:1-2", 2, "whole command")
}

func TestKeysOfACopyGoWhereTheTargetHasThem(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	for _, topic := range []string{"dead -p 1", "empty -p 4", "java -p 4", "rdkafka -p 4"} {
		u.run("topic create "+topic, 0)
	}
	writeRecords(t, r, "dead", numbered(50, 1, 0)...)
	if err := r.Client(t, kgo.DefaultProduceTopic("java")).ProduceSync(t.Context(), numbered(50, 1, 0)...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	u.run("topic copy dead empty --yes", 0)
	u.wantSame(u.records("empty", "%k %s"), u.records("java", "%k %s"))

	u.run("topic copy dead rdkafka --yes --partitioner crc32", 0)
	u.run("topic copy dead rdkafka --dry-run", 0, "with crc32, as in librdkafka. That matches")
	before := u.records("rdkafka", "%k")
	u.run("topic copy java rdkafka --yes", 2, "partitioned by crc32", "add --partitioner crc32")
	u.wantSame(u.records("rdkafka", "%k"), before)
	u.run("topic copy java rdkafka --dry-run --partitioner same", 0, "keep their partition number")
	u.run("topic copy java dead --partitioner same --yes", 2, "needs a partition 1")
}

func TestACopyRefusesWhatTheConsumersOfItsTargetCannotRead(t *testing.T) {
	t.Parallel()
	r, u := startWithRegistry(t)
	for _, topic := range []string{"orders", "dead", "payments", "refunds", "text", "empty"} {
		u.run("topic create "+topic, 0)
	}
	u.run("schema add orders-value "+u.file("order.avsc", orderV1), 0)
	u.run("schema add refunds-value "+u.file("refund.avsc", strings.ReplaceAll(orderV1, "Order", "Refund")), 0)
	u.run("schema add payments-value "+u.file("money.proto", moneyProto), 0)
	u.run(`produce dead '{"total":1}' --subject orders-value`, 0)
	u.run("produce text hello", 0)
	u.run("topic copy dead payments --yes", 2, "the value is in Avro, but the values of payments are in Protobuf", "--mix-formats")
	u.run("topic copy dead refunds --yes", 2, "of the type Order", "of the type Refund")
	u.run("topic copy dead text --yes", 2, "are without a schema")
	u.run("topic copy dead payments --yes --mix-formats", 0, "Copied 1 record")
	u.run("topic copy dead empty --yes", 0, "Copied 1 record")

	writeRecords(t, r, "dead", &kgo.Record{Value: []byte("poison")})
	u.run("topic copy dead orders --yes", 2, "at offset 1 of partition 0 of dead: the value is without a schema")
	u.run("topic copy dead empty --yes --mix-formats --max-messages 1 --filter 'totl != 5'", 2, "Did you mean total?", "selects every record")
	u.wantSame(u.records("orders", "%s"), nil)
	u.run("topic copy dead orders --yes --filter 'total > 0'", 0, "Copied 1 record")
}

func TestACopyKnowsTheSchemasOfItsTargetIfTheRegistryIsSlow(t *testing.T) {
	t.Parallel()
	registry := srfake.New()
	t.Cleanup(registry.Close)
	for i, name := range []string{"Order", "Refund"} {
		schema := fmt.Sprintf(`{"type":"record","name":"%s","fields":[{"name":"id","type":"int"}]}`, name)
		registry.SeedSchema(name, 1, i+1, sr.Schema{Schema: schema})
	}
	var stalls atomic.Int32
	registry.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/schemas/ids/2" || stalls.Add(-1) < 0 {
			return false
		}
		<-r.Context().Done()
		return true
	})
	b, u := startWithRegistry(t)
	for i, topic := range []string{"orders", "refunds"} {
		u.run("topic create "+topic+" -p 1", 0)
		writeRecords(t, b, topic, &kgo.Record{Value: []byte{0, 0, 0, 0, byte(i + 1), 14}})
	}
	command := "topic copy orders refunds --yes --registry " + registry.URL()
	stalls.Store(100)
	u.run(command+" --timeout 1s", 6, "could not read the newest records of refunds")
	stalls.Store(1)
	u.run(command, 0, "Copied 1 record")
}

func TestARefusedRecordEndsACopyAndTheRestCanBeCopied(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	u.run("topic create from -p 2", 0)
	records := numbered(200, 2, 0)
	records[60].Value, records[120].Value, records[61].Key = make([]byte, 5000), make([]byte, 5000), nil
	writeRecords(t, r, "from", records...)
	for _, partitions := range []string{"2", "5"} {
		to, whole := "to"+partitions, "whole"+partitions
		u.run("topic create "+to+" cleanup.policy=compact max.message.bytes=2000 -p "+partitions, 0)
		u.run("topic create "+whole+" -p "+partitions, 0)
		u.run("topic copy from "+whole+` --yes --filter 'key != "" && n >= 0'`, 0, "Copied 197 records")
		u.run("topic copy from "+to+" --yes", 2, "at offset 30 of partition 1 of from", "--filter 'key != nil'")
		u.wantSame(u.records(to, "%k"), nil)
		u.run("topic copy from "+to+" --filter 'key != nil' --dry-run", 0, "even newer ones")

		_, said := u.run("topic copy from "+to+" --filter 'key != nil' --yes", 7, "of partition 0 of from", "max.message.bytes")
		_, again := u.run(u.step(said, "Continue with:"), 1, "Copied 0 records")
		_, said = u.run(u.step(again, "leave out that record:"), 7, "max.message.bytes")
		u.run(u.step(said, "leave out that record:"), 0)
		u.wantSame(u.records(to, "%k %s"), u.records(whole, "%k %s"))
	}
}

func TestAnInterruptedCopyContinuesWithEachRecordOnce(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	for _, topic := range []string{"from -p 2", "to -p 3", "whole -p 3"} {
		u.run("topic create "+topic, 0)
	}
	writeRecords(t, r, "from", numbered(3000, 2, 4000)...) // each partition has two chunks
	u.run("topic copy from whole --yes --filter 'offset % 7 > 0'", 0, "Copied 2,570 records")
	line, runs := "topic copy from to --yes --filter 'offset % 7 > 0' --until now", 0
	for ; line != ""; runs++ {
		// The copy reads the clock as it goes, so this is a Ctrl-C that comes a little later in each run.
		ctx, interrupt := context.WithCancel(t.Context())
		var out strings.Builder
		env, reads := u.env, 0
		env.Stdout, env.Stderr, env.Now = &out, &out, func() time.Time {
			if reads++; reads == 6+runs {
				interrupt()
			}
			return time.Now()
		}
		code := cli.Main(ctx, shell.Words(strings.TrimPrefix(line, "klamm ")), env, "test")
		if interrupt(); code == 0 {
			line = ""
		} else {
			line = u.step(out.String(), "Continue with:")
		}
		writeRecords(t, r, "from", &kgo.Record{Value: []byte(`{"n":1}`), Timestamp: time.UnixMilli(1.7e12)}) // after the end
	}
	if runs < 3 {
		t.Errorf("the copy has only run %d times", runs)
	}
	u.wantSame(u.records("to", "%k %s"), u.records("whole", "%k %s"))
}

func TestACopyThatContinuesNoticesDeletedRecordsAndANewTopic(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	u.run("topic create to max.message.bytes=1000", 0)
	r.FillTopic(t, "from", []string{strings.Repeat("a", 2000), "b"})
	_, said := u.run("topic copy from to --yes", 1, "at offset 0 of partition 0")
	u.run("topic truncate from --yes", 0)
	u.run(u.step(said, "Continue with:"), 0, "no longer has 2 offsets")
	u.run("topic delete from --yes", 0)
	r.FillTopic(t, "from", []string{"a", "b"})
	u.run(u.step(said, "Continue with:"), 2, "another topic")
}

func TestACopyFiltersDecodedRecordsAndWritesTheStoredOnes(t *testing.T) {
	t.Parallel()
	r, registry := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil)), srfake.New()
	t.Cleanup(registry.Close)
	registry.SeedSchema("from-value", 1, 1, sr.Schema{Schema: `{"type":"record","name":"O","fields":[{"name":"n","type":"int"}]}`})
	const known, unknown = "\x00\x00\x00\x00\x01", "\x00\x00\x00\x00\x09" // the ids of schemas
	r.FillTopic(t, "from", []string{known + "\x02", known + "\x04", unknown + "\x04", known + "\x06"})
	u := userOf(t, r.Addr)
	u.run("topic create to", 0)
	_, said := u.run("topic copy from to --yes --filter n>1 --registry "+registry.URL(), 7, "at offset 2 of", "Copied 1 record")
	u.run(u.step(said, "leave out that record:"), 0, "Copied 1 record")
	u.wantSame(u.records("to", "%s"), []string{"0 " + known + "\x04\n", "0 " + known + "\x06\n"})
}

func TestACopyNamesThePermissionThatItLacks(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	_, err := s.admin.CreateTopic(t.Context(), ops.NewTopic{Name: "vault"}, false)
	s.check(err)
	file := filepath.Join(t.TempDir(), "anna.properties")
	s.check(os.WriteFile(file, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config="+
		`org.apache.kafka.common.security.scram.ScramLoginModule required username="anna" password="first";`), 0o600))
	u, anna := userOf(t, s.brokers[0]), " --yes --command-config "+file
	u.run("topic copy vault orders"+anna, 4, "User:anna read topic vault")
	u.run("topic copy orders orders --dry-run"+anna, 4, "User:anna write topic orders")
	u.run("topic copy orders vault"+anna, 4, "User:anna write topic vault")
	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "write", Kind: "topic", Name: "vault"}}))
	u.run("topic copy orders vault"+anna, 0, "Copied 2 records")
	u.run("topic copy vault vault"+anna, 4, "User:anna read topic vault", "Copied 0 records")
}

func TestWithoutAMergeTheUndoLeadsToACopy(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	for _, name := range []string{"a", "b"} {
		r.FillTopic(t, name, []string{"old"})
		u.run("topic delete "+name+" --yes", 0)
		u.run("topic create "+name+" -p 2", 0)
		writeRecords(t, r, name, &kgo.Record{Partition: 1, Value: []byte("new")})
		_, said := u.atTerminal("y\n").run("undo "+name, 1)
		_, swapped := u.run(u.step(said, "swap the two:"), 0)
		if name == "b" { // the swap names the same way
			said = swapped
		}
		u.run(u.step(said, "(?:To keep the newer records after that|restore that topic under another name):"), 0)
		u.atTerminal("y\n").run(u.step(said, "append them:"), 0, "Copied 1 record")
		u.wantSame(u.records(name, "%s"), []string{"0 old\n", "0 new\n"})
	}
}
