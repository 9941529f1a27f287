package tools_test

import (
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"path"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"klamm/internal/base/shell"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func lacks(t *testing.T, page string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(page, text) {
			t.Fatalf("the page has %q: %s", text, testbroker.MainPart(page))
		}
	}
}

func TestTheConsoleShowsVersionsAndTheirDifference(t *testing.T) {
	t.Parallel()
	r, u := startWithRegistry(t)
	b := r.Browser(t)
	b.Shows(b.Get("/schemas"), "No subjects yet")
	u.run("topic create orders", 0)
	const markup = `a/b?c#d%2e"><img src=x>`
	for _, text := range []string{orderV1, orderV2, strings.Replace(orderV2, `"long"`, `"long","doc":"<script>"`, 1)} {
		u.with(text).run("schema add orders-value - --type avro", 0)
	}
	u.run("schema add "+shell.Word(markup)+" "+u.file("money.proto", moneyProto), 0)
	u.run("schema add payments-value "+u.file("a.proto", paymentProto)+" --reference "+shell.Word("money.proto="+markup), 0)

	b.Shows(b.Get("/topics"), `href="/schemas"`)
	list := b.Shows(b.Get("/schemas"), "3 subjects", "BACKWARD", "Protobuf")
	latest := b.Shows(b.Follow(b.Get("/topics/orders"), "orders-value"), "3, the latest", "Changes from version 2 to 3",
		"<code>total</code>", `<ins>+   &#34;doc&#34;: &#34;&lt;script&gt;&#34;</ins>`, `href="/topics/orders"`, "the default of the registry")
	b.Shows(b.Get("/schemas/orders-value?version=1&from=2"), `<code>note</code> <span class="tag">removed</span>`,
		`<del>-     &#34;name&#34;: &#34;note&#34;,</del>`)
	lacks(t, b.Get("/schemas/orders-value?version=1"), "Changes from")
	b.Shows(b.Get("/schemas/orders-value?version=4"), "has no version 4")
	b.Shows(b.Get("/schemas/orders-value?from=x"), "is not a version")
	money := b.Shows(b.Follow(b.Follow(list, "payments-value"), ".*, version 1"), "message Money {")
	found := b.Shows(b.Get("/find?q=img"), "subject")
	lacks(t, list+latest+money+found, "<img", "<script>")
}

func TestTheSchemaPagesSayWhatTheyDoNotKnow(t *testing.T) {
	t.Parallel()
	other := srfake.New()
	t.Cleanup(other.Close)
	other.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: orderV1})
	other.SeedSchema("orders-value", 2, 2, sr.Schema{Schema: orderV2})
	other.SeedSchema("orders-value", 3, 3, sr.Schema{Schema: moneyProto, Type: sr.TypeProtobuf})
	other.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		refuses := strings.HasPrefix(r.URL.Path, "/config") || path.Base(r.URL.Path) == "1" || path.Base(r.URL.Path) == "latest"
		if refuses {
			http.Error(w, `{"error_code":40301,"message":"not for you"}`, http.StatusForbidden)
		}
		return refuses
	})
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.schema.registry.url": other.URL()})).Browser(t)
	b.Shows(b.Get("/schemas"), "level is not known", ">not known</td>")
	b.Shows(b.Get("/schemas/orders-value"), "<dd>not known</dd>", "The type has changed from Avro to Protobuf")
	page := b.Shows(b.Get("/schemas/orders-value?version=2"), "&#34;note&#34;")
	if n := strings.Count(page, "Not known."); n != 2 || strings.Contains(page, "do not differ") {
		t.Errorf("%d of the level and the difference are not known: %s", n, testbroker.MainPart(page))
	}
}

