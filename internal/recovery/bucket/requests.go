package bucket

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
)

// ErrOff is the response of a broker without a backup.
var ErrOff = &klammapi.Refusal{Status: http.StatusNotFound,
	Text: "this broker has no bucket.url; set it in server.properties of all brokers, see docs/guide/backup.md"}

func refuse(format string, args ...any) error {
	return &klammapi.Refusal{Status: http.StatusUnprocessableEntity, Text: fmt.Sprintf(format, args...)}
}

func notFound(format string, args ...any) error {
	return &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf(format, args...)}
}

// Status describes the backup without any IO. It is nil if there is none, and s may be nil.
func (s *Service) Status(sees func(topic string) bool) *klammapi.Bucket {
	if s == nil {
		return nil
	}
	n := s.Stored()
	s.mu.Lock()
	roundErr, collectErr := s.roundErr, s.collectErr
	s.mu.Unlock()
	if s.cfg.URL == "" && n.Rebuild == nil {
		return nil
	}
	if n.URL != s.url && n.Rebuild == nil {
		n = coord.Bucket{} // the points are in another bucket
	}
	b := &klammapi.Bucket{URL: s.url, IntervalMs: s.cfg.Interval.Milliseconds(), HistoryMs: s.History().Milliseconds(),
		Point: archive.Key(n.Whole).Time(), Bytes: klammapi.Bytes(n.Bytes), Partitions: n.Partitions, Behind: n.Behind,
		ReadOnly: n.Rebuild != nil, Pruning: n.Prune != nil, Downloads: s.o.Downloads(sees)}
	b.Skipped, b.SkippedProtected = s.skippedTopics(sees)
	s.describeHealth(b, n.Check)
	since := b.Point
	if since.IsZero() {
		since = s.opened
	}
	b.Age = klammapi.Age(max(s.o.Logs.Clock().Now().Sub(since).Milliseconds(), 1))
	if n.Behind > 0 {
		b.Partial = archive.Key(n.Point).Time()
	}
	b.FirstBehind, b.Kept = ifSeen(n.FirstBehind, sees), describeKept(n, sees)
	b.Unpruned = klammapi.BucketUnpruned{Partitions: n.Unpruned.Partitions, First: ifSeen(n.Unpruned.First, sees),
		Bytes: klammapi.Bytes(n.Unpruned.Bytes), Cancelled: n.PruneCancelled}
	if b.Pruning && !n.Prune.Final && len(b.Kept) > 0 {
		b.PruneError = klammapi.PruneWaitsForRelease
	}
	if roundErr != nil {
		b.Error = roundErr.Error()
	}
	if collectErr != nil && b.Pruning {
		b.PruneError = collectErr.Error()
	}
	return b
}

// ErrNoPoint is the result of Newest before the first round.
var ErrNoPoint = notFound("the backup has no restore point yet; see `klamm backup status`")

// Newest returns the newest point that the cluster has confirmed.
func (s *Service) Newest(ctx context.Context) (*archive.Point, error) {
	stored, err := coord.ReadBucket(ctx, s.store)
	if err != nil {
		return nil, err
	}
	if stored.Point == "" {
		return nil, ErrNoPoint
	}
	return s.Load(ctx, archive.Key(stored.Point))
}

// Load returns a point, from memory if this broker has just written it. The caller must not change it.
func (s *Service) Load(ctx context.Context, key archive.Key) (*archive.Point, error) {
	return s.writer.Load(ctx, key)
}

// CopyOf says for how long the bucket has a topic, by its name or id, if it is deleted now or was before.
func (s *Service) CopyOf(ctx context.Context, topic string, sees func(string) bool) (klammapi.BucketCopy, error) {
	p, err := s.Newest(ctx)
	if err != nil {
		return klammapi.BucketCopy{}, err
	}
	id, gone := p.FindGone(topic)
	found := id != ""
	if name, ok := p.Find(topic); ok {
		gone, found = archive.Gone{Name: name, Last: p.Key, Empty: p.Topics[name].Bytes() == 0}, true
	}
	if !found || !sees(gone.Name) {
		return klammapi.BucketCopy{}, notFound("no restore point has the topic %s", topic)
	}
	left := max(s.History()-s.o.Logs.Clock().Now().Sub(gone.Last.Time()), 0)
	return klammapi.BucketCopy{LeftMs: left.Milliseconds(), Empty: gone.Empty}, nil
}

// ifSeen returns the name of a partition, or "" if the client may not describe its topic.
func ifSeen(partition string, sees func(topic string) bool) string {
	if dash := strings.LastIndexByte(partition, '-'); dash > 0 && sees(partition[:dash]) {
		return partition
	}
	return ""
}
