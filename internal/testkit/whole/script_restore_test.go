package whole

import (
	"context"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// A slow store widens the time between the return of the topic and that of its offsets.
func TestARestoredTopicHasItsOffsetsAtOnce(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		w.store.slow.Store(true)
		for range 10 {
			orders.deleteAndRestore()
		}
	})
}

// tearSegments is a power cut that leaves a broker the first bytes of each segment of a topic.
func (m *machine) tearSegments(topic string) {
	m.syncDisks()
	boot := m.cutPower()
	m.w.eachSegment(topic, func(key string, f vfs.File) {
		if strings.HasPrefix(key, m.host()+"/") {
			must(0, f.Truncate(min(must(f.Size()), 70)))
		}
	})
	boot()
	m.w.awaitRecovery()
}

// An open transaction holds the merge while the broker from which it reads loses the rest of the stand-in.
func TestAMergeNoticesThatItsSourceHasLostRecords(t *testing.T) {
	simulate(t, with("auto-create").withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		orders.delete()
		release := orders.holdMerge()
		orders.produce(10)
		source := w.broker(orders.states()[0].Leader)
		for w.controller() == source {
			orders.moveController()
		}
		w.together(orders.restore, func() {
			w.sleep(3 * time.Second)
			source.tearSegments("orders")
			release()
		})
		w.finish()
	})
}

func TestTheDoctorGetsTheNotesOfALogWhoseTopicIsBeingDeleted(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		m := w.broker(3)
		m.tearSegments("orders")
		for _, d := range m.allDisks() {
			d.set(diskHangsWrites) // so the log outlives the topic's metadata
		}
		orders.delete()
		w.sleep(time.Second)
		w.command("ask for the notes", func(ctx context.Context, tools *ops.Client) error {
			return tools.Conn.AskBroker(ctx, m.id, "/noted-logs", &klammapi.NotedLogs{})
		})
	})
}
