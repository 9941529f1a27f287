package kafkatool

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// firstLine ends a context with the first text that is written as its cause.
type firstLine context.CancelCauseFunc

func (f firstLine) Write(p []byte) (int, error) {
	f(wrongUsage(p))
	return len(p), nil
}

func TestConsoleToolsSayWhyTheyWait(t *testing.T) {
	for _, name := range []string{"kafka-console-producer.sh", "kafka-console-consumer.sh"} {
		limit, stop := context.WithTimeout(t.Context(), 10*time.Second)
		ctx, end := context.WithCancelCause(limit)
		Main(ctx, name, []string{"--bootstrap-server", "127.0.0.1:1", "--topic", "orders"}, strings.NewReader("one\n"), io.Discard, firstLine(end))
		if text := context.Cause(ctx); text == nil || !strings.HasPrefix(text.Error(), "127.0.0.1:1 cannot be reached yet (") ||
			!strings.Contains(text.Error(), "); retrying") {
			t.Errorf("%s: %v", name, text)
		}
		stop()
	}
}

func TestConsumersEndOnlyForErrorsThatStay(t *testing.T) {
	c := &call{stderr: io.Discard, now: time.Now}
	for err, ends := range map[error]bool{
		&kgo.ErrGroupSession{Err: io.EOF}:                        false,
		&kgo.ErrGroupSession{Err: kerr.UnknownMemberID}:          false,
		&kgo.ErrDataLoss{}:                                       false,
		&kgo.ErrGroupSession{Err: kerr.GroupAuthorizationFailed}: true,
		kerr.TopicAuthorizationFailed:                            true,
	} {
		if got := c.fetchError(nil, kgo.NewErrFetch(err)); (got != nil) != ends {
			t.Errorf("%v: got %v", err, got)
		}
	}
}

func TestTimesOfThePerformanceTestHaveMilliseconds(t *testing.T) {
	if got := new(arguments).perfTime(time.UnixMilli(1042).UTC()); got != "1970-01-01 00:00:01:042" {
		t.Error(got)
	}
}
