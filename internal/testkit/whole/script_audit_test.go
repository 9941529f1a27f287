package whole

import (
	"context"
	"fmt"
	"testing"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/ops"
)

func TestTheAuditLogOutlivesTheDisksOfAllBrokersInTurn(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		brokers := w.brokers()
		for i, m := range brokers {
			w.newTopic(fmt.Sprint("orders", i))
			w.sleep(2 * time.Second)
			w.cause("lost-disk", func(w *world) { w.restartWith(m, disks{newDisk(), newDisk()}) })
		}
		w.command("see each creation once", func(ctx context.Context, tools *ops.Client) error {
			changes, err := auditlog.NewReader(tools).Select(ctx, klammapi.ChangeQuery{Last: 100, Text: "create topic orders"})
			if err == nil && len(changes) != len(brokers) {
				err = fmt.Errorf("the audit log has %v", changes)
			}
			return err
		})
	})
}
