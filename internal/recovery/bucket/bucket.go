// Package bucket is a broker's part of the continuous backup. The controller's broker runs the rounds of package round,
// and each leader uploads its own batches. It also restores a cluster or a topic. docs/internals/bucket.md has the
// design.
package bucket

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/peers"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/topics"
	"klamm/internal/broker/txn/coordinator"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/recovery/trash"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// Local has the parts of a broker that exist before it registers.
type Local struct {
	Log        *slog.Logger
	Broker     cluster.BrokerID
	ClusterID  string
	Config     *config.Dynamic
	Store      coord.Store
	Logs       *commitlog.Manager
	Dirs       []commitlog.DirSpec
	OpenBucket func(url, credentials string) (objstore.Store, error)
}

// Parts has the other parts that a Service needs.
type Parts struct {
	Topics       *metadata.Cache
	Replicas     *replica.Manager
	Transactions *coordinator.Coordinator
	Trash        *trash.Trash
	Peers        peers.Network
	CreateTopic  func(ctx context.Context, c *topics.Creation, validateOnly bool)
	IsController func() bool
	IsSupported  func() bool // reports whether all brokers can take part
	Versions     func() coord.Versions
}

// Service is the backup on one broker. It is safe for concurrent use.
type Service struct {
	Local
	Parts
	cfg     config.Bucket
	url     string // bucket.url, or else the one from which the cluster was restored
	bucket  *archive.Bucket
	started time.Time

	uploadLimit objstore.Limit

	writer   *round.Writer
	brokers  brokers
	cut      cut
	uploader uploader
	format   formatChoice
	jobs     jobs
	filler   filler
	skipped  atomic.Pointer[skipped]
	wake     wait.Signal // starts a round

	refreshing           sync.Mutex // held during Refresh
	mu                   sync.Mutex // guards the fields below
	node                 coord.Bucket
	roundErr, collectErr error
	health               health
}

// Open returns nil if the broker has no bucket.url, and its cluster was not restored from a bucket.
func Open(ctx context.Context, l Local) (*Service, error) {
	s := &Service{Local: l, cfg: l.Config.Broker().Bucket, started: time.Now(), wake: wait.NewSignal()}
	err := coord.Retry(ctx, func() error { return s.Refresh(ctx) })
	if err != nil || s.cfg.URL == "" && s.node.Rebuild == nil {
		return nil, err
	}
	s.url = cmp.Or(s.cfg.URL, s.node.URL)
	s.Logs.Retainer().AddHolds(s.holds)
	s.Logs.Retainer().AddHolds(s.cut.holds)
	s.bucket, err = s.open(s.url)
	return s, err
}

// Connect must be called before any method but Rebuild.
func (s *Service) Connect(p Parts) {
	s.Parts = p
	s.uploadLimit.Rate = func() int64 { return s.Config.Broker().Bucket.UploadRate }
	s.brokers = brokers{s: s, client: p.Peers.NewClient()}
	s.jobs = jobs{all: map[cluster.TopicID]*job{}, added: wait.NewSignal()}
	s.filler = filler{requests: make(chan klammapi.BucketFill, 1), finished: map[*commitlog.Log]fillState{}}
	s.writer = &round.Writer{ClusterID: s.ClusterID, URL: s.url, Bucket: s.bucket, Store: s.Store, Cluster: &s.brokers,
		Now: s.Logs.Clock().Now, Random: rand.Uint64, Interval: s.cfg.Interval,
		SavesRecopies: func() bool { return s.Versions().Usable() >= coord.VersionMerge },
		Horizon:       func() time.Time { return time.UnixMilli(s.Logs.AgeMillis()).Add(-s.history()) }}
	s.Trash.SetDownloads(s.jobs.isDownloaded)
}

