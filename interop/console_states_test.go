//go:build interop

package interop

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

// visitor is a browser that looks at the console.
type visitor struct {
	t       *testing.T
	asks    io.Writer
	answers *bufio.Reader
}

// says lists texts that a page must show, by its path.
type says map[string][]string

func newVisitor(t *testing.T) *visitor {
	t.Helper()
	cmd := exec.Command("node", filepath.Join("testdata", "console_states.mjs"), testcluster.Installed(t, "INTEROP_NODE_MODULES"), os.Getenv("KLAMM_CONSOLE_PICTURES"))
	cmd.Stderr = os.Stderr
	asks, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	answers, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = asks.Close() // the script ends with its input
		_ = cmd.Wait()
	})
	return &visitor{t, asks, bufio.NewReader(answers)}
}

// sees opens pages of a broker's console, as a user if there is one. It fails the test if a text is missing, if the
// browser reports an error, or if a page scrolls sideways.
func (v *visitor) sees(state string, b *broker, user string, pages says) {
	v.t.Helper()
	v.ask(state, map[string]any{"web": b.Web, "user": user, "password": user, "pages": pages})
}

// missedEarly is the answer if the browser has missed the early version, and has found no other problem.
const missedEarly = "missed\n"

// seesEarly is sees without scripts, for the time in which the pages wait for a frozen broker. The console waits only
// once for a broker, so that one continues for a moment before each page.
func (v *visitor) seesEarly(state string, b, frozen *broker, pages says) {
	v.t.Helper()
	for path, texts := range pages {
		answer := missedEarly
		for try := 0; try < 5 && answer == missedEarly; try++ { // a busy machine may miss the time in which the page waits
			frozen.Thaw()
			testcluster.Await(v.t, "all brokers answer the console", func() (bool, string) {
				_, page := b.Get("/groups")
				return !strings.Contains(page, "No response from"), page
			})
			frozen.Freeze()
			wait.Sleep(v.t.Context(), 1100*time.Millisecond) // the console uses answers again for a second
			answer = v.answerTo(state, map[string]any{"web": b.Web, "early": true, "mayMiss": try < 4, "pages": says{path: texts}})
		}
		if answer != "ok\n" {
			v.t.Errorf("%s: %s", state, answer)
		}
	}
}

func (v *visitor) ask(state string, question map[string]any) {
	v.t.Helper()
	if answer := v.answerTo(state, question); answer != "ok\n" {
		v.t.Errorf("%s: %s", state, answer)
	}
}

func (v *visitor) answerTo(state string, question map[string]any) string {
	v.t.Helper()
	began := time.Now()
	question["name"] = state
	ask, err := json.Marshal(question)
	if err != nil {
		v.t.Fatal(err)
	}
	if _, err := fmt.Fprintf(v.asks, "%s\n", ask); err != nil {
		v.t.Fatal(err)
	}
	answer, err := v.answers.ReadString('\n')
	if err != nil {
		v.t.Fatalf("%s: the browser ended: %v", state, err)
	}
	v.t.Logf("%s: %v", state, time.Since(began).Round(time.Millisecond))
	return answer
}

