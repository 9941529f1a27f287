package records

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
)

// loginWatch ends a read when a broker refuses its login, as after the deletion of its user. A consumer of kgo would
// reconnect for ever without an error.
type loginWatch struct {
	ctx  context.Context // of the read
	stop context.CancelCauseFunc
}

// watchLogin returns a hook for the client of a read. The caller must call its stop.
func watchLogin(ctx context.Context) loginWatch {
	ctx, stop := context.WithCancelCause(ctx)
	return loginWatch{ctx, stop}
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (w loginWatch) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		w.stop(err)
	}
}

// refusal returns the error of a read that the watch has ended, and otherwise nil.
func (w loginWatch) refusal(c *ops.Client) error {
	if cause := context.Cause(w.ctx); errors.Is(cause, kerr.SaslAuthenticationFailed) {
		return c.Conn.Failed("read", cause)
	}
	return nil
}
