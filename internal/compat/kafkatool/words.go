package kafkatool

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// says returns an error with the text of Kafka's tool, which may end with a full stop.
func says(format string, args ...any) error { return toolError(fmt.Sprintf(format, args...)) }

type toolError string

func (e toolError) Error() string { return string(e) }

// errNoAnswer is the error of a broker or partition that is missing in a response.
var errNoAnswer = errors.New("no broker has answered")

// errorText returns the text of an error that ends a tool. Error codes appear as Kafka's exceptions, because
// scripts look for those.
func errorText(err error) string {
	if shards, ok := err.(*kadm.ShardErrors); ok {
		return brokerErrorsText(shards)
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		if prefix, _, found := strings.Cut(err.Error(), code.Error()); found {
			return prefix + exception(err, "")
		}
	}
	// The client wraps its own dial errors once. Deeper ones can be about another server, such as an identity provider.
	if dial, ok := errors.Unwrap(err).(*net.OpError); ok && dial.Op == "dial" {
		return fmt.Sprintf("Cannot reach a broker (%v). Check the address, and that the broker runs.", dial)
	}
	return err.Error()
}

// brokerErrorsText returns the distinct errors of a request to several brokers, each with its broker if that is known.
func brokerErrorsText(shards *kadm.ShardErrors) string {
	var lines []string
	for _, e := range shards.Errs {
		line := errorText(e.Err)
		if e.Broker.NodeID >= 0 {
			line = fmt.Sprintf("%s failed at broker %d: %s", shards.Name, e.Broker.NodeID, line)
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "\n")
}
