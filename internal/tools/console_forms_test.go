package tools_test

import (
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
)

func TestARefusalReturnsAllThatWasTyped(t *testing.T) {
	s := newChangedSite(t, 2, nil)
	s.run("group reset-offsets g --topic t --to 1", "topic create old", "topic delete old")
	document := "\n{\n" + strings.Repeat(`  "<a>": "é & \"x\"",`+"\n", 2000)
	for _, c := range []struct {
		path, reason string
		typed        []string
	}{
		{"/topics/t/record", "The value is not JSON", []string{"key", " k ", "value", document, "headers", "a=b\nc=d", "json", "1", "partition", "0"}},
		{"/topics/new", "7 has no unit", []string{"name", "n", "partitions", "3", "copies", "2", "cleanup", "compact,delete", "keep", "7"}},
		{"/settings", "7 has no unit", []string{"of", "topic/t", "key", "retention.ms", "value", "7"}},
		{"/access/quotas", "is not an amount", []string{"client", "bob", "limit", "consume", "value", "fast"}},
		{"/access/rules", "would have no effect", []string{"who", "bob", "may", "write", "kind", "group", "name", "g*", "host", "::1", "deny", "1"}},
		{"/trash/old", "exists already", []string{"as", "t"}},
		{"/moves/plan", "is not an amount", []string{"without", "1", "copies", "1", "throttle", "20 megs"}},
		{"/moves/plan/manual", "This is not a plan", []string{"plan", document, "throttle", "20MB"}},
		{"/groups/g/seek", "is not a time or an offset", []string{"to", "a while ago", "topic", "t:0"}},
		{"/topics/t/truncate", "is not a time", []string{"before", "a while ago"}},
	} {
		page := s.browser.Shows(s.browser.Preview(c.path, c.typed...), c.reason)
		sent := testbroker.FormOf(t, page, "Preview").Fields
		for i := 0; i < len(c.typed); i += 2 {
			if got := strings.ReplaceAll(sent.Get(c.typed[i]), "\r\n", "\n"); got != c.typed[i+1] {
				t.Errorf("%s: the field %s has %.80q", c.path, c.typed[i], got)
			}
		}
	}
}

func TestAnEditedPreviewIsShownAgainAndNotCarriedOut(t *testing.T) {
	s := newChangedSite(t, 1, nil)
	b := s.browser
	edited := b.Shows(b.Press(b.Get("/topics/new?name=n&partitions=2"), "Create", "partitions", "5"), "<dd>5</dd>")
	s.awaitState("not n-0")
	b.Shows(b.Confirm(edited), "Created n with 5 partitions.")

	// A refusal by the brokers also keeps the form.
	preview := b.Get("/topics/new?name=m&partitions=2&keep=3d")
	s.run("topic create m")
	if got := testbroker.FormOf(t, b.Shows(b.Confirm(preview), "Not done"), "Preview").Fields; got.Get("keep") != "3d" {
		t.Errorf("the form has %v", got)
	}
}

// A browser that goes back loads the preview again, and so does one that reloads.
func TestAPreviewThatIsLoadedAgainBelongsToTheSameChange(t *testing.T) {
	s := newChangedSite(t, 1, nil)
	b := s.browser
	resp, err := b.Client.PostForm(b.URL+"/topics/t/record", url.Values{"value": {"once"}})
	s.Check(err)
	s.Check(resp.Body.Close())
	address := resp.Request.URL.RequestURI()
	first, reloaded := b.Get(address), b.Get(address)
	const result = "Written to partition 0 at offset 3."
	b.Shows(b.Confirm(first), result)
	b.Shows(b.Confirm(reloaded), result)
	back := b.Shows(b.Get(address), result, "It is not carried out again.")
	lacks(t, back, "data-preview")
	s.awaitState("t-0 has offsets 0 to 4")
	b.Shows(b.Confirm(b.Shows(b.Follow(back, "Preview it again"), "<dd>once</dd>")), "at offset 4.")
}

func TestANumberMeansTheSameInAFormAsInACommand(t *testing.T) {
	s := newChangedSite(t, 1, nil)
	s.run("group reset-offsets g --topic t --to 2")
	for to, want := range map[string]int{"1": 1, "+1": 3, "-2": 0, " end ": 3} {
		preview := s.browser.Preview("/groups/g/seek", "to", to)
		if got := commandOf(t, preview); got != fmt.Sprintf(`klamm group reset-offsets g --to '{"t":{"0":%d}}'`, want) {
			t.Errorf("%q has the command %s", to, got)
		}
		out, _ := s.user.run("group reset-offsets g --dry-run -o json --to '"+to+"'", 0)
		if !regexp.MustCompile(fmt.Sprintf(`"next": *%d\b`, want)).MatchString(out) {
			t.Errorf("--to %q gives %s", to, out)
		}
	}
}

