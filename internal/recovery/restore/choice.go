package restore

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket"
	"klamm/internal/storage/archive"
)

// This file chooses the point of a restore. That is the newest one, in which each partition has its newest copy. If it
// lacks records that another point has, or may tear a transaction, the user must choose.

// Choice is what a user has said about the point of a restore.
type Choice struct {
	At      time.Time // zero for the newest point
	Partial bool      // accepts the flaws of a partial point
}

// NewestPoint returns the newest point up to a time that can be restored. The zero time is no limit.
func NewestPoint(ctx context.Context, b *archive.Bucket, at time.Time) (*archive.Point, error) {
	key, _, err := archive.Newest(ctx, b, at)
	if err != nil {
		return nil, err
	}
	p, err := archive.Load(ctx, b, key)
	if archive.IsLost(err) {
		return nil, fmt.Errorf("%w; choose an earlier restore point with --at", err)
	}
	if err != nil {
		return nil, err
	}
	return skipClaims(ctx, b, p)
}

// skipClaims returns the point from which a claim has its copies, with the points that the claim keeps.
func skipClaims(ctx context.Context, b *archive.Bucket, p *archive.Point) (_ *archive.Point, err error) {
	for kept := p.Kept; p.State == ""; p.Kept = kept {
		if len(p.Topics) == 0 || len(p.Before) == 0 {
			return nil, notFound("the backup started at %s, and has no restore point since; "+
				"see `klamm backup status`, or choose an earlier one with --at", klammapi.PointTime(p.Key.Time()))
		}
		if p, err = archive.Load(ctx, b, p.Before[0]); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Check returns sentences about what a restore of a topic from a point lacks, or of all topics if it is empty. It
// refuses a restore that needs another choice.
func (c Choice) Check(ctx context.Context, b *archive.Bucket, p *archive.Point, topic string) (notes []string, _ error) {
	if err := c.checkKept(p, topic); err != nil || p.Key.IsWhole() {
		return nil, err
	}
	whole, err := lastWhole(ctx, b, p)
	if err != nil {
		return nil, err
	}
	flaws := p.Flaws(whole, func(name string) bool { return topic == "" || name == topic })
	if len(flaws.Behind) > 0 {
		describe := func(l archive.Lag) string { return describeLag(l, p) }
		notes = append(notes, fmt.Sprintf("The backup is behind for %s: %s.",
			klammapi.Plural(len(flaws.Behind), "partition"), listFirst(flaws.Behind, describe)))
	}
	if topic != "" && p.Topics[cluster.GroupOffsetsTopic].IsBehind() {
		notes = append(notes, "The backup of committed offsets is behind, so some groups may read records again.")
	}
	if len(flaws.Shorter) > 0 {
		notes = append(notes, fmt.Sprintf("An earlier restore point has more records of %s.",
			listFirst(flaws.Shorter, cluster.TopicPartition.String)))
	}
	if len(flaws.Torn) > 0 {
		notes = append(notes, fmt.Sprintf("The last transactions of %s may be incomplete: "+
			"their records in other partitions may be missing.",
			listFirst(flaws.Torn, cluster.TopicPartition.String)))
	}
	if c.Partial || len(flaws.Shorter)+len(flaws.Torn) == 0 {
		return notes, nil
	}
	other := ""
	if whole.Key != "" && (topic == "" || whole.Topics[topic].ID == p.Topics[topic].ID) {
		other = ". Or --at " + klammapi.PointTime(whole.Key.Time()) + " takes the last whole one, without any later record"
	}
	return nil, refuse("the restore point of %s is partial. %s Accept that with --partial%s",
		klammapi.PointTime(p.Key.Time()), strings.Join(notes, " "), other)
}

// checkKept refuses to restore a loss unasked.
func (c Choice) checkKept(p *archive.Point, topic string) error {
	if !c.At.IsZero() {
		return nil
	}
	isOther := func(l archive.Loss) bool {
		return l.Doubt == cluster.UnreadablePoint || topic != "" && l.TopicID != p.Topics[topic].ID.String()
	}
	var options []string
	for _, kept := range p.Kept {
		if losses := slices.DeleteFunc(slices.Clone(kept.Losses), isOther); len(losses) > 0 {
			describe := func(l archive.Loss) string { return bucket.DescribeLoss(l).String() }
			options = append(options, fmt.Sprintf("--at %s has %s.", klammapi.PointTime(kept.Point.Time()),
				listFirst(losses, describe)))
		}
	}
	if len(options) == 0 {
		return nil
	}
	return refuse("the newest restore point lacks records that the cluster has lost, so choose one. %s --at %s has the "+
		"records that were written since", strings.Join(options, " "), klammapi.PointTime(p.Key.Time()))
}

// checkChoice is Choice.Check for a topic. A refusal names the command, because `klamm undo` and the console lack its
// options.
func (s *Restorer) checkChoice(ctx context.Context, q klammapi.BucketRestore, p *archive.Point,
	name string) ([]string, error) {
	choice := Choice{q.At, q.Partial}
	notes, err := choice.Check(ctx, s.attended(), p, name)
	if err == nil {
		err = s.checkNotEmptied(ctx, choice, p, name)
	}
	if klammapi.StatusOf(err) == http.StatusUnprocessableEntity {
		err = refuse("%v. Add your choice to `%s`", err, shell.Command("klamm backup restore", q.Topic))
	}
	return notes, err
}

// checkNotEmptied refuses to restore a topic without any record unasked, if an earlier point has some.
func (s *Restorer) checkNotEmptied(ctx context.Context, c Choice, p *archive.Point, name string) error {
	t := p.Topics[name]
	if !c.At.IsZero() || t.Bytes() > 0 || !slices.ContainsFunc(t.Partitions, hadRecords) {
		return nil
	}
	keys, err := archive.List(ctx, s.attended(), archive.Points, 0)
	if err != nil {
		return err
	}
	q := klammapi.BucketStarts{Topic: name, Starts: map[int32]int64{}}
	for n, copied := range t.Partitions {
		q.Starts[int32(n)] = copied.Start
	}
	earlier, _ := slices.BinarySearch(keys, p.Key)
	found, err := s.lastWithRecords(ctx, keys[:earlier], t.ID, q)
	switch {
	case found != nil:
		return refuse("the newest restore point of %s has none of its records, so choose one. --at %s is the last with "+
			"records, and --at %s restores it empty", name, klammapi.PointTime(found.Point),
			klammapi.PointTime(p.Key.Time()))
	case archive.IsLost(err): // the oldest points may just be expiring
		return nil
	}
	return err
}

// lastWhole returns the newest whole point before a partial one, or an empty point if none can be read.
func lastWhole(ctx context.Context, b *archive.Bucket, p *archive.Point) (whole *archive.Point, err error) {
	key := p.Whole
	if key == "" { // the backup may have begun again
		_, key, err = archive.Newest(ctx, b, p.Key.Time())
	}
	if err == nil && key != "" {
		whole, err = archive.Load(ctx, b, key)
	}
	if err != nil && !archive.IsLost(err) {
		return nil, err
	}
	return cmp.Or(whole, &archive.Point{}), nil
}

func describeLag(l archive.Lag, p *archive.Point) string {
	switch l.AsOfMs {
	case 0:
		return fmt.Sprintf("%s ends at offset %d", l.TopicPartition, l.End)
	case p.CutMs():
		return fmt.Sprintf("%s lacks some earlier records", l.TopicPartition)
	}
	return fmt.Sprintf("%s is as of %s and ends at offset %d", l.TopicPartition,
		klammapi.PointTime(time.UnixMilli(l.AsOfMs)), l.End)
}

func listFirst[T any](items []T, describe func(T) string) string {
	const most = 20
	var texts []string
	for _, item := range items[:min(len(items), most)] {
		texts = append(texts, describe(item))
	}
	if len(items) > most {
		texts = append(texts, fmt.Sprintf("and %d more", len(items)-most))
	}
	return strings.Join(texts, ", ")
}

// findTopic returns the newest point that has a topic, and the topic's name in it.
func (s *Restorer) findTopic(ctx context.Context, q klammapi.BucketRestore) (*archive.Point, string, error) {
	p, err := s.pointAt(ctx, q.At)
	if err != nil {
		return nil, "", err
	}
	name, found := p.Find(q.Topic)
	if id, gone := findAbsent(p, q.Topic); !found && id != "" {
		p, err = s.o.Backup.Load(ctx, gone.Last)
		if err != nil {
			return nil, "", err
		}
		name, found = p.Find(id)
	}
	if !found {
		return nil, "", notFound("no restore point up to %s has the topic %s; the backup keeps deleted topics for %s",
			p.Key.Time().Format(time.RFC3339), q.Topic, klammapi.Duration(s.o.Backup.History()))
	}
	if _, exists := s.o.Topics.Image().TopicName(p.Topics[name].ID); !exists {
		p, err = s.beforeDeletion(ctx, p, name)
	}
	return p, name, err
}

// findAbsent is like Point.FindGone, and also finds a topic that the cluster has lost.
func findAbsent(p *archive.Point, topic string) (id string, last archive.Gone) {
	id, last = p.FindGone(topic)
	for _, kept := range p.Kept {
		for _, l := range kept.Losses {
			if (l.Topic == topic || l.TopicID == topic) && kept.Point > last.Last && l.Doubt != cluster.UnreadablePoint {
				id, last = l.TopicID, archive.Gone{Name: l.Topic, Last: kept.Point}
			}
		}
	}
	return id, last
}

func (s *Restorer) pointAt(ctx context.Context, at time.Time) (*archive.Point, error) {
	if at.IsZero() {
		head, err := s.o.Backup.Newest(ctx)
		if err != nil {
			return nil, err
		}
		return skipClaims(ctx, s.attended(), head)
	}
	p, err := NewestPoint(ctx, s.attended(), at)
	if err == nil && p.ClusterID != s.o.ClusterID {
		err = refuse("the URL has the backup of another cluster, with the id %s", p.ClusterID)
	}
	return p, err
}

// beforeDeletion returns the last point in whose round a topic took part, if a later one has the same copies. That is
// so during a deletion, which removes the committed offsets before the topic.
func (s *Restorer) beforeDeletion(ctx context.Context, p *archive.Point, name string) (*archive.Point, error) {
	topic, asOfMs := p.Topics[name], int64(0)
	for _, copied := range topic.Partitions {
		if !copied.Behind {
			return p, nil
		}
		asOfMs = max(asOfMs, copied.AsOfMs)
	}
	keys, err := archive.List(ctx, s.attended(), archive.Points, p.Whole.Number())
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(keys, func(k archive.Key) bool { return k.Time().UnixMilli() == asOfMs })
	if asOfMs == 0 { // as in release 0.4.0
		i = slices.Index(keys, p.Key) - 1
	}
	if i < 0 {
		return p, nil
	}
	earlier, err := archive.Load(ctx, s.attended(), keys[i])
	if archive.IsLost(err) {
		return p, nil
	}
	if err != nil {
		return nil, err
	}
	isSame := func(a, b archive.Partition) bool { return a.Start == b.Start && a.End == b.End }
	was := earlier.Topics[name]
	if earlier.State == "" || was.ID != topic.ID || !slices.EqualFunc(was.Partitions, topic.Partitions, isSame) {
		return p, nil
	}
	return earlier, nil
}
