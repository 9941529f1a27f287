package whole

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/config/topicrule"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func TestAUsedUpBudgetOnlyStopsItsOwnProducers(t *testing.T) {
	simulate(t, with("two-topics"), func(w *world) {
		orders, other := w.newTopic("orders"), w.newTopic("other")
		orders.startApplications()
		other.startApplications()
		orders.awaitWrites()
		w.alterRule("orders*", topicrule.Change{Set: topicrule.Limits{topicrule.BytesMax: 1}})
		began := time.Now()
		isNamed := func(p klammapi.Problem) bool {
			return p.Cause == klammapi.OverBudget && strings.Contains(p.What, "the rule orders* has bytes.max=1")
		}
		w.await(unexplained, "the problem of the producers", w.withTools(func(ctx context.Context, tools *ops.Client) error {
			failing, err := tools.FailingClients(ctx)
			hasIt := func(c klammapi.Client) bool { return slices.ContainsFunc(c.Problems, isNamed) }
			if err == nil && !slices.ContainsFunc(failing.Clients, hasIt) {
				err = fmt.Errorf("the failing clients are %+v", failing.Clients)
			}
			return err
		}))
		other.awaitWrites()
		orders.awaitGroup(classicGroup, began)
		w.cause("lost-disk", (*world).loseDisk) // its replicas are copied, although they are beyond the budget
		w.cause("kill-all", (*world).killAll)
		w.await(ruleIgnored, "the budget after a restart", orders.meetsBudget)
		w.deleteRule("orders*")
		orders.exhaustBudget()
		w.finish()
	})
}

func TestNoRuleRefusesAnUndoOrARestore(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.startApplications()
		strict := topicrule.Limits{topicrule.ReplicasMin: 4, topicrule.PartitionsMax: 1, topicrule.RetentionMax: 60_000}
		w.alterRule("*", topicrule.Change{Set: strict})
		orders.deleteAndRestore()
		orders.misconfigureAndUndo()
		orders.purgeAndDownload()
		orders.check()
		w.rebuild()
		w.command("find the rule of the lost cluster", func(ctx context.Context, tools *ops.Client) error {
			rules, _, err := tools.TopicRules(ctx)
			if err == nil && (len(rules) != 1 || !maps.Equal(rules[0].Values(), strict) || len(rules[0].Broken) != 3) {
				err = fmt.Errorf("the rules are %+v", rules)
			}
			return err
		})
		w.deleteRule("*")
		w.finish()
	})
}
