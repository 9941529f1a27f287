package tools_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// Data from clients is shown as text, and every page has a title that describes it.
func TestTheConsoleShowsAClusterAndEscapesTextsOfClients(t *testing.T) {
	c := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full"}))
	client, err := ops.Open(t.Context(), []string{strings.TrimPrefix(c.Listeners, "PLAINTEXT://")})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.CreateTopic(t.Context(), ops.NewTopic{Name: "orders", Partitions: 2}, false); err != nil {
		t.Fatal(err)
	}
	const hostile = `<script>alert(1)</script>`
	p, err := records.NewProducer(t.Context(), client, "orders", -1)
	if err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	p.Produce(t.Context(), &kgo.Record{Key: []byte(hostile), Value: []byte(hostile), Headers: []kgo.RecordHeader{{Key: hostile, Value: []byte(hostile)}}}, func(_ *kgo.Record, err error) { written <- err })
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	if err := p.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	steps, err := client.PlanSeek(t.Context(), hostile, []string{"orders"}, ops.SeekTo{Oldest: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Seek(t.Context(), hostile, steps); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/": "All is well", "/brokers": "Broker 1 is the controller", "/topics": "orders", "/topics/orders": "&lt;script&gt;alert(1)", "/topics/orders?tab=partitions": "leads partition 1", "/topics/orders?filter=offset+%3D%3D+0": "1 record checked, 1 found. The search is complete.", "/topics/orders?filter=offset+%3D%3D+7": "Checked 1 record: none matches.", "/topics/orders?filter=all%28tags,true%29": "does not evaluate all()",
		"/brokers/1": "0,1</td>", "/audit?filter=CREATE+topic+o": "create topic orders", "/audit?filter=orders&refused=1": "Nothing matches.",
		"/topics/orders?tab=settings": "retention.ms", "/topics/orders?tab=groups": "&lt;script&gt;", "/topics/orders/delete": "Delete orders?", "/groups": "&lt;script&gt;",
		"/groups/" + url.PathEscape(hostile): "1 record", "/deletions": "Nothing is being deleted", "/controller": "Broker 1 is the controller", "/moves": "No partition is being reassigned", "/access": "Every client may do everything.", "/topics/new": "New topic", "/audit": "reset the offsets of group &lt;script&gt;", "/more": "Reassignments",
	} {
		status, body, header := testbroker.Get(t, c.Web+path)
		if status != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("%s: %d, without %q: %s", path, status, want, testbroker.MainPart(body))
		}
		if strings.Contains(body, hostile) || strings.Contains(body, "style=") || !strings.Contains(header.Get("Content-Security-Policy"), "script-src 'self'") {
			t.Errorf("%s runs what a client has sent, or has a style that its policy forbids", path)
		}
	}
	if _, body, _ := testbroker.Get(t, c.Web+"/audit"); strings.Contains(body, "delete __consumer_offsets") {
		t.Error("the audit offers to delete the offsets of all groups")
	}
	if status, body, _ := testbroker.Get(t, c.Web+"/topics/ordres"); status != http.StatusNotFound || !strings.Contains(body, "Did you mean orders?") {
		t.Errorf("a topic that is not there: %d %s", status, testbroker.MainPart(body))
	}
}

// By default the console is read-only. Its pages then have the command instead of a form that would be refused.
func TestAReadOnlyConsoleHasNoFormsForChanges(t *testing.T) {
	c := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	if _, err := kadm.NewClient(c.Client(t)).CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"/topics/new": "klamm topic create NAME", "/topics/orders/delete": "klamm topic delete orders", "/topics/orders": "orders"} {
		if status, body, _ := testbroker.Get(t, c.Web+path); status != http.StatusOK || !strings.Contains(body, want) || strings.Contains(testbroker.MainPart(body), `method="post"`) {
			t.Errorf("%s: %d, want %q and no form: %s", path, status, want, testbroker.MainPart(body))
		}
	}
}

