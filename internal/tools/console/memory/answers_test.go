package memory

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recent"
)

// countedAnswers has no connections. receive passes it an answer that costs some megabytes.
func countedAnswers(t *testing.T) (c *Answers, receive func(mb int), wantUsed func(mb int64)) {
	c = NewAnswers(nil, budget.New(60e6), "User:mira")
	receive = func(mb int) {
		c.OnBrokerRead(kgo.BrokerMetadata{}, int16(kmsg.DescribeLogDirs), mb*1e6/answerCost, 0, 0, nil)
	}
	return c, receive, func(mb int64) {
		t.Helper()
		if got := c.pages.meter.budget.Used(); got != mb*1e6 {
			t.Errorf("%d bytes count, want %d MB", got, mb)
		}
	}
}

func keptList(in *Answers) *recent.Answer[[]int] {
	list := new(recent.Answer[[]int])
	list.CountIn(in.HoldKept)
	return list
}

func TestAnAnswerCountsUntilAllPagesThatMayUseItHaveEnded(t *testing.T) {
	c, receive, wantUsed := countedAnswers(t)
	_, first := c.Hold(t.Context())
	receive(1)
	_, second := c.Hold(t.Context())
	receive(2)
	wantUsed(3)
	if err := second.Seal(); err != nil {
		t.Error(err)
	}
	receive(4)
	first.Release()
	wantUsed(2)
	second.Release()
	wantUsed(0)
}

func TestAnAnswerThatIsUsedAgainStaysCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, receive, wantUsed := countedAnswers(t)
		dirs := keptList(c)
		page := func() *Hold {
			_, h := c.Hold(t.Context())
			_, _ = dirs.Get(time.Second, func() ([]int, error) { receive(1); return make([]int, 1), nil })
			return h
		}
		page().Release()
		wantUsed(1)
		slow := page()
		time.Sleep(time.Minute) // advances synctest's clock
		synctest.Wait()
		wantUsed(1)
		slow.Release()
		wantUsed(0)
	})
}

func TestAPageEndsIfItsListsHaveNoMemory(t *testing.T) {
	for _, mb := range []struct{ others, own int }{{0, 30}, {55, 10}} {
		synctest.Test(t, func(t *testing.T) {
			c, receive, wantUsed := countedAnswers(t)
			c.pages.meter.budget.Client("other").Add(int64(mb.others) * 1e6)
			ctx, h := c.Hold(t.Context())
			receive(mb.own)
			if err := h.Seal(); ctx.Err() == nil || !ops.LacksMemory(err) || !strings.Contains(err.Error(), "klamm.client.memory.max") {
				t.Errorf("%+v: the page gets %v and %v", mb, ctx.Err(), err)
			}
			h.Release()
			wantUsed(int64(mb.others))
		})
	}
}

func TestAKeptListDoesNotInheritTheAnswersOfAnother(t *testing.T) {
	c, receive, wantUsed := countedAnswers(t)
	logDirs, lags := keptList(c), keptList(c)
	dirs := func() { _, _ = logDirs.Get(time.Hour, func() ([]int, error) { receive(1); return nil, nil }) }
	dirs()
	_, _ = lags.Get(time.Hour, func() ([]int, error) { dirs(); return nil, nil })
	logDirs.Forget()
	wantUsed(0)
}

func TestOnlyMetadataWithTopicsIsPruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const brokersOnly = 3 * ops.ReserveMin
		c, _, _ := countedAnswers(t)
		receive := func(size int) { c.OnBrokerRead(kgo.BrokerMetadata{}, int16(kmsg.Metadata), size, 0, 0, nil) }
		var pruned atomic.Int64
		c.prune = func() { pruned.Add(1); receive(brokersOnly) }
		c.emptyMetadata.Store(brokersOnly)
		receive(brokersOnly + ops.ReserveMin)
		time.Sleep(time.Minute) // advances synctest's clock
		if n := pruned.Load(); n != 1 {
			t.Errorf("the metadata was pruned %d times", n)
		}
	})
}
