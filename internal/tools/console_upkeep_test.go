package tools_test

import (
	"net/url"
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
	grow, bo := url.Values{"partitions": {"4"}}, url.Values{"name": {"bo"}}
	has(s.Post("/topics/orders/grow", grow), "Not done")
	has(s.Post("/access/users/password", bo), "Not done")
	s.check(s.admin.AddRules(ctx, []klammapi.Rule{{Principal: "User:anna", Operation: "all", Kind: "topic", Name: "*"}, {Principal: "User:anna", Operation: "all", Kind: "group", Name: "*"},
		{Principal: "User:anna", Operation: "all", Kind: "cluster", Name: "kafka-cluster"}}))

	shows("/topics/orders/grow?partitions=4", "Add 3 partitions to orders?")
	shows("/topics/orders/grow?partitions=1", "the number can only rise")
	has(s.Post("/topics/orders/grow", grow), "orders has 4 partitions now.")

	shows("/groups", `<td class="n">2</td>`)
	steps[0].Next = 100
	s.check(s.admin.Seek(ctx, "a/b", steps[:1]))
	for _, path := range []string{"/groups", "/topics/orders?tab=groups"} {
		shows(path, `<td class="n">beyond the end</td>`)
	}
	shows("/groups/a%2Fb/delete", "<dt>Topics</dt><dd>orders</dd>")
	has(s.Post("/groups/a%2Fb/delete", nil), "the typed name is different")
	has(s.Post("/groups/a%2Fb/delete", url.Values{"confirm": {"a/b"}}), "Deleted group a/b.")
	if _, err := s.admin.Group(ctx, "a/b"); !ops.NotFound.Is(err) {
		t.Errorf("after its deletion, the group gives %v", err)
	}

	shows("/access/users/password?name=anna", "Your session will end.")
	shows("/access/users/password?name=bo", "SCRAM-SHA-256")
	said := regexp.MustCompile(`has the password (\w+) now`).FindStringSubmatch(s.Post("/access/users/password", bo))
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
	has(s.Post("/access/users/delete", bo), "Deleted user bo.")
	shows("/access/users/delete?name=bo", "There is no user")

	shows("/topics/new/preview?name=n&keep=30", "30 has no unit")
	has(s.Post("/topics", url.Values{"name": {"state"}, "cleanup": {"compact"}, "keep": {"7d"}}), "Not done")
	has(s.Post("/topics", url.Values{"name": {"state"}, "cleanup": {"compact"}}), "Created state")
	shows("/topics/state?tab=settings", `cleanup.policy</a><small class="under-name">`)
	settings, err := s.admin.TopicSettings(ctx, "state")
	if s.check(err); !slices.ContainsFunc(settings, func(s ops.Setting) bool { return s.Key == "cleanup.policy" && s.Value == "compact" }) {
		t.Errorf("the topic is not compacted: %v", settings)
	}
}
