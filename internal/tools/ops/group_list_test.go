package ops

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLargeGroupsDoNotHideOthersInTheList(t *testing.T) {
	c, _, _ := countedClient(t)
	list := groupList{c: c, seen: map[string]bool{}}
	small, large := make([]reading, 3), make([]reading, 20_000)
	for i := range 50 {
		for kind, readings := range map[string][]reading{"small": small, "large": large} {
			if err := list.add(t.Context(), listedGroup{name: fmt.Sprint(kind, i), readings: readings}); err != nil {
				t.Fatal(err)
			}
		}
	}
	cost := 0
	for _, g := range list.groups {
		if cost += g.cost(); g.readings == nil && (strings.HasPrefix(g.name, "small") || g.behind() != -1) {
			t.Errorf("%s has no topics, and is %d records behind", g.name, g.behind())
		}
	}
	if len(list.groups) != 100 || cost != list.cost || int64(cost) > c.memory.Max()/groupListShare {
		t.Errorf("%d groups take %d bytes, of which %d count", len(list.groups), cost, list.cost)
	}
}

func TestAListWithTooManyNamesFails(t *testing.T) {
	c, _, _ := countedClient(t)
	list := groupList{c: c, seen: map[string]bool{}}
	var err error
	for i := 0; err == nil && i < 20_000; i++ {
		err = list.add(t.Context(), listedGroup{name: fmt.Sprintf("%01000d", i)})
	}
	if !LacksMemory(err) {
		t.Errorf("got %v", err)
	}
}

// The list and its answers once took their shares of the whole budget, and waited for memory that sessions had.
func TestTheListOfGroupsFitsBesideSessions(t *testing.T) {
	for _, percent := range []int64{25, 70} { // they have more than their share after the budget was lowered
		synctest.Test(t, func(t *testing.T) {
			c, _, _ := countedClient(t)
			c.memory.Sessions().Add(c.memory.Max() * percent / 100)
			listLargeGroups(t, c)
		})
	}
}

func listLargeGroups(t *testing.T, c *Client) {
	ctx, page := c.Hold(t.Context())
	defer page.Release()
	list := groupList{c: c, seen: map[string]bool{}}
	for i := range 50 {
		_, batch := c.answers.groups.hold(ctx)
		c.answers.OnBrokerRead(kgo.BrokerMetadata{}, int16(kmsg.DescribeGroups), 2e6, 0, 0, nil)
		if err := cmp.Or(batch.Seal(), list.add(ctx, listedGroup{name: fmt.Sprint(i), readings: make([]reading, 5000)})); err != nil {
			t.Fatalf("group %d: %v", i, err)
		}
		batch.Release()
	}
}
