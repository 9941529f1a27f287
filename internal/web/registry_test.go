package web_test

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

var withRegistry = map[string]string{"schema.registry.listen": "127.0.0.1:0", "offsets.topic.replication.factor": "1"}

// caller sends requests to a registry.
type caller struct {
	testing.TB
	url     string
	tls     *tls.Config
	headers []string // names and values
}

func (c caller) with(headers ...string) caller {
	c.headers = slices.Concat(c.headers, headers)
	return c
}

func (c caller) as(user, password string) caller {
	req := http.Request{Header: http.Header{}}
	req.SetBasicAuth(user, password)
	return c.with("Authorization", req.Header.Get("Authorization"))
}

// send sends a request such as "GET /subjects", and returns the status and the body, or the error.
func (c caller) send(request, body string) string {
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(c.Context(), method, c.url+path, strings.NewReader(body))
	if err != nil {
		c.Fatal(err)
	}
	for header := range slices.Chunk(c.headers, 2) {
		req.Header.Set(header[0], header[1])
	}
	req.Host = cmp.Or(req.Header.Get("Host"), req.Host)
	resp, err := (&http.Transport{TLSClientConfig: c.tls, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(resp.StatusCode, " ", string(text))
}

func (c caller) want(request, body, text string) {
	c.Helper()
	if got := c.send(request, body); !strings.Contains(got, text) {
		c.Errorf("%s: got %.500s, want %s in it", request, got, text)
	}
}

func (c caller) await(request, body, text string) {
	c.Helper()
	testcluster.Await(c, request+" has "+text, func() (bool, string) {
		got := c.send(request, body)
		return strings.Contains(got, text), got
	})
}

func schemaBody(text string) string {
	quoted, _ := json.Marshal(map[string]string{"schema": text})
	return string(quoted)
}

func fixed(name string, size int) string {
	return fmt.Sprintf(`{"type":"fixed","name":%q,"size":%d}`, name, size)
}

func TestTheRegistryOfOneBrokerOutlivesTheLeadersOfItsTopic(t *testing.T) {
	c := testbroker.NewCluster(t)
	c.Settings = map[string]string{"offsets.topic.replication.factor": "3"}
	c.Start(2, 3)
	c.Settings["schema.registry.listen"] = "127.0.0.1:0"
	c.Start(1)
	client, err := sr.NewClient(sr.URLs(c.First().Registry))
	c.Check(err)
	var adding sync.WaitGroup
	ids := make([]int, 20)
	for i := range ids {
		adding.Go(func() {
			added, err := client.CreateSchema(t.Context(), fmt.Sprint("s", i), sr.Schema{Schema: fixed("F", 1+i/2)})
			if ids[i] = added.ID; err != nil {
				t.Error(err)
			}
		})
	}
	adding.Wait()
	if distinct := slices.Compact(slices.Clone(ids)); len(distinct) != 10 || slices.Max(ids) != 10 {
		t.Fatalf("ten schemas, each added twice at once, have the ids %v", ids)
	}
	api := caller{TB: t, url: c.First().Registry}
	for n, leader := range []int32{2, 3} {
		c.Move(cluster.SchemasTopic, leader, 5-leader)
		api.want("POST /subjects/next/versions", schemaBody(`"int"`), `"id":11`)
		c.Stop(leader)
		api.want(fmt.Sprint("GET /schemas/ids/", ids[0], "/subjects"), "", `["s0","s1"]`)
		api.want(fmt.Sprint("DELETE /subjects/s", 2+n), "", "200 [1]")
		delete(c.Settings, "schema.registry.listen")
		c.Start(leader)
	}
	c.Brokers[3].Command(t, "", "undo s2 --yes", 0)
	api.want("GET /subjects/s2/versions", "", "200 [1]")
}

func TestALargeSubjectReturnsAfterAPermanentDeletion(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), withRegistry))
	api := caller{TB: t, url: b.Registry}
	for _, letter := range []string{`\"`, "b", "c"} {
		text := `{"type":"fixed","name":"F","doc":"` + strings.Repeat(letter, 900_000/len(letter)) + `","size":1}`
		api.want("POST /subjects/large/versions", schemaBody(text), "200")
	}
	before := api.send("GET /schemas", "")
	api.want("DELETE /subjects/large", "", "200 [1,2,3]")
	api.want("DELETE /subjects/large?permanent=true", "", "200 [1,2,3]")
	if out, _ := b.Command(t, "", "undo large --dry-run", 0); !strings.Contains(out, "version 3 of subject large") {
		t.Errorf("the preview: %s", out)
	}
	api.want("GET /schemas/ids/1", "", "40403")
	b.Command(t, "", "undo large --yes", 0)
	if api.send("GET /schemas", "") != before {
		t.Error("the subject has not returned as it was")
	}
	api.want("POST /subjects/large/versions", strings.Repeat(" ", 4<<20+1), "413")
}

