package tools_test

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"klamm/internal/schema"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemaimport"
)

// askRegistry sends a request such as "GET /subjects" to the registry of a broker. It returns the status and the body.
func askRegistry(t testing.TB, b *testbroker.Broker, request, body string) string {
	t.Helper()
	method, uri, _ := strings.Cut(request, " ")
	req, _ := http.NewRequestWithContext(t.Context(), method, b.Registry+uri, strings.NewReader(body))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.StatusCode, " ", string(text))
}

func wantFromRegistry(t testing.TB, b *testbroker.Broker, request, body string, texts ...string) {
	t.Helper()
	got := askRegistry(t, b, request, body)
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("%s: got %.1000s\nwant %s in it", request, got, text)
		}
	}
}

func TestAnImportOfAnotherKlammAnswersLikeItAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	source, there := startWithRegistry(t)
	target, here := startWithRegistry(t)
	// In the order of names, a referring subject comes before its reference.
	there.run("schema add z/money "+there.file("money.proto", moneyProto), 0)
	there.run("schema add payments-value --reference money.proto=z/money "+there.file("payment.proto", paymentProto), 0)
	for _, add := range [][2]string{{"orders-value", orderV1}, {"orders-value", orderV2}, {"gone", `"int"`}, {"purged", `"long"`}} {
		there.with(add[1]).run("schema add "+add[0]+" - --type avro", 0)
	}
	for _, request := range [][2]string{{"DELETE /subjects/orders-value/versions/1"}, {"DELETE /subjects/gone"},
		{"DELETE /subjects/purged"}, {"DELETE /subjects/purged?permanent=true"},
		{"POST /subjects/%2E%2E/versions", `{"schema":"\"int\""}`},
		{"PUT /config", `{"compatibility":"FULL","normalize":true}`},
		{"PUT /config/orders-value", `{"compatibility":"NONE","normalize":false}`},
		{"PUT /mode/z%2Fmoney", `{"mode":"READONLY"}`}, {"PUT /mode", `{"mode":"READONLY"}`}} {
		wantFromRegistry(t, source, request[0], request[1], "200 ")
	}
	compare := func() {
		t.Helper()
		for _, uri := range []string{"/schemas?deleted=true", "/subjects", "/config", "/config/orders-value", "/mode/z%2Fmoney"} {
			if got, want := askRegistry(t, target, "GET "+uri, ""), askRegistry(t, source, "GET "+uri, ""); got != want {
				t.Errorf("%s:\ngot  %s\nwant %s", uri, got, want)
			}
		}
	}
	command := "schema import " + source.Registry
	here.run(command+" --dry-run", 0, "Read 5 subjects with 6 versions", "Would add 6 versions and 5 settings.")
	wantFromRegistry(t, target, "GET /subjects?deleted=true", "", "[]")
	here.run(command, 0, "Added 6 versions and 5 settings.", "New ids are above 6.", "mode READONLY", "schemas: z/money.")
	compare()
	wantFromRegistry(t, target, "GET /mode", "", "READWRITE")
	here.run("audit", 0, "import 6 versions and settings, with ids up to")
	log := len(here.records("_schemas", "%o"))
	here.run(command, 0, "There is nothing to copy.")
	if now := len(here.records("_schemas", "%o")); now != log {
		t.Errorf("the repetition has written %d records", now-log)
	}

	wantFromRegistry(t, source, "DELETE /mode", "", "200 ")
	there.with(`"float"`).run("schema add orders-value - --type avro", 0, "with the id 7")
	there.run("schema delete payments-value --yes", 0)
	there.run("schema compatibility orders-value --set FORWARD", 0)
	here.run(command, 2, "- delete version 1 of subject payments-value softly", "from NONE to FORWARD", "Add --yes")
	here.run(command+" --yes", 0, "Added 1 version and 0 settings.")
	compare()

	there.run("schema delete orders-value --version 2 --permanent --yes", 0)
	here.run(command, 0, "klamm keeps 1 version that the source lacks: version 2 of subject orders-value.")
	here.with(`"bytes"`).run("schema add new - --type avro", 0, "with the id 8")
}

