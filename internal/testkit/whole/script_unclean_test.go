package whole

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// A leader dies with records that no follower has, and its successor commits others at their offsets. An unclean
// election of the former leader loses those, although they are before its log end offset.
func TestTheLossOfAnUncleanElectionBeginsWhereTheLogsDiverge(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		t.Run(policy, func(t *testing.T) {
			simulate(t, plan{topicSettings: "cleanup.policy=" + policy}, func(w *world) {
				orders := w.newTopic("orders")
				orders.produce(20)
				leader := w.broker(orders.states()[0].Leader)
				w.sleep(time.Second)
				repair := leader.cutLinks(leader.peers()...)
				client := w.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
					kgo.RecordPartitioner(kgo.ManualPartitioner()))
				defer client.Close()
				alone := must(client.ProduceSync(w.ctx, &kgo.Record{Topic: orders.name, Key: []byte("alone")}).First())
				w.loseAllBut(leader, func() {
					repair()
					orders.produce(20)
					w.sleep(10 * time.Second) // for the checkpoints of the high watermarks
				})
				w.await(unreported, "list the losses", w.withTools(func(ctx context.Context, tools *ops.Client) error {
					all, err := tools.Losses(ctx)
					all = slices.DeleteFunc(all, func(l klammapi.Loss) bool { return l.Topic != orders.name || l.Partition != 0 })
					if err == nil && (len(all) != 1 || all[0].Offset != alone.Offset || all[0].Cause != "unclean election") {
						err = fmt.Errorf("they are %+v, want one from offset %d", all, alone.Offset)
					}
					return err
				}))
			})
		})
	}
}
