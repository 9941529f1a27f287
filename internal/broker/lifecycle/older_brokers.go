package lifecycle

import (
	"context"
	"slices"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// When all brokers have died, their registrations outlive them: an etcd that starts again gives each session its full
// time. A controller would take such a broker for one that has run without interruption, and remove the restarted ones
// from the ISRs. If it never returned, its partitions would need an unclean election.
//
// So a broker that has just registered leaves the election to older ones. One that runs wins it at once. The
// registrations of the others end within a session's time.

const (
	olderBrokersPoll = 50 * time.Millisecond
	// olderBrokersNotice is the wait after which the log names the brokers.
	olderBrokersNotice = time.Second
)

// AwaitOlderBrokers returns when this broker may stand for election as the controller. It returns at once if a
// controller has announced it since its latest registration.
func (p *Presence) AwaitOlderBrokers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*sessionTTL(p.o.Registration.storeConfig()))
	defer cancel()
	began, noticed := time.Now(), false
	isAnnounced := func(im *metadata.Image) bool { return im.IsFor(p.o.Registration.Epoch()) }
	for !p.stopping.Load() && !isAnnounced(p.o.Cluster.Image()) {
		older, err := olderCandidates(ctx, p.o.Broker.Store, p.o.Registration.Epoch())
		if err == nil && len(older) == 0 {
			return
		}
		if err == nil && !noticed && time.Since(began) >= olderBrokersNotice {
			noticed = true
			p.o.Broker.Log.Info("the election of a controller waits for brokers that are still registered; it begins when they start or their sessions end", "brokers", older)
		}
		if _, err := p.await(ctx, nil, olderBrokersPoll, isAnnounced); err != nil {
			return
		}
	}
}

// olderCandidates returns the brokers that have registered before an epoch. It returns none if there is a controller.
func olderCandidates(ctx context.Context, s coord.Store, before cluster.BrokerEpoch) (older []cluster.BrokerID, err error) {
	if active, err := coord.ActiveController(ctx, s); err != nil || active != cluster.NoBroker {
		return nil, err
	}
	found, err := coord.ReadBrokers(ctx, s)
	if err != nil {
		return nil, err
	}
	for id, f := range found {
		// A node without a session was made by hand, and never ends.
		if f.Err == nil && f.Stat.EphemeralOwner != 0 && cluster.BrokerEpoch(f.Stat.Czxid) < before {
			older = append(older, id)
		}
	}
	slices.Sort(older)
	return older, nil
}

// awaitController waits a moment until this broker's own controller knows the active one. After AwaitOlderBrokers, it
// may learn that later than the broker gets its metadata.
func (p *Presence) awaitController(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for p.o.Controller() == cluster.NoBroker && wait.Sleep(ctx, time.Millisecond) {
	}
}
