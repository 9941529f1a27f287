package whole

import (
	"bytes"
	"context"
	"testing"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
	"klamm/internal/tools/ops"
)

// interruptStart kills a broker when it has given its first log dir a new name, which the store does not have yet.
func (m *machine) interruptStart() {
	register := func() []byte { return must(vfs.ReadFile(m.allDisks()[0].files, logfile.Replicas)) }
	before := register()
	m.start()
	for bytes.Equal(register(), before) {
		m.w.sleep(100 * time.Microsecond)
	}
	m.kill()
}

// The broker never learns of the new topic. If a log dir seemed to be missing, its replicas would count as lost.
func TestInterruptedStartsLoseNoLogDir(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		m := w.broker(1)
		repair := m.cutLinks(m.host())
		w.attempt("create orders", func(ctx context.Context, tools *ops.Client) error {
			_, err := tools.CreateTopic(ctx, ops.NewTopic{Name: "orders", Partitions: 2, Copies: 1}, false)
			return err
		})
		m.kill()
		repair()
		for range 3 {
			m.interruptStart()
		}
		m.start()
		w.newTopic("orders")
		w.finish()
	})
}