func TestAnImportNamesAllThatKlammCannotTake(t *testing.T) {
	t.Parallel()
	target, u := startWithRegistry(t)
	u.with(`"int"`).run("schema add own - --type avro", 0, "with the id 1")
	const guid = "00010203-0405-0607-0809-0a0b0c0d0e0f"
	escaped := `{"doc":"` + strings.Repeat("<", schema.MaxBytes-100) + `","type":"int"}`
	command := "schema import " + sourceRegistry{pageMax: 2, maxID: 90, versions: []sourceVersion{
		{Subject: "good", Version: 1, ID: 10, Schema: orderV1, deleted: true},
		{Subject: "good", Version: 2, ID: 11, Schema: orderV2},
		{Subject: "good", Version: 4, ID: 12, Schema: orderV2, GUID: guid, Metadata: []byte(`{"properties":{"owner":"a"}}`)},
		{Subject: "large", Version: 1, ID: 13, Schema: escaped},
		{Subject: "large", Version: 2, ID: 14, Schema: strings.Repeat(" ", schema.MaxBytes) + `"int"`},
		{Subject: "large", Version: 3, ID: 15, Schema: strings.Repeat("\x01", schema.MaxBytes)},
		{Subject: ":.eu:good", Version: 1, ID: 10, Schema: `"long"`},
		{Subject: "secret", Version: 1, ID: 16, Schema: orderV1, RuleSet: []byte(`{"domainRules":[{"type":"ENCRYPT"}]}`)},
		{Subject: "needs-secret", Version: 1, ID: 17, Schema: `"Order"`, References: refersTo("Order", "secret", 1)},
		{Subject: "needs-purged", Version: 1, ID: 18, Schema: `"Order"`, References: refersTo("Order", "purged", 1)},
		{Subject: "cycle", Version: 1, ID: 19, Schema: `"Order"`, References: refersTo("Order", "cycle", 1)},
		{Subject: "twin", Version: 1, ID: 11, Schema: `"string"`},
		{Subject: "taken", Version: 1, ID: 1, Schema: `"float"`},
		{Subject: "own", Version: 1, ID: 20, Schema: `"double"`},
		{Subject: "own", Version: 2, ID: 21, Schema: `"bytes"`},
		{Subject: "own", Version: 3, ID: 22, Schema: `"null"`},
		{Subject: "flawed", Version: 1, ID: 23, Schema: "message {", Type: "PROTOBUF"},
		{Subject: "hidden", Version: 1, ID: 24, Schema: `"boolean"`},
	}, fixed: map[string]any{
		"/config": func(r *http.Request) any { // the level is that of the context :.__GLOBAL:
			return map[string]string{"compatibilityLevel": map[string]string{"true": "FULL"}[r.FormValue("defaultToGlobal")]}
		},
		"/config/good":                  `{"compatibilityLevel":"NONE","compatibilityPolicy":"LENIENT","validateFields":false}`,
		"/config/own":                   `{"compatibilityLevel":"NONE"}`,
		"/subjects/hidden/versions":     40301,
		"/schemas/ids/24":               40301,
		"/contexts":                     []any{".", ".__GLOBAL", ".eu", ".us"},
		"/exporters":                    []any{"to-cloud"},
		"/dek-registry/v1/keks":         []any{"master"},
		"/schemas":                      []any{map[string]any{"subject": "good", "aliases": []string{"fine"}}},
		"/associations/subjects/cycle":  []any{},
		"/associations/subjects/flawed": []any{map[string]string{"resourceName": "parcels", "associationType": "value"}},
	}}.start(t)
	named := []string{"context .eu", "context .us", "exporter to-cloud", "encryption key master", "alias fine", "parcels-value",
		"subject good: It has the setting compatibilityPolicy=LENIENT", "subject secret, version 1: It has a rule set",
		"subject large, version 2: Its schema has 1048581 bytes", "subject large, version 3: It has 6",
		"subject needs-secret, version 1: It refers to version 1 of subject secret", "subject needs-purged, version 1: It refers",
		"subject cycle, version 1: It refers", "subject twin, version 1: In the source, its id 11 also names",
		"subject taken, version 1: In this registry, its id 1 already belongs", "subject own, version 1: In this registry",
		"subject own, versions 2, 3: The subject",
		"subject hidden: The login for the source may not read its versions", "may not read the id 24",
		"cannot parse them:\n- subject flawed, version 1: "}
	_, said := u.run(command+" --dry-run", 5, named...)
	if strings.Contains(said, "GLOBAL") || strings.Contains(said, "validateFields") {
		t.Errorf("it names what does not matter:\n%s", said)
	}
	u.run(command+" --yes", 5, append(named, "nothing has changed", "--partial")...)
	wantFromRegistry(t, target, "GET /subjects?deleted=true", "", `["own"]`)
	var plan schemaimport.Plan
	if out, _ := u.run(command+" -o json", 5); json.Unmarshal([]byte(out), &plan) != nil || plan.AddedVersions != 5 {
		t.Errorf("the JSON is %s", out)
	}

	u.run(command+" --partial --yes", 7, append(named, "Added 5 versions and 1 setting.")...)
	u.run(command+" --partial", 7, append(named, "Nothing is left that klamm can import.")...)
	wantFromRegistry(t, target, "GET /subjects?deleted=true", "", `["flawed","good","large","own"]`)
	wantFromRegistry(t, target, "GET /subjects/good/versions", "", "[2,4]")
	wantFromRegistry(t, target, "GET /schemas/guids/"+guid, "", `"owner":"a"`)
	wantFromRegistry(t, target, "GET /schemas/ids/13/schema", "", escaped)
	wantFromRegistry(t, target, "GET /config", "", "FULL")
	wantFromRegistry(t, target, "GET /config/good", "", "NONE")
	wantFromRegistry(t, target, "GET /config/own", "", "40408")
	u.with(`"string"`).run("schema add new - --type avro", 0, "with the id 91")
}

