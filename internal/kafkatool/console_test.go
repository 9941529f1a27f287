package kafkatool

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"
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
