package tools_test

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/console"
)

// consoleChange is a change in the console of a changedSite.
type consoleChange struct {
	route    string // its pattern, if that is not the path of address
	address  string // of its preview; ID stands for the result of prepare
	brokers  int
	settings map[string]string
	before   []string // commands
	prepare  func(*changedSite) string
	// from and to are facts of the state before and after it, see awaitState.
	from, to []string
	hasUndo  bool
	// meanwhile outdates the preview, with commands or otherwise. Both are nil if nothing can.
	meanwhile []string
	outdate   func(*changedSite)
}

var (
	replaceT     = []string{"topic delete t", "topic create t -r 1", "produce t 1", "produce t 2", "produce t 3"}
	groupAtOne   = []string{"group reset-offsets g --topic t --to 1"}
	hasThree     = []string{"t-0 has offsets 0 to 3"}
	withRegistry = map[string]string{"schema.registry.listen": "127.0.0.1:0"}
	waits        = map[string]string{"topic.deletion.offline.replicas": "wait"}
)

func addOrder(schema string) []string {
	return []string{shell.Command("echo", schema) + " | schema add t-value - --type avro"}
}

func facts(texts ...string) []string { return texts }

// deleteT deletes the topic t, and returns its id.
func deleteT(s *changedSite) string {
	id, err := s.client.TopicID(s.Context(), "t")
	s.Check(err)
	s.Delete("t")
	return id
}

// truncateT deletes the first record of t, and returns the id of the undo entry.
func truncateT(s *changedSite) string {
	s.run("topic truncate t --offsets 0:1")
	list, err := s.client.Undoable(s.Context())
	s.Check(err)
	return list.Entries[0].ID
}

// blockDeletion begins the deletion of a topic w that waits for broker 2, and returns the topic's id.
func blockDeletion(s *changedSite) string {
	s.Create("w", []int32{1, 2})
	s.WantEnds("w", 3)
	id, err := s.client.TopicID(s.Context(), "w")
	s.Check(err)
	s.Stop(2)
	_, _ = s.client.DeleteTopics(s.Context(), []string{"w"}) // it reports that the deletion waits
	s.First().AwaitPage(s.T, "/deletions", "Cancel and restore")
	return id
}

// slowCopies lets a follower fetch one batch at a time.
var slowCopies = map[string]string{"replica.fetch.max.bytes": "1024"}

// fill writes so much to a topic that a throttled replica does not catch up.
func (s *changedSite) fill(topic string) {
	producer := s.First().Client(s, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 30 { // the throttle lets one pass in each of its windows
		s.Check(producer.ProduceSync(s.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 50_000)}).FirstErr())
	}
}

// beginReassignment creates a topic on broker 1, and begins to add a replica.
func (s *changedSite) beginReassignment(topic string) {
	s.Create(topic, []int32{1})
	s.fill(topic)
	s.run(`echo '{"version":1,"partitions":[{"topic":"` + topic + `","partition":0,"replicas":[1,2]}]}' | reassign start - --throttle 10`)
}

func reassignW(s *changedSite) string {
	s.beginReassignment("w")
	return ""
}