func TestAnImportFindsTheIDsThatAnOldRegistryCannotList(t *testing.T) {
	t.Parallel()
	target, u := startWithRegistry(t)
	var isAwake atomic.Bool
	u.run("schema import "+sourceRegistry{hidesDeleted: true, versions: []sourceVersion{
		{Subject: "a", Version: 1, ID: 1, Schema: `"int"`, deleted: true},
		{Subject: "a", Version: 2, ID: 21, Schema: `"long"`},
		{Subject: "b", Version: 1, ID: 100, Schema: `"float"`, deleted: true},
		{Subject: "b", Version: 2, ID: 180, Schema: `"double"`, deleted: true},
	}, fixed: map[string]any{
		"/mode": `{"mode":"READONLY"}`, "/mode/a": `{"mode":"READONLY"}`, // the subject shows the global one
		"/config": func(*http.Request) any {
			if !isAwake.Swap(true) {
				return http.StatusTooManyRequests
			}
			return nil
		},
	}}.start(t), 0, "3 ids that no subject lists", "New ids are above 180.")
	wantFromRegistry(t, target, "GET /subjects", "", `["a"]`)
	wantFromRegistry(t, target, "GET /schemas/ids/1/schema", "", `"int"`)
	wantFromRegistry(t, target, "GET /schemas/ids/180/schema", "", `"double"`)
	wantFromRegistry(t, target, "GET /mode/a?defaultToGlobal=true", "", "READWRITE")
}

