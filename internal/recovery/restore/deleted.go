package restore

import (
	"context"
	"slices"
	"sort"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket"
	"klamm/internal/storage/archive"
)

// DeletedTopics returns the topics that the backup has and the cluster lacks.
func (s *Restorer) DeletedTopics(ctx context.Context, sees func(string) bool) (klammapi.BucketDeleted, error) {
	p, err := s.o.Backup.Newest(ctx)
	if err == bucket.ErrNoPoint {
		return klammapi.BucketDeleted{}, nil
	}
	if err != nil {
		return klammapi.BucketDeleted{}, err
	}
	out := klammapi.BucketDeleted{Point: p.Key.Time(), Downloads: s.o.Downloads.list(sees)}
	image := s.o.Topics.Image()
	add := func(name string, id cluster.TopicID, last archive.Key, empty bool) {
		if _, exists := image.TopicName(id); exists || cluster.IsInternalTopic(name) || !sees(name) {
			return
		}
		found := s.found(name, id, last)
		found.Empty = empty
		out.Topics = append(out.Topics, found)
	}
	for name, t := range p.Topics { // it may have been deleted since the point
		add(name, t.ID, p.Key, t.Bytes() == 0)
	}
	for text, gone := range p.Gone {
		if id, err := cluster.ParseTopicID(text); err == nil {
			add(gone.Name, id, gone.Last, gone.Empty)
		}
	}
	slices.SortFunc(out.Topics, func(a, b klammapi.BucketFound) int { return strings.Compare(a.Topic, b.Topic) })
	return out, nil
}

func (s *Restorer) found(name string, id cluster.TopicID, in archive.Key) klammapi.BucketFound {
	_, taken := s.o.Topics.Image().Topic(name)
	return klammapi.BucketFound{Topic: name, TopicID: id.String(), Point: in.Time(),
		Until: in.Time().Add(s.o.Backup.History()), NameTaken: taken}
}

// DeletedRecords returns the last restore point before a topic's log start offsets rose to their present values. It
// returns nil if that restore point does not contain any deleted record.
func (s *Restorer) DeletedRecords(ctx context.Context, q klammapi.BucketStarts) (*klammapi.BucketFound, error) {
	keys, err := archive.List(ctx, s.o.Backup.Objects(), archive.Points, 0)
	if err != nil {
		return nil, err
	}
	return s.lastWithRecords(ctx, keys, s.o.Topics.Image().TopicID(q.Topic), q)
}

// lastWithRecords is DeletedRecords for some points, and for the topic with an id.
func (s *Restorer) lastWithRecords(ctx context.Context, keys []archive.Key, id cluster.TopicID,
	q klammapi.BucketStarts) (last *klammapi.BucketFound, err error) {
	// Two days have thousands of points. Log start offsets rise, so a binary search reads only a dozen.
	_ = sort.Search(len(keys), func(i int) bool {
		p, loadErr := s.o.Backup.Load(ctx, keys[i])
		if loadErr != nil {
			err = loadErr
			return false // the oldest points may just be expiring
		}
		t := p.Topics[q.Topic]
		earlier, hasRecords := startsEarlier(t, q.Starts)
		if t.ID == id && hasRecords {
			last, err = new(s.found(q.Topic, id, p.Key)), nil
		}
		return t.ID == id && !earlier
	})
	return last, err
}

// startsEarlier reports whether a partition of a copy begins before its offset in starts, and has records there.
func startsEarlier(t archive.Topic, starts map[int32]int64) (earlier, hasRecords bool) {
	for n, p := range t.Partitions {
		if p.Start < starts[int32(n)] {
			earlier, hasRecords = true, hasRecords || archive.Bytes(p.Extents) > 0
		}
	}
	return earlier, hasRecords
}
