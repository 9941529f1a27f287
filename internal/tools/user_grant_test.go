package tools_test

import (
	"encoding/json"
	"regexp"
	"testing"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestAnOwnerManagesItsPrefixAndNothingElse(t *testing.T) {
	t.Parallel()
	as := startWithACLs(t, "schema.registry.listen", "127.0.0.1:0")
	admin, _ := as("admin")
	admin.run("topic create payroll", 0)
	admin.with(orderV1).run("schema add payroll-value - --type avro", 0)
	admin.run("user grant carl --owner 'pay*' --dry-run", 0, "pay* matches 1 topic already: payroll.", "Nothing has changed")
	admin.run("user grant carl --owner 'pay.*'", 0, "User:carl has no SCRAM password")

	carl, _ := as("carl")
	carl.run("topic create pay.charges", 0)
	carl.with(orderV1).run("schema add pay.charges-value - --type avro", 0)
	for _, line := range []string{`produce pay.charges '{"total":1}'`, "topic describe pay.charges",
		"topic alter pay.charges retention.ms=1d --yes", "topic add-partitions pay.charges --num 1 --yes",
		"group reset-offsets pay.billing --topic pay.charges --to-earliest --yes", "group delete pay.billing --yes",
		"undo pay.billing --yes", "topic delete pay.charges --yes", "undo pay.charges --yes",
		"schema compatibility pay.charges-value --set none"} {
		carl.run(line, 0)
	}
	carl.prints("consume pay.charges", `{"total":1}`+"\n")
	carl.prints("topic list -o name", "pay.charges\n")
	carl.prints("schema list -o name", "pay.charges-value\n")
	carl.run("schema delete pay.charges-value --yes", 0)
	for _, line := range []string{"topic create payroll2", "consume payroll", "produce payroll x", "schema show payroll-value",
		"schema delete payroll-value --yes", "group reset-offsets billing --topic pay.charges --to-earliest --yes",
		"acl allow carl read topic payroll", "user grant carl --owner 'payr*'", "quota set user=carl produce=1GB/s",
		"config set brokers log.retention.ms=1d --yes"} {
		carl.run(line, 4)
	}

	admin.run("user revoke carl --owner 'pay.*'", 0, "Removed 3 ACLs.")
	carl.run("consume pay.charges", 4)
}

func TestAGrantWithABadNameChangesNothing(t *testing.T) {
	t.Parallel()
	admin, _ := startWithACLs(t, "schema.registry.listen", "127.0.0.1:0")("admin")
	before, _ := admin.run("acl list", 0)
	for line, reason := range map[string]string{
		"user grant carl":                                   "an option is needed to say what to grant",
		"user revoke carl":                                  "an option is needed to say what to revoke",
		"user create dora --owner '*'":                      "would include __consumer_offsets",
		"user grant carl --owner '_s*'":                     "would include _schemas",
		"user grant carl --owner 'p*y'":                     "is not a name for --owner",
		"user grant carl --producer a --streams 'totals-*'": "is not a name for --streams",
		"user grant carl --connect 'a/b'":                   "is not a name for --connect",
		"user grant '*' --streams totals":                   "would be a wildcard",
	} {
		admin.run(line, 2, reason)
	}
	admin.prints("acl list", before)
}

func TestAUserIsDescribedAsFarAsItIsKnown(t *testing.T) {
	t.Parallel()
	as := startWithACLs(t, "schema.registry.listen", "127.0.0.1:0")
	admin, _ := as("admin")
	for _, line := range []string{"user create totals --streams totals --consumer orders", "acl allow '*' describe topic news",
		"acl deny totals read topic orders --host 10.1.2.3", "quota set user=totals produce=1MB/s",
		"quota set user=totals2 produce=2MB/s", "quota set 'user=*' consume=3MB/s"} {
		admin.run(line, 0)
	}
	shown, _ := admin.run("user describe User:totals", 0)
	want := `^User:totals, SCRAM-SHA-512 RESOURCE OPERATIONS HOST THROUGH group totals read - - topic news describe - User:\* ` +
		`topic orders not read 10.1.2.3 - topic orders read - - topic totals-\* create, delete, describe-configs, read, write - - ` +
		`transactional-id totals-\* write - - ENTITY QUOTAS user=\* consume=3.0MB/s user=totals produce=1.0MB/s Clients: none$`
	if !regexp.MustCompile(want).MatchString(testbroker.SingleSpaced(shown)) {
		t.Errorf("got\n%s", shown)
	}
	admin.run("user create team:shop", 0)
	admin.run("user grant team:shop --producer news", 0, "User:team:shop may write")
	admin.run("user describe team:shop", 0, "create, write")
	admin.run("user describe admin", 0, "super.users")
	admin.run("user describe bert", 0, "no SCRAM password", "topic retries")
	admin.run("user describe totlas", 3, "Did you mean totals?")

	anna, _ := as("anna")
	anna.run("user describe totals", 4)
	admin.run("acl allow anna describe cluster", 0)
	anna.run("user describe totals", 0, "Quotas: not known", "topic totals-*")
	var d ops.UserDescription
	if text, _ := anna.run("user describe totals -o json", 0); json.Unmarshal([]byte(text), &d) != nil || d.Unknown["quotas"] == "" {
		t.Errorf("got %s", text)
	}
}
