package whole

import "testing"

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
