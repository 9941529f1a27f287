package node

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Two transactions are open when their topic is deleted. One commits and one aborts. Their producers then continue in
// the restored topic with the same epochs and the opposite outcomes.
func TestARestoredTopicHasTheOutcomesOfItsTransactions(t *testing.T) {
	for _, name := range []string{"t", "other"} {
		for _, inTrash := range []bool{true, false} {
			t.Run(fmt.Sprintf("as %s ended in the trash %v", name, inTrash), func(t *testing.T) {
				t.Parallel()
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				check := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				c, stop := runDevClusterWith(t, t.TempDir(), 3, map[string]string{"log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100",
					"auto.create.topics.enable": "false", "transaction.state.log.num.partitions": "3"})
				defer stop()
				r := &running{addr: c.Bootstrap[0]}
				adm := kadm.NewClient(r.client(t))
				made, err := adm.CreateTopics(ctx, 1, 3, nil, "t", "side")
				check(err)
				old := []kgo.Opt{kgo.MaxVersions(kversion.V3_0_0()), kgo.MetadataMinAge(10 * time.Millisecond)}
				first, second := r.beginTransaction(t, "a", "committed", time.Now(), old...), r.beginTransaction(t, "b", "aborted", time.Now(), old...)
				transact := func(p *kgo.Client, topic, value string, end kgo.TransactionEndTry) {
					check(p.BeginTransaction())
					check(p.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
					check(p.EndTransaction(ctx, end))
				}
				restore := func() { check(createWith(t, adm, name, restoreWith(cluster.TopicID(made["t"].ID).String()))) }

				deleteTopicNamed(t, adm, "t")
				if !inTrash {
					restore()
				}
				check(first.EndTransaction(ctx, kgo.TryCommit))
				check(second.EndTransaction(ctx, kgo.TryAbort))
				transact(first, "side", "", kgo.TryCommit) // waits for the markers of the last transaction
				transact(second, "side", "", kgo.TryCommit)
				if inTrash {
					restore()
				}
				if name == "t" {
					transact(first, name, "aborted later", kgo.TryAbort)
					transact(second, name, "last", kgo.TryCommit)
				} else { // no later marker ends the transactions
					check(r.client(t).ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte("last")}).FirstErr())
				}

				var got []string
				for reader := r.client(t, kgo.ConsumeTopics(name), kgo.FetchIsolationLevel(kgo.ReadCommitted())); !slices.Contains(got, "last") && ctx.Err() == nil; {
					reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
				}
				if want := []string{"committed", "last"}; !slices.Equal(got, want) {
					t.Errorf("a consumer reads %q, want %q", got, want)
				}
			})
		}
	}
}

// The transaction wrote nothing to the new topic, so no leader had a reason to stop it.
func TestATransactionInAReplacedTopicDoesNotCommit(t *testing.T) {
	t.Parallel()
	r, _ := withTransactions(t)
	adm := kadm.NewClient(r.client(t))
	p := r.beginTransaction(t, "a", "in the deleted topic", time.Now())
	deleteTopicNamed(t, adm, "t")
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
		a.stop(2)
		a.start(2)
		a.await("the follower is in the ISR", func() bool {
			m, err := a.admin().Metadata(t.Context(), cluster.TransactionStateTopic)
			return err == nil && len(m.Topics[cluster.TransactionStateTopic].Partitions[0].ISR) == 2
		})
	}
	a.delete("t")
	a.check(producer.EndTransaction(t.Context(), kgo.TryAbort))
	a.await("the marker is saved", func() bool {
		children, err := coord.List(t.Context(), a.engine.Client(), coord.TrashedTopicPath(a.id))
		return err == nil && slices.ContainsFunc(children, coord.IsTrashedMarker)
	})
}
