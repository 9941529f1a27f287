package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/base/shell"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/trash"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// DownloadsOptions configures Downloads. All fields are required.
type DownloadsOptions struct {
	Log          *slog.Logger
	Broker       cluster.BrokerID
	Config       *config.Dynamic
	Store        coord.Store
	Logs         *commitlog.Manager
	Topics       *metadata.Cache
	Objects      *archive.Bucket
	CreateTopic  func(ctx context.Context, c *topics.Creation, validateOnly bool)
	IsController func() bool
	// Ended makes the trash look at its topics again, because a download is complete or was cancelled.
	Ended func()
}

// Downloads has one broker's part in the restores of topics. It is safe for concurrent use.
type Downloads struct {
	o     DownloadsOptions
	added wait.Signal // wakes Run

	mu  sync.Mutex
	all map[cluster.TopicID]*topicDownload
}

// topicDownload is the download of one topic's replicas. It lasts as long as the topic is in the trash, so it goes on
// after a restart, and a purge cancels it.
type topicDownload struct {
	topic coord.TrashedTopic
	progress
	skipsDamaged atomic.Bool // a repeated restore can set it
	retry        wait.Signal // ends the pause after a failed attempt

	// These are guarded by Downloads.mu.
	started    bool  // it has a goroutine
	downloaded bool  // all its logs are held directories
	logs       int   // the number of those
	problem    error // for which it waits
	stopped    bool  // the problem needs a person
}

// NewDownloads returns Downloads. None begins before Run.
func NewDownloads(o DownloadsOptions) *Downloads {
	return &Downloads{o: o, added: wait.NewSignal(), all: map[cluster.TopicID]*topicDownload{}}
}

func (s *Downloads) add(topic coord.TrashedTopic) *topicDownload {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all[topic.TopicID] == nil {
		s.all[topic.TopicID] = &topicDownload{topic: topic, retry: wait.NewSignal()}
		s.added.Set()
	}
	return s.all[topic.TopicID]
}

func (s *Downloads) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// IsDone begins the download of a topic, unless it runs already. It reports whether that is complete, and the caller
// has seen all its logs: held is the number of the topic's held directories in the caller's list.
//
// The trash lists them first and asks later, so the download may end in between. A report from that list would say that
// the broker has no records of a partition, and the topic could return without them.
func (s *Downloads) IsDone(topic coord.TrashedTopic, held int) (done bool) {
	td := s.add(topic)
	s.locked(func() { done = td.downloaded && held >= td.logs })
	return done
}

// list describes the downloads of the topics that sees accepts, by name.
func (s *Downloads) list(sees func(topic string) bool) (out []klammapi.BucketDownload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, td := range s.all {
		d := td.describe()
		d.Topic, d.TopicID, d.Stopped = td.topic.Topic, id.String(), td.stopped
		if td.problem != nil {
			d.Problem = td.problem.Error()
		}
		if sees(d.Topic) {
			out = append(out, d)
		}
	}
	slices.SortFunc(out, func(a, b klammapi.BucketDownload) int { return cmp.Compare(a.Topic, b.Topic) })
	return out
}

// Describe returns the downloads of the topics that sees accepts, without any IO. It also names a disk that hangs,
// which a download cannot do while it waits for a write.
func (s *Downloads) Describe(sees func(topic string) bool) []klammapi.BucketDownload {
	all := s.list(sees)
	for i := range all {
		if err := s.checkDisks(); err != nil && all[i].Problem == "" {
			all[i].Problem = err.Error()
		}
	}
	return all
}

// Refresh keeps Describe from calling a download stopped whose restore has just been repeated.
func (s *Downloads) Refresh(ctx context.Context) {
	var stopped []*topicDownload
	s.locked(func() {
		stopped = slices.DeleteFunc(slices.Collect(maps.Values(s.all)), func(td *topicDownload) bool { return !td.stopped })
	})
	for _, td := range stopped {
		s.isInTrash(ctx, td)
	}
}

// Run works on the downloads until ctx ends.
func (s *Downloads) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	turn := wait.NewTurns(1) // limits the memory
	for ; ctx.Err() == nil; s.added.Wait(ctx, wait.Idle) {
		s.locked(func() {
			for _, td := range s.all {
				if !td.started {
					td.started = true
					running.Go(func() { s.run(ctx, td, turn) })
				}
			}
		})
	}
	return nil
}