func TestAPreviewRefusesWhatACompactedTopicWould(t *testing.T) {
	s := newChangedSite(t, 1, nil)
	s.run("topic create c cleanup.policy=compact", "produce c v --key k")
	lacks(t, s.browser.Shows(s.browser.Get("/topics/c/truncate?before=all"), "has cleanup.policy=compact"), "data-preview")
	lacks(t, s.browser.Shows(s.browser.Preview("/topics/c/record", "value", "v"), "refuses a record without a key"), "data-preview")
	s.browser.Shows(s.browser.Change("/topics/c/record", "key", "k", "tombstone", "1"), "at offset 1.")
	s.user.run("topic truncate c --yes", 5, "has cleanup.policy=compact")
}

func TestANewACLSaysWhatOtherACLsMakeOfIt(t *testing.T) {
	s := newChangedSite(t, 1, map[string]string{"allow.everyone.if.no.acl.found": "true"})
	b := s.browser
	s.run("acl allow bob read topic t", "acl deny bob all topic 'secret*'")
	lacks(t, b.Shows(b.Preview("/access/rules", "who", "bob", "name", "t"), "This ACL exists already."), "data-preview")
	b.Shows(b.Change("/access/rules", "who", "bob", "name", "secret-1"), "Created the ACL", "A deny ACL takes precedence")
	answer := b.Shows(b.Get("/access?who=bob&may=read&kind=topic&name=secret-1"), "An ACL denies it")
	lacks(t, answer, "Allow it")
	b.Shows(b.Confirm(b.Follow(answer, "Delete the deny ACL")), "Deleted the ACL: User:bob may not")
	b.Shows(b.Preview("/access/rules", "who", "bob", "name", "open"), "closes it to all other users")
	b.Shows(b.Follow(b.Get("/access"), "Delete"), "open to everybody without its last ACL")
}

// Any client can create these, so the console must be able to delete them.
func TestTheConsoleDeletesWhatItListsWhateverItsName(t *testing.T) {
	s := newChangedSite(t, 1, nil)
	b := s.browser
	s.Check(s.client.SetPassword(s.Context(), "User:bob", "p", false))
	s.Check(s.client.AddRules(s.Context(), []klammapi.Rule{
		{Principal: "Group:devs", Operation: "read", Kind: "topic", Name: "t"},
		{Principal: "User: a ", Operation: "read", Kind: "group", Name: "literal* "},
		{Principal: "User:a", Operation: "read", Kind: "group", Name: "literal*"},
	}))
	for range 3 {
		b.Shows(b.Confirm(b.Follow(b.Get("/access"), "Delete")), "Deleted the ACL")
	}
	b.Shows(b.Confirm(b.Follow(b.Get("/access"), "Delete")), "Deleted user User:bob.")
	s.awaitState("not may read", "not bob")

	b.Shows(b.Change("/access/quotas", "client", "User:bob", "value", "1 MB/s"), "user=bob now has produce=1.0MB/s")
	b.Shows(b.Preview("/access/quotas", "client", "user=User:bob", "value", "1MB"), "would apply to nobody")
}

func TestTheUndoOfAReassignmentBesideAnotherKeepsTheReplicationFactor(t *testing.T) {
	s := newChangedSite(t, 3, slowCopies)
	s.Create("w", []int32{1})
	s.fill("w")
	s.run(`echo '{"version":1,"partitions":[{"topic":"w","partition":0,"replicas":[2]}]}' | reassign start - --throttle 10`)
	s.awaitState("w-0 is on [2 1]")
	b := s.browser
	b.Shows(b.Press(b.Get("/moves/plan/manual"), "Preview", "topic", "w"), "&#34;replicas&#34;:[2]}")
	b.Shows(b.Press(b.Shows(b.Change("/moves/plan", "without", "2", "throttle", "10"), "Started"), "Undo"), "Started")
	s.run("reassign throttle off")
	s.awaitState("not being reassigned", "w-0 is on [2],")
}

func TestTheUndoOfDeletedRecordsKeepsItsWarning(t *testing.T) {
	s := newChangedSite(t, 1, nil)
	b := s.browser
	s.run("group reset-offsets g --topic t --to 1")
	const warning = "Group g may have skipped these records."
	deleted := b.Change("/topics/t/truncate", "before", "all")
	s.AwaitFinding("unread-records-hidden", true) // the coordinator notes such groups in the background
	preview := b.Shows(b.Press(deleted, "Undo"), warning)
	result := b.Shows(b.Confirm(preview), "Brought back 3 records", warning, "klamm group reset-offsets g --to")
	s.run("group reset-offsets g --to latest")
	b.Confirm(b.Shows(b.Follow(result, "Reset the offsets of g"), "reads 2 again"))
	s.awaitState(`group g is at {"t":{"0":1}}`)
}

