package memory

import (
	"strings"
	"testing"
	"testing/synctest"

	"klamm/internal/base/budget"
	"klamm/internal/tools/ops"
)

func TestAReadWithoutMemoryEndsWithTheSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := budget.New(64 << 20)
		memory.Client("other").Add(63 << 20)
		m := NewMeter(memory, "")
		defer m.Close()
		if err := m.Reserve(t.Context(), 4<<20); !ops.TimedOut.Is(err) || m.Err() != err || !strings.Contains(err.Error(), "klamm.client.memory.max") {
			t.Errorf("%v, and afterwards %v", err, m.Err())
		}
	})
}
