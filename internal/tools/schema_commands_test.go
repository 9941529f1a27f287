package tools_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"klamm/internal/base/shell"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

const (
	orderV1 = `{"type":"record","name":"Order","fields":[{"name":"total","type":"long"}]}`
	orderV2 = `{"type":"record","name":"Order","fields":[{"name":"total","type":"long"},{"name":"note","type":["null","string"],"default":null}]}`

	moneyProto   = `syntax = "proto3"; package shop; message Money { int64 cents = 1; }`
	paymentProto = `syntax = "proto3"; package shop; import "money.proto";
		message Payment { Money amount = 1; } message Refund { string reason = 1; }`
)

func startWithRegistry(t *testing.T) (*testbroker.Broker, user) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"schema.registry.listen": "127.0.0.1:0", "web.access": "full"}))
	return r, userOf(t, r.Addr)
}

// with returns the user with a text as the standard input.
func (u user) with(input string) user {
	u.env.Stdin = strings.NewReader(input)
	return u
}

// file saves a text, and returns its path as a word of a command.
func (u user) file(name, text string) string {
	path := filepath.Join(u.t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		u.t.Fatal(err)
	}
	return shell.Word(path)
}

// prints checks the whole standard output of a command that succeeds.
func (u user) prints(line, want string) {
	u.t.Helper()
	if got, _ := u.run(line, 0); got != want {
		u.t.Fatalf("%s:\ngot  %q\nwant %q", line, got, want)
	}
}

func TestSchemasAreAddedShownAndRefusedByField(t *testing.T) {
	t.Parallel()
	_, u := startWithRegistry(t)
	u.run("schema list", 0, "no subject")
	first := u.file("order.avsc", "\ufeff"+strings.ReplaceAll(orderV1, ",", ",\r\n"))
	u.run("schema add orders-value --dry-run "+first, 0, "would accept")
	u.run("schema show orders-value", 3, `there is no subject "orders-value"`)
	u.run("schema add orders-value "+first, 0, "Added version 1 of orders-value, with the id 1.")
	u.with(orderV2).run("schema add orders-value -", 2, "Add --type avro")
	u.run("schema add orders-value "+u.file("order.json", orderV2), 2, "Add --type avro")
	u.with(orderV2).run("schema add orders-value - --type avro", 0, "Added version 2")

	shown, _ := u.run("schema show orders-value --version 1", 0, "{\n  \"type\": \"record\",\n")
	u.with(shown).run("schema add orders-value - --type avro", 0, "has this schema already, as version 1")
	u.run("schema show orders-value --version 3", 3, "klamm schema list orders-value --versions")
	u.run("schema show order-value", 3, "Did you mean orders-value?")

	broken := u.file("order.avsc", `{"type":"record","name":"Order","fields":[{"name":"total","type":"string"},{"name":"shop","type":"int"}]}`)
	for _, option := range []string{"--dry-run", ""} {
		_, said := u.run("schema add orders-value "+broken+" "+option, 5, "whose level is BACKWARD")
		if reasons := strings.Split(said, "\n- ")[1:]; len(reasons) != 2 || !strings.Contains(reasons[0], "total") || !strings.Contains(reasons[1], "shop") {
			t.Errorf("with %q: %s", option, said)
		}
		u.run("schema add orders-value "+u.file("order.avsc", "{\n  \"type\": oops}")+" "+option, 1, "line 2")
	}

	u.run("schema add a/b:c "+u.file("money.proto", moneyProto), 0)
	payment := u.file("payment.proto", paymentProto)
	u.run("schema add payments-value "+payment, 1, "money.proto")
	u.run("schema add payments-value --reference money.proto=a/b:c:2 "+payment, 3, "has no version 2")
	u.run("schema add payments-value --reference money.proto=a/b:c "+payment, 0)
	u.run("schema show payments-value", 0, "\nmessage Refund {\n")
	u.run("schema list pay* -o wide", 0, "PROTOBUF", "money.proto=a/b:c:1")
	u.run("schema delete a/b:c --yes", 1, "payments-value refers to it")
	u.prints("schemas -o name", "a/b:c\norders-value\npayments-value\n")
	u.prints("schema list orders-value --versions -o name", "orders-value\norders-value\n")
	u.run("__complete schema show pay", 0, "payments-value\n")
}

func TestALongListOfSubjectsIsComplete(t *testing.T) {
	t.Parallel()
	r, u := startWithRegistry(t)
	client, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	const subjects = 520
	registry := client.Registry(nil)
	for i := range subjects {
		if _, err := registry.API().RegisterSchema(t.Context(), fmt.Sprintf("s%03d", i), sr.Schema{Schema: orderV1}, -1, -1); err != nil {
			t.Fatal(err)
		}
	}
	var listed []ops.SchemaVersion
	if out, _ := u.run("schema list -o json", 0); json.Unmarshal([]byte(out), &listed) != nil || len(listed) != subjects {
		t.Errorf("%d of %d subjects", len(listed), subjects)
	}
	b := r.Browser(t)
	b.Shows(b.Follow(b.Shows(b.Get("/schemas"), "520 subjects", ">s049<"), "Show more"), ">s050<", ">s099<", "Back to the first")
}

