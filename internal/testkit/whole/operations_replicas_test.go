package whole

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
)

// partitionsMax keeps a run cheap.
const partitionsMax = 5

// assign reassigns partitions, and does not wait for that.
func (t *topic) assign(replicas map[int32][]int32) {
	t.w.request(fmt.Sprint("reassign ", t.name, " ", replicas), func(ctx context.Context, client *kgo.Client) error {
		resp, err := kadm.NewClient(client).AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{t.name: replicas})
		return cmp.Or(err, resp.Error())
	})
}

func (t *topic) reassign() {
	t.w.resizing.Lock() // an explicit assignment could name a broker that is leaving
	defer t.w.resizing.Unlock()
	replicas := map[int32][]int32{}
	for p := range t.partitions {
		for _, m := range t.w.shuffledBrokers()[:t.w.plan.replicationFactor()] {
			replicas[p] = append(replicas[p], m.id)
		}
	}
	t.assign(replicas)
}

// attempt runs a command once, which faults may refuse and the model does not depend on.
func (w *world) attempt(what string, step func(context.Context, *ops.Client) error) {
	ctx, cancel := context.WithTimeout(w.ctx, 10*time.Second)
	defer cancel()
	w.note("  tried: %s: %v", what, w.withTools(step)(ctx))
}

func (t *topic) reassignAndCancel() {
	t.reassign()
	t.w.attempt("cancel the reassignment of "+t.name, func(ctx context.Context, tools *ops.Client) error {
		_, err := tools.CancelReassignments(ctx, t.name)
		return err
	})
}

// elect lets the preferred replicas lead.
func (t *topic) elect() {
	t.w.attempt("elect the preferred leaders", func(ctx context.Context, tools *ops.Client) error {
		partitions, err := tools.ToElect(ctx, "", false)
		if len(partitions) > 0 {
			_, err = tools.Elect(ctx, partitions, false)
		}
		return err
	})
}

func (t *topic) moveController() {
	t.w.attempt("move the controller", func(ctx context.Context, tools *ops.Client) error {
		_, _, err := tools.MoveController(ctx)
		return err
	})
}

func (t *topic) moveToLogDir() {
	broker, dir := oneOf(t.w.brokers()).id, oneOf(logDirs[:])
	t.w.attempt(fmt.Sprint("move ", t.name, " to ", dir, " of broker ", broker), func(ctx context.Context, tools *ops.Client) error {
		_, err := tools.MoveToLogDir(ctx, t.name, nil, broker, dir, false)
		return err
	})
}

func (t *topic) grow() {
	t.ledger.wasResized.Store(true)
	t.partitions = min(t.partitions+1, partitionsMax)
	t.w.once(func() {
		t.w.command(fmt.Sprint("grow ", t.name, " to ", t.partitions), func(ctx context.Context, tools *ops.Client) error {
			n, err := tools.PartitionCount(ctx, t.name)
			if err == nil && n < int(t.partitions) {
				_, err = tools.GrowTopic(ctx, t.name, int(t.partitions), false)
			}
			return err
		})
	})
}

// replaceBroker adds a broker, and decommissions another one as the guide says.
func (t *topic) replaceBroker() {
	w := t.w
	w.resizing.Lock()
	defer w.resizing.Unlock()
	w.awaitLeftTrash()
	old := oneOf(w.brokers())
	w.gently(func() {
		w.addMachine().start()
		w.awaitRecovery()
	})
	decommission := func() {
		w.command(fmt.Sprint("decommission broker ", old.id), func(ctx context.Context, tools *ops.Client) error {
			r, err := tools.PlanRetirement(ctx, old.id, ops.RetirementOptions{})
			if err != nil {
				return err
			}
			if err := tools.StartRetirement(ctx, r, 0); err != nil {
				return err
			}
			return tools.FinishRetirement(ctx, r)
		})
	}
	decommission()
	w.gently(func() {
		decommission() // a topic may have been restored since
		old.shutDown()
		w.removeMachine(old)
		w.command(fmt.Sprint("forget broker ", old.id), func(ctx context.Context, tools *ops.Client) error {
			removal, err := tools.PlanBrokerRemoval(ctx, old.id, "")
			switch {
			case ops.NotFound.Is(err): // nothing names it any more
				return nil
			case err != nil:
				return err
			}
			return tools.Forget(ctx, removal)
		})
		w.awaitRecovery()
		w.lastDamage.set(time.Now())
	})
}

func (w *world) awaitLeftTrash() {
	for w.trashLacksReplica() {
		w.sleep(time.Second)
	}
}
