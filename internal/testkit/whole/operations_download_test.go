package whole

import (
	"math/rand/v2"
	"time"
)

// startDownloads starts the brokers of a restored cluster. The bucket fails in the middle of their downloads, and
// one of them is interrupted.
func (w *world) startDownloads() {
	w.bucket.readsUntilDown.Store(1 + rand.Int64N(60))
	w.eachBroker((*machine).start)
	w.sleep(aWhile(4 * time.Second))
	switch m := oneOf(w.brokers()); rand.N(3) {
	case 0:
		m.shutDown()
		m.start()
	case 1:
		m.kill()
		m.start()
	default:
		if m.knownLogDirs() == 0 { // otherwise it may be the only one with new records
			m.cutPower()()
		}
	}
	w.outage()
	w.bucket.readsUntilDown.Store(0)
	w.bucket.down.Store(false)
}
