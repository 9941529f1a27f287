package recovery_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestARestorationUnderAnotherNameNeedsRightsOnTheOldOne(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true"}))
	adm := kadm.NewClient(r.Client(t))
	created, err := adm.CreateTopic(t.Context(), 1, 1, nil, "secret")
	if err != nil {
		t.Fatal(err)
	}
	testbroker.DeleteTopic(t, adm, "secret")
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	deleted, err := c.DeletedTopics(t.Context())
	if err != nil || len(deleted) != 1 {
		t.Fatalf("%v is not in the trash: %v", created.ID, err)
	}
	rule := kadm.NewACLs().Allow("User:ANONYMOUS").Topics("secret").Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := adm.CreateACLs(t.Context(), rule); err != nil {
		t.Fatal(err)
	}
	answer, _ := adm.CreateTopic(t.Context(), -1, -1, restoreWith(deleted[0].TopicID), "mine")
	if !errors.Is(answer.Err, kerr.TopicAuthorizationFailed) || strings.Contains(answer.ErrMessage, "secret") {
		t.Errorf("%v: %s; want a refusal without the name", answer.Err, answer.ErrMessage)
	}
	_, err = c.RestoreTopic(t.Context(), ops.Restore{Topic: "secret", As: "mine"}, false)
	if !ops.Denied.Is(err) || !strings.Contains(err.Error(), "read and delete on topic secret") {
		t.Errorf("%v; want the missing permissions", err)
	}
}

// deletedUnderRules starts a broker with an authorizer that allows everything on topics without rules. Topic t is in
// its trash.
func deletedUnderRules(t *testing.T) (*ops.Client, *kadm.Client) {
	t.Helper()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
		"allow.everyone.if.no.acl.found": "true", "log.trash.disk.percent": "100"}))
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	testbroker.DeleteTopic(t, adm, "t")
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, adm
}

// allowOnly adds literal rules for the test's clients.
func allowOnly(t *testing.T, adm *kadm.Client, on *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
	t.Helper()
	if _, err := adm.CreateACLs(t.Context(), on.Allow("User:ANONYMOUS").Operations(operations...).ResourcePatternType(kadm.ACLPatternLiteral)); err != nil {
		t.Fatal(err)
	}
}

func TestARestorationUnderAnotherNameNeedsTheRightToWriteToIt(t *testing.T) {
	t.Parallel()
	c, adm := deletedUnderRules(t)
	allowOnly(t, adm, kadm.NewACLs().Topics("payments"), kadm.OpCreate)
	_, err := c.RestoreTopic(t.Context(), ops.Restore{Topic: "t", As: "payments"}, false)
	if !ops.Denied.Is(err) || !strings.Contains(err.Error(), "create and write on topic payments") {
		t.Fatalf("%v; want the missing permissions", err)
	}
	allowOnly(t, adm, kadm.NewACLs().Topics("payments"), kadm.OpWrite)
	if _, err := c.RestoreTopic(t.Context(), ops.Restore{Topic: "t", As: "payments"}, false); err != nil {
		t.Error(err)
	}
}

func TestASwapNeedsRightsOnlyOnItsName(t *testing.T) {
	t.Parallel()
	c, adm := deletedUnderRules(t)
	second, err := c.CreateTopic(t.Context(), ops.NewTopic{Name: "t"}, false)
	if err != nil {
		t.Fatal(err)
	}
	allowOnly(t, adm, kadm.NewACLs().Topics("*"), kadm.OpDescribe, kadm.OpDescribeConfigs)
	allowOnly(t, adm, kadm.NewACLs().Topics("t"), kadm.OpCreate)
	allowOnly(t, adm, kadm.NewACLs().Clusters(), kadm.OpAlter, kadm.OpDescribeConfigs, kadm.OpClusterAction)
	swap := ops.Restore{Topic: "t", Swap: true}
	if _, err := c.RestoreTopic(t.Context(), swap, true); !ops.Denied.Is(err) {
		t.Errorf("a dry run without the right to delete: %v", err)
	}
	allowOnly(t, adm, kadm.NewACLs().Topics("t"), kadm.OpDelete)
	if first, err := c.RestoreTopic(t.Context(), swap, false); err != nil || first.ID == second.ID {
		t.Errorf("restored %v: %v", first, err)
	}
}

func TestARestorationWithOtherSettingsNeedsTheRightToChangeThem(t *testing.T) {
	t.Parallel()
	c, adm := deletedUnderRules(t)
	allowOnly(t, adm, kadm.NewACLs().Topics("t"), kadm.OpCreate, kadm.OpDescribe)
	restore := ops.Restore{Topic: "t", Settings: map[string]string{"retention.ms": "1"}}
	if _, err := c.RestoreTopic(t.Context(), restore, false); !ops.Denied.Is(err) {
		t.Fatalf("%v; want a refusal", err)
	}
	allowOnly(t, adm, kadm.NewACLs().Topics("t"), kadm.OpAlterConfigs)
	if _, err := c.RestoreTopic(t.Context(), restore, false); err != nil {
		t.Error(err)
	}
}