func TestAnImportLogsInToItsSourceAndNeverShowsThePassword(t *testing.T) {
	t.Parallel()
	_, u := startWithRegistry(t)
	const password = "s3cret/@:"
	registry := sourceRegistry{versions: []sourceVersion{{Subject: "a", Version: 1, ID: 1, Schema: `"int"`}}}.handler(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name, given, _ := r.BasicAuth(); name != "anna" || given != password {
			http.Error(w, "<html>\n<p>Who are you?", http.StatusUnauthorized)
			return
		}
		registry.ServeHTTP(w, r)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	run := func(u user, login string, code int, text string) {
		t.Helper()
		_, said := u.run("schema import "+strings.Replace(server.URL, "//", "//"+login, 1), code, text)
		if strings.Contains(said, "s3cret") {
			t.Errorf("it shows the password:\n%s", said)
		}
	}
	run(u, "anna:s3cret@", 1, "ssl.truststore")
	ca := u.file("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	u.login = "--command-config " + u.file("client.properties", "ssl.truststore.type=PEM\nssl.truststore.location="+ca)
	run(u, "", 4, "KLAMM_SOURCE_LOGIN")
	run(u, "anna:s3cret@", 4, "status 401")
	run(u, "anna:s3cret/@", 2, "needs escapes")
	run(u, "anna:s3cret%2F%40:@", 0, "Added 1 version")
	withLogin, getenv := u, u.env.Getenv
	withLogin.env.Getenv = func(name string) string {
		return getenv(name) + map[string]string{"KLAMM_SOURCE_LOGIN": "anna:" + password, "KLAMM_REGISTRY": server.URL}[name]
	}
	run(withLogin, "", 0, "There is nothing to copy.")
}

func TestAnImportNamesTheMissingACLs(t *testing.T) {
	t.Parallel()
	as := startWithACLs(t, "schema.registry.listen", "127.0.0.1:0")
	admin, _ := as("admin")
	anna, _ := as("anna")
	command := "schema import --dry-run " + sourceRegistry{versions: []sourceVersion{
		{Subject: "orders-value", Version: 1, ID: 1, Schema: orderV1}, {Subject: "orders-value", Version: 2, ID: 2, Schema: orderV2},
	}}.start(t)
	anna.run(command, 4, " acl allow User:anna alter-configs cluster")
	admin.run("acl allow anna alter-configs cluster", 0)
	anna.run(command, 5, "subject orders-value, versions 1, 2: ", "Write on Topic orders")
}

func TestAnImportAsksForAnUpgradeIfTheLeaderLacksItsRoute(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	old, _ := ops.RegistryAt(server.URL, http.DefaultTransport, nil)
	_, err := schemaimport.NewPlan(t.Context(), old, nil, schemaimport.Options{Timeout: time.Minute})
	if err == nil || !strings.Contains(err.Error(), "Upgrade all brokers") {
		t.Errorf("got %v", err)
	}
}

// manySchemas returns a registry with five versions in each subject. Each has about 700 bytes, and most refer to one of
// a later subject.
func manySchemas(versions int) sourceRegistry {
	s := sourceRegistry{pageMax: 1000, maxID: versions}
	s.versions = append(s.versions, sourceVersion{Subject: "z", Version: 1, ID: versions, Schema: orderV1})
	for i := 1; i < versions; i++ {
		fields := `{"name":"order","type":"Order"}`
		for f := range 10 + i%5 {
			fields += fmt.Sprintf(`,{"name":"field%d","type":["null","string"],"default":null}`, f)
		}
		s.versions = append(s.versions, sourceVersion{Subject: fmt.Sprintf("topic%d-value", i/5), Version: i%5 + 1, ID: i,
			Schema:     fmt.Sprintf(`{"type":"record","name":"Event%d","fields":[%s]}`, i/5, fields),
			References: refersTo("Order", "z", 1), deleted: i%10 == 0})
	}
	return s
}

func TestAnInterruptedImportContinuesAndGivesOutNoIDOfTheSource(t *testing.T) {
	t.Parallel()
	target, u := startWithRegistry(t)
	address := manySchemas(1000).start(t)
	client, err := ops.Open(t.Context(), []string{target.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	source, _ := ops.RegistryAt(address, http.DefaultTransport, nil)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	plan, err := schemaimport.NewPlan(ctx, client.Registry(nil), source, schemaimport.Options{Timeout: time.Minute,
		Progress: func(step string, _, _ int) {
			if strings.HasPrefix(step, "Writing") {
				interrupt()
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
	if err := schemaimport.Run(ctx, client.Registry(nil), plan); !ops.Partial.Is(err) {
		t.Fatalf("the interrupted import returns %v", err)
	}
	u.with(`"int"`).run("schema add new - --type avro", 0, "with the id 1001")
	u.run("schema import "+address, 0, "Added ")
	u.run("schema import "+address, 0, "with 1,000 versions", "There is nothing to copy.")
}

// BenchmarkSchemaImport times a first import and its repetition, also from a source that is some way off.
func BenchmarkSchemaImport(b *testing.B) {
	for _, versions := range []int{1000, 10000} {
		for _, delay := range []time.Duration{0, 10 * time.Millisecond} {
			b.Run(fmt.Sprintf("versions=%d/delay=%v", versions, delay), func(b *testing.B) {
				registry, requests := manySchemas(versions).handler(b), new(atomic.Int64)
				server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					requests.Add(1)
					time.Sleep(delay) // the network
					registry.ServeHTTP(w, r)
				}))
				defer server.Close()
				for b.Loop() {
					settings := map[string]string{"schema.registry.listen": "127.0.0.1:0"}
					target := testbroker.Start(b, testbroker.Config(b, b.TempDir(), settings))
					args := []string{"-b", target.Addr, "schema", "import", server.URL}
					wantFromRegistry(b, target, "GET /subjects", "", "[]")
					env := cli.Env{Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: b.Output(), Now: time.Now,
						Getenv: func(string) string { return "" }}
					for _, unit := range []string{"s/first", "s/repeated"} {
						began := time.Now()
						if code := cli.Main(b.Context(), args, env, "test"); code != 0 {
							b.Fatalf("exit code %d", code)
						}
						b.ReportMetric(time.Since(began).Seconds(), unit)
						b.ReportMetric(float64(requests.Swap(0)), "requests")
					}
				}
			})
		}
	}
}
