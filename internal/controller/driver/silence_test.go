package driver

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire/wiretest"
)

// A busy broker, which answers on other connections, is not reported. One behind a cut link is reported once. When the
// link is back, the request is repeated on a new connection, because the old one may stay stuck.
func TestABrokerBehindACutLinkIsReportedAndABusyOneIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := wiretest.NewNet()
		b := newFakeBroker(t, n, 2).start()
		defer b.stop()
		b.setHold(true)
		var cut atomic.Bool
		s := startSender(t, n, func(s *sender) {
			dial := s.dial
			s.dial = func(ctx context.Context, addr string) (Conn, error) {
				if cut.Load() {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return dial(ctx, addr)
			}
		})
		defer s.end()
		after := func(wait time.Duration, what string, events, deliveries int) {
			t.Helper()
			<-time.After(wait)
			synctest.Wait()
			if got := len(b.take()); len(s.events) != events || got != deliveries {
				t.Errorf("%s: %d events and %d deliveries, want %d and %d", what, len(s.events), got, events, deliveries)
			}
		}
		s.push(update(1))
		after(20*time.Second, "the broker is busy", 0, 1)
		cut.Store(true)
		after(askEvery+askTimeout, "the link is cut", 1, 0)
		after(5*time.Second, "it stays cut", 1, 0)
		cut.Store(false)
		after(3*time.Second, "it is back", 1, 1)
		b.setHold(false)
		after(0, "the broker answers", 2, 0)
		if e, ok := s.events[0].(controller.BrokerUnreachable); !ok || e.Broker != 2 || e.Reason == "" {
			t.Errorf("the first event is %+v", s.events[0])
		}
	})
}

func TestTheCoreLearnsWhichLeadersABrokerCannotReach(t *testing.T) {
	resp := kmsg.NewPtrUpdateMetadataResponse()
	resp.UnknownTags.Set(cluster.SilentLeadersTag, cluster.EncodeBrokerIDs([]cluster.BrokerID{3, 70_000}))
	if ev := update(1).reply(resp).(controller.UpdateMetadataReply); !slices.Equal(ev.SilentLeaders, []cluster.BrokerID{3, 70_000}) {
		t.Errorf("silent leaders %v", ev.SilentLeaders)
	}
}