func TestOnlyARunningRegistryGuardsItsTopic(t *testing.T) {
	t.Parallel()
	dir, store := t.TempDir(), memstore.New()
	b := testbroker.StartOn(t, testbroker.Config(t, dir, withRegistry), store.Client())
	api, client := caller{TB: t, url: b.Registry}, b.Client(t)
	api.want("POST /subjects/a/versions", schemaBody(`"int"`), `"id":1`)
	noop := func(client *kgo.Client) error {
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: cluster.SchemasTopic, Key: []byte(`{"keytype":"NOOP"}`)}).FirstErr()
	}
	if err := noop(client); !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("a client's record: %v", err)
	}
	b.Command(t, "", "topic unprotect _schemas --for 10m --yes", 0)
	for _, line := range []string{"topics --delete --topic _schemas", "topics --alter --topic _schemas --partitions 2",
		"configs --alter --topic _schemas --add-config cleanup.policy=delete"} {
		if out := b.Tool(t, line, ""); !strings.Contains(out, "holds the schemas of klamm's registry") {
			t.Errorf("%s: %s", line, out)
		}
	}
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}

	b = testbroker.StartOn(t, testbroker.Config(t, dir, nil), store.Client())
	if err := noop(b.Client(t)); err != nil {
		t.Errorf("without the registry: %v", err)
	}
	testbroker.DeleteTopic(t, kadm.NewClient(b.Client(t)), cluster.SchemasTopic)
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}

	b = testbroker.StartOn(t, testbroker.Config(t, dir, withRegistry), store.Client())
	api.url = b.Registry
	api.want("GET /schemas/ids/1", "", "40403")
	api.want("POST /subjects/b/versions", schemaBody(`"long"`), `"id":2`)
	if !strings.Contains(b.Log.String(), "the schema registry starts empty") {
		t.Error("the log does not report the loss")
	}
}

