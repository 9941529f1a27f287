package whole

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
)

// addNewSchemas adds some schemas, and returns the id of the last.
func (w *world) addNewSchemas(n int) (id int) {
	for range n {
		text := w.schemas.newSchema()
		w.await(stuck, "add a schema", func(ctx context.Context) (err error) {
			id, err = w.addSchema(ctx, "orders-value", text)
			return err
		})
	}
	return id
}

func TestSchemasLeaveTheReserveOfAFullDiskToOffsets(t *testing.T) {
	simulate(t, with("schemas"), func(w *world) {
		id := w.addNewSchemas(1)
		// The first two brokers may have created the topic, and a full disk would take no further replica.
		hasAll := func(p describedPartition) bool { return len(p.ISR) == len(w.brokers()) }
		w.awaitDescribed(notRecovered, "all replicas of _schemas", hasAll, cluster.SchemasTopic)
		w.awaitRecovery()
		free := w.fillUp(1<<20, w.brokers()...)
		w.awaitFinding("disk-full")
		_, err := w.addSchema(w.ctx, "orders-value", w.schemas.newSchema())
		if !hasCode(err, http.StatusServiceUnavailable) || !strings.Contains(err.Error(), "The disk of broker") {
			w.fail(stuck, "a new schema below the floor: %v", err)
		}
		w.cause("restart", (*world).restartOne)
		w.checkSchemas()
		free()
		if next := w.addNewSchemas(1); next != id+1 {
			w.fail(idReused, "the refusal has used ids: %d follows %d", next, id)
		}

		// The others go on without the full broker, whether it is the leader or not.
		for _, m := range w.brokers() {
			free := w.fillUp(1<<20, m)
			w.awaitFinding("disk-full")
			w.addNewSchemas(2)
			free()
			w.awaitRecovery()
		}
	})
}

func TestAnIDThatAnUncleanElectionLosesIsNotUsedAgain(t *testing.T) {
	simulate(t, with("schemas"), func(w *world) {
		w.addNewSchemas(2)
		w.awaitRecovery()
		w.loseAllBut(w.brokers()[0], func() { w.addNewSchemas(3) })
		w.addNewSchemas(3)
		w.checkSchemas()
		if lost := w.timesReached(schemaIsLost); lost != 3 {
			w.fail(schemaLost, "%d schemas are lost, instead of the 3 that the leader has missed", lost)
		}
	})
}

func TestAnIDAfterTheRestorePointIsNotUsedAgain(t *testing.T) {
	simulate(t, with("schemas"), func(w *world) {
		w.newTopic("orders").produce(5)
		w.addNewSchemas(2)
		w.awaitPoint()
		w.bucket.down.Store(true)
		for range 2 { // from the same point
			w.addNewSchemas(3)
			w.eachBroker((*machine).kill)
			w.bucket.down.Store(false)
			w.sleep(time.Minute)
			end := w.schemas.mayLose()
			w.eachBroker((*machine).replaceDisks)
			w.store = newStore()
			w.await(stuck, "restore the cluster", w.restoreMetadata)
			w.startDownloads()
			w.awaitRecovery()
			end()
		}
		w.addNewSchemas(3)
		w.checkSchemas()
		if lost := w.timesReached(schemaIsLost); lost != 6 {
			w.fail(schemaLost, "%d schemas are lost, instead of the 6 after the restore point", lost)
		}
	})
}

func TestASchemaOutlivesAPowerCutOfAllMachines(t *testing.T) {
	simulate(t, with("schemas").withoutSyncs(), func(w *world) {
		w.holdWriteBack()
		w.addNewSchemas(3)
		w.loseUnsynced()
		w.checkSchemas()
	})
}

func TestADeletedSubjectReturnsThroughKills(t *testing.T) {
	simulate(t, with("schemas", "kill"), func(w *world) {
		orders, end := w.newTopic("orders"), time.Now().Add(time.Minute)
		w.startSchemaAdders()
		w.together(func() { w.causeFaults(end) }, func() { orders.operate(end) })
		w.finish()
	})
}

// The broker has its session again, but the controller's requests do not reach it.
func TestAFormerLeaderDoesNotDenyASchemaOfItsSuccessor(t *testing.T) {
	simulate(t, with("schemas"), func(w *world) {
		w.addNewSchemas(1)
		w.awaitRecovery()
		schemas := &topic{w: w, name: cluster.SchemasTopic}
		former := w.broker(schemas.states()[0].Leader)
		reconnect := former.cutLinks(former.peers()...)
		former.process.Load().store.Disconnect()
		w.sleep(30 * time.Second)
		w.addNewSchemas(1)
		former.process.Load().store.Reconnect()
		newest := w.schemas.all()[1]
		for range 30 { // any broker gets the request
			w.sleep(100 * time.Millisecond)
			_ = w.checkSchema(w.ctx, newest) // it fails the test itself, and the former leader may refuse
		}
		reconnect()
		w.checkSchemas()
	})
}
