package whole

import (
	"math/rand/v2"
	"time"
)

const day = 24 * time.Hour

// setClock sets the clock for all that expires. Timers and the times of files stay right.
func (m *machine) setClock(ahead time.Duration) {
	m.w.note("  the clock of broker %d is %v ahead", m.id, ahead)
	m.ahead.Store(ahead.Milliseconds())
}

func (m *machine) clock() int64 { return time.Now().UnixMilli() + m.ahead.Load() }

// reconfigure restarts a broker with settings in its file that the others may lack.
func (m *machine) reconfigure(settings string) {
	m.w.note("  the file of broker %d gets %q", m.id, settings)
	m.shutDown()
	m.mu.Lock()
	m.settings = settings
	m.mu.Unlock()
	m.start()
	m.w.awaitRecovery()
}

// missetClock lets a clock jump. One that is ahead may also be that of a new machine.
func (w *world) missetClock() {
	w.sleep(10 * time.Second) // after a start, the broker has to hear the others first
	m, ahead := w.anyBroker(), oneOf([]time.Duration{30 * day, -30 * day})
	m.setClock(ahead)
	if ahead > 0 && rand.N(2) == 0 {
		w.restartWith(m, disks{newDisk(), newDisk()})
	}
	w.sleep(6 * time.Second) // for a retention check
	w.outage()
	m.setClock(0)
}

// missetDefault gives one broker a default by which it would keep nearly nothing.
func (w *world) missetDefault() {
	m := w.anyBroker()
	m.reconfigure(oneOf([]string{"log.retention.ms=1", "log.retention.bytes=1", "log.cleanup.policy=compact,delete",
		"log.trash.retention.ms=0"}))
	w.sleep(6 * time.Second) // for a retention check
	w.outage()
	m.reconfigure("")
}