func TestTheRegistryOnlyReadsUntilAnotherOneHasStopped(t *testing.T) {
	c := testbroker.NewQuickCluster(t, 1)
	c.Check(testbroker.CreateTopic(t, c.Admin(), cluster.SchemasTopic, map[string]*string{"cleanup.policy": new("delete")}))
	other := c.First().Client(t, kgo.ConsumerGroup("schema-registry"), kgo.ConsumeTopics(cluster.SchemasTopic))
	write := func(subject, value string) error {
		r := &kgo.Record{Topic: cluster.SchemasTopic, Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1}`, subject)}
		if value != "" {
			r.Value = []byte(value)
		}
		return other.ProduceSync(t.Context(), r).FirstErr()
	}
	c.Check(write("a", `{"id":40,"schema":"\"int\""}`))
	testbroker.PollRecords(t, other, 1)

	c.Settings["schema.registry.listen"] = "127.0.0.1:0"
	c.Start(2)
	api := caller{TB: t, url: c.Brokers[2].Registry}
	api.await("GET /subjects", "", "klamm topic alter _schemas cleanup.policy=compact")
	c.First().Command(t, "", "topic alter _schemas cleanup.policy=compact --yes", 0)
	api.await("POST /subjects/b/versions", schemaBody(`"long"`), "another registry writes to topic _schemas")
	api.want("POST /subjects/a/versions", schemaBody(`"int"`), `"id":40`)
	c.Check(write("c", `{"id":41,"schema":"\"string\"","ruleSet":{"domainRules":[{}]}}`))
	api.want("GET /subjects", "", "503")
	api.want("GET /subjects", "", "subject c has a rule set")
	c.Check(write("c", ""))
	api.want("GET /subjects", "", `200 ["a"]`)

	other.LeaveGroup()
	api.await("POST /subjects/b/versions", schemaBody(`"long"`), `"id":42`)
	if err := write("d", `{"id":42,"schema":"\"bytes\""}`); !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("the other registry can still write: %v", err)
	}
}

func TestTheRegistryHasTheUsersACLsAndAuditLogOfTheBroker(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), testbroker.Settings(withRegistry, map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "SCRAM-SHA-512,PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": testbroker.PlainUsers, "super.users": "User:ANONYMOUS",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "connection.failed.authentication.delay.ms": "0",
	})))
	b.Tool(t, "configs --alter --user bob --add-config SCRAM-SHA-512=[password=pä:ss]", "")
	b.Command(t, "", "acl allow alice write topic orders", 0)
	b.Command(t, "", "acl allow bob read topic orders", 0)
	api := caller{TB: t, url: b.Registry}
	alice, bob := api.as("alice", "secret"), api.as("bob", "pä:ss")
	api.want("GET /subjects", "", "401")
	api.as("alice", "wrong").want("GET /subjects", "", "401")
	api.with("Authorization", "Bearer x").want("GET /subjects", "", "The broker offers SCRAM-SHA-512, PLAIN")
	alice.await("POST /subjects/orders-value/versions", schemaBody(`"int"`), `"id":1`)
	bob.await("GET /schemas/ids/1", "", "200")
	api.as("bob", "secret").want("GET /schemas/ids/1", "", "401")
	bob.want("DELETE /subjects/orders-value", "", "40301")
	alice.want("POST /subjects/orders-value/versions", schemaBody(`"string"`), "409")
	api.as("alice", "wrong").want("GET /subjects", "", "401")
	b.AwaitOutput(t, "client describe alice",
		"not for long enough to count as a problem.*status 409: The schema is incompatible.*"+
			"status 401: it logs in as alice, with a wrong password")
	b.AwaitPage(t, "/metrics", `klamm_schema_registry_refusals_total{status="409"} 1`)
	testbroker.AwaitAudited(t, b.Ops(t), "User:alice: add version 1 of subject orders-value")
	testbroker.AwaitAudited(t, b.Ops(t), "User:bob: delete subject orders-value")

	b.Command(t, "", "acl allow bob delete topic orders", 0)
	bob.await("DELETE /subjects/orders-value", "", "200")
	sasl := &testbroker.Broker{Addr: b.Listeners[strings.LastIndex(b.Listeners, "/")+1:]}
	asAlice := sasl.Ops(t, kgo.SASL(plain.Auth{User: "alice", Pass: "secret"}.AsMechanism()))
	list, err := asAlice.Undoable(t.Context())
	if err != nil || len(list.Entries) != 1 {
		t.Fatalf("got %+v, %v", list, err)
	}
	if _, err := asAlice.Undo(t.Context(), list.Entries[0].ID, false); err == nil || !strings.Contains(err.Error(), "Delete") {
		t.Errorf("an undo without the right to delete: %v", err)
	}
}

func TestTheRegistryAsksForTheCertificateThatTheListenerDoes(t *testing.T) {
	t.Parallel()
	settings, client := testbroker.Certificate(t)
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), testbroker.Settings(settings, withRegistry, map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.client.auth": "required",
	})))
	secured, anonymous := strings.Replace(b.Registry, "http:", "https:", 1), client.Clone()
	anonymous.Certificates = nil
	caller{TB: t, url: b.Registry}.want("GET /subjects", "", "needs TLS")
	if got := (caller{TB: t, url: secured, tls: anonymous}).send("GET /subjects", ""); strings.HasPrefix(got, "200") {
		t.Errorf("without a certificate: %s", got)
	}
	caller{TB: t, url: secured, tls: client}.want("POST /subjects/a/versions", schemaBody(`"int"`), `"id":1`)
	testbroker.AwaitAudited(t, b.Ops(t), "User:CN=alice: add version 1 of subject a")
}

func TestPagesOfOtherSitesCannotUseTheRegistry(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), withRegistry))
	api := caller{TB: t, url: b.Registry}
	api.with("Origin", "https://example.net").want("POST /subjects/a/versions", schemaBody(`"int"`), "403")
	named := api.with("Host", "registry.example.net:8081")
	named.with("User-Agent", "Mozilla/5.0").want("GET /subjects", "", "421")
	named.want("POST /subjects/a/versions", schemaBody(`"int"`), `"id":1`)
	b.AwaitPage(t, "/metrics", "\nklamm_schema_registry_versions 1\n")
}
