package tools_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

var shownPassword = regexp.MustCompile(`class="secret">(\w+)<`)

func TestTheConsoleChangesGroupsPartitionsAndUsers(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	ctx := t.Context()
	steps, err := s.admin.PlanSeek(ctx, "a/b", []string{"orders"}, ops.SeekTo{Oldest: true})
	s.check(err)
	s.check(s.admin.Seek(ctx, "a/b", steps))
	s.check(s.admin.SetPassword(ctx, "bo", "old", true))
	s.check(s.admin.SetPassword(ctx, "bo", "old", false))
	has := func(page, want string) {
		t.Helper()
		if !strings.Contains(page, want) {
			t.Errorf("without %q: %s", want, testbroker.MainPart(page))
		}
	}
	shows := func(path, want string) {
		t.Helper()
		if !testcluster.Poll(t, func() bool { return strings.Contains(s.Get(path), want) }) {
			has(s.Get(path), want)
		}
	}
	has(s.Preview("/topics/orders/grow", "partitions", "4"), "klamm acl allow User:anna alter topic orders")
	has(s.Preview("/access/users/password", "name", "bo"), "needs the permission describe")
	s.check(s.admin.AddRules(ctx, []klammapi.Rule{{Principal: "User:anna", Operation: "all", Kind: "topic", Name: "*"}, {Principal: "User:anna", Operation: "all", Kind: "group", Name: "*"},
		{Principal: "User:anna", Operation: "all", Kind: "cluster", Name: "kafka-cluster"}}))

	shows("/topics/orders/grow?partitions=4", "Add 3 partitions to orders?")
	shows("/topics/orders/grow?partitions=1", "the number can only be increased")
	has(s.Change("/topics/orders/grow", "partitions", "4"), "orders now has 4 partitions")

	shows("/groups", `<td class="n">2</td>`)
	steps[0].Next = 100
	s.check(s.admin.Seek(ctx, "a/b", steps[:1]))
	for _, path := range []string{"/groups", "/topics/orders?tab=groups"} {
		shows(path, `<td class="n">beyond the end</td>`)
	}
	shows("/groups/a%2Fb/delete", "<dt>Topics</dt><dd>orders</dd>")
	has(s.Press(s.Get("/groups/a%2Fb/delete"), "Delete"), "to confirm this change, type a/b")
	has(s.Change("/groups/a%2Fb/delete"), "Deleted group a/b")
	if _, err := s.admin.Group(ctx, "a/b"); !ops.NotFound.Is(err) {
		t.Errorf("after its deletion, the group gives %v", err)
	}

	shows("/access/users/password?name=anna", "You stay signed in.")
	shows("/access/users/password?name=bo", "SCRAM-SHA-256")
	said := shownPassword.FindStringSubmatch(s.Change("/access/users/password", "name", "bo"))
	if said == nil {
		t.Fatal("the page has no new password")
	}
	if !testcluster.Poll(t, func() bool {
		c, err := ops.Open(ctx, s.brokers, kgo.SASL(scram.Auth{User: "bo", Pass: said[1]}.AsSha512Mechanism()))
		if err == nil {
			defer c.Close()
			_, err = c.Conn.Cluster(ctx)
		}
		return err == nil
	}) {
		t.Error("the new password does not work")
	}
	shows("/access/users/delete?name=bo", "Delete user bo?")
	has(s.Change("/access/users/delete", "name", "bo"), "Deleted user bo.")
	shows("/access/users/delete?name=bo", "There is no user")

	shows("/topics/new?name=n&keep=30", "30 has no unit")
	has(s.Preview("/topics/new", "name", "state", "cleanup", "compact", "keep", "7d"), "Compaction alone keeps")
	has(s.Change("/topics/new", "name", "state", "cleanup", "compact"), "Created state")
	shows("/topics/state?tab=settings", `cleanup.policy</a><small class="under-name">`)
	settings, err := s.admin.TopicSettings(ctx, "state")
	if s.check(err); !slices.ContainsFunc(settings, func(s ops.Setting) bool { return s.Key == "cleanup.policy" && s.Value == "compact" }) {
		t.Errorf("the topic is not compacted: %v", settings)
	}
}
