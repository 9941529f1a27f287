package tools_test

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/testkit/testbroker"
)

// answer is a command with its exit code, and a part of what it prints.
type answer struct {
	line string
	code int
	says string
}

func checkAnswers(t *testing.T, b *testbroker.Broker, answers []answer) {
	t.Helper()
	for _, a := range answers {
		if out, notes := b.Command(t, "", a.line, a.code); !strings.Contains(out+notes, a.says) {
			t.Errorf("%s: %s%s; want %q", a.line, out, notes, a.says)
		}
	}
}

func TestAResetBeyondTheEndOfALogIsRefused(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	b.Command(t, "", "topic create t -p 2", 0)
	b.Command(t, strings.Repeat("v\n", 10), "produce t -p 0", 0)
	const reset, beyond = "group reset-offsets g --yes ", " is beyond the log end offset 10 of partition 0 of t"
	checkAnswers(t, b, []answer{
		{reset + "--topic t --to-earliest", 0, "Reset"},
		{reset + "--to-offset 50", 2, "offset 50" + beyond + ", and likewise in 1 more partition"},
		{reset + `--to {"t":{"0":11}}`, 2, "offset 11" + beyond + ". "},
		{reset + "--shift-by 11 --live", 2, "offset 11" + beyond},
		{reset + "--shift-by 9223372036854775807", 2, "--clamp"},
		{reset + "--shift-by 3", 0, "skips 3"}, // nothing has moved so far, and partition 1 stays at its end
		{reset + "--shift-by -5", 0, "reads 3 again"},
	})
	_, page := b.Get(t, "/groups/g/seek?to=11")
	if !strings.Contains(page, beyond) || strings.Contains(page, "--clamp") {
		t.Errorf("the console shows %s", page)
	}
	checkAnswers(t, b, []answer{
		{reset + "--to-offset 50 --clamp", 0, "skips 10"},
		{reset + "--to-offset 50", 2, beyond},
		{reset + "--shift-by 1", 0, "stays"},
		{reset + "--to-offset 5", 0, "reads 5 again"},
	})
	b.Command(t, "v\nv\n", "produce t -p 1", 0)
	checkAnswers(t, b, []answer{{reset + "--to-offset 5", 2, "log end offset 2 of partition 1 of t. "}})
}

func TestACheckOfAccessKnowsTheSettingsOfTheAuthorizer(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS;User:admin",
		"allow.everyone.if.no.acl.found": "true"}))
	checkAnswers(t, b, []answer{
		{"acl deny admin write topic closed", 0, ""},
		{"acl check admin write topic closed", 0, "It is in super.users"},
		{"acl check admin write topic closed --acls-only", 4, "Only the ACLs were checked"},
		{"acl check anna write topic closed", 4, "No: no ACL allows it.\n"},
		{"acl check anna write topic open", 0, "allow.everyone.if.no.acl.found is true"},
	})
	question := url.Values{"who": {"admin"}, "may": {"write"}, "kind": {"topic"}, "name": {"closed"}}
	if _, page := b.Get(t, "/access?"+question.Encode()); !strings.Contains(page, "Yes. It is in super.users") {
		t.Errorf("the console shows %s", page)
	}
}

// Below cluster version 8, retention goes by timestamps, as in Kafka.
func TestAnImportRefusesRecordsThatRetentionWouldDelete(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"klamm.cluster.version.max": "7"}))
	b.Command(t, "", "topic create t -p 1", 0)
	file := filepath.Join(t.TempDir(), "file")
	text := `{"partition":0,"value":"new"}` + "\n" + `{"partition":0,"timestamp":1,"value":"old"}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	checkAnswers(t, b, []answer{
		{"topic import t " + file, 1, "line 2: the record is older than the retention of t"},
		{"topic import t --allow-expired " + file, 0, "Imported 2 records"},
	})
}
