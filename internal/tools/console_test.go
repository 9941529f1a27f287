package tools_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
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

// By default the console is read-only. Its previews then have the command instead of a button that would be refused.
func TestAReadOnlyConsoleHasNoButtonsForChanges(t *testing.T) {
	c := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	if _, err := kadm.NewClient(c.Client(t)).CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	b := c.Browser(t)
	lacks(t, b.Shows(b.Press(b.Get("/topics/new"), "Preview", "name", "news"), "klamm topic create news"), "/changes/")
	lacks(t, b.Shows(b.Get("/topics/orders/delete"), "klamm topic delete orders", "read-only"), "/changes/")
	lacks(t, testbroker.MainPart(b.Get("/topics/orders")), `method="post"`)
}

// The previews refuse what cannot be done, and the page after a change shows its result.
func TestTheConsoleMakesRequestedChanges(t *testing.T) {
	t.Parallel()
	c := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full", "log.trash.retention.ms": "3600000"}))
	b := c.Browser(t)
	move := func(partition, replica int) string {
		return fmt.Sprintf(`{"version":1,"partitions":[{"topic":"orders","partition":%d,"replicas":[%d]}]}`, partition, replica)
	}
	b.Shows(b.Change("/topics/new", "name", "orders", "partitions", "3", "keep", "7d"), "Created orders with 3 partitions.")
	b.Shows(b.Preview("/topics/new", "name", "orders"), "Topic orders exists already")
	b.Shows(b.Change("/settings", "of", "topic/orders", "key", "retention.ms", "value", "9d"),
		"is now 9 days (was 7 days).")
	b.Shows(b.Change("/topics/orders/record", "key", "k", "value", "v"), "at offset 0.")
	b.Shows(b.Preview("/settings", "of", "topic/orders", "key", "cleanup.policy", "value", "compact"), "will delete all records of orders except")
	b.Shows(b.Change("/access/quotas", "client", "nora", "limit", "produce", "value", "1MB"),
		"user=nora now has produce=1.0MB/s (before: no limit")
	b.Shows(b.Change("/brokers/1/level", "logger", "kafka.controller", "level", "TRACE"),
		"kafka.controller is TRACE now. The broker reverts the level after 10 min.")
	for plan, want := range map[string]string{
		move(0, 9): "The plan moves partition 0 of orders to broker 9, which is not running",
		move(7, 1): "Topic orders has no partition 7",
		move(0, 1): "No reassignment is needed.",
		"{":        "This is not a plan",
	} {
		b.Shows(b.Preview("/moves/plan/manual", "plan", plan), want)
	}
	b.Shows(b.Press(b.Get("/moves/plan/manual"), "Preview", "topic", "orders"), "&#34;partition&#34;:2,&#34;replicas&#34;:[1]}")
	b.Shows(b.Preview("/moves/throttle", "throttle", "20MB"), "No reassignment is running.")
	b.Shows(b.Change("/moves/throttle"), "Removed the replication throttle.")

	b.Shows(b.Change("/groups/billing/seek", "to", `{"orders":{"0":0,"1":0}}`), "{&#34;orders&#34;:{&#34;0&#34;:-1,&#34;1&#34;:-1,&#34;2&#34;:-1}}")
	newest := b.Shows(b.Change("/groups/billing/seek", "to", "newest"), "Reset the offsets of billing in 3 partitions.")
	b.Shows(b.Confirm(b.Get("/groups/billing/seek?to=oldest")), "Reset the offsets of billing")
	b.Shows(newest, "klamm group reset-offsets billing --to &#39;{&#34;orders&#34;:{&#34;0&#34;:0,&#34;1&#34;:0,&#34;2&#34;:-1}}&#39;")

	b.Shows(b.Change("/topics/orders/delete"), "Deleted orders.")
	b.Shows(b.Change("/trash/orders"), "Restored orders with 3 partitions.")
	b.Change("/topics/orders/delete")
	b.Change("/topics/new", "name", "orders", "partitions", "1")
	b.Shows(b.Confirm(b.Follow(b.Get("/trash/orders"), "Swap the two")), "Restored orders with 3 partitions.")
	b.Shows(b.Change("/trash/orders/purge"), "Removed orders permanently.")

	b.Shows(b.Press(b.Shows(b.Change("/topics/orders/protect"), "orders is protected"), "Undo"), "(was true)")
	b.Change("/topics/orders/protect")
	b.Shows(b.Press(b.Change("/topics/orders/unprotect"), "Undo"), "deletion.protection.suspended.until is ")
	protected := b.Shows(b.Get("/topics/orders/delete"), "Topic orders is protected")
	b.Shows(b.Confirm(b.Follow(protected, "End protection for 10 minutes")), "Then it is protected again.")
	b.Change("/topics/orders/delete")
	b.Shows(b.Press(b.Get("/trash/orders/purge"), "Remove permanently", "confirm", "order"), "Not done: to confirm this change, type orders.")
	b.Shows(b.Change("/trash/orders/purge"), "Removed orders permanently.")
	b.Shows(b.Get("/trash/orders"), "This topic is no longer in the trash")

	b.Shows(b.Change("/access/users", "name", "nora"), "Created user nora", "The password is ")
	b.Shows(b.Preview("/access/users", "name", "nora"), "User nora exists already")
	b.Shows(b.Change("/access/users/delete", "name", "nora"), "Deleted user nora.")
	b.Shows(b.Change("/deletions/protect", "pattern", "pay*"), "Nobody can delete topics that match pay* now.")
	c.AwaitPage(t, "/deletions", `<code class="tag">pay*</code>`) // the broker applies it a moment after it was stored
	b.Shows(b.Preview("/deletions/protect", "pattern", "pay*"), "are protected already")
	b.Shows(b.Preview("/access/rules", "who", "nora", "name", "orders"), "The brokers have no authorizer")
	b.Shows(b.Change("/controller/move"), "Broker 1 won the election, and is still the controller")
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
