package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/ops"
)

func TestARestorationUnderAnotherNameNeedsRightsOnTheOldOne(t *testing.T) {
	t.Parallel()
	r := start(t, configure(t, t.TempDir(), map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true"}))
	adm := kadm.NewClient(r.client(t))
	created, err := adm.CreateTopic(t.Context(), 1, 1, nil, "secret")
	if err != nil {
		t.Fatal(err)
	}
	deleteTopicNamed(t, adm, "secret")
	c, err := ops.Open(t.Context(), []string{r.addr})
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