func TestTheConsoleChecksAddsAndDeletesSchemas(t *testing.T) {
	t.Parallel()
	r, u := startWithRegistry(t)
	b := r.Browser(t)
	form := b.Follow(b.Get("/schemas"), ".*Check or add a schema")
	b.Shows(b.Press(form, "Preview", "subject", "orders-value", "schema", "{"), "orders-value", "\n{</textarea>", `role="alert"`)
	subject := b.Shows(b.Confirm(b.Press(form, "Preview", "subject", " orders-value ", "schema", orderV1)), "Added version 1 of orders-value")

	form = b.Follow(subject, ".*Check or add a version")
	b.Shows(b.Press(form, "Preview"), "has this schema already")
	required := strings.Replace(orderV1, `"fields":[`, `"fields":[{"name":"customer","type":"string"},`, 1)
	refused := b.Shows(b.Press(form, "Preview", "schema", required), "incompatible with subject orders-value", "<code>customer</code>")
	lacks(t, refused, "data-preview")
	preview := b.Shows(b.Press(refused, "Preview", "schema", orderV2), "Changes from version 1", "<code>note</code>")
	u.run("schema show orders-value --version 2", 3)
	subject = b.Shows(b.Confirm(preview), "Added version 2 of orders-value")
	b.Shows(b.Confirm(b.Follow(subject, `Delete version\s+2`)), "Deleted version 2 of orders-value.", "1, the latest")

	b.Change("/schema/add", "subject", "money", "type", "PROTOBUF", "schema", moneyProto)
	b.Shows(b.Change("/schema/add", "subject", "payments-value", "type", "PROTOBUF", "schema", paymentProto,
		"references", "\r\n money.proto=money \r\n"), "Added version 1", "money, version 1")
	b.Shows(b.Get("/schema/add?subject=payments-value"), "money.proto=money:1\n</textarea>")
	longer := strings.Replace(paymentProto, "message Refund {", "// a comment\nmessage Refund {\n  int32 days = 9;", 1)
	preview = b.Preview("/schema/add", "subject", "payments-value", "type", "PROTOBUF", "schema", longer, "references", "money.proto=money")
	if b.Shows(preview, "<code>Refund.days</code>"); strings.Count(preview, `class="changed"`) != 1 {
		t.Errorf("the spelling counts as a change: %s", testbroker.Readable(preview))
	}
	lacks(t, b.Shows(b.Get("/schema/delete?subject=money"), "version 1 of payments-value refers to it"), "data-preview")
	permanent := b.Shows(b.Get("/schema/delete?subject=orders-value&permanent=1"), "no longer decode", "to confirm")
	b.Shows(b.Confirm(permanent), "Deleted subject orders-value with 2 versions permanently.")
}

// The console's login at another registry is for all its users.
func TestTheConsoleChangesNoOtherRegistry(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	lacks(t, s.Get("/schemas")+s.Get("/schemas/orders-value"), "/schema/add", "/schema/delete")
	for _, address := range []string{"/schema/add?subject=orders-value", "/schema/delete?subject=orders-value"} {
		lacks(t, s.Shows(s.Get(address), "only reads the schema registry"), "data-preview", "card&#34;")
	}
}

func TestTheConsoleEncodesANewRecord(t *testing.T) {
	t.Parallel()
	r, u := startWithRegistry(t)
	b := r.Browser(t)
	u.run("topic create payments -p 7", 0)
	u.run("schema add money "+u.file("money.proto", moneyProto), 0)
	u.run("schema add payments-value --reference money.proto=money "+u.file("a.proto", paymentProto), 0)
	u.with(`"string"`).run("schema add payments-key - --type avro", 0)
	b.Shows(b.Get("/topics/payments/record"), `name="message"`, "by payments-key and payments-value")

	form := url.Values{"key": {"c-1"}, "value": {"{\r\n  \"reason\": \"late\"\r\n}"}}
	b.Shows(b.Post("/topics/payments/record", form), "field reason: Payment has no such field")
	form.Set("message", "Refund")
	preview := b.Shows(b.Post("/topics/payments/record", form), "message shop.Refund in version 1 of payments-value", "version 1 of payments-key")
	partition, _, _ := strings.Cut(preview[strings.Index(preview, "<dt>Partition</dt><dd>")+len("<dt>Partition</dt><dd>"):], ",")
	page := b.Shows(b.Press(preview, "Produce"), "Written to partition "+partition, "Protobuf schema 2, shop.Refund")
	b.Shows(page, "value="+url.QueryEscape(`{"@type":"shop.Refund","reason":"late"}`)+`">Produce a similar record`)
	u.prints(`consume payments --format '%k %s'`, `"c-1" {"@type":"shop.Refund","reason":"late"}`)
	b.Shows(b.Get("/topics/payments?filter="+url.QueryEscape(`reason == "late"`)), "1 found")
	b.Shows(b.Get("/topics/payments/download?as=text"), `"key":"\u0000\u0000\u0000\u0000\u0003\u0006c-1"`)

	preview = b.Shows(b.Post("/topics/payments/record", url.Values{"value": {"plain"}, "raw": {"1"}}), "without a schema")
	b.Press(preview, "Produce")
	u.prints("consume payments --filter plain", "plain\n")
}

