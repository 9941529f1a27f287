package lostend

import (
	"errors"
	"testing"

	"klamm/internal/broker/txn"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

func TestASweepOnlyAbortsInATopicThatIsLive(t *testing.T) {
	store, id := memstore.New().Client(), cluster.TopicID{1}
	create := func(path string, data []byte) error { return coord.CreateRecursive(t.Context(), store, path, data) }
	topic := func(name string, id cluster.TopicID) error {
		return create(coord.TopicPath(name), coord.EncodeTopic(coord.Topic{ID: id}))
	}
	err := errors.Join(topic("live", id), topic("without-id", cluster.TopicID{}), topic("replaced", cluster.TopicID{2}),
		topic("marked", id), create(coord.DeleteTopicPath("marked"), nil))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		topic         string
		verdict, want txn.Verdict
	}{
		{"live", txn.MustAbort, txn.MustAbort},
		{"without-id", txn.MustAbort, txn.MustAbort},
		{"marked", txn.MustAbort, txn.Undecided},
		{"gone", txn.MustAbort, txn.Undecided},
		{"replaced", txn.MustAbort, txn.Undecided},
		{"marked", txn.MustCommit, txn.MustCommit},
	} {
		open := txn.Open{Partition: txn.Partition{TopicPartition: cluster.TopicPartition{Topic: c.topic}, TopicID: id}}
		got := []txn.Verdict{c.verdict}
		if err := withdrawAbortsInDeleted(t.Context(), store, []txn.Open{open}, got); err != nil || got[0] != c.want {
			t.Errorf("%s: verdict %v has become %v, want %v; error %v", c.topic, c.verdict, got[0], c.want, err)
		}
	}
}
