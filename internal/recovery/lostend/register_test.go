package lostend

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

func TestALossLastsUntilItIsReconciledAndOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx, store := t.Context(), memstore.New().Client()
		offsets := coord.Topic{Partitions: map[int32]cluster.ReplicaAssignment{0: {Replicas: []cluster.BrokerID{1}}}}
		check(coord.CreateRecursive(ctx, store, coord.TopicPath(cluster.GroupOffsetsTopic), coord.EncodeTopic(offsets)))
		r, err := OpenRegister(ctx, RegisterOptions{Store: store, Clock: clock.NewCompared(clock.Local{}, time.Time{}, func(time.Duration) {}),
			Versions: func() coord.Versions { return coord.Versions{} }})
		check(err)
		ends := make([]cluster.LostEnd, 2500)
		for i := range ends {
			ends[i].TopicPartition = cluster.TopicPartition{Topic: "orders", Partition: int32(i)}
		}
		all := func(string) bool { return true }
		want := func(when string, listed int, reported, pending bool) {
			t.Helper()
			check(errors.Join(r.read(ctx), r.expire(ctx), r.read(ctx)))
			got := r.List(all, all)
			if len(got) != listed || listed > 0 && got[0].Dismissed == reported || r.AwaitsReset(0, "orders") != pending {
				t.Fatalf("%s: %d are listed, such as %+v; pending: %v", when, len(got), got[:min(len(got), 1)], r.AwaitsReset(0, "orders"))
			}
		}
		check(errors.Join(r.Enter(ends), r.Enter(ends)))
		want("after a repeated entry", len(ends), true, true)
		if r.AwaitsReset(0, "invoices") || len(r.List(func(string) bool { return false }, all)) > 0 {
			t.Error("the loss concerns another topic, or a user sees it without the ACL")
		}
		time.Sleep(keptFor + time.Hour) // advances synctest's clock
		want("while a coordinator is offline", len(ends), false, true)
		for _, l := range r.view.Load().losses {
			check(r.noteProgress(ctx, l.name, []cluster.TopicPartition{{Topic: cluster.GroupOffsetsTopic}}, nil))
		}
		want("afterwards", 0, false, false)
	})
}
