package ops

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/budget"
)

// The newest records are in memory together, so large ones must displace more of the older ones.
func TestTheNewestRecordsStayWithinTheirLimits(t *testing.T) {
	for _, test := range []struct {
		read  Read
		bytes int
		want  int // records that stay
	}{{Read{Last: 3}, 1000, 3}, {Read{Last: 10, MaxBytes: 2500}, 1000, 2}, {Read{Last: 10, MaxBytes: 500}, 1000, 1}, {Read{Last: 10, MaxBytes: 10_000}, 1000, 5}} {
		memory := budget.New(1 << 20)
		test.read.Meter = (&Client{memory: memory}).Meter()
		n := &newest{r: test.read}
		for i := range 5 {
			n.add(t.Context(), &kgo.Record{Value: make([]byte, test.bytes-recordMemory), Timestamp: time.Unix(int64(i), 0)})
		}
		if n.records.Len() != test.want || int(memory.Used()) != test.want*test.bytes || n.records[0].Timestamp.Unix() != int64(5-test.want) {
			t.Errorf("%+v: %d records with %d bytes", test.read, n.records.Len(), memory.Used())
		}
	}
}

func TestAReadWithoutMemoryEndsWithTheSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := budget.New(64 << 20)
		memory.Client("other").Add(63 << 20)
		m := (&Client{memory: memory}).Meter()
		defer m.Close()
		if err := m.Reserve(t.Context(), 4<<20); !TimedOut.Is(err) || m.Err() != err || !strings.Contains(err.Error(), "klamm.client.memory.max") {
			t.Errorf("%v, and afterwards %v", err, m.Err())
		}
	})
}
