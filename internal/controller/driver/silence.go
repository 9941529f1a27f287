package driver

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/controller"
)

// A broker that does not answer is busy, or it cannot be reached. A busy one still answers ApiVersions on another
// connection, so it is asked that.
const (
	// silentAfter is how long a broker may leave a request unanswered before it is asked.
	silentAfter = 500 * time.Millisecond
	// askTimeout limits a question, and askEvery is the pause between two.
	askTimeout = time.Second
	askEvery   = time.Second
)

// errStuck is the failure of a request on a connection that did not recover with the network. TCP repeats lost packets
// at growing intervals, so that could take as long again as the outage.
var errStuck = errors.New("no answer on this connection, although the broker answers on others again")

// watch tells the core if the broker cannot be reached while an attempt to send a request lasts. If the broker answers
// questions again but not the request, watch gives up the attempt. The caller must call stop at the end of the attempt.
func (l *link) watch(ctx context.Context, giveUp context.CancelCauseFunc) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	timer := time.AfterFunc(silentAfter, func() {
		defer close(ended)
		l.askAgainAndAgain(ctx, giveUp)
	})
	return func() {
		cancel()
		if !timer.Stop() {
			<-ended
		}
	}
}

func (l *link) askAgainAndAgain(ctx context.Context, giveUp context.CancelCauseFunc) {
	for answers := 0; ; {
		err := l.ask(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			answers = 0
			l.unreachable(ctx, err)
		case l.silent:
			// After the first answer, a process that was only frozen has time to answer the request itself.
			if answers++; answers > 1 {
				giveUp(errStuck)
				return
			}
		}
		if !wait.Sleep(ctx, askEvery) {
			return
		}
	}
}

// ask asks the broker on a new connection for its API versions.
func (l *link) ask(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := l.dialBroker(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_, err = conn.Request(ctx, kmsg.NewPtrApiVersionsRequest()) // version 0, which every broker supports
	return err
}

// unreachable tells the core that the broker cannot be reached, unless the core knows.
func (l *link) unreachable(ctx context.Context, reason error) {
	text := reason.Error()
	l.silence.Store(&text)
	if !l.silent {
		l.silent = l.deliver(ctx, controller.BrokerUnreachable{Broker: l.broker.ID, BrokerEpoch: l.broker.Epoch, Reason: text})
	}
}