var consoleChanges = []consoleChange{
	{address: "/topics/new?name=n&partitions=2&keep=3d", from: facts("not n-0"), to: facts("n-1 has offsets 0 to 0", "n has retention.ms=259200000"),
		hasUndo: true, meanwhile: []string{"topic create n"}},
	{route: "/topics/{topic}/delete", address: "/topics/t/delete", from: hasThree, to: facts("not t-0", "t is in the trash"),
		hasUndo: true, meanwhile: replaceT},
	{route: "/topics/{topic}/grow", address: "/topics/t/grow?partitions=3", from: facts("not t-1"), to: facts("t-2 has", "not t-3"),
		meanwhile: replaceT},
	{route: "/topics/{topic}/truncate", address: "/topics/t/truncate?before=all", from: hasThree, to: facts("t-0 has offsets 3 to 3"),
		hasUndo: true, meanwhile: replaceT},
	{route: "/topics/{topic}/protect", address: "/topics/t/protect", from: facts("not t is protected", "not t has deletion"),
		to: facts("t is protected"), hasUndo: true, meanwhile: replaceT},
	{route: "/topics/{topic}/unprotect", address: "/topics/t/unprotect", before: []string{"topic protect t"},
		from: facts("t is protected"), to: facts("not t is protected"), hasUndo: true,
		meanwhile: slices.Concat([]string{"topic unprotect t"}, replaceT, []string{"topic protect t"})},
	{route: "/topics/{topic}/record", address: "/topics/t/record?key=k&value=v&headers=a%3Db", from: hasThree,
		to: facts("t-0 has offsets 0 to 4"), meanwhile: replaceT},
	{address: "/rules/set?pattern=t*&bytes.max=1.5GB&retention.max=30d", before: []string{"rule set 't*' replicas.min=1"},
		from: facts("the rule t* has replicas.min=1"), to: facts("the rule t* has retention.max=30d bytes.max=1500MB"),
		hasUndo: true, meanwhile: []string{"rule set 't*' partitions.max=5"}},
	{address: "/rules/delete?pattern=t*", before: []string{"rule set 't*' replicas.min=1"}, from: facts("the rule t* has"),
		to: facts("not the rule"), hasUndo: true, meanwhile: []string{"rule set 't*' partitions.max=5"}},
	{address: "/selected/protect?topic=t&topic=u", before: []string{"topic create u"}, from: facts("not is protected"),
		to: facts("t is protected", "u is protected"), hasUndo: true, meanwhile: replaceT},
	{address: "/selected/delete?topic=t&topic=u", before: []string{"topic create u"}, from: facts("t-0 has offsets 0 to 3", "u-0"),
		to: facts("not t-0", "not u-0", "not being deleted"), hasUndo: true, meanwhile: replaceT},
	{address: "/settings?of=topic/t&key=max.message.bytes&value=2MB", from: facts("not t has max"),
		to: facts("t has max.message.bytes=2000000"), hasUndo: true, meanwhile: []string{"topic alter t max.message.bytes=5000"}},
	{address: "/schema/add?subject=t-value&type=AVRO&schema=" + url.QueryEscape(orderV2), settings: withRegistry,
		before: addOrder(orderV1), from: facts("has version 1", "not has version 2"), to: facts("has version 2", "not has version 3"),
		hasUndo: true, meanwhile: addOrder(strings.Replace(orderV2, "note", "other", 1))},
	{address: "/schema/delete?subject=t-value", settings: withRegistry, before: addOrder(orderV1), from: facts("t-value has version 1"),
		to: facts("not t-value"), hasUndo: true, meanwhile: addOrder(orderV2)},
	{route: "/groups/{group}/seek", address: "/groups/g/seek?to=%2B1", before: groupAtOne, from: facts(`{"t":{"0":1}}`),
		to: facts(`{"t":{"0":2}}`), hasUndo: true, meanwhile: []string{"group reset-offsets g --to 3"}},
	{route: "/groups/{group}/delete", address: "/groups/g/delete", before: groupAtOne, from: facts(`group g is at {"t":{"0":1}}`),
		to: facts("not group g"), hasUndo: true, meanwhile: []string{"group reset-offsets g --to 3"}},
	{route: "/trash/{id}", address: "/trash/ID", prepare: deleteT, from: facts("not t-0"), to: hasThree, hasUndo: true,
		meanwhile: []string{"topic create t"}},
	{route: "/trash/{id}/purge", address: "/trash/ID/purge", prepare: deleteT, from: facts("t is in the trash"), to: facts("not in the trash"),
		meanwhile: []string{"trash restore t", "produce t new", "topic delete t"}},
	{route: "/backup/{id}/restore", address: "/backup/t/restore?as=n", from: facts("not n-0"), to: facts("n-0 has offsets 0 to 3"),
		settings: map[string]string{"bucket.url": "DIR", "bucket.without.encryption": "true", "bucket.interval.ms": "100"},
		prepare: func(s *changedSite) string {
			now := time.Now()
			s.Await("a restore point", func() bool {
				b, err := backup.Status(s.Context(), s.client)
				return err == nil && b.Point.After(now)
			})
			return ""
		}, meanwhile: []string{"topic create n"}},
	{route: "/undo/{id}/apply", address: "/undo/ID/apply", prepare: truncateT, from: facts("t-0 has offsets 1 to 3"), to: hasThree,
		meanwhile: []string{"topic truncate t --offsets 0:2"}},
	{route: "/undo/{id}/purge", address: "/undo/ID/purge", prepare: truncateT, from: facts("can be brought back"),
		to: facts("not can be brought back"), meanwhile: []string{"topic truncate t --offsets 0:2"}},
	{route: "/deletions/{id}/cancel", address: "/deletions/ID/cancel", brokers: 2, settings: waits, prepare: blockDeletion,
		from: facts("not w-0"), to: facts("w-0 has offsets 0 to 3"), meanwhile: []string{"deletion finish w --without 2"}},
	{route: "/deletions/{topic}/without/{broker}", address: "/deletions/w/without/2", brokers: 2, settings: waits, prepare: blockDeletion,
		from: facts("w is being deleted"), to: facts("not being deleted", "w is in the trash"), meanwhile: []string{"undo w"}},
	{address: "/deletions/protect?pattern=t*", from: facts("not is protected", "not deletion.protection.topics"),
		to: facts("the brokers have deletion.protection.topics=t*"), hasUndo: true,
		meanwhile: []string{"config set brokers deletion.protection.topics=pay*"}},
	{address: "/moves/plan?without=1", brokers: 2, from: facts("t-0 is on [1]"), to: facts("t-0 is on [2]"), hasUndo: true,
		outdate: func(s *changedSite) { s.Move("t", 1, 2) }},
	{address: `/moves/plan/manual?plan={"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,2]}]}`, brokers: 2,
		from: facts("t-0 is on [1]"), to: facts("t-0 is on [1 2]", "not being reassigned"), hasUndo: true,
		outdate: func(s *changedSite) { s.Move("t", 2) }},
	{address: "/moves/throttle?throttle=20", brokers: 2, settings: slowCopies, prepare: reassignW,
		from: facts("w-0 is being reassigned", "throttled.rate=10\n"), to: facts("throttled.rate=20\n"), hasUndo: true,
		meanwhile: []string{"reassign throttle 30"}},
	{address: "/moves/cancel", brokers: 2, settings: slowCopies, prepare: reassignW, from: facts("w-0 is being reassigned"),
		to: facts("not being reassigned", "w-0 is on [1]"), outdate: func(s *changedSite) { s.beginReassignment("x") }},
	{address: "/moves/elect", brokers: 2, prepare: func(s *changedSite) string { s.Move("t", 2, 1); return "" },
		from: facts("t-0 is on [2 1], led by 1"), to: facts("t-0 is on [2 1], led by 2")},
	{address: "/moves/balance?throttle=", brokers: 2, prepare: func(s *changedSite) string { s.Create("u", []int32{1}); return "" },
		from: facts("not is on [2]"), to: facts("is on [2]", "is on [1]"), outdate: func(s *changedSite) { s.Move("t", 1, 2); s.Move("u", 1, 2) }},
	{route: "/brokers/{broker}/remove", address: "/brokers/2/remove?throttle=", brokers: 2,
		prepare: func(s *changedSite) string { s.Move("t", 2); return "" },
		from:    facts("t-0 is on [2]"), to: facts("t-0 is on [1]", "broker 2 is decommissioned"), outdate: func(s *changedSite) { s.Move("t", 2, 1) }},
	{route: "/brokers/{broker}/forget", address: "/brokers/3/forget", brokers: 3,
		prepare: func(s *changedSite) string { s.Move("t", 1, 3); s.Stop(3); return "" },
		from:    facts("t-0 is on [1 3]"), to: facts("t-0 is on [1 2]"), outdate: func(s *changedSite) { s.Start(3) }},
	{route: "/brokers/{broker}/keep", address: "/brokers/2/keep", brokers: 2, before: []string{"broker decommission 2 --wait"},
		from: facts("broker 2 is decommissioned"), to: facts("not is decommissioned")},
	{route: "/brokers/{broker}/level", address: "/brokers/1/level?logger=kafka.controller&level=WARN", from: facts("not logs"),
		to: facts("kafka.controller logs WARN"), hasUndo: true, meanwhile: []string{"broker log-level 1 kafka.controller ERROR"}},
	{address: "/controller/move", from: facts("epoch 1\n"), to: facts("epoch 2\n"), meanwhile: []string{"controller move"}},
	{address: "/access/rules?who=Group:devs&may=read&kind=topic&name=t*", from: facts("not devs"),
		to: facts("Group:devs may read every topic whose name begins with t"), hasUndo: true,
		meanwhile: []string{"acl allow Group:devs read topic 't*'"}},
	{address: "/access/rules/remove?who=Group:devs&may=read&kind=topic&name=t&prefix=1", before: []string{"acl allow Group:devs read topic 't*'"},
		from: facts("Group:devs may read"), to: facts("not devs"), hasUndo: true, meanwhile: []string{"acl delete Group:devs read topic 't*'"}},
	{address: "/access/quotas?client=CN%3Dx,O%3Dy&limit=requests&value=0.5", from: facts("not user="), to: facts("user=CN=x,O=y has requests="),
		hasUndo: true, meanwhile: []string{"quota set user=CN=x,O=y requests=7"}},
	{address: "/access/users?name=User:bob", from: facts("not bob"), to: facts("user bob exists"), hasUndo: true,
		meanwhile: []string{"user create bob"}},
	{address: "/access/users/password?name=bob", before: []string{"user create bob"}, from: facts("user bob exists"),
		to: facts("user bob exists"), meanwhile: []string{"user delete bob"}},
	{address: "/access/users/delete?name=bob", before: []string{"user create bob", "acl allow bob read topic t"},
		from: facts("user bob exists", "bob may read"), to: facts("not bob"), meanwhile: []string{"acl allow bob write topic t"}},
}

