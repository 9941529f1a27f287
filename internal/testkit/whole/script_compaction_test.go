package whole

import "testing"

func TestAReplicaThatWasAwayServesNoDeletedKey(t *testing.T) {
	p := with("compact")
	p.shows = missedTombstone
	simulate(t, p, func(w *world) {
		people := w.newTopic("people")
		secret := people.produce(1)[0]
		w.cause("restart", func(w *world) {
			w.broker(3).shutDown()
			people.send(people.ledger.newSuccessor(people.ledger.newProducer(), secret, true))
			people.startProducers()
			w.sleep(6 * tombstoneRetention)
			w.broker(3).start()
		})
		w.finish()
	})
}