// After a change with a form, the next page shows the result.
func TestTheConsoleMakesRequestedChanges(t *testing.T) {
	t.Parallel()
	c := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full", "log.trash.retention.ms": "3600000"}))
	post := func(path string, form url.Values) string {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.Web+path, strings.NewReader(form.Encode()))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if page, ok := strings.CutSuffix(path, "/produce"); ok {
			req.Header.Set("Referer", c.Web+page)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return string(body)
	}
	for _, step := range []struct {
		path string
		form url.Values
		want string
	}{
		{"/topics", url.Values{"name": {"orders"}, "partitions": {"3"}, "keep": {"7d"}}, "Created orders with 3 partitions."},
		{"/topics", url.Values{"name": {"orders"}}, "Not done: topic orders exists already"},
		{"/settings", url.Values{"of": {"topic/orders"}, "key": {"retention.ms"}, "value": {"1d"}}, `name="value" value="604800000"`},
		{"/topics/orders/produce", url.Values{"key": {"k"}, "value": {"v"}}, "at offset 0."},
		{"/topics/orders/produce", url.Values{"value": {"{typed"}, "json": {"1"}}, `name="value">{typed</textarea>`},
		// Without the confirmation, a change that deletes records leads to its preview.
		{"/settings", url.Values{"of": {"topic/orders"}, "key": {"cleanup.policy"}, "value": {"compact"}}, "will delete all records of orders except"},
		{"/access/quotas", url.Values{"client": {"nora"}, "limit": {"produce"}, "value": {"1MB"}}, "user=nora has produce=1.0MB/s now, it had no limit."},
		{"/brokers/1/level", url.Values{"logger": {"kafka.controller"}, "level": {"TRACE"}}, "kafka.controller is TRACE for 10 min."},
		{"/selected/delete", url.Values{"topic": {"orders"}}, "Not done: the typed words are different"},
		{"/moves/plan", url.Values{"plan": {`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[9]}]}`}}, "The plan moves partition 0 of orders to broker 9, which is not running"},
		{"/moves/plan", url.Values{"plan": {`{"version":1,"partitions":[{"topic":"orders","partition":7,"replicas":[1]}]}`}}, "Topic orders has no partition 7"},
		{"/moves/plan", url.Values{"plan": {`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1]}]}`}}, "No reassignment is needed."},
		{"/moves/plan", url.Values{"plan": {"{"}}, "This is not a plan"},
		{"/moves/throttle", url.Values{"rate": {"20MB"}}, "Not done: no partition is being copied"},
		{"/moves/throttle", url.Values{}, "Removed the replication throttle."},
		// The former offsets.
		{"/groups/billing/seek", url.Values{"to": {`{"orders":{"0":0,"1":0}}`}}, "{&#34;orders&#34;:{&#34;0&#34;:-1,&#34;1&#34;:-1,&#34;2&#34;:-1}}"},
		{"/groups/billing/seek", url.Values{"to": {"newest"}}, "klamm group reset-offsets billing --to &#39;{&#34;orders&#34;:{&#34;0&#34;:0,&#34;1&#34;:0,&#34;2&#34;:-1}}&#39;"},
		{"/groups/billing/seek", url.Values{"to": {`{"orders":{"0":0,"1":-1,"2":-1}}`}}, "Reset the offsets of billing"},
		// The undo has removed two offsets.
		{"/groups/billing/seek", url.Values{"to": {"oldest"}}, `name="to" value="{&#34;orders&#34;:{&#34;0&#34;:0,&#34;1&#34;:-1,&#34;2&#34;:-1}}"`},
		{"/topics/orders/delete", url.Values{"name": {"order"}}, "Not done: the typed name is different"},
		{"/topics/orders/delete", url.Values{"name": {"orders"}}, "Deleted orders."},
		{"/trash/orders/restore", url.Values{}, "Restored orders with 3 partitions."},
		{"/topics/orders/delete", url.Values{"name": {"orders"}}, "Deleted orders."},
		{"/topics", url.Values{"name": {"orders"}, "partitions": {"1"}}, "Created orders with 1 partition."},
		// The form of the button also has the field for another name.
		{"/trash/orders/restore", url.Values{"as": {"orders-restored"}, "swap": {"1"}}, "Restored orders with 3 partitions."},
		{"/trash/orders/purge", url.Values{"name": {"orders"}}, "Removed orders permanently."},
		{"/topics/orders/protect", url.Values{}, "orders is protected"},
		{"/settings", url.Values{"of": {"topic/orders"}, "key": {"deletion.protection"}}, "it was true"},
		{"/topics/orders/protect", url.Values{}, `name="key" value="deletion.protection"`}, // the undo
		{"/topics/orders/unprotect", url.Values{}, `name="key" value="deletion.protection.suspended.until"`},
		{"/settings", url.Values{"of": {"topic/orders"}, "key": {"deletion.protection.suspended.until"}}, "deletion.protection.suspended.until is "},
		{"/topics/orders/delete", url.Values{"name": {"orders"}}, "Not done: topic orders is protected"},
		{"/topics/orders/unprotect", url.Values{}, "Then it is protected again."},
		{"/topics/orders/delete", url.Values{"name": {"orders"}}, `action="/trash/`},
		{"/trash/orders/purge", url.Values{"name": {"order"}}, "Not done: the typed name is different"},
		{"/trash/orders/purge", url.Values{"name": {"orders"}}, "Removed orders permanently."},
		{"/trash/orders/restore", url.Values{}, "Not done: this topic is no longer in the trash"},
		{"/access/users", url.Values{"name": {"nora"}}, "Created user nora with the password "},
		{"/access/users", url.Values{"name": {"nora"}}, "Not done: user nora exists already"},
		{"/access/users/delete", url.Values{"name": {"nora"}}, "Deleted user nora."},
		{"/deletions/protect", url.Values{"pattern": {"pay*"}}, `name="all" value=""`}, // the former patterns
		{"/deletions/protect", url.Values{"pattern": {"pay*"}}, "Not done: this needs a pattern that is not in the list"},
		// There is no authorizer.
		{"/access/rules", url.Values{"who": {"nora"}, "may": {"read"}, "kind": {"topic"}, "name": {"orders"}}, "Not done: "},
		{"/controller/move", url.Values{}, "Broker 1 was elected again"},
	} {
		if body := post(step.path, step.form); !strings.Contains(body, step.want) {
			t.Errorf("%s %v: without %q: %s", step.path, step.form, step.want, testbroker.MainPart(body))
		}
		// The broker applies a setting a moment after it was stored.
		if step.path == "/deletions/protect" && !testcluster.Poll(t, func() bool {
			_, page := c.Get(t, "/deletions")
			return strings.Contains(page, `<code class="tag">pay*</code>`)
		}) {
			t.Fatal("the console does not show the pattern")
		}
	}
}

