package restore

import (
	"context"
	"testing"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
)

// writtenBackup is the Backup of a cluster whose newest point is the last in the bucket.
type writtenBackup struct{ objects *archive.Bucket }

func (b writtenBackup) Objects() *archive.Bucket           { return b.objects }
func (b writtenBackup) History() time.Duration             { return time.Hour }
func (b writtenBackup) CheckRestore(context.Context) error { return nil }

func (b writtenBackup) Load(ctx context.Context, key archive.Key) (*archive.Point, error) {
	return archive.Load(ctx, b.objects, key)
}

func (b writtenBackup) Newest(ctx context.Context) (*archive.Point, error) {
	key, _, err := archive.Newest(ctx, b.objects, time.Time{})
	if err != nil {
		return nil, err
	}
	return b.Load(ctx, key)
}

// choose returns the number of the point from which a cluster without topics would restore t.
func (r *rig) choose(at time.Time, partial bool) (int64, error) {
	s := NewRestorer(RestorerOptions{ClusterID: "c", Topics: metadata.New(noLog), Backup: writtenBackup{r.objects}})
	q := klammapi.BucketRestore{Topic: "t", At: at, Partial: partial}
	p, name, err := s.findTopic(r.Context(), q)
	if err != nil {
		return 0, err
	}
	_, err = s.checkChoice(r.Context(), q, p, name)
	return p.Key.Number(), err
}

func (r *rig) wantPoint(at time.Time, partial bool, want int64) {
	r.Helper()
	if got, err := r.choose(at, partial); got != want || err != nil {
		r.Errorf("the restore takes point %d, want %d: %v", got, want, err)
	}
}

// wantRefusal checks the restore of a user who has made no choice.
func (r *rig) wantRefusal(want string) {
	r.Helper()
	_, err := r.choose(newest, false)
	wantError(r.T, err, want)
}

// newest is the time of a user who has chosen no point.
var newest time.Time

func behind(p archive.Partition) archive.Partition {
	p.Behind = true
	return p
}

func TestARestoreTakesTheNewestPointUpToATimeThatIsNoClaim(t *testing.T) {
	r := newRig(t)
	saved := r.newCopy("c0")
	r.put(r.newPoint(saved))
	second := r.put(r.newPoint(saved))
	claim := r.newPoint(saved)
	claim.State, claim.Before = "", []archive.Key{second.Key}
	r.put(claim)

	r.wantPoint(newest, false, 2)
	r.wantPoint(minute(3), false, 2)
	r.wantPoint(minute(2).Add(-time.Second), false, 1)
}

func TestARestoreRefusesTheBackupOfAnotherCluster(t *testing.T) {
	r := newRig(t)
	p := r.newPoint(r.newCopy("c0"))
	p.ClusterID = "other"
	r.put(p)
	_, err := r.choose(minute(1), false)
	wantError(t, err, "the backup of another cluster")
}

// A deletion removes the committed offsets before the topic.
func TestADeletedTopicComesFromTheLastPointBeforeItsDeletionBegan(t *testing.T) {
	r := newRig(t)
	saved := r.newCopy("c0")
	r.put(r.newPoint(saved))
	saved.AsOfMs = minute(1).UnixMilli()
	during := r.put(r.newPoint(behind(saved)))
	after := r.newPoint()
	after.Gone = map[string]archive.Gone{topicID.String(): {Name: "t", Last: during.Key}}
	r.put(after)

	r.wantPoint(newest, false, 1)
}

func TestTheUserMustChooseIfAKeptPointHasLostRecords(t *testing.T) {
	const refusal = "lacks records that the cluster has lost"
	for name, c := range map[string]struct {
		loss archive.Loss
		want string
	}{
		"of the topic":        {archive.Loss{Topic: "t", TopicID: topicID.String(), From: 1, To: 2}, refusal},
		"of another topic":    {archive.Loss{Topic: "u", TopicID: cluster.TopicID{2}.String(), To: 2}, ""},
		"an unreadable point": {archive.Loss{Topic: "t", TopicID: topicID.String(), Doubt: cluster.UnreadablePoint}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			kept := r.put(r.newPoint(r.newCopy("c0 c0")))
			later := r.newPoint(r.newCopy("c0 c1"))
			later.Kept = []archive.Kept{{Point: kept.Key, Losses: []archive.Loss{c.loss}}}
			r.put(later)

			r.wantRefusal(c.want)
			r.wantPoint(minute(1), false, 1)
			r.wantPoint(minute(2), false, 2)
		})
	}
}

func TestTheUserMustChooseIfOnlyAnEarlierPointHasRecords(t *testing.T) {
	r := newRig(t)
	r.put(r.newPoint(r.newCopy("c0 c0")))
	r.put(r.newPoint(archive.Partition{Span: archive.Span{Start: 2, End: 2}}))

	r.wantRefusal("--at " + klammapi.PointTime(minute(1)) + " is the last with records")
	r.wantPoint(minute(2), false, 2)
}

func TestAPartialPointNeedsConsentIfItIsShorterOrMayTearATransaction(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *rig, partitions []archive.Partition)
		want   string
	}{
		"only behind": {func(r *rig, ps []archive.Partition) { r.upload(&ps[1], r.batch(2, "c0")) }, ""},
		"shorter": {func(_ *rig, ps []archive.Partition) { ps[0].End, ps[0].Extents = 1, ps[0].Extents[:1] },
			"An earlier restore point has more records of t-0"},
		"a new marker": {func(r *rig, ps []archive.Partition) {
			marker := record.EndTxnMarker{Type: record.Commit}.Batch()
			record.Assign(marker, 2, 0, -1)
			r.upload(&ps[1], marker)
		}, "The last transactions of t-1 may be incomplete"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			whole := r.put(r.newPoint(r.newCopy("c0 c0"), r.newCopy("c0 c0")))
			before := whole.Topics["t"].Partitions
			partitions := []archive.Partition{behind(before[0]), before[1]}
			c.change(r, partitions)
			partial := r.newPoint(partitions...)
			partial.Whole = whole.Key
			partial.Topics[cluster.TransactionStateTopic] = archive.Topic{ID: cluster.TopicID{9},
				Partitions: make([]archive.Partition, 1)}
			r.put(partial)

			r.wantRefusal(c.want)
			r.wantPoint(newest, true, 2)
		})
	}
}