func TestTheLevelOfASubjectIsShownSetAndTakenBack(t *testing.T) {
	t.Parallel()
	_, u := startWithRegistry(t)
	u.run("schema add orders-value "+u.file("order.avsc", orderV1), 0)
	u.run("schema compatibility orders-value", 0, "has the default level, BACKWARD")
	u.run("schema compatibility order-value", 3, "Did you mean orders-value?")
	u.run("schema compatibility orders-value --set sideways", 2, "want BACKWARD")
	u.run("schema compatibility orders-value --set none --dry-run", 0, "from BACKWARD to NONE")
	other := "schema add orders-value --dry-run " + u.file("other.avsc", `"string"`)
	u.run(other, 5)
	_, said := u.run("schema compatibility orders-value --set none", 0, "has the level NONE")
	u.run(other, 0)
	u.run(u.step(said, "Undo:"), 0, "has the default level, BACKWARD")
	u.run("schema compatibility --set full-transitive", 0, "The default level is FULL_TRANSITIVE")
	u.prints("schema compatibility orders-value -o name", "FULL_TRANSITIVE\n")
}

func TestADeletedSubjectComesBackWithThePrintedCommand(t *testing.T) {
	t.Parallel()
	_, u := startWithRegistry(t)
	u.run("topic create orders", 0)
	for i, option := range []string{"", "--permanent", "--version 2", "--version 2 --permanent"} {
		subject := fmt.Sprint("s", i)
		for _, text := range []string{orderV1, orderV2} {
			u.with(text).run("schema add "+subject+" - --type avro", 0)
		}
		list, deletion := "schema list --versions "+subject, "schema delete "+subject+" "+option
		before, _ := u.run(list, 0)
		u.run(deletion, 2, "Add --yes")
		u.run(deletion+" --dry-run", 0, "Nothing has changed")
		u.atTerminal("n\n").run(deletion, 1, "Nothing was changed")
		u.prints(list, before)
		_, said := u.run(deletion+" --yes", 0, "Deleted")
		u.run("schema show --version 2 "+subject, 3)
		u.run(u.step(said, "Undo:")+" --yes", 0)
		u.prints(list, before)
	}
	u.with(`"long"`).run("schema add orders-value - --type avro", 0)
	u.run("produce orders 12", 0)
	u.atTerminal("y\n").run("schema delete orders-value", 0, "can still decode")
	u.prints("consume orders", "12\n")
	u.atTerminal("orders-value\n").run("schema delete orders-value --permanent", 0, "Type orders-value")
	u.prints("consume orders", "\x00\x00\x00\x00\x03\x18\n")
}

func TestProduceTakesWhatConsumePrints(t *testing.T) {
	t.Parallel()
	_, u := startWithRegistry(t)
	u.run("schema add money "+u.file("money.proto", moneyProto), 0)
	for i, c := range []struct{ file, schema, options, value, bad, field string }{
		{"a.avsc", orderV2, "", `{"total":12,"note":"a|b"}`, `{"total":"12"}`, "field total"},
		{"a.proto", paymentProto, "", `{"@type":"shop.Payment","amount":{"cents":12}}`, `{"amount":{"cents":0.5}}`, "field amount.cents"},
		{"a.proto", paymentProto, "--message Refund", `{"@type":"shop.Refund","reason":"late"}`, `{"amount":{}}`, "--message chooses another message"},
		{"a.json", `{"properties":{"total":{"type":"integer"}}}`, "", `{"total":12}`, `{"total":"12"}`, "total"},
	} {
		from, to, references := fmt.Sprint("from", i), fmt.Sprint("to", i), ""
		if c.schema == paymentProto {
			references = " --reference money.proto=money:1"
		}
		for _, topic := range []string{from, to} {
			u.run("topic create -p 1 "+topic, 0)
			u.run("schema add "+topic+"-value "+u.file(c.file, c.schema)+references, 0)
			u.with(`"string"`).run("schema add "+topic+"-key - --type avro", 0)
		}
		produce := func(topic string) string { return "produce -K '|' " + topic + " " + c.options }
		lines := `"k|1"|` + c.value + "\n|" + c.value + "\n" + `"gone"|` + "\n"
		u.with(lines+"k|"+c.bad).run(produce(from)+" --dry-run", 1, "line 4: the value does not fit", c.field)
		u.with(lines+"k|"+c.bad+"\nk|"+c.value).run(produce(from), 7, "wrote 3 records, then stopped", "line 4", c.field)
		u.prints(`consume --format '%k|%s\n' `+from, lines)
		u.with(lines).run(produce(to), 0)
		stored, _ := u.run(`consume --raw --format '%K %S %k%s\n' `+from, 0, "\x00\x00\x00\x00")
		u.prints(`consume --raw --format '%K %S %k%s\n' `+to, stored)
		u.run("consume -o json "+to, 0, `"tombstone":true`, `"key":null`)
	}
}