// People log in with the name and password that they use for Kafka, and only see the resources that the access rules
// allow.
func TestTheConsoleLogsPeopleInAsKafkaDoes(t *testing.T) {
	c := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
		"sasl.mechanism.inter.broker.protocol":                "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="a" user_admin="a" user_mira="m";`,
		"authorizer.class.name":                               "kafka.security.authorizer.AclAuthorizer", "super.users": "User:admin",
	}))
	login := func(user, password string) (int, string) {
		t.Helper()
		jar := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		resp, err := jar.PostForm(c.Web+"/login", url.Values{"user": {user}, "password": {password}, "to": {"/brokers"}})
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if cookies := resp.Cookies(); len(cookies) > 0 {
			cookie := cookies[0]
			if !cookie.HttpOnly || cookie.SameSite != http.SameSiteStrictMode {
				t.Errorf("the cookie %v can be stolen", cookie)
			}
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.Web+"/access", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			req.AddCookie(cookie)
			page, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = page.Body.Close() }()
			body, err := io.ReadAll(page.Body)
			if err != nil {
				t.Fatal(err)
			}
			return resp.StatusCode, string(body)
		}
		return resp.StatusCode, ""
	}
	if status, _ := login("mira", "wrong"); status != http.StatusForbidden {
		t.Errorf("a wrong password: %d", status)
	}
	if status, body := login("mira", "m"); status != http.StatusSeeOther || !strings.Contains(body, "mira") || !strings.Contains(body, "needs the permission describe on the cluster") {
		t.Errorf("a user without rights: %d %s", status, body)
	}
	if status, body := login("admin", "a"); status != http.StatusSeeOther || strings.Contains(body, "needs the permission") || strings.Contains(body, "rules do not allow it") {
		t.Errorf("a super user: %d %s", status, body)
	}
}
