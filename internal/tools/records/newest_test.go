package records

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/budget"
	"klamm/internal/tools/console/memory"
)

// The newest records are in memory together, so large ones must displace more of the older ones.
func TestTheNewestRecordsStayWithinTheirLimits(t *testing.T) {
	for _, test := range []struct {
		read  Read
		bytes int
		want  int // records that stay
	}{{Read{Last: 3}, 1000, 3}, {Read{Last: 10, MaxBytes: 2500}, 1000, 2}, {Read{Last: 10, MaxBytes: 500}, 1000, 1}, {Read{Last: 10, MaxBytes: 10_000}, 1000, 5}} {
		counted := budget.New(1 << 20)
		test.read.Meter = memory.NewMeter(counted, "")
		n := &newest{r: test.read}
		for i := range 5 {
			n.add(t.Context(), &kgo.Record{Value: make([]byte, test.bytes-RecordMemory), Timestamp: time.Unix(int64(i), 0)})
		}
		if n.records.Len() != test.want || int(counted.Used()) != test.want*test.bytes ||
			n.records[0].content.Timestamp.Unix() != int64(5-test.want) {
			t.Errorf("%+v: %d records with %d bytes", test.read, n.records.Len(), counted.Used())
		}
	}
}

func TestWithoutAMeterOnlySomeContentsAreKept(t *testing.T) {
	n, value := &newest{r: Read{Last: 100}}, make([]byte, 1<<20-RecordMemory)
	for i := range 200 {
		n.add(t.Context(), &kgo.Record{Value: value, Offset: int64(i)})
	}
	if n.records.Len() != 100 || n.held != newestBytes {
		t.Errorf("%d records with %d bytes in memory", n.records.Len(), n.held)
	}
}
