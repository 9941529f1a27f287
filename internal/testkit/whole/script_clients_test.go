package whole

import "testing"

func TestHealthyClientsHaveNoProblemInFailoversAndMoves(t *testing.T) {
	simulate(t, with("two-members", "processor", "four-brokers"), func(w *world) {
		orders := w.newTopic("orders")
		orders.startApplications()
		orders.commit()
		check := func(after string) {
			w.awaitRecovery()
			if err := w.withTools(clientProblem)(w.ctx); err != nil {
				w.fail(falseProblem, "after %s: %v", after, err)
			}
		}
		for _, m := range w.brokers() {
			w.cause("restart", func(*world) { m.shutDown(); w.outage(); m.start() })
			check("a restart")
		}
		for range 3 {
			w.cause("kill", (*world).killOne)
			check("a kill")
		}
		orders.reassign()
		check("a reassignment")
		orders.misconfigureClient()
		check("the cure of another client")
		w.finish()
	})
}