const (
	trashPoll     = 250 * time.Millisecond // between two looks at a topic in the trash
	downloadRetry = 5 * time.Second        // between two attempts of its download
	stoppedRetry  = time.Minute            // the same while it needs a person
)

func (s *Downloads) run(ctx context.Context, td *topicDownload, turn *wait.Turns) {
	whileInTrash, cancel := context.WithCancel(ctx)
	var working sync.WaitGroup
	if s.isInTrash(ctx, td) {
		working.Go(func() {
			if s.downloadTopic(whileInTrash, td, turn) {
				s.finish(whileInTrash, td)
			}
		})
	}
	for wait.Sleep(ctx, trashPoll) && s.isInTrash(ctx, td) {
	}
	cancel()
	working.Wait()
	if ctx.Err() == nil {
		s.o.Logs.RemoveUnfinished(ctx, td.isOf)
	}
	s.locked(func() { delete(s.all, td.topic.TopicID) })
	s.o.Ended() // the trash removes the directories of a cancelled download
}

func (td *topicDownload) isOf(id cluster.TopicID) bool { return id == td.topic.TopicID }

// readWaitingTopic returns nil if the trash has no topic with this id that waits for its download.
func readWaitingTopic(ctx context.Context, store coord.Store, id string) (*coord.TrashNode, error) {
	found, err := coord.ReadTrashNodes(ctx, store, id)
	if len(found) == 0 || found[0].RestoredAs != "" || found[0].Source == nil {
		return nil, err
	}
	return &found[0], nil
}

// isInTrash is also true if that is unknown. It passes a change of the options on to the download.
func (s *Downloads) isInTrash(ctx context.Context, td *topicDownload) bool {
	waiting, err := readWaitingTopic(ctx, s.o.Store, td.topic.TopicID.String())
	if waiting != nil && waiting.Source.SkipDamaged && !td.skipsDamaged.Swap(true) {
		s.noteProblem(td, nil, false)
		td.retry.Set()
	}
	return err != nil || waiting != nil
}

func (s *Downloads) noteProblem(td *topicDownload, err error, stops bool) {
	s.locked(func() { td.problem, td.stopped = err, stops })
	if stops {
		s.o.Log.Error("cannot restore a topic from the backup", "topic", td.topic.Topic, "err", err)
	}
}

func (s *Downloads) downloadTopic(ctx context.Context, td *topicDownload, turn *wait.Turns) (ok bool) {
	t := td.topic
	purge := shell.Command("klamm trash purge", t.TopicID.String())
	for ctx.Err() == nil && turn.Take(ctx, "") {
		skipDamaged := td.skipsDamaged.Load()
		err := s.tryDownload(ctx, td, skipDamaged)
		turn.Give()
		pause := stoppedRetry
		switch {
		case err == nil:
			s.o.Ended()
			return true
		case skipDamaged != td.skipsDamaged.Load():
			continue
		case errors.Is(err, archive.ErrLater), errors.Is(err, commitlog.ErrNoRoom):
			s.o.Logs.RemoveUnfinished(ctx, td.isOf) // live topics need the space
			s.noteProblem(td, fmt.Errorf("%w. Cancel this restore with `%s`", err, purge), true)
			return false
		case errors.Is(err, objstore.ErrArchived):
			s.noteProblem(td, fmt.Errorf("%w. The restore then continues, or cancel it with `%s`", err, purge), true)
		case archive.IsLost(err):
			skip := shell.Command("klamm backup restore", t.Source.Topic, shell.Option("--as", t.Topic),
				shell.Option("--skip-damaged"))
			s.noteProblem(td, fmt.Errorf("%w. Put the object back, go on without its records with `%s`, or cancel this "+
				"restore with `%s`", err, skip, purge), true)
		default:
			s.noteProblem(td, err, false)
			pause = downloadRetry
		}
		td.retry.Wait(ctx, pause)
	}
	return false
}

