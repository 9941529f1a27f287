// Package merge restores a deleted topic in place of its stand-in: the topic that was created under its name
// meanwhile. The restored topic gets the records of the stand-in before it accepts new ones.
//
// A merge begins with the write that reserves the name and deletes the stand-in (topics/replacement.go). The
// controller's broker then plans it, restores the topic, copies the records, and ends the reservation. Each step begins
// with the state in the store and in the logs, so the next controller can repeat it.
package merge

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"klamm/internal/base/clock"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/peers"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/topics"
	"klamm/internal/broker/txn"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/trash"
	"klamm/internal/storage/commitlog"
)

// Options configures a Service. All fields are required.
type Options struct {
	Broker   cluster.BrokerID
	Log      *slog.Logger
	Store    coord.Store
	Logs     *commitlog.Manager
	Replicas *replica.Manager
	Topics   *metadata.Cache
	Trash    *trash.Trash
	Peers    peers.Network
	BootID   string // of the machine; may be empty

	IsController   func() bool
	CreateTopic    func(ctx context.Context, c *topics.Creation, validateOnly bool)
	NextProducerID func(done func(id int64, code cluster.ErrorCode))
	Withhold       func(topic string) (groups []string, _ error) // asks the group coordinator of this broker
	Audit          func(klammapi.Change)
	Judge          func(context.Context, []txn.Open) ([]txn.Verdict, error) // asks all transaction coordinators
}

// Service runs the merges on the controller's broker, and serves their requests on all. It is safe for concurrent use.
type Service struct {
	o       Options
	readers readers
	client  *peers.Client // for the requests of running merges, which are repeated after an error
	// steps limits those of all merges. A step occupies a worker of its leader, and must find another one for its read.
	steps *semaphore.Weighted
	// appending is held from the check of a partition's position until its append.
	appending sync.Mutex

	mu   sync.Mutex
	jobs map[string]*job // by the name of the topic
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{o: o, readers: readers{logs: o.Logs, open: map[source]*reader{}}, client: o.Peers.NewClient(),
		steps: semaphore.NewWeighted(copiers), jobs: map[string]*job{}}
}

// Run starts a job for each reserved name while this broker is the controller, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var running sync.WaitGroup
	for ctx.Err() == nil {
		for name := range s.o.Trash.Reservations() {
			if j := s.begin(name); j != nil {
				running.Go(func() { j.run(ctx) })
			}
		}
		s.readers.closeIdle()
		s.o.Trash.HasReservations().Wait(ctx, time.Second)
	}
	running.Wait()
	s.client.Close()
	s.readers.close()
	return nil
}

// begin returns a new job, or nil if this broker must not start one.
func (s *Service) begin(name string) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.jobs[name] != nil || !s.o.IsController() {
		return nil
	}
	s.jobs[name] = &job{Service: s, name: name}
	return s.jobs[name]
}

func (s *Service) end(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.jobs, name)
}

// Status describes the running merge of a topic, or returns nil. Only the controller's broker knows its progress.
func (s *Service) Status(ctx context.Context, name string) (*klammapi.RunningMerge, error) {
	r, err := coord.ReadReservation(ctx, s.o.Store, name)
	if err != nil || r.Value.Merge == nil {
		return nil, err
	}
	status := &klammapi.RunningMerge{TopicID: r.Value.TopicID.String(), StandInID: r.Value.Replaces.String()}
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.jobs[name]; j != nil {
		status.Records = j.records.Load()
		if err := j.failure.Load(); err != nil {
			status.Waits = (*err).Error()
		}
	}
	return status, nil
}

// Stop turns the running merge of a topic into a swap: the stand-in stays in the trash with all its records. If the
// topic is not restored yet, the client must do that.
func (s *Service) Stop(ctx context.Context, name string) error {
	for {
		r, err := coord.ReadReservation(ctx, s.o.Store, name)
		if err != nil || r.Value.Merge == nil {
			return err
		}
		swap := r.Value
		swap.Merge, swap.UntilMs = nil, time.Now().Add(topics.SwapTime).UnixMilli()
		standIn, err := s.renewStandIn(ctx, swap.Replaces, nil)
		if err != nil {
			return err
		}
		err = s.write(ctx, r, append(standIn, coord.Set(r.Path, coord.EncodeReservation(swap), r.Stat.Version))...)
		if !coord.IsConflict(err) {
			return err
		}
	}
}

// reservation is a coord.Reservation as it was read.
type reservation = *coord.Found[coord.Reservation]

// write changes the store if a reservation is unchanged, and notifies the brokers.
func (s *Service) write(ctx context.Context, r reservation, ops ...coord.Op) error {
	_, err := s.o.Store.Multi(ctx, append([]coord.Op{coord.CheckSame(r.Path, r.Stat), coord.AnnounceTrash()}, ops...)...)
	return err
}

// renewStandIn returns the write that stores the result of a merge, which may be nil. The time of the stand-in in the
// trash begins again, because it may have passed while the merge waited.
func (s *Service) renewStandIn(ctx context.Context, id cluster.TopicID, result *coord.Merged) ([]coord.Op, error) {
	found, err := coord.ReadTrashNodes(ctx, s.o.Store, id.String())
	if len(found) == 0 {
		return nil, err
	}
	t := found[0]
	t.Merged, t.Displaced = result, result == nil
	t.UntilMs = max(t.UntilMs, clock.Add(s.o.Logs.Clock().Stamp(), t.UntilMs-t.DeletedMs))
	return []coord.Op{coord.Set(coord.TrashedTopicPath(id), coord.EncodeTrashedTopic(t.TrashedTopic), t.Version)}, nil
}
