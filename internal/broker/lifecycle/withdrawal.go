package lifecycle

import (
	"context"
	"errors"
	"slices"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

const (
	withdrawalPoll = 250 * time.Millisecond
	// withdrawalTimeout limits one attempt. It is also the pause between requests while the broker still leads.
	withdrawalTimeout = 5 * time.Second
	// withdrawalHandover is the time that followers get to fetch the records that were acknowledged with acks=1.
	withdrawalHandover = time.Second
	// electionHeadStart is the time that other brokers get to become the controller.
	electionHeadStart = 2 * time.Second
	// resignEvery keeps the controller from moving all the time if all brokers hang.
	resignEvery = time.Minute
	// uncleanPatience limits the wait of a return for followers that an unclean election could choose.
	uncleanPatience = 5 * time.Minute
)

// Withdrawal gives up a broker's leaderships and the controller while one of its disks hangs.
//
// It uses a controlled shutdown, which every controller knows: the broker leaves all ISRs, and keeps leading where it
// is the last member. It returns with a new registration. Nothing here may touch a disk or lock a partition.
type Withdrawal struct {
	Broker       Broker
	Registration *Registration
	Cluster      *metadata.Cache
	// Steady reports whether no disk hangs, or has done so a short time ago.
	Steady   func() bool
	Replicas interface {
		HandOver(context.Context) error
		Withdraw(led []cluster.TopicPartition)
		EndWithdrawal()
	}
	// Disconnect closes the connections of clients, whose requests wait for the disk.
	Disconnect func()
	Dial       func(context.Context, cluster.BrokerID) (*wire.ClientConn, error)
}

// absence is the state of one withdrawal.
type absence struct {
	asked    bool // a controller may have received the request
	refuses  bool // clients are sent away
	resigned time.Time
	// answered is the last response: its time, the controller's node and this broker's registration.
	answered time.Time
	term     int64
	epoch    cluster.BrokerEpoch
	led      []cluster.TopicPartition
}

// Run withdraws and returns the broker until ctx ends.
func (w *Withdrawal) Run(ctx context.Context) error {
	for wait.Sleep(ctx, withdrawalPoll) {
		if w.isDue() {
			w.stayAway(ctx)
		}
	}
	return nil
}

func (w *Withdrawal) isDue() bool { return !w.Steady() && len(w.Cluster.Image().Brokers()) > 1 }

// YieldElection delays this broker's part in an election of the controller if a disk hangs.
func (w *Withdrawal) YieldElection(ctx context.Context) {
	if w.isDue() {
		wait.Sleep(ctx, electionHeadStart)
	}
}

func (w *Withdrawal) stayAway(ctx context.Context) {
	var a absence
	_ = handOver(ctx, w.Replicas.HandOver, withdrawalHandover) // a partition on the disk that hangs may never finish
	unsteady, failing := time.Now(), false
	for !w.Steady() || time.Since(unsteady) < uncleanPatience && slices.ContainsFunc(a.led, w.risksUncleanElection) {
		if !w.Steady() {
			unsteady = time.Now()
		}
		err := w.withdraw(ctx, &a)
		if err != nil && !failing && ctx.Err() == nil {
			w.Broker.Log.Warn("cannot give up the leaderships of this broker yet, retrying", "err", err)
		}
		if failing = err != nil; !wait.Sleep(ctx, withdrawalPoll) {
			return
		}
	}
	w.Replicas.EndWithdrawal()
	if !a.asked {
		return
	}
	w.Broker.Log.Info("the disks work again, so the broker registers again and follows its partitions")
	if err := w.Registration.Leave(ctx); err != nil { // the session has ended here anyway, and is renewed
		w.Broker.Log.Warn("cannot end the former session", "err", err)
	}
}

// risksUncleanElection reports whether a replica that is behind could be elected between two registrations.
func (w *Withdrawal) risksUncleanElection(tp cluster.TopicPartition) bool {
	log, ok := w.Broker.Logs.Get(tp)
	return ok && log.Config().UncleanLeaderElectionEnable
}

// withdraw makes sure that the present controller knows. It finds it in the store, because the metadata may be stale.
func (w *Withdrawal) withdraw(ctx context.Context, a *absence) error {
	if !w.Registration.Alive() {
		w.refuse(a, nil) // the controller elects other leaders by itself
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, withdrawalTimeout)
	defer cancel()
	node, err := w.Broker.Store.Get(ctx, coord.ControllerPath)
	if errors.Is(err, coord.ErrNoNode) {
		return nil // an election is under way
	}
	if err != nil {
		return err
	}
	if node.Stat.EphemeralOwner == w.Registration.Session().ID() && time.Since(a.resigned) > resignEvery {
		if _, err = w.Broker.Store.Multi(ctx, coord.Delete(coord.ControllerPath, node.Stat.Version)); err == nil {
			a.resigned = time.Now()
			w.Broker.Log.Warn("resigned as controller, because a disk hangs")
		}
		return err
	}
	epoch := w.Registration.Epoch()
	if a.term == node.Stat.Czxid && a.epoch == epoch && (len(a.led) == 0 || time.Since(a.answered) < withdrawalTimeout) {
		return nil
	}
	a.asked = true
	led, err := w.ask(ctx)
	if err != nil {
		return err
	}
	a.answered, a.term, a.epoch = time.Now(), node.Stat.Czxid, epoch
	w.refuse(a, led)
	return nil
}

func (w *Withdrawal) ask(ctx context.Context) ([]cluster.TopicPartition, error) {
	id, err := coord.ActiveController(ctx, w.Broker.Store)
	if err != nil {
		return nil, err
	}
	conn, err := w.Dial(ctx, id)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // the response has arrived, or the request is repeated
	return askForShutdown(ctx, conn, w.Registration.o.Config, w.Registration.Epoch())
}

func (w *Withdrawal) refuse(a *absence, led []cluster.TopicPartition) {
	w.Replicas.Withdraw(led)
	if !a.refuses || len(led) < len(a.led) {
		w.Disconnect()
		w.Broker.Log.Warn("gave up the leaderships that other brokers can take, because a disk hangs", "remaining", len(led))
	}
	a.refuses, a.led = true, led
}
