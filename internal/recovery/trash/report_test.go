package trash

import (
	"errors"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// deletion is a topic whose deletion the controller has recorded. Broker 1 still has its replica, with one record.
type deletion struct {
	rig
	topic coord.TrashedTopic
	tp    cluster.TopicPartition
}

func newDeletion(t *testing.T) deletion { return newRig(t, false).deletion(1) }

func (r rig) deletion(id byte) deletion {
	d := deletion{rig: r, tp: cluster.TopicPartition{Topic: "t"}}
	d.topic = d.trashNode(id, "")
	d.topic.Partitions = map[int32]cluster.DeletedPartition{0: {Replicas: []cluster.BrokerID{1}}}
	d.save()
	l, err := d.o.Logs.GetOrCreate(d.tp, d.topic.TopicID, true)
	d.check(err)
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(time.Now().UnixMilli(), nil, []byte("kept"))
	batch, err := b.Build()
	d.check(err)
	_, err = l.AppendAsLeader(batch, commitlog.AppendOptions{})
	d.check(err)
	return d
}

func (d deletion) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d deletion) save() {
	_, err := d.store.Multi(d.t.Context(), coord.Set(coord.TrashedTopicPath(d.topic.TopicID), coord.EncodeTrashedTopic(d.topic), coord.AnyVersion))
	d.check(err)
}

func (d deletion) deleteReplica() {
	d.check(d.o.Logs.DeleteForTopic([]cluster.TopicPartition{d.tp})[d.tp])
}

func (d deletion) wantRecordsReported() {
	d.t.Helper()
	var reads coord.Reads
	found := reads.TrashReport(d.topic.TopicID, 1)
	d.check(errors.Join(reads.Do(d.t.Context(), d.store), found.Err))
	if len(found.Value.Partitions) != 1 || len(found.Value.Lost) > 0 {
		d.t.Errorf("the report is %+v, but the broker has the records", found.Value)
	}
}

// A restoration believes a report without records: it fails, or lets a replica without records lead.
func TestAReplicaThatIsDeletedDuringACheckIsReportedWithItsRecords(t *testing.T) {
	d := newDeletion(t)
	d.store.SetHook(func(memstore.Call) memstore.Fault {
		d.deleteReplica()
		return memstore.Fault{}
	})
	d.check(d.look(t.Context()))
	d.wantRecordsReported()
	if !d.AwaitsMarkers(d.topic.TopicID, 0) {
		t.Error("the replica can be restored now, and would accept transactions before its markers")
	}
}

func TestRecordsThatWereRestoredDuringACheckAreNotReportedAsLost(t *testing.T) {
	d := newDeletion(t)
	d.deleteReplica()
	before, _, err := new(coord.TrashCache).Read(t.Context(), d.store)
	d.check(errors.Join(err, d.report(t.Context(), before, d.o.Logs.Inventory(), 1)))
	d.topic.RestoredAs = "t"
	d.save()
	d.o.Logs.LetGo(d.o.Logs.Held()) // as during a restoration, the directory is neither held nor a log
	d.check(d.report(t.Context(), before, d.o.Logs.Inventory(), 1))
	d.wantRecordsReported()
}