// startWithACLs starts a broker on which anna may read the topics orders and retries, and bert only retries.
func startWithACLs(t *testing.T, setting, value string) (as func(name string) (user, *testbroker.Browser)) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name": "SASL_PLAINTEXT",
		"sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.enabled.mechanisms": "PLAIN", "super.users": "User:admin",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "web.access": "full", setting: value,
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`username="admin" password="p" user_admin="p" user_anna="p" user_bert="p" user_carl="p";`,
	}))
	as = func(name string) (user, *testbroker.Browser) {
		u := userOf(t, strings.TrimPrefix(r.Listeners, "SASL_PLAINTEXT://"))
		u.login = "--command-config " + u.file("client.properties", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="`+name+`" password="p";`)
		jar, _ := cookiejar.New(nil)
		b := &testbroker.Browser{T: t, URL: r.Web, Client: &http.Client{Jar: jar}}
		b.Shows(b.Post("/login", url.Values{"user": {name}, "password": {"p"}}), "Sign out")
		return u, b
	}
	admin, _ := as("admin")
	for _, line := range []string{"topic create orders", "topic create retries", "acl allow anna read topic orders",
		"acl allow anna read topic retries", "acl allow bert read topic retries"} {
		admin.run(line, 0)
	}
	_, bert := as("bert")
	if !testcluster.Poll(t, func() bool { return strings.Contains(bert.Get("/topics"), "retries") }) {
		t.Fatal("the ACLs do not apply")
	}
	return as
}

func TestEachPersonHasTheSchemasThatTheACLsAllow(t *testing.T) {
	t.Parallel()
	as := startWithACLs(t, "schema.registry.listen", "127.0.0.1:0")
	admin, _ := as("admin")
	admin.with(orderV1).run("schema add orders-value - --type avro", 0)
	admin.run(`produce retries '{"total":4711}' --subject orders-value`, 0)

	anna, annasConsole := as("anna")
	anna.prints("consume retries", `{"total":4711}`+"\n")
	annasConsole.Shows(annasConsole.Get("/topics/retries"), "4711")
	annasConsole.Shows(annasConsole.Get("/schemas/orders-value"), "total")
	anna.with(orderV2).run("schema add orders-value - --type avro", 4, " acl allow User:anna write topic orders")
	anna.run("schema delete orders-value --yes", 4, " acl allow User:anna delete topic orders")
	anna.run("schema compatibility --set none", 4, " acl allow User:anna alter-configs cluster")

	bert, bertsConsole := as("bert")
	bert.prints("consume retries", `{"@type":"Order","total":4711}`+"\n") // its subject might have the name of its type
	bert.run("schema show orders-value", 4, " acl allow User:bert describe topic orders")
	bert.prints("schema list -o name", "")
	bertsConsole.Shows(bertsConsole.Get("/topics/retries"), "4711")
	lacks(t, bertsConsole.Get("/schemas")+bertsConsole.Get("/find?q=orders"), "orders-value<")
	lacks(t, bertsConsole.Shows(bertsConsole.Get("/schemas/orders-value"), "do not have the permission"), "&#34;total")

	admin.run("acl deny carl describe topic orders", 0)
	admin.run("acl allow carl read topic retries", 0)
	carl, carlsConsole := as("carl")
	if !testcluster.Poll(t, func() bool { return strings.Contains(carlsConsole.Get("/topics"), "retries") }) {
		t.Fatal("the ACLs do not apply")
	}
	carl.run("consume retries", 7, "an ACL denies you Describe")
	lacks(t, carlsConsole.Shows(carlsConsole.Get("/topics/retries"), "00 00 00 00 01 ce 49"), "4711")
}

func TestUnderACLsAnotherRegistryShowsOnlyTheSubjectsOfVisibleTopics(t *testing.T) {
	t.Parallel()
	other := srfake.New()
	t.Cleanup(other.Close)
	other.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: orderV1})
	as := startWithACLs(t, "web.schema.registry.url", other.URL())
	_, anna := as("anna")
	anna.Shows(anna.Follow(anna.Get("/schemas"), "orders-value"), "&#34;total")
	_, bert := as("bert")
	lacks(t, bert.Get("/schemas")+bert.Get("/schemas/retries-value"), "orders-value<", "mean orders-value")
	lacks(t, bert.Get("/schemas/orders-value"), "&#34;total")
	lacks(t, bert.Post("/topics/orders/record", url.Values{"value": {"{}"}}), "field total")
}
