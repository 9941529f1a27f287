package ops

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
)

// countedClient has no connections. receive passes it an answer that costs some megabytes.
func countedClient(t *testing.T) (c *Client, receive func(mb int), wantUsed func(mb int64)) {
	c = &Client{answers: new(answerMemory)}
	c.CountIn(budget.New(60e6), "User:mira")
	receive = func(mb int) {
		c.answers.OnBrokerRead(kgo.BrokerMetadata{}, int16(kmsg.DescribeLogDirs), mb*1e6/answerCost, 0, 0, nil)
	}
	return c, receive, func(mb int64) {
		t.Helper()
		if got := c.memory.Used(); got != mb*1e6 {
			t.Errorf("%d bytes count, want %d MB", got, mb)
		}
	}
}

func TestAnAnswerCountsUntilAllPagesThatMayUseItHaveEnded(t *testing.T) {
	c, receive, wantUsed := countedClient(t)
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
		c, receive, wantUsed := countedClient(t)
		page := func() *Hold {
			_, h := c.Hold(t.Context())
			_, _ = c.logDirs.get(time.Second, func() ([]brokerDirs, error) { receive(1); return make([]brokerDirs, 1), nil })
			return h
		}
		page().Release()
		wantUsed(1)
		slow := page()
		time.Sleep(time.Minute) // advances synctest's clock
		synctest.Wait()
		wantUsed(1)
		slow.Release()
		if wantUsed(0); c.logDirs.value != nil {
			t.Error("the old answer is kept")
		}
	})
}

func TestAPageEndsIfItsListsHaveNoMemory(t *testing.T) {
	for _, mb := range []struct{ others, own int }{{0, 30}, {55, 10}} {
		synctest.Test(t, func(t *testing.T) {
			c, receive, wantUsed := countedClient(t)
			c.memory.Client("other").Add(int64(mb.others) * 1e6)
			ctx, h := c.Hold(t.Context())
			receive(mb.own)
			if err := h.Seal(); ctx.Err() == nil || !LacksMemory(err) || !strings.Contains(err.Error(), "klamm.client.memory.max") {
				t.Errorf("%+v: the page gets %v and %v", mb, ctx.Err(), err)
			}
			h.Release()
			wantUsed(int64(mb.others))
		})
	}
}

func TestAKeptListDoesNotInheritTheAnswersOfAnother(t *testing.T) {
	c, receive, wantUsed := countedClient(t)
	dirs := func() { _, _ = c.logDirs.get(time.Hour, func() ([]brokerDirs, error) { receive(1); return nil, nil }) }
	dirs()
	_, _ = c.lags.get(time.Hour, func() ([]listedGroup, error) { dirs(); return nil, nil })
	c.logDirs.forget()
	wantUsed(0)
}

func TestOnlyMetadataWithTopicsIsPruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const brokersOnly = 3 * smallAnswer
		c, _, _ := countedClient(t)
		receive := func(size int) { c.answers.OnBrokerRead(kgo.BrokerMetadata{}, int16(kmsg.Metadata), size, 0, 0, nil) }
		var pruned atomic.Int64
		c.answers.prune = func() { pruned.Add(1); receive(brokersOnly) }
		c.answers.emptyMetadata.Store(brokersOnly)
		receive(brokersOnly + smallAnswer)
		time.Sleep(time.Minute) // advances synctest's clock
		if n := pruned.Load(); n != 1 {
			t.Errorf("the metadata was pruned %d times", n)
		}
	})
}
