package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const (
	// topicsTimeout bounds the wait for metadata of all existing topics. The controller may have a reason to omit one,
	// and a broker that serves all others is useful.
	topicsTimeout = 10 * time.Second
	// doubtAtMost is the time that clients wait after the session was lost. Then the metadata store counts as down
	// for all brokers, and this one serves clients again.
	doubtAtMost = time.Second
	// announcedWarning is the time after which the log says that the broker still waits for the controller.
	announcedWarning = 10 * time.Second
	// diagnosisInterval is the time between two searches for the cause, and limits each of them.
	diagnosisInterval = 3 * time.Second
	// topicsPause is the time until the topics are read again after an error.
	topicsPause = time.Second
)

// PresenceOptions configures a Presence. All fields are required.
type PresenceOptions struct {
	Broker       Broker
	Registration *Registration
	Cluster      *metadata.Cache
	Reconciler   *Reconciler
	// Controller returns the id of the active controller, as the metadata store has it.
	Controller func() cluster.BrokerID
	Together   int           // the number of brokers that must know each other before this one is ready; 0 for any
	Address    string        // of this broker, for other brokers
	StoreName  func() string // for people
	// Diagnose returns an error that may keep the controller's requests from this broker, or nil.
	Diagnose func(context.Context) error
}

// Presence makes sure that clients get complete metadata. Their requests wait at its gate until a controller has sent
// this broker all metadata since its latest registration.
type Presence struct {
	o        PresenceOptions
	gate     *metadata.Gate
	renewed  wait.Signal // has an entry after each registration but the first
	stopping atomic.Bool
	obstacle atomic.Pointer[error]       // the last result of Diagnose; nil for none
	missing  atomic.Pointer[[]liveTopic] // existing topics that may be missing from the metadata; nil when the metadata is complete

	wasTogether atomic.Bool // see brokersNeeded
}

// NewPresence returns a Presence with a closed gate.
func NewPresence(o PresenceOptions) *Presence {
	p := &Presence{o: o, gate: metadata.NewGate(), renewed: wait.NewSignal()}
	p.missing.Store(&[]liveTopic{})
	return p
}

// Gate returns the gate at which requests of clients wait.
func (p *Presence) Gate() *metadata.Gate { return p.gate }

// RegisteredAgain closes the gate. It is called after each registration but the first.
func (p *Presence) RegisteredAgain() {
	p.missing.Store(&[]liveTopic{})
	p.gate.Close()
	p.renewed.Set()
}

// Stop rejects the requests that still wait for the first metadata.
func (p *Presence) Stop() {
	p.stopping.Store(true)
	if p.missing.Load() != nil {
		p.gate.End()
	}
}

// Run follows the registrations after the first until ctx ends.
func (p *Presence) Run(ctx context.Context) error {
	session := p.o.Registration.Session()
	for {
		select {
		case <-session.Done():
			if session = p.o.Registration.Session(); coord.IsAlive(session) { // see Registration.Adopt
				if p.missing.Load() == nil {
					continue
				}
				break
			}
			p.gate.Doubt(doubtAtMost)
			select {
			case <-p.renewed:
			case <-ctx.Done():
				return nil
			}
		case <-p.renewed:
		case <-ctx.Done():
			return nil
		}
		session = p.o.Registration.Session()
		p.awaitAnnouncedIn(ctx, session)
	}
}

// awaitAnnouncedIn repeats AwaitAnnounced until it succeeds, or the session ends. Clients only wait for the first
// attempt, but the broker is not ready before the last.
func (p *Presence) awaitAnnouncedIn(ctx context.Context, session coord.Session) {
	ctx, cancel := whileAlive(ctx, session)
	defer cancel()
	err := p.AwaitAnnounced(ctx, nil)
	if err == nil || ctx.Err() != nil {
		return
	}
	p.o.Broker.Log.Warn("serving clients without knowing whether topics were deleted while this broker was offline: "+
		"the metadata store does not answer", "err", err)
	p.gate.Open()
	for err != nil && wait.Sleep(ctx, topicsPause) {
		err = p.AwaitAnnounced(ctx, nil)
	}
}

// brokersNeeded returns Together during the start. A broker that goes down later does not make the others unready.
func (p *Presence) brokersNeeded() int {
	if p.wasTogether.Load() {
		return 0
	}
	return p.o.Together
}

