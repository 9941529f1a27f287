package ops_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/ops"
)

const listBudget = 60_000_000

func TestLargeGroupsDoNotHideOthersInTheList(t *testing.T) {
	list := ops.NewGroupList(memory.NewAnswers(nil, budget.New(listBudget), "User:mira"))
	for i := range 50 {
		for kind, topics := range map[string]int{"small": 3, "large": 20_000} {
			if err := list.Add(t.Context(), fmt.Sprint(kind, i), topics); err != nil {
				t.Fatal(err)
			}
		}
	}
	cost := 0
	for _, g := range list.Groups() {
		if cost += g.Cost; !g.HasTopics && (strings.HasPrefix(g.Name, "small") || g.Behind != -1) {
			t.Errorf("%s has no topics, and is %d records behind", g.Name, g.Behind)
		}
	}
	if len(list.Groups()) != 100 || cost != list.Cost() || cost > listBudget/6 {
		t.Errorf("%d groups take %d bytes, of which %d count", len(list.Groups()), cost, list.Cost())
	}
}

func TestAListWithTooManyNamesFails(t *testing.T) {
	list := ops.NewGroupList(memory.NewAnswers(nil, budget.New(listBudget), "User:mira"))
	var err error
	for i := 0; err == nil && i < 20_000; i++ {
		err = list.Add(t.Context(), fmt.Sprintf("%01000d", i), 0)
	}
	if !ops.LacksMemory(err) {
		t.Errorf("got %v", err)
	}
}

// The list and its answers once took their shares of the whole budget, and waited for memory that sessions had.
func TestTheListOfGroupsFitsBesideSessions(t *testing.T) {
	for _, percent := range []int64{25, 70} { // they have more than their share after the budget was lowered
		synctest.Test(t, func(t *testing.T) {
			b := budget.New(listBudget)
			answers := memory.NewAnswers(nil, b, "User:mira")
			b.Sessions().Add(b.Max() * percent / 100)
			listLargeGroups(t, answers)
		})
	}
}

func listLargeGroups(t *testing.T, answers *memory.Answers) {
	ctx, page := answers.Hold(t.Context())
	defer page.Release()
	list := ops.NewGroupList(answers)
	for i := range 50 {
		_, batch := answers.HoldGroups(ctx)
		answers.OnBrokerRead(kgo.BrokerMetadata{}, int16(kmsg.DescribeGroups), 2e6, 0, 0, nil)
		if err := cmp.Or(batch.Seal(), list.Add(ctx, fmt.Sprint(i), 5000)); err != nil {
			t.Fatalf("group %d: %v", i, err)
		}
		batch.Release()
	}
}
