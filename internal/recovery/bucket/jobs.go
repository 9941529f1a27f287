package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/base/shell"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/recovery/trash"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// job is this broker's part in the restoration of a topic from the bucket. It lasts as long as the topic is in the
// trash, so it goes on after a restart, and a purge cancels it.
type job struct {
	topic coord.TrashedTopic
	progress
	skipsDamaged atomic.Bool // a repeated restore can set it
	retry        wait.Signal

	// These are guarded by jobs.mu.
	started, downloaded bool
	logs                int // the number of its held directories
	problem             error
	stopped             bool
}

type jobs struct {
	added wait.Signal
	mu    sync.Mutex
	all   map[cluster.TopicID]*job
}

func (js *jobs) add(topic coord.TrashedTopic) *job {
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.all[topic.TopicID] == nil {
		js.all[topic.TopicID] = &job{topic: topic, retry: wait.NewSignal()}
		js.added.Set()
	}
	return js.all[topic.TopicID]
}

func (js *jobs) locked(f func()) {
	js.mu.Lock()
	defer js.mu.Unlock()
	f()
}

// isDownloaded implements trash.Downloads.
func (js *jobs) isDownloaded(topic coord.TrashedTopic, held int) (done bool) {
	j := js.add(topic)
	js.locked(func() { done = j.downloaded && held >= j.logs })
	return done
}

func (js *jobs) describe(sees func(topic string) bool) (out []klammapi.BucketDownload) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for id, j := range js.all {
		d := j.describe()
		d.Topic, d.TopicID, d.Stopped = j.topic.Topic, id.String(), j.stopped
		if j.problem != nil {
			d.Problem = j.problem.Error()
		}
		if sees(d.Topic) {
			out = append(out, d)
		}
	}
	slices.SortFunc(out, func(a, b klammapi.BucketDownload) int { return cmp.Compare(a.Topic, b.Topic) })
	return out
}

// describeJobs also names a disk that hangs, which a job cannot do while it waits for a write.
func (s *Service) describeJobs(sees func(topic string) bool) []klammapi.BucketDownload {
	all := s.jobs.describe(sees)
	for i := range all {
		if err := s.checkDisks(); err != nil && all[i].Problem == "" {
			all[i].Problem = err.Error()
		}
	}
	return all
}

func (s *Service) runJobs(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	turn := wait.NewTurns(1) // limits the memory
	for ; ctx.Err() == nil; s.jobs.added.Wait(ctx, wait.Idle) {
		s.jobs.locked(func() {
			for _, j := range s.jobs.all {
				if !j.started {
					j.started = true
					running.Go(func() { s.runJob(ctx, j, turn) })
				}
			}
		})
	}
}

const (
	jobPoll      = 250 * time.Millisecond // between two looks at a job's topic in the trash
	jobRetry     = 5 * time.Second        // between two attempts of its download
	stoppedRetry = time.Minute            // the same while it needs a person
)

func (s *Service) runJob(ctx context.Context, j *job, turn *wait.Turns) {
	jobCtx, cancel := context.WithCancel(ctx)
	var working sync.WaitGroup
	if s.isInTrash(ctx, j) {
		working.Go(func() {
			if s.downloadTopic(jobCtx, j, turn) {
				s.finishJob(jobCtx, j)
			}
		})
	}
	for wait.Sleep(ctx, jobPoll) && s.isInTrash(ctx, j) {
	}
	cancel()
	working.Wait()
	if ctx.Err() == nil {
		s.Logs.RemoveUnfinished(ctx, j.isOf)
	}
	s.jobs.locked(func() { delete(s.jobs.all, j.topic.TopicID) })
	s.Trash.Downloaded() // it removes the directories of a cancelled job
}

func (j *job) isOf(id cluster.TopicID) bool { return id == j.topic.TopicID }

// readJob returns nil if the trash has no topic with this id that waits for its download.
func readJob(ctx context.Context, store coord.Store, id string) (*coord.TrashNode, error) {
	found, err := coord.ReadTrashNodes(ctx, store, id)
	if len(found) == 0 || found[0].RestoredAs != "" || found[0].Source == nil {
		return nil, err
	}
	return &found[0], nil
}

// isInTrash is also true if that is unknown. It passes a change of the options on to the job.
func (s *Service) isInTrash(ctx context.Context, j *job) bool {
	node, err := readJob(ctx, s.Store, j.topic.TopicID.String())
	if node != nil && node.Source.SkipDamaged && !j.skipsDamaged.Swap(true) {
		s.noteProblem(j, nil, false)
		j.retry.Set()
	}
	return err != nil || node != nil
}

func (s *Service) noteProblem(j *job, err error, stops bool) {
	s.jobs.locked(func() { j.problem, j.stopped = err, stops })
	if stops {
		s.Log.Error("cannot restore a topic from the bucket", "topic", j.topic.Topic, "err", err)
	}
}