// The console names the problems during faults, and shows all data that is still available.
func TestTheConsoleDuringFaults(t *testing.T) {
	t.Parallel()
	v := newVisitor(t)
	c := newPlane(t, "log.trash.retention.ms=3600000", "offsets.topic.num.partitions=1")
	const disk = 2 // the broker with a failing disk
	dir := filepath.Join(c.brokers[disk].Dir, "b")
	failing := testcluster.NewExt4(t, dir, 64<<20)
	c.start(0, 1, 2)
	v.sees("an empty cluster", c.brokers[0], "", says{
		"/":          {"All is well", "ready for the first topic", "No topics yet"},
		"/groups":    {"No groups yet"},
		"/deletions": {"Nothing is being deleted. The trash is empty."},
	})

	c.createOnAll("orders", 4)
	c.createOnAll("old", 2)
	c.write("orders", 4)
	failing.Break()
	for p := range 4 {
		commandInput(t, strings.Repeat("x", 100_000)+"\n", "kcat", "-b", c.brokers[0].Addr, "-P", "-t", "orders", "-p", fmt.Sprint(p), "-X", "message.timeout.ms=20000", "-X", "message.max.bytes=900000").ok(t)
	}
	v.sees("a failed log dir", c.brokers[0], "", says{
		"/":          {"Broker 3 has a failed log dir: " + dir, "orders"},
		"/brokers/3": {dir, "not in sync"},
	})

	controller := c.controller()
	frozen := (controller + 1) % 3
	watch := c.brokers[(controller+2)%3]
	c.freeze(frozen)
	command(t, testcluster.Binary(), "-b", watch.Addr, "topic", "delete", "old", "--yes")
	waits := fmt.Sprintf("It waits for broker %d", frozen+1)
	v.sees("a deletion that waits", watch, "", says{
		"/":                             {"The deletion of old waits.", fmt.Sprintf("Broker %d does not answer.", frozen+1), "orders", fmt.Sprintf("The traffic lacks broker %d", frozen+1)},
		"/deletions":                    {waits, "0 of 2", "klamm deletion why old"},
		"/topics/orders?tab=partitions": {"Partitions 4", "Log end offset"},
	})
	c.thaw(frozen)

	c.freeze(controller)
	v.sees("a frozen controller", watch, "", says{
		"/controller": {fmt.Sprintf("Broker %d is the controller", controller+1), "does not answer", "Leaders"},
		"/deletions":  {"does not answer", "not known now", "Disk space Broker 1"},
	})

	c.kill(controller)
	v.sees("a killed broker", watch, "", says{
		"/":                                   {fmt.Sprintf("Broker %d is down.", controller+1), "became the controller", "orders"},
		fmt.Sprint("/brokers/", controller+1): {"down", "Its last address was", "Start it", "What waits for it"},
	})
}

// A page shows its other parts while it waits for a frozen broker, also without scripts.
func TestTheConsoleWhileItWaitsForABroker(t *testing.T) {
	t.Parallel()
	v := newVisitor(t)
	c := newPlane(t, "broker.session.timeout.ms=120000") // so that the frozen broker keeps its session when it continues
	c.start(0, 1, 2)
	c.createOnAll("orders", 6)
	c.write("orders", 6)
	controller := c.controller()
	frozen := (controller + 1) % 3
	c.freeze(frozen)
	waits := fmt.Sprintf("Waiting for broker %d.", frozen+1)
	v.seesEarly("a late page", c.brokers[(controller+2)%3], c.brokers[frozen], says{
		"/":                               {waits, "Under-replicated", "Broker 3"},
		"/brokers":                        {waits, "is the controller", "up"},
		fmt.Sprint("/brokers/", frozen+1): {waits, "replicas", "Log dirs"},
		"/topics":                         {waits, "1 topic", "orders"},
		"/topics/orders":                  {waits, "Partitions 6 Replication factor 3"},
		"/topics/orders?tab=partitions":   {waits, "Log end offset"},
		"/groups":                         {waits, "Highest lag"},
		"/deletions":                      {waits, "Nothing is being deleted.", "% full"},
	})
}

// The console's time ends before the deletion does, which goes on.
func TestTheConsoleReportsADeletionThatWaitsForAFrozenBroker(t *testing.T) {
	t.Parallel()
	c := newPlane(t, "web.access=full", "log.trash.retention.ms=3600000", "log.trash.disk.percent=100",
		"broker.session.timeout.ms=120000") // until then, the deletion waits for the frozen broker
	c.start(0, 1, 2)
	c.createOnAll("old", 3) // each broker leads a partition: only a leader's handover delays the response
	controller := c.controller()
	b := &testbroker.Browser{T: t, URL: c.brokers[(controller+2)%3].Web, Client: http.DefaultClient}
	preview := b.Get("/topics/old/delete")
	c.freeze((controller + 1) % 3)
	page := b.Shows(b.Confirm(preview), "has not ended in time, and may continue", "<h1>Deletions &amp; undo</h1>")
	if strings.Contains(page, "Not done") {
		t.Error(testbroker.Readable(page))
	}
}

