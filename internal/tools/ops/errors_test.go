package ops

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestARefusedLoginHasTheBrokersReason(t *testing.T) {
	c := &Conn{brokers: []string{"kafka1:9092"}}
	const next = ". Check the sasl.* settings of --command-config."
	for want, err := range map[string]error{
		"the brokers refuse the credentials: Authentication failed: Invalid username or password" + next: fmt.Errorf("%w: %s", kerr.SaslAuthenticationFailed, "Authentication failed: Invalid username or password"),
		"the brokers refuse the credentials: SASL Authentication failed" + next:                          fmt.Errorf("unable to open: %w", kerr.SaslAuthenticationFailed),
	} {
		if got := c.Failed("list topics", err); got == nil || got.Error() != want {
			t.Errorf("%v, want %q", got, want)
		}
	}
}