func (s *Downloads) tryDownload(ctx context.Context, td *topicDownload, skipDamaged bool) error {
	t := td.topic
	s.noteProblem(td, nil, false)
	defer td.follow(ctx, s.o.Log.With("topic", t.Topic), func(string) {})()
	d := &downloader{log: s.o.Log, logs: s.o.Logs, bucket: patient(s.o.Objects, &td.progress), class: volume.Copy,
		skipDamaged: skipDamaged, progress: &td.progress}
	var err error
	d.point, err = archive.Load(ctx, d.bucket, archive.Key(t.Source.Point))
	if err != nil {
		return err
	}
	cfg := s.o.Config.Broker().LogConfig(t.Config)
	var replicas []replicaCopy
	for n, saved := range d.point.Topics[t.Source.Topic].Partitions {
		if saved.End > 0 && slices.Contains(t.Partitions[int32(n)].Replicas, s.o.Broker) {
			tp := cluster.TopicPartition{Topic: t.Topic, Partition: int32(n)}
			replicas = append(replicas, replicaCopy{tp, t.TopicID, cfg, saved})
		}
	}
	missing := d.missing(replicas)
	if t.Partitions[0].Leader == s.o.Broker {
		if err := d.saveOffsets(ctx, s.o.Store, t); err != nil {
			return err
		}
	}
	if err := d.run(ctx, missing); err != nil {
		return err
	}
	s.locked(func() { td.downloaded, td.logs = true, len(replicas) })
	return nil
}

// saveOffsets gives a topic in the trash the committed offsets that its source had. Writing them twice does no harm.
func (d *downloader) saveOffsets(ctx context.Context, store coord.Store, t coord.TrashedTopic) error {
	for n, saved := range d.point.Topics[cluster.GroupOffsetsTopic].Partitions {
		tp := cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: int32(n)}
		offsets := newOffsets(t.Source.Topic)
		if err := d.read(ctx, tp, saved, offsets, offsets.replay); err != nil {
			return err
		}
		for _, write := range trash.OffsetWrites(t.TopicID, tp.Partition, offsets.forTrash(d.point)) {
			if _, err := store.Multi(ctx, write); err != nil {
				return fmt.Errorf("save the committed offsets: %w", err)
			}
		}
	}
	return nil
}

// finish takes the topic out of the trash when all brokers have reported, if this one is the controller then.
func (s *Downloads) finish(ctx context.Context, td *topicDownload) {
	id := td.topic.TopicID
	for pause := trashPoll / 4; wait.Sleep(ctx, pause); pause = min(pause*3/2, 2*time.Second) {
		if !s.o.IsController() {
			s.noteProblem(td, nil, false)
			continue
		}
		c := topics.Restoration(td.topic.Topic, id)
		s.o.CreateTopic(ctx, c, false)
		switch {
		case !c.Err.Failed():
			s.o.Log.Info("restored a topic from the backup", "topic", c.Name, "id", id, "point", td.topic.Source.Point)
			return
		case !s.isInTrash(ctx, td):
			return
		case c.Err.Code == cluster.TopicAlreadyExists:
			s.noteProblem(td, fmt.Errorf("another topic has taken the name, so this one waits in the trash. When all "+
				"brokers have it, run `%s`", shell.Command("klamm trash restore", id.String(), shell.Option("--swap"))), true)
			return
		case c.MayPass():
			s.noteProblem(td, s.checkBrokersRun(td.topic), false) // other brokers still download
		default:
			s.noteProblem(td, errors.New(cmp.Or(c.Err.Message, c.Err.Code.String())), false)
		}
	}
}

// checkBrokersRun names a broker that cannot report on its own download.
func (s *Downloads) checkBrokersRun(t coord.TrashedTopic) error {
	var running []cluster.BrokerID
	for _, b := range s.o.Topics.Image().Brokers() {
		running = append(running, b.ID)
	}
	for _, n := range slices.Sorted(maps.Keys(t.Partitions)) {
		if absent := without(t.Partitions[n].Replicas, running); len(absent) > 0 {
			return fmt.Errorf("broker %d has replicas of it, and is down or has a disk that hangs. To use other brokers, "+
				"run `%s` and restore it again", absent[0], shell.Command("klamm trash purge", t.TopicID.String()))
		}
	}
	return nil
}