func (c consoleChange) pattern() string {
	path, _, _ := strings.Cut(c.address, "?")
	return cmp.Or(c.route, path)
}

// open starts a cluster, and returns the preview of the change, which must have changed nothing.
func (c consoleChange) open(t *testing.T) (s *changedSite, preview string) {
	settings := testbroker.Settings(c.settings)
	if settings["bucket.url"] != "" {
		settings["bucket.url"] = "file://" + t.TempDir()
	}
	s, address := newChangedSite(t, c.brokers, settings), c.address
	if s.run(c.before...); c.prepare != nil {
		address = strings.Replace(address, "ID", c.prepare(s), 1)
	}
	s.awaitState(c.from...)
	before := s.changes()
	preview = s.browser.Get(address)
	if after := s.changes(); after != before {
		t.Fatalf("the preview has made %d changes", after-before)
	}
	s.awaitState(c.from...)
	return s, preview
}

// changes returns the number of changes that the console has made, by the audit log.
func (s *changedSite) changes() (n int) {
	s.Helper()
	all, err := auditlog.NewReader(s.client).Select(s.Context(), klammapi.ChangeQuery{Last: 1000})
	s.Check(err)
	for _, c := range all {
		if strings.HasPrefix(c.Client, "console") && c.Refused == "" {
			n++
		}
	}
	return n
}

