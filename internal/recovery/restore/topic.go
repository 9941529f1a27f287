package restore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/base/shell"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/peers"
	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
	"klamm/internal/recovery/bucket"
	"klamm/internal/storage/archive"
)

// Backup is what a Restorer asks of the backup. *bucket.Service implements it.
type Backup interface {
	Objects() *archive.Bucket
	// Newest returns the newest point that the cluster has confirmed, or bucket.ErrNoPoint.
	Newest(context.Context) (*archive.Point, error)
	Load(context.Context, archive.Key) (*archive.Point, error)
	// History returns the time after which points expire.
	History() time.Duration
	// CheckRestore returns a refusal if a broker could not download its replicas.
	CheckRestore(context.Context) error
}

// RestorerOptions configures a Restorer. All fields are required.
type RestorerOptions struct {
	ClusterID    string
	Config       *config.Dynamic
	Store        coord.Store
	Topics       *metadata.Cache
	Peers        peers.Network
	Backup       Backup
	Downloads    *Downloads
	Now          func() time.Time
	CreateTopic  func(ctx context.Context, c *topics.Creation, validateOnly bool)
	IsController func() bool
}

// Restorer finds topics and deleted records in the backup, and begins the restores of topics. It has no state: a
// restore is a topic in the trash that names its source.
type Restorer struct{ o RestorerOptions }

// NewRestorer returns a Restorer.
func NewRestorer(o RestorerOptions) *Restorer { return &Restorer{o} }

// trashTime is the time for which the trash keeps a topic from the bucket that cannot be restored.
const trashTime = 7 * 24 * time.Hour

// restorePlan is a topic from the bucket with its place in the cluster.
type restorePlan struct {
	klammapi.BucketTopic
	trashed coord.TrashedTopic // what the trash gets, without an id and times
	running *coord.TrashNode   // replaces trashed if the plan continues a restore
}

// Plan checks a restore and describes it.
func (s *Restorer) Plan(ctx context.Context, q klammapi.BucketRestore) (klammapi.BucketTopic, error) {
	p, err := s.planRestore(ctx, q)
	return p.BucketTopic, err
}

// Restore begins to bring a topic back. It gets a new id, because the original may still exist.
func (s *Restorer) Restore(ctx context.Context, q klammapi.BucketRestore, by string) (klammapi.BucketTopic, error) {
	p, err := s.planRestore(ctx, q)
	if err == nil && p.running != nil {
		p.TopicID = p.running.TopicID.String()
		return p.BucketTopic, s.skipDamaged(ctx, p.running)
	}
	if err == nil {
		err = coord.EnsurePath(ctx, s.o.Store, coord.TrashPath, nil)
	}
	if err != nil {
		return p.BucketTopic, err
	}
	r, now := p.trashed, s.o.Now()
	r.TopicID, r.DeletedBy = cluster.NewTopicID(), by+" (from the bucket)"
	r.DeletedMs, r.UntilMs = now.UnixMilli(), now.Add(trashTime).UnixMilli()
	p.TopicID = r.TopicID.String()
	_, err = s.o.Store.Multi(ctx, coord.Create(coord.TrashedTopicPath(r.TopicID), coord.EncodeTrashedTopic(r)))
	if err == nil {
		s.o.Downloads.add(r) // so that the next status has it
	}
	return p.BucketTopic, err
}

func (s *Restorer) planRestore(ctx context.Context, q klammapi.BucketRestore) (plan restorePlan, _ error) {
	if err := s.o.Backup.CheckRestore(ctx); err != nil {
		return plan, err
	}
	if again, err := s.planAgain(ctx, q); err != nil || again.running != nil {
		return again, err
	}
	point, name, err := s.findTopic(ctx, q)
	if err != nil {
		return plan, err
	}
	source := point.Topics[name]
	plan.BucketTopic = describeTopic(point, name, q.As)
	for _, topic := range []string{name, plan.Name} {
		if e := internaltopic.Check(topic, internaltopic.Download{}, nil); e.Failed() {
			return plan, refuse("%s", e.Message)
		}
	}
	state, err := ReadState(ctx, s.attended(), point)
	if err != nil {
		return plan, err
	}
	saved := bucket.NodesOf(state.Tree)
	settings, err := saved.TopicSettings(name, source.ID)
	if err != nil {
		return plan, err
	}
	assignment, err := coord.DecodeTopic(saved[coord.TopicPath(name)])
	if err != nil {
		return plan, err
	}
	flaws, err := s.checkChoice(ctx, q, point, name)
	if err != nil {
		return plan, err
	}
	plan.Notes = append(flaws, notesOn(point, name, settings)...)
	maps.Copy(settings, q.Settings)
	plan.Notes = append(plan.Notes, keepDefaults(saved, s.o.Config.Broker(), settings)...)
	first := assignment.Partitions[0]
	replicas, err := s.place(ctx, &plan, len(first.Replicas)-len(first.Removing), q.Settings)
	if err != nil {
		return plan, err
	}
	lost, err := s.checkObjectsOf(ctx, point, name, q.SkipDamaged)
	if err == nil {
		err = s.checkRoom(ctx, source, replicas)
	}
	if err != nil {
		return plan, err
	}
	plan.Notes = append(plan.Notes, lost...)
	if plan.Name == name {
		plan.Notes = append(plan.Notes, "It gets a new topic id. Restart clients that then report UNKNOWN_TOPIC_ID.",
			"A group whose first commit was after this restore point may read all records of the topic, even with "+
				"auto.offset.reset=latest.")
	}
	if r := s.o.Config.Broker().LogConfig(settings).Retention(); r.Delete && r.Ms >= 0 && q.Settings["retention.ms"] == "" {
		plan.Notes = append(plan.Notes, fmt.Sprintf("Its retention deletes the records %s after the restore. To keep "+
			"them, restore it with retention.ms=forever.", klammapi.Age(max(r.Ms, 1))))
	}
	plan.trashed = coord.TrashedTopic{Topic: plan.Name, Marker: 1, Config: settings,
		Partitions: map[int32]cluster.DeletedPartition{},
		Source:     &coord.BucketSource{Point: string(point.Key), Topic: name, SkipDamaged: q.SkipDamaged}}
	for n, p := range source.Partitions { // with Restored, the election waits for the reports of all replicas
		plan.trashed.Partitions[int32(n)] = cluster.DeletedPartition{Replicas: replicas[n], ISR: replicas[n],
			Leader: replicas[n][0], LeaderEpoch: closingEpoch(p), Restored: true}
	}
	return plan, nil
}

