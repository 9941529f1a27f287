// Package bucket writes the continuous backup. The controller's broker runs the rounds of package round, and each
// leader uploads its own batches. Package restore brings records back from it. docs/internals/bucket.md has the design.
package bucket

import (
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
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// Options configures a Service. Fields are required unless their comment says otherwise.
type Options struct {
	Log       *slog.Logger
	Broker    cluster.BrokerID
	ClusterID string
	Logs      *commitlog.Manager
	Topics    *metadata.Cache
	Peers     peers.Network
	// SettledLog returns the log and the epoch of a leader whose high watermark has reached its epoch, or else nil.
	SettledLog func(cluster.TopicPartition) (*commitlog.Log, cluster.LeaderEpoch)
	// PauseCommits delays the commits of transactions. end returns the leader epochs of the partitions of
	// __transaction_state whose coordinators have sent no commit marker meanwhile.
	PauseCommits func(context.Context) (end func() map[int32]cluster.LeaderEpoch)
	// AwaitsMarkers reports whether a partition from the trash still lacks markers of its transactions.
	AwaitsMarkers func(id cluster.TopicID, partition int32) bool
	// AwaitsOffsets reports whether a partition of __consumer_offsets still lacks offsets from the trash.
	AwaitsOffsets func(partition int32) bool
	// Downloads describes the topics that are being restored, for the status.
	Downloads    func(sees func(topic string) bool) []klammapi.BucketDownload
	IsController func() bool
	IsSupported  func() bool // reports whether all brokers can take part; Kafka's cannot
	// FormerHistory returns a longer bucket.history.ms whose change can still be undone, or 0. It may be nil.
	FormerHistory func() time.Duration
}

// Service is one broker's part in writing the backup. It is safe for concurrent use.
type Service struct {
	*Access
	o Options

	writer      *round.Writer
	brokers     brokers
	cut         cut
	uploader    uploader
	uploadLimit objstore.Limit
	skipped     atomic.Pointer[skipped]
	wake        wait.Signal // starts a round

	choosing    sync.Mutex      // held during chooseFormat, and guards checkedKeys
	checkedKeys []archive.KeyID // the keys that are known to suit the backup

	mu                   sync.Mutex // guards the fields below
	roundErr, collectErr error
	health               health
}

// New returns a Service. The caller must run it.
func New(a *Access, o Options) *Service {
	s := &Service{Access: a, o: o, wake: wait.NewSignal()}
	s.uploadLimit.Rate = func() int64 { return a.config.Broker().Bucket.UploadRate }
	s.brokers = brokers{s: s, client: o.Peers.NewClient()}
	s.writer = &round.Writer{
		ClusterID: o.ClusterID, URL: a.url, Bucket: a.objects, Store: a.store, Cluster: &s.brokers,
		Now: o.Logs.Clock().Now, Random: rand.Uint64, Interval: a.cfg.Interval,
		Horizon: s.horizon,
	}
	return s
}

// horizon returns the time before which restore points expire. It reads the setting first, because an undo entry is
// older than its change.
func (s *Service) horizon() time.Time {
	history := s.History()
	if s.o.FormerHistory != nil {
		history = max(history, s.o.FormerHistory())
	}
	return time.UnixMilli(s.o.Logs.AgeMillis()).Add(-history)
}

// Run follows the metadata store until ctx ends. On the controller's broker it also writes and collects.
func (s *Service) Run(ctx context.Context) error {
	var all sync.WaitGroup
	if s.cfg.URL != "" {
		points := make(chan *archive.Point)
		all.Go(func() { s.runRounds(ctx, points) })
		all.Go(func() { s.runChecks(ctx, points) })
	}
	w := s.store.NewWatcher()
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

var errUnsupported = errors.New("it waits until every broker runs klamm; see `klamm broker list`")

// runRounds writes points while this broker is the controller. It passes them on unless a check runs.
func (s *Service) runRounds(ctx context.Context, points chan<- *archive.Point) {
	retry := retryFirst
	for pause := min(retryFirst, s.cfg.Interval); ; {
		s.wake.Wait(ctx, pause)
		if ctx.Err() != nil {
			return
		}
		if !s.o.IsController() {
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
	if !s.o.IsSupported() {
		return nil, errUnsupported
	}
	if err := s.chooseFormat(ctx); err != nil {
		return nil, err
	}
	if err := s.checkSpace(); err != nil {
		return nil, err
	}
	isFirst := s.Stored().Whole == ""
	p, err := s.writer.Round(ctx)
	if isFirst && p != nil && p.Key.IsWhole() {
		s.o.Log.Info("the backup has its first restore point", "url", s.url, "bytes", p.Totals().Bytes)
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
		s.o.Log.Warn("cannot write a whole restore point, retrying", "url", s.url, "err", err)
	}
}
