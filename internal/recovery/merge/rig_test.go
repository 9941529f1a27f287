package merge

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/config"
	"klamm/internal/config/configtest"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/producer"
)

// The two topics of the name t, with one partition each.
var (
	restoredID = cluster.TopicID{1}
	standInID  = cluster.TopicID{2}
	partition0 = cluster.TopicPartition{Topic: "t"}
)

// rig is the controller's broker with its logs, its replicas and the store, and without other brokers.
type rig struct {
	*job
	t *testing.T
}

func withRig(t *testing.T, test func(rig)) {
	synctest.Test(t, func(t *testing.T) {
		r, log := rig{t: t}, slog.New(slog.DiscardHandler)
		cfg, cache := config.Default().WithID(1), metadata.New(log)
		logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "/data", FS: vfs.NewMem()}},
			BrokerID: 1, ClusterID: "c", Log: log, LogConfig: func(string) *config.LogConfig { return configtest.LogConfig() }})
		r.check(err)
		defer func() { r.check(logs.Close(context.Background())) }()
		replicas, err := replica.New(replica.Options{Config: cfg, Logs: logs, Metadata: cache, Log: log, Controller: noController{},
			BrokerEpoch: func() cluster.BrokerEpoch { return 1 }, Registered: func() bool { return true },
			Dial: func(context.Context, cluster.BrokerID) (replica.Conn, error) { return nil, errors.New("it is alone") }})
		r.check(err)
		r.job = &job{name: "t", Service: New(Options{Broker: 1, Log: log, Store: memstore.New().Client(), Logs: logs,
			Replicas: replicas, Topics: cache, IsController: func() bool { return true }})}
		defer r.readers.close()
		r.put(coord.TrashPath, nil)
		test(r)
	})
}

type noController struct{}

func (noController) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return nil, errors.New("there is no controller")
}

func (r rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r rig) put(path string, data []byte) {
	r.t.Helper()
	r.check(coord.CreateRecursive(r.t.Context(), r.o.Store, path, data))
}

// writeLog gives the topic with an id a log of committed batches.
func (r rig) writeLog(id cluster.TopicID, batches ...[]byte) {
	r.t.Helper()
	log, err := r.o.Logs.GetOrCreate(partition0, id, true)
	r.check(err)
	for _, raw := range batches {
		b, _, err := record.NextBatch(raw)
		r.check(err)
		origin := record.Client
		if b.IsControl() {
			origin = record.Coordinator
		}
		_, err = log.AppendAsLeader(raw, commitlog.AppendOptions{Origin: origin, Guard: producer.Unverified})
		r.check(err)
	}
}

// trashStandIn leaves a held directory with the batches.
func (r rig) trashStandIn(batches ...[]byte) {
	r.t.Helper()
	r.writeLog(standInID, batches...)
	r.check(r.o.Logs.DeleteForTopic([]cluster.TopicPartition{partition0})[partition0])
}

// leadRestored makes the broker the only replica of the restored topic, which has the batches.
func (r rig) leadRestored(batches ...[]byte) {
	r.t.Helper()
	r.writeLog(restoredID, batches...)
	p := kmsg.NewLeaderAndISRRequestTopicPartition()
	p.Leader, p.LeaderEpoch, p.ControllerEpoch, p.ISR, p.Replicas = 1, int32(cluster.RestorationRise), 1, []int32{1}, []int32{1}
	req := kmsg.NewPtrLeaderAndISRRequest()
	req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 5, 1, 1, -1
	req.TopicStates = []kmsg.LeaderAndISRRequestTopicState{{Topic: "t", TopicID: restoredID,
		PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{p}}}
	r.o.Replicas.HandleLeaderAndISR(req, 0)
	if log, _ := r.o.Replicas.SettledLog(partition0); log == nil {
		r.t.Fatal("the broker does not lead the restored topic")
	}
}

// reserve begins a merge.
func (r rig) reserve() coord.Reservation {
	reserved := coord.Reservation{TopicID: restoredID, Replaces: standInID, Merge: &coord.Merge{}}
	r.put(coord.ReservationPath("t"), coord.EncodeReservation(reserved))
	return reserved
}

// keysIn returns the keys of all records in some batches, one after the other.
func (r rig) keysIn(batches []byte) (keys string) {
	r.t.Helper()
	for len(batches) > 0 {
		b, rest, err := record.NextBatch(batches)
		r.check(err)
		r.check(b.ForEach(0, func(x *record.Record) error {
			keys += string(x.Key)
			return nil
		}))
		batches = rest
	}
	return keys
}
