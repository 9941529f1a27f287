package driver

import (
	"context"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/controller"
	"klamm/internal/coord"
)

// reregisterPause is the pause between two attempts to open a new session (Kafka:
// ZooKeeperClient.scheduleReinitialize).
const reregisterPause = time.Second

// sessionRun is a session with the context of its store operations.
type sessionRun struct {
	coord.Session
	ctx context.Context // ends with the session or with Run, which cuts operations short
	end context.CancelFunc
}

func (d *Driver) setSession(s coord.Session) {
	ctx, cancel := context.WithCancel(context.Background())
	d.session.Store(&sessionRun{s, ctx, cancel})
}

// watchSession handles the ends of sessions, in Kafka's order. First the core ends its term (Expire, before all waiting
// events). Then a new session is opened and the broker registered under it. Then the broker stands for election again.
func (d *Driver) watchSession(ctx context.Context) {
	for {
		s := d.session.Load()
		select {
		case <-s.Done():
		case <-ctx.Done():
			return
		}
		d.log.Warn("session expired, this broker resigns if it is the controller")
		s.end()
		expire := &item{event: controller.Expire{}, processed: make(chan struct{})}
		d.preempt(d.queue.clearAndPut(expire))
		select {
		case <-expire.processed:
		case <-ctx.Done():
			return
		}
		next, ok := d.openSession(ctx, s.ID())
		if !ok {
			return
		}
		d.setSession(next)
		if ctx.Err() != nil {
			// awaitShutdown may have ended the session before this one was stored.
			d.session.Load().end()
			return
		}
		// If a setting changed at this moment, its event was dropped with the queue. Send the present values, so that
		// the next term does not use old ones.
		d.queue.putOwn(&item{event: controller.UncleanLeaderElectionEnable{Enabled: d.unclean.Load()}})
		d.queue.putOwn(&item{event: controller.TopicDeletionEnable{Enabled: d.deletes.Load()}})
		d.queue.putOwn(&item{event: controller.TrashRetention{Ms: d.trashRetention.Load()}})
		d.queue.putOwn(&item{event: controller.RegisterBrokerAndReelect{}})
	}
}

// openSession retries until there is a new session. It returns false if ctx ended first.
func (d *Driver) openSession(ctx context.Context, previous int64) (coord.Session, bool) {
	for {
		s, err := d.reregister(ctx, previous)
		if err == nil {
			d.log.Info("broker registered again under a new session")
			return s, true
		}
		if ctx.Err() != nil {
			return nil, false
		}
		d.log.Warn("cannot register the broker again, retrying", "err", err)
		if !wait.Sleep(ctx, reregisterPause) {
			return nil, false
		}
	}
}