// AwaitAnnounced waits until a controller has sent this broker, since its latest registration, metadata of all live
// brokers and of all existing topics. Then it opens the gate. It returns early with the error from failed, if there
// is one.
func (p *Presence) AwaitAnnounced(ctx context.Context, failed <-chan error) error {
	knowsItself := func(im *metadata.Image) bool {
		return im.IsFor(p.o.Registration.Epoch()) && im.Controller() != cluster.NoBroker && im.HasBroker(p.o.Broker.ID) && len(im.Brokers()) >= p.brokersNeeded()
	}
	defer p.diagnose(ctx)()
	for known := false; !known; {
		var err error
		if known, err = p.await(ctx, failed, announcedWarning, knowsItself); err != nil {
			return err
		}
		if !known {
			reason, next := p.Problem()
			p.o.Broker.Log.Warn("clients have to wait: "+reason, "next", next)
		}
	}
	p.wasTogether.Store(true)
	topics, err := p.liveTopics(ctx)
	if err != nil {
		return err
	}
	p.missing.Store(&topics)
	complete, err := p.await(ctx, failed, topicsTimeout, func(im *metadata.Image) bool { return len(unannounced(im, topics)) == 0 })
	if err != nil {
		return err
	}
	if !complete {
		p.o.Broker.Log.Warn("serving clients without the topics that the controller has not announced; look at the log of the controller", "missing", unannounced(p.o.Cluster.Image(), topics))
	}
	if err := p.o.Reconciler.Settle(ctx); err != nil {
		return err
	}
	p.awaitController(ctx)
	p.missing.Store(nil)
	p.gate.Open()
	return nil
}

// diagnose keeps looking for the reason why the broker is not announced, until stop is called.
func (p *Presence) diagnose(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		defer p.obstacle.Store(nil)
		for wait.Sleep(ctx, diagnosisInterval) {
			attempt, cancel := context.WithTimeout(ctx, diagnosisInterval)
			if err := p.o.Diagnose(attempt); err != nil {
				p.obstacle.Store(&err)
			} else {
				p.obstacle.Store(nil)
			}
			cancel()
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// await waits until the metadata fulfils a condition. It returns false when the time is over.
func (p *Presence) await(ctx context.Context, failed <-chan error, timeout time.Duration, cond func(*metadata.Image) bool) (bool, error) {
	met := make(chan bool, 1)
	p.o.Cluster.Await(nil, time.Now().Add(timeout), cond, func(ok bool) { met <- ok })
	select {
	case ok := <-met:
		return ok, ctx.Err()
	case err := <-failed:
		return false, err
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// liveTopic is a topic that exists and is not being deleted.
type liveTopic struct {
	name       string
	partitions int
}

// unannounced returns the topics that are missing from the metadata, or have too few partitions there.
func unannounced(im *metadata.Image, topics []liveTopic) (names []string) {
	for _, t := range topics {
		if !im.IsConfirmed(t.name, t.partitions) {
			names = append(names, t.name)
		}
	}
	return names
}

// liveTopics reads the topics without a deletion marker from the store.
func (p *Presence) liveTopics(ctx context.Context) ([]liveTopic, error) {
	names, err := p.o.Broker.Store.Children(ctx, coord.TopicsPath)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	marked, err := coord.List(ctx, p.o.Broker.Store, coord.DeleteTopicsPath)
	if err != nil {
		return nil, fmt.Errorf("list topics marked for deletion: %w", err)
	}
	names = slices.DeleteFunc(names, func(t string) bool { _, is := slices.BinarySearch(marked, t); return is })
	topics, err := coord.ReadTopics(ctx, p.o.Broker.Store, names)
	if err != nil {
		return nil, err
	}
	var out []liveTopic
	for _, name := range names {
		if t, exists := topics[name]; exists {
			out = append(out, liveTopic{name, len(t.Partitions)})
		}
	}
	return out, nil
}

// Problem returns the reason why this broker is not ready, and the next step for a person. Both are empty if it is
// ready.
func (p *Presence) Problem() (reason, next string) {
	im, active := p.o.Cluster.Image(), p.o.Controller()
	waiting := p.missing.Load()
	var missing []string
	if waiting != nil {
		missing = unannounced(im, *waiting)
	}
	switch {
	case p.stopping.Load():
		return "the broker is stopping", "nothing; start it again when it is needed"
	case !p.o.Registration.Alive():
		return fmt.Sprintf("the broker has no session with the metadata store (%s)", p.o.StoreName()),
			"check that the metadata store runs, has a quorum, and can be reached from here; the broker then registers by itself"
	case active == cluster.NoBroker:
		return "no broker is the controller", "wait a few seconds for the election; if it does not end, look for \"controller\" in the logs of the brokers"
	case !im.IsFor(p.o.Registration.Epoch()) || !im.HasBroker(p.o.Broker.ID):
		if err := p.obstacle.Load(); err != nil {
			return fmt.Sprintf("the controller, broker %d, has not announced this broker: %v", active, *err),
				fmt.Sprintf("remove the cause of this error; the log of broker %d has the controller's side", active)
		}
		return fmt.Sprintf("the controller, broker %d, has not announced this broker", active),
			fmt.Sprintf("check that broker %d reaches this one at its advertised address %s; the log of broker %d shows the reason", active, p.o.Address, active)
	case len(im.Brokers()) < p.brokersNeeded():
		return fmt.Sprintf("%d of %d brokers have started", len(im.Brokers()), p.o.Together), "wait for the others, or look at their output"
	case len(missing) > 0:
		return fmt.Sprintf("the controller, broker %d, has not announced %d topics yet", active, len(missing)),
			fmt.Sprintf("wait a few seconds; if this does not change, look at the log of broker %d", active)
	case waiting != nil:
		return "the broker is reading the list of topics", "wait a few seconds"
	}
	return "", ""
}
