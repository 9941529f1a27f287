package whole

import (
	"testing"

	"klamm/internal/testkit/simtime"
)

// This is the only script that also runs with an unchanged Go. It then takes real time.
func TestADeletedTopicComesBackWhileItsApplicationsRun(t *testing.T) {
	play, p := simulate, with("auto-create")
	if !simtime.Available {
		play, p = run, p.brisk()
	}
	play(t, p, func(w *world) {
		orders := w.newTopic("orders")
		orders.startApplications()
		orders.produce(50)
		orders.commit()
		orders.delete()
		orders.awaitUnlisted()
		orders.produce(80) // to the stand-in
		orders.restore()
		orders.checkReplicas()
		orders.consumers.stop() // franz-go needs a restart if it has seen the stand-in first
		orders.startConsumers()
		orders.awaitGroups()
	})
}