// A user without permissions learns which ones are missing.
func TestTheConsoleWithoutPermissions(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "listeners=PLAINTEXT://127.0.0.1:0,LOGIN://127.0.0.1:0", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512", "web.access=full",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	command(t, testcluster.Binary(), "-b", b.Addr, "topic", "create", "orders").ok(t)
	commandInput(t, "guest\n", testcluster.Binary(), "-b", b.Addr, "user", "create", "guest", "--yes").ok(t)
	newVisitor(t).sees("no permissions", b, "guest", says{
		"/":              {"You see no partitions"},
		"/topics":        {"klamm acl allow guest"},
		"/topics/orders": {"You do not have the permission for this"},
		"/groups":        {"klamm acl allow guest"},
		"/deletions":     {"The settings about deletions are not known now"},
		"/access":        {"klamm acl allow guest"},
		"/audit":         {"klamm acl allow guest"},
	})
}

// Names, paths and errors have any length. None of them makes a page wider than the screen.
func TestTheConsoleWithLongNames(t *testing.T) {
	t.Parallel()
	// A browser does not break lines at dots and underscores. A topic's name has at most 249 characters.
	long := func(kind string) string { return (kind + strings.Repeat(".eu_west.payments", 15))[:249] }
	topic, old, group, user := long("topic"), long("old"), long("group"), long("user")
	b := newBroker(t)
	dir := filepath.Join(b.Dir, long("disk"))
	failing := testcluster.NewExt4(t, dir, 64<<20)
	b.Set("log.dirs="+filepath.Join(b.Dir, "a")+","+dir, "broker.rack="+long("rack"), "web.access=full",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
		"deletion.protection.topics="+topic, "broker.id=1",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1", "group.initial.rebalance.delay.ms=0")
	b.Start()
	klamm := func(input string, args ...string) result {
		return commandInput(t, input, testcluster.Binary(), append([]string{"-b", b.Addr}, args...)...)
	}
	for _, name := range []string{topic, old} {
		klamm("", "topic", "create", name, "--partitions", "2").ok(t)
		klamm(long("value")+"\n", "produce", name).ok(t)
	}
	command(t, "kcat", "-b", b.Addr, "-G", group, "-o", "beginning", "-c", "1", topic).ok(t)
	klamm("", "topic", "delete", old, "--yes").ok(t)
	klamm("", "acl", "allow", user, "read", "topic", topic).ok(t)
	klamm("", "quota", "set", "user="+user, "produce=1MB/s").ok(t)

	v := newVisitor(t)
	v.sees("long names", b, "", says{
		"/":                                  {topic},
		"/topics":                            {topic},
		"/topics/" + topic:                   {topic},
		"/topics/" + topic + "?tab=groups":   {group},
		"/topics/" + topic + "?tab=access":   {user},
		"/topics/" + topic + "?tab=timeline": {topic},
		"/topics/" + topic + "/delete":       {topic},
		"/groups/" + group:                   {group, topic},
		"/groups/" + group + "/seek?to=now":  {group, topic},
		"/deletions":                         {old, topic},
		"/controller":                        {"is the controller"},
		"/access":                            {user, topic},
		"/audit":                             {user, old},
	})

	failing.Break()
	klamm("", "topic", "create", "orders", "--partitions", "4") // it finds the fault, and may report it
	v.sees("a long error", b, "", says{
		"/":          {"has a failed log dir: " + dir},
		"/brokers":   {"failed: " + dir},
		"/brokers/1": {"operation not permitted"},
	})
}