// holds keeps expired records until a restored cluster has adopted its backup. It is a commitlog.HoldSource.
func (s *Service) holds(context.Context, []*commitlog.Log) func(*commitlog.Log) []retention.Hold {
	s.mu.Lock()
	defer s.mu.Unlock()
	var holds []retention.Hold
	if s.node.Rebuild != nil {
		holds = append(holds, retention.Hold{Reason: retention.BackupNotAdopted})
	}
	return func(*commitlog.Log) []retention.Hold { return holds }
}

// history returns the longest bucket.history.ms of all brokers.
func (s *Service) history() time.Duration { return s.Config.Broker().Bucket.History }

// Refresh reads the state of the backup from the coordination store.
func (s *Service) Refresh(ctx context.Context) error {
	s.refreshing.Lock()
	defer s.refreshing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	node, err := coord.ReadBucket(ctx, s.Store)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.node = node
	return nil
}

const storeTimeout = 10 * time.Second

func (s *Service) known() coord.Bucket {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node
}

// Run works until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var all sync.WaitGroup
	all.Go(func() { s.runJobs(ctx) })
	all.Go(func() { s.runFills(ctx) })
	if s.cfg.URL != "" {
		points := make(chan *archive.Point)
		all.Go(func() { s.runRounds(ctx, points) })
		all.Go(func() { s.runCollections(ctx, points) })
	}
	w := s.Store.NewWatcher()
	defer w.Close()
	w.Add(coord.BucketPath, coord.WatchNode)
	for ctx.Err() == nil {
		err := s.Refresh(ctx)
		if err == nil {
			_, err = w.Next(ctx)
		}
		if err != nil {
			wait.Sleep(ctx, time.Second) // other findings report the store
		}
	}
	all.Wait()
	s.brokers.client.Close()
	return nil
}

// retryFirst is the pause after a round without a whole point. It doubles up to the interval.
const retryFirst = time.Second

var errUnsupported = errors.New("it waits until every broker runs klamm 0.4.0 or later; see `klamm cluster version`")

// runRounds writes points while this broker is the controller. It passes them on unless a collection runs.
func (s *Service) runRounds(ctx context.Context, points chan<- *archive.Point) {
	retry := retryFirst
	for pause := min(retryFirst, s.cfg.Interval); ; {
		s.wake.Wait(ctx, pause)
		if ctx.Err() != nil {
			return
		}
		if !s.IsController() {
			s.writer.Forget()
			s.noteRound(nil)
			pause, retry = min(retryFirst, s.cfg.Interval), retryFirst
			continue
		}
		began := time.Now()
		p, err := s.round(ctx)
		if ctx.Err() == nil {
			s.noteRound(err)
		}
		pause, retry = min(retry, s.cfg.Interval), min(2*retry, s.cfg.Interval)
		if p == nil {
			continue
		}
		if p.Key.IsWhole() {
			pause, retry = s.cfg.Interval, retryFirst
		}
		pause = max(s.writer.Pause(pause, time.Since(began)), time.Millisecond)
		select {
		case points <- p:
		default:
		}
	}
}

func (s *Service) round(ctx context.Context) (*archive.Point, error) {
	if !s.IsSupported() {
		return nil, errUnsupported
	}
	if err := s.chooseFormat(ctx); err != nil {
		return nil, err
	}
	if err := s.checkSpace(); err != nil {
		return nil, err
	}
	isFirst := s.known().Whole == ""
	p, err := s.writer.Round(ctx)
	if isFirst && p != nil && p.Key.IsWhole() {
		s.Log.Info("the backup has its first restore point", "url", s.url, "bytes", p.Totals().Bytes)
	}
	if errors.Is(err, round.ErrRebuilt) {
		return nil, nil
	}
	return p, err
}

// noteRound logs only the first error of a series.
func (s *Service) noteRound(err error) {
	s.mu.Lock()
	before := s.roundErr
	s.roundErr = err
	s.mu.Unlock()
	if err != nil && before == nil {
		s.Log.Warn("cannot write a whole restore point, retrying", "url", s.url, "err", err)
	}
}