func TestAnUndoDoesNotSilentlyTakeBackALaterChange(t *testing.T) {
	s := newChangedSite(t, 1, nil)
	b := s.browser
	s.run("group reset-offsets g --topic t --to 0")
	for _, c := range []struct{ result, later, want string }{
		{b.Change("/groups/g/seek", "to", "1"), "group reset-offsets g --to 3", "have changed since the reset"},
		{b.Change("/access/quotas", "client", "bob", "value", "1MB"), "quota set bob produce=2MB",
			"was changed to produce=2.0MB/s"},
		{b.Change("/settings", "of", "topic/t", "key", "max.message.bytes", "value", "5000"),
			"topic alter t max.message.bytes=6000", "was changed to 6000"},
	} {
		s.run(c.later)
		s.awaitBroker()
		b.Shows(b.Press(c.result, "Undo"), c.want)
	}
	s.awaitState(`{"t":{"0":3}}`, "produce=2.0MB/s", "max.message.bytes=6000")
}

func TestTheUndoOfAProtectionBringsItsPauseBack(t *testing.T) {
	s := newChangedSite(t, 1, nil)
	s.run("topic protect t", "topic unprotect t --for 1h")
	before := s.awaitState("not t is protected", "suspended.until")
	s.browser.Shows(s.browser.Press(s.browser.Change("/topics/t/protect"), "Undo"), "suspended.until is ")
	s.awaitState(before)
}

func TestAPlanWarnsOfALowerReplicationFactor(t *testing.T) {
	s := newChangedSite(t, 2, nil)
	s.Create("u", []int32{1, 2}, []int32{2, 1})
	s.browser.Shows(s.browser.Get("/moves/plan?copies=1"), "This lowers the replication factor of 2 partitions, in u.")
}

func TestASimilarRecordHasTheSameBytes(t *testing.T) {
	s := newChangedSite(t, 1, nil)
	headers := func(pairs ...any) (all []kgo.RecordHeader) {
		for i := 0; i < len(pairs); i += 2 {
			h := kgo.RecordHeader{Key: pairs[i].(string)}
			if value, isText := pairs[i+1].(string); isText {
				h.Value = []byte(value)
			}
			all = append(all, h)
		}
		return all
	}
	for i, want := range []*kgo.Record{
		{Key: []byte(" k "), Value: []byte("\nplain \\n\n"), Headers: headers("a", "b=c", "a", "")},
		{Key: []byte("k"), Value: []byte("a\r\nb\nc\r")},
		{Key: []byte{}, Value: []byte{}},
		{Value: []byte(`{"a": "\\N"}`), Headers: headers("null", nil, "text", `\N`, "two", "li\nnes", " x=y ", " z ")},
		{Key: []byte("a\nb\x00"), Value: []byte("\xff\x00é")},
		{Key: []byte("-k")},
	} {
		want.Topic = fmt.Sprint("r", i)
		s.run("topic create " + want.Topic)
		cl := s.First().Client(t, kgo.ConsumeTopics(want.Topic))
		s.Check(cl.ProduceSync(s.Context(), want).FirstErr())
		form := s.browser.Follow(s.browser.Get("/topics/"+want.Topic), "Produce a similar record")
		preview := s.browser.Press(form, "Preview")
		s.browser.Shows(s.browser.Confirm(preview), "at offset 1.")
		s.run(commandOf(t, preview))
		for n := 0; n < 3; {
			for _, got := range cl.PollFetches(s.Context()).Records() {
				if n++; !reflect.DeepEqual([]any{got.Key, got.Value, got.Headers}, []any{want.Key, want.Value, want.Headers}) {
					t.Errorf("offset %d has %q, %q, %q; want %q, %q, %q", got.Offset, got.Key, got.Value, got.Headers, want.Key, want.Value, want.Headers)
				}
			}
		}
	}
	s.browser.Shows(s.browser.Preview("/topics/t/record", "value", "v", "headers", " source = test \n\n"), "<dd>source=test</dd>")
}

func TestUsersWhoChangeTheirOwnPasswordKeepItsPage(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "alter", Kind: "cluster", Name: "kafka-cluster"}}))
	preview := s.Get("/access/users/password?name=anna")
	password := shownPassword.FindStringSubmatch(s.Confirm(preview))
	if password == nil {
		t.Fatal("the page has no password")
	}
	s.console.Tidy(t.Context(), time.Now())
	s.Shows(s.Confirm(preview), password[0], "Sign out")
	s.Shows(s.Preview("/access/users", "name", "bo"), "Create user bo?")

	s.Post("/logout", nil)
	refused := s.Post("/login", url.Values{"user": {"anna"}, "password": {"first"}})
	if got := testbroker.FormOf(t, refused, "Sign in").Fields; got.Get("user") != "anna" || got.Get("password") != "" {
		t.Errorf("after a refusal, the form has %v", got)
	}
	lacks(t, s.Shows(s.Press(refused, "Sign in", "password", password[1]), "Sign out"), password[0])
}
