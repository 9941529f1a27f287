package trash

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// A new controller leaves a marked topic out of its metadata even if it cannot write the node. It writes it later.
func TestAMarkerWaitsForTheNodeOfItsTopic(t *testing.T) {
	id, state := cluster.TopicID{1}, cluster.TopicPartition{Topic: cluster.TransactionStateTopic}
	for name, c := range map[string]struct {
		present    cluster.TopicID // the topic with the name
		retention  time.Duration
		own        string // trash.retention.ms
		controller cluster.BrokerID
		waits      bool
	}{
		"the node is due":            {id, time.Hour, "", 1, true},
		"only this topic is kept":    {id, 0, "1000", 1, true},
		"there is no controller":     {id, time.Hour, "", cluster.NoBroker, true},
		"no topic is kept":           {id, 0, "", 1, false},
		"this topic is not kept":     {id, time.Hour, "0", 1, false},
		"the controller runs Kafka":  {id, time.Hour, "", 2, false},
		"another topic has the name": {cluster.TopicID{2}, time.Hour, "", 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, settings := newRig(t, false), config.Default()
				settings.TrashRetention = c.retention
				r.o.Settings = config.NewDynamic(settings)
				r.write(coord.KlammBrokerPath(1), nil)
				r.write(coord.PartitionStatePath(state), coord.EncodePartitionState(cluster.LeaderAndISR{}))
				r.write(coord.TopicPath("t"), coord.EncodeTopic(coord.Topic{ID: c.present}))
				if c.own != "" {
					r.write(coord.OwnTopicConfigsPath+"/t", coord.EncodeTopicSettings(coord.TopicSettings{TopicID: id, Config: map[string]string{"trash.retention.ms": c.own}}))
				}
				if c.controller != cluster.NoBroker {
					r.write(coord.ControllerPath, coord.EncodeController(coord.ControllerNode{BrokerID: c.controller, KRaftEpoch: coord.NoKRaftEpoch}))
				}
				keep := func() (bool, error) {
					return r.KeepMarker(t.Context(), "t", id, coord.TrashedMarker{ProducerID: 7, Partitions: []int32{0}}, state, 0)
				}
				if completes, err := keep(); completes == c.waits || errors.Is(err, errNoNodeYet) != c.waits {
					t.Fatalf("without the node the transaction may complete: %v, %v", completes, err)
				}
				path := coord.TrashedMarkerPath(r.trashNode(id[0], ""), 7)
				completes, err := keep()
				if _, missing := r.store.Get(t.Context(), path); !completes || err != nil || missing != nil {
					t.Errorf("with the node it may complete: %v, %v; its marker: %v", completes, err, missing)
				}
			})
		})
	}
}
