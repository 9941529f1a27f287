package tools_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// The user may neither describe the topic nor list the rules.
func TestARefusedReadNamesTheUserAndThePermissionToRead(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	c, err := ops.Open(t.Context(), s.brokers, kgo.SASL(scram.Auth{User: "anna", Pass: "first"}.AsSha512Mechanism()))
	s.check(err)
	defer c.Close()
	err = c.ExplainRefusal(t.Context(), records.Consume(t.Context(), c, records.Read{Topic: "vault", Partition: -1}, nil))
	if !ops.Denied.Is(err) || !strings.HasSuffix(err.Error(), "klamm acl allow User:anna read topic vault") {
		t.Error(err)
	}
}