func describeTopic(p *archive.Point, name, as string) klammapi.BucketTopic {
	t := p.Topics[name]
	return klammapi.BucketTopic{Name: cmp.Or(as, name), Source: name, SourceID: t.ID.String(), Point: p.Key.Time(),
		Partitions: len(t.Partitions), Bytes: klammapi.Bytes(t.Bytes())}
}

// attended returns the bucket for a request that waits out errors until its timeout.
func (s *Restorer) attended() *archive.Bucket {
	b := s.o.Backup.Objects()
	return b.Via(objstore.Attended(b.Store, nil))
}

// checkObjectsOf checks the objects of a topic, and those with its committed offsets.
func (s *Restorer) checkObjectsOf(ctx context.Context, p *archive.Point, name string, skipDamaged bool) ([]string, error) {
	isRead := func(topic string) bool { return topic == name || topic == cluster.GroupOffsetsTopic }
	return checkObjects(ctx, s.attended(), p, isRead, skipDamaged)
}

func notesOn(p *archive.Point, name string, settings map[string]string) (notes []string) {
	if bucket.IsSkipped(name, settings) {
		notes = append(notes, "It had bucket.copy=false, so the backup has none of its records.")
	} else if t := p.Topics[name]; t.Bytes() == 0 && slices.ContainsFunc(t.Partitions, hadRecords) {
		notes = append(notes, "Its records were deleted before this restore point. Choose an earlier one with --at, or "+
			"look for them: "+klammapi.UndoCommand(name))
	}
	if id, earlier := p.FindGone(name); id != "" {
		notes = append(notes, fmt.Sprintf("Another topic had this name until %s. For that one, use its id: %s.",
			earlier.Last.Time().Format(time.RFC3339), id))
	}
	return notes
}

func hadRecords(p archive.Partition) bool { return p.End > 0 }

// place checks that the topic can be created, and assigns its replicas to running brokers.
func (s *Restorer) place(ctx context.Context, plan *restorePlan, factor int,
	settings map[string]string) ([][]cluster.BrokerID, error) {
	if running := s.o.Downloads.list(func(topic string) bool { return topic == plan.Name }); len(running) > 0 {
		return nil, refuse("%s is being restored already; see `klamm backup status`, or cancel that with `%s`", plan.Name,
			shell.Command("klamm trash purge", running[0].TopicID))
	}
	c := &topics.Creation{NewTopic: topics.NewTopic{Name: plan.Name, Partitions: int32(plan.Partitions),
		ReplicationFactor: 1, FromBackup: true}}
	for key, value := range settings {
		c.Settings = append(c.Settings, topics.Setting{Name: key, Value: &value})
	}
	s.o.CreateTopic(ctx, c, true)
	switch {
	case c.Err.Code == cluster.TopicAlreadyExists:
		return nil, refuse("a topic has the name %s now; choose another one with --as NAME%s", plan.Name,
			strings.TrimRight(". "+strings.Join(plan.Notes, " "), ". "))
	case c.Err.Failed():
		return nil, refuse("%s cannot be created: %s", plan.Name, cmp.Or(c.Err.Message, c.Err.Code.String()))
	}
	brokers, notes, err := s.healthyBrokers(ctx)
	if err != nil {
		return nil, err
	}
	plan.Notes = append(plan.Notes, notes...)
	if factor > len(brokers) {
		plan.Notes = append(plan.Notes, fmt.Sprintf("Its replication factor is reduced from %d to %d, the number "+
			"of running brokers.", factor, len(brokers)))
	}
	replicas, e := cluster.AssignReplicas(brokers, plan.Partitions, min(factor, len(brokers)), cluster.RandomStart, nil)
	if e.Failed() {
		return nil, refuse("%s cannot be created: %s", plan.Name, e.Message)
	}
	return replicas, nil
}
