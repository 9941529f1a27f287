package recovery_test

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

// The transaction wrote nothing to the new topic, so no leader had a reason to stop it.
func TestATransactionInAReplacedTopicDoesNotCommit(t *testing.T) {
	t.Parallel()
	r, _ := testbroker.StartForTransactions(t)
	adm := kadm.NewClient(r.Client(t))
	p := r.BeginTransaction(t, "a", "in the deleted topic", time.Now())
	testbroker.DeleteTopic(t, adm, "t")
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if err := p.EndTransaction(t.Context(), kgo.TryCommit); err == nil {
		t.Error("the transaction has committed")
	}
}

// The loss of a follower raises the leader epoch of the coordinator's partition. The coordinator did not learn of that,
// and so passed for a replaced one when it saved the marker.
func TestATransactionEndsInADeletedTopicAfterItsCoordinatorHasLostAFollower(t *testing.T) {
	a := newAccident(t, 1, 2)
	producer := a.begin("open", a.record())
	for range 2 { // the first stop may move the coordinator
		a.Stop(2)
		a.Start(2)
		a.Await("the follower is in the ISR", func() bool {
			m, err := a.Admin().Metadata(t.Context(), cluster.TransactionStateTopic)
			return err == nil && len(m.Topics[cluster.TransactionStateTopic].Partitions[0].ISR) == 2
		})
	}
	a.Delete("t")
	a.Check(producer.EndTransaction(t.Context(), kgo.TryAbort))
	a.Await("the marker is saved", func() bool {
		children, err := coord.List(t.Context(), a.Engine.Client(), coord.TrashedTopicPath(a.id))
		return err == nil && slices.ContainsFunc(children, coord.IsTrashedMarker)
	})
}

// A leader that learns late of a deletion takes the records of a transaction, after the coordinator has saved the
// commit of the one before.
func TestASavedCommitDoesNotEndTheNextTransaction(t *testing.T) {
	a := newAccident(t, 1)
	store := a.Engine.Client()
	abortAfterSavedCommit := func(id string, deleteTopic func()) {
		producer := a.begin(id, kgo.StringRecord("aborted"))
		producerID, epoch, err := producer.ProducerID(t.Context())
		a.Check(err)
		topic, err := coord.ReadTopic(t.Context(), store, "t")
		a.Check(err)
		deleteTopic()
		trashed, err := coord.ReadTrashNodes(t.Context(), store, topic.ID.String())
		a.Check(err)
		earlier := coord.TrashedMarker{ProducerID: producerID, Epoch: epoch, Commit: true, RaisesEpoch: true,
			Partitions: []int32{0, 1, 2}}
		path := coord.TrashedMarkerPath(trashed[0].TrashedTopic, producerID)
		a.Check(coord.EnsurePath(t.Context(), store, path, coord.EncodeTrashedMarker(earlier)))
		a.Check(producer.EndTransaction(t.Context(), kgo.TryAbort))
	}
	abortAfterSavedCommit("in the topic", func() { a.Delete("t") })
	a.write(a.producer(), 10)
	allowRestore := a.failStores(writes(coord.OpCreate, coord.TopicPath("t")))
	abortAfterSavedCommit("in the stand-in", func() {
		a.beginMerge()
		a.awaitWaiting("metadata store")
	})
	a.bringBack(ops.Restore{Progress: func(klammapi.RunningMerge) { allowRestore() }})
	a.wantWhole(kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}
