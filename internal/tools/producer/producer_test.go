package producer

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheBufferIsLimitedInBytes(t *testing.T) {
	silent := kgo.Dialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	// This client refuses a record for which another would wait.
	p, err := New(1<<20, MaxBytes, silent, kgo.DefaultProduceTopic("t"), kgo.ManualFlushing())
	if err != nil {
		t.Fatal(err)
	}
	const records, size = 100, 512 << 10
	value, outcomes := make([]byte, size), make(chan error, records)
	for range records {
		p.Produce(t.Context(), kgo.SliceRecord(value), func(_ *kgo.Record, err error) { outcomes <- err })
	}
	p.Close()
	taken := 0
	for range records {
		if !errors.Is(<-outcomes, kgo.ErrMaxBuffered) {
			taken += size
		}
	}
	if taken != bufferBytes {
		t.Errorf("the buffer has taken %d bytes", taken)
	}
}