func (s *Service) downloadTopic(ctx context.Context, j *job, turn *wait.Turns) (ok bool) {
	t := j.topic
	purge := shell.Command("klamm trash purge", t.TopicID.String())
	for ctx.Err() == nil && turn.Take(ctx, "") {
		skipDamaged := j.skipsDamaged.Load()
		err := s.tryDownload(ctx, j, skipDamaged)
		turn.Give()
		pause := stoppedRetry
		switch {
		case err == nil:
			s.Trash.Downloaded()
			return true
		case skipDamaged != j.skipsDamaged.Load():
			continue
		case errors.Is(err, archive.ErrLater), errors.Is(err, commitlog.ErrNoRoom):
			s.Logs.RemoveUnfinished(ctx, j.isOf) // live topics need the space
			s.noteProblem(j, fmt.Errorf("%w. Cancel this restore with `%s`", err, purge), true)
			return false
		case errors.Is(err, objstore.ErrArchived):
			s.noteProblem(j, fmt.Errorf("%w. The restore then continues, or cancel it with `%s`", err, purge), true)
		case archive.IsLost(err):
			skip := shell.Command("klamm bucket restore", t.Source.Topic, shell.Option("--as", t.Topic), shell.Option("--skip-damaged"))
			s.noteProblem(j, fmt.Errorf("%w. Put the object back, go on without its records with `%s`, or cancel this "+
				"restore with `%s`", err, skip, purge), true)
		default:
			s.noteProblem(j, err, false)
			pause = jobRetry
		}
		j.retry.Wait(ctx, pause)
	}
	return false
}

func (s *Service) tryDownload(ctx context.Context, j *job, skipDamaged bool) error {
	t := j.topic
	s.noteProblem(j, nil, false)
	defer j.follow(ctx, s.Log.With("topic", t.Topic), func(string) {})()
	d, err := s.newDownload(ctx, s.bucket, archive.Key(t.Source.Point), volume.Copy, &j.progress)
	if err != nil {
		return err
	}
	d.skipDamaged = skipDamaged
	cfg := s.Config.Broker().LogConfig(t.Config)
	var replicas []replicaCopy
	for n, saved := range d.point.Topics[t.Source.Topic].Partitions {
		if saved.End > 0 && slices.Contains(t.Partitions[int32(n)].Replicas, s.Broker) {
			tp := cluster.TopicPartition{Topic: t.Topic, Partition: int32(n)}
			replicas = append(replicas, replicaCopy{tp, t.TopicID, cfg, saved})
		}
	}
	missing := d.missing(replicas)
	if t.Partitions[0].Leader == s.Broker {
		if err := d.saveOffsets(ctx, t); err != nil {
			return err
		}
	}
	if err := d.run(ctx, missing); err != nil {
		return err
	}
	s.jobs.locked(func() { j.downloaded, j.logs = true, len(replicas) })
	return nil
}

// saveOffsets gives a topic in the trash the committed offsets that its source had. Writing them twice does no harm.
func (d *download) saveOffsets(ctx context.Context, t coord.TrashedTopic) error {
	for n, saved := range d.point.Topics[cluster.GroupOffsetsTopic].Partitions {
		tp, offsets := cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: int32(n)}, newOffsets(t.Source.Topic)
		if err := d.read(ctx, tp, saved, offsets.replay); err != nil {
			return err
		}
		for _, write := range trash.OffsetWrites(t.TopicID, tp.Partition, offsets.forTrash(d.point)) {
			if _, err := d.Store.Multi(ctx, write); err != nil {
				return fmt.Errorf("save the committed offsets: %w", err)
			}
		}
	}
	return nil
}

// finishJob takes the topic out of the trash when all brokers have reported, if this one is the controller then.
func (s *Service) finishJob(ctx context.Context, j *job) {
	id := j.topic.TopicID
	for pause := jobPoll / 4; wait.Sleep(ctx, pause); pause = min(pause*3/2, 2*time.Second) {
		if !s.IsController() {
			s.noteProblem(j, nil, false)
			continue
		}
		c := topics.Restoration(j.topic.Topic, id)
		s.CreateTopic(ctx, c, false)
		switch {
		case !c.Err.Failed():
			s.Log.Info("restored a topic from the bucket", "topic", c.Name, "id", id, "point", j.topic.Source.Point)
			return
		case !s.isInTrash(ctx, j):
			return
		case c.Err.Code == cluster.TopicAlreadyExists:
			s.noteProblem(j, fmt.Errorf("another topic has taken the name, so this one waits in the trash. When all "+
				"brokers have it, run `%s`", shell.Command("klamm trash restore", id.String(), shell.Option("--swap"))), true)
			return
		case c.MayPass():
			s.noteProblem(j, s.checkBrokersRun(j.topic), false) // other brokers still download
		default:
			s.noteProblem(j, errors.New(cmp.Or(c.Err.Message, c.Err.Code.String())), false)
		}
	}
}

// checkBrokersRun names a broker that cannot report on its own download.
func (s *Service) checkBrokersRun(t coord.TrashedTopic) error {
	running := s.brokers.Brokers()
	for _, n := range slices.Sorted(maps.Keys(t.Partitions)) {
		if absent := without(t.Partitions[n].Replicas, running); len(absent) > 0 {
			return fmt.Errorf("broker %d has replicas of it, and is down or has a disk that hangs. To use other brokers, "+
				"run `%s` and restore it again", absent[0], shell.Command("klamm trash purge", t.TopicID.String()))
		}
	}
	return nil
}