// A new kind of change has to join consoleChanges.
func TestEveryChangeOfTheConsoleIsTested(t *testing.T) {
	s, err := console.New(console.Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	others := []string{"/login", "/login/link", "/logout", "/changes/{intent}/{plan}", "/changes/undo"}
	for _, pattern := range s.Patterns() {
		path, isPosted := strings.CutPrefix(pattern, http.MethodPost+" ")
		isTested := slices.ContainsFunc(consoleChanges, func(c consoleChange) bool { return c.pattern() == path })
		if isPosted && !isTested && !slices.Contains(others, path) {
			t.Errorf("consoleChanges lacks %s", path)
		}
	}
}

// pressThrice sends a form twice at the same time, as a double click does, and once more afterwards, as after Back.
// All must lead to the same result, which it returns.
func (s *changedSite) pressThrice(f testbroker.Form) (page string) {
	s.Helper()
	s.First().Log.Take()
	var pages [3]string
	var clicks sync.WaitGroup
	for i := range 2 {
		clicks.Go(func() { pages[i] = s.browser.Post(f.Action, f.Fields) })
	}
	clicks.Wait()
	pages[2] = s.browser.Post(f.Action, f.Fields)
	for _, other := range pages[1:] {
		if noteOf(other) != noteOf(pages[0]) {
			s.Fatalf("one request leads to %s\nand another to %s", testbroker.Readable(pages[0]), testbroker.Readable(other))
		}
	}
	if n := strings.Count(s.First().Log.Take(), "change requested in the console"); n > 1 {
		s.Fatalf("the change was made %d times", n)
	}
	return pages[0]
}

func TestTheButtonOfAPreviewCarriesItOutOnce(t *testing.T) {
	t.Parallel()
	for _, c := range consoleChanges {
		t.Run(c.pattern(), func(t *testing.T) {
			s, preview := c.open(t)
			result := s.pressThrice(testbroker.Confirmation(t, preview))
			if note := noteOf(result); !strings.HasPrefix(note, `break "`) {
				t.Fatalf("the result is %s", note)
			}
			s.awaitState(c.to...)
			if !c.hasUndo {
				return
			}
			undone := s.pressThrice(testbroker.FormOf(t, result, "Undo"))
			if strings.Contains(undone, " data-preview>") {
				undone = s.pressThrice(testbroker.Confirmation(t, undone))
			}
			if note := noteOf(undone); !strings.HasPrefix(note, `break "`) {
				t.Fatalf("the undo leads to %s", testbroker.Readable(undone))
			}
			s.awaitState(c.from...)
		})
	}
}

func TestTheCommandOfAPreviewMakesTheSameChange(t *testing.T) {
	t.Parallel()
	for _, c := range consoleChanges {
		t.Run(c.pattern(), func(t *testing.T) {
			s, preview := c.open(t)
			s.run(commandOf(t, preview))
			s.awaitState(c.to...)
		})
	}
}

func TestAnOutdatedPreviewChangesNothing(t *testing.T) {
	t.Parallel()
	for _, c := range consoleChanges {
		if c.meanwhile == nil && c.outdate == nil {
			continue
		}
		t.Run(c.pattern(), func(t *testing.T) {
			s, preview := c.open(t)
			if s.run(c.meanwhile...); c.outdate != nil {
				c.outdate(s)
			}
			s.awaitBroker()
			before := s.changes()
			if note := noteOf(s.browser.Confirm(preview)); !strings.Contains(note, "Not done: ") {
				t.Errorf("the result is %s", note)
			}
			if after := s.changes(); after != before {
				t.Errorf("it has made %d changes", after-before)
			}
		})
	}
}

// awaitBroker waits until the console's broker has learnt of all changes so far. It applies them in order.
func (s *changedSite) awaitBroker() {
	s.Helper()
	s.marks++
	mark := fmt.Sprint("log.cleaner.backoff.ms=", 1000+s.marks)
	s.run("config set broker/1 " + mark)
	s.awaitState(mark)
}