func TestPlainJSONOnlyReachesATopicWithASubjectOnRequest(t *testing.T) {
	t.Parallel()
	_, u := startWithRegistry(t)
	u.run("topic create -p 1 orders", 0)
	u.run("topic create -p 1 other", 0)
	u.with(orderV1).run("schema add orders-value - --type avro", 0)
	u.with(orderV2).run("schema add orders-value - --type avro", 0)
	u.run("produce orders hello", 1, "it is not JSON", "--raw")
	u.with("{\n\"total\": 1}").run("produce orders", 2, "jq -c")
	u.run("produce orders --raw --subject x", 2)
	u.run("produce other 1 --subject order-value", 3, "Did you mean orders-value?")
	u.with("{\"total\": 1}\r\n\r\n").run("produce orders", 0)
	u.run(`produce orders '{"total": 200}' --schema-version 1`, 0)
	u.with("\x00\x00\x00\x00\x01\x06").run("produce orders", 0)
	u.run("produce orders hello --raw", 0)
	u.prints("consume orders", `{"total":1,"note":null}`+"\n"+`{"total":200}`+"\n"+`{"total":3}`+"\nhello\n")
	u.prints("consume orders --filter 'total > 100'", `{"total":200}`+"\n")
	u.prints("consume orders --filter 'total > 100' --raw", "")
	u.run("topic export orders -", 0, `"value":{"base64":"AAAAAAEG"}`)

	u.run(`produce other '{"total": 5}'`, 0)
	u.run("topic copy orders other --filter 'total > 100' --yes --mix-formats", 0, "Copied 1 record")
	u.prints("consume other", `{"total": 5}`+"\n"+`{"total":200}`+"\n")
	u.prints("consume other --raw --offset 1", "\x00\x00\x00\x00\x01\x90\x03\n")
}

func TestDataThatLooksLikeASchemaIDStaysAsItIs(t *testing.T) {
	t.Parallel()
	with, user := startWithRegistry(t)
	user.with(orderV1).run("schema add orders-value - --type avro", 0)
	without := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	for _, r := range []*testbroker.Broker{with, without} {
		u := userOf(t, r.Addr)
		u.run("topic create -p 1 numbers", 0)
		var records []*kgo.Record
		var want strings.Builder
		for i := range 200 {
			long, hash := string([]byte{0, 0, 0, 0, 1, 0x80, 0x80, byte(i)}), string([]byte{0, 0, 0, 0, byte(i)})+"of a hash"
			records = append(records, kgo.KeyStringRecord(long, hash))
			want.WriteString(long + hash)
		}
		writeRecords(t, r, "numbers", records...)
		if out, all := u.run("consume numbers --format %k%s", 0); out != want.String() || all != out {
			t.Errorf("got %q", all)
		}
		u.run("topic copy numbers numbers --filter hash --dry-run", 0, "Would copy 200 records")
	}
	user.run("topic create -p 1 orders", 0)
	writeRecords(t, with, "orders", kgo.StringRecord("\x00\x00\x00\x00\x09\x02"))
	user.run("consume orders", 7, "cannot use schema 9", "--raw")
}

func TestWithoutARegistryOnlyItsOwnCommandsNotice(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	u.run("topic create -p 1 orders", 0)
	for _, line := range []string{"schema list", "schema show s", "schema delete s", "schema compatibility", "produce orders 1 --subject s",
		"schema add s " + u.file("a.avsc", orderV1)} {
		u.run(line, 1, "klamm dev --registry", "schema.registry.listen")
	}
	b := r.Browser(t)
	if page := b.Get("/topics/orders"); strings.Contains(strings.ToLower(page), "schema") {
		t.Errorf("the console mentions schemas: %s", page)
	}
	b.Shows(b.Get("/schemas"), "registry is off")

	other := srfake.New()
	defer other.Close()
	at := " --registry " + other.URL()
	u.run("produce orders 1"+at, 3, "has no subject orders-value")
	u.with(orderV1).run("schema add orders-value - --type avro"+at, 0, "Added version 1")
	u.run("schema list"+at, 0, "orders-value")
	u.run(`produce orders '{"total":1}'`+at, 0)
	u.env.Getenv = func(name string) string {
		return map[string]string{"KLAMM_BROKERS": r.Addr, "KLAMM_REGISTRY": other.URL()}[name]
	}
	u.run(`produce orders '{"total": 2}'`, 0)
	u.run(`produce orders '{"total": 3}' --subject orders-value`, 0)
	u.prints("consume orders", `{"total":1}`+"\n"+`{"total":2}`+"\n"+`{"total":3}`+"\n")
}
