package bucket

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// List describes a backup, without the topics that sees refuses. It reads every restore point, and needs no cluster.
func List(ctx context.Context, b *archive.Bucket, q klammapi.BucketQuery,
	sees func(string) bool) (*klammapi.BucketList, error) {
	l := &listing{sees: sees, topics: map[namedID]*klammapi.BucketListed{}, timeline: timeline{BucketQuery: q, stride: 1}}
	unreadable, err := archive.Walk(ctx, b, l.add)
	if errors.Is(err, archive.ErrEmpty) {
		return nil, notFound("%v", err)
	}
	if err != nil {
		return nil, err
	}
	out := &klammapi.BucketList{Topics: l.sortedTopics()}
	out.Points, out.Omitted = l.finish()
	for _, key := range unreadable {
		out.Unreadable = append(out.Unreadable, key.Time())
	}
	switch {
	case q.Topic == "" || len(out.Points) > 0 || len(unreadable) > 0:
		return out, nil
	case len(out.Topics) > 0:
		return nil, notFound("the first restore point with the topic %s is from %s", q.Topic,
			out.Topics[0].First.Format(time.RFC3339Nano))
	}
	return nil, notFound("no restore point has the topic %s; leave out the name to see all topics", q.Topic)
}

// namedID identifies a topic. One that returns from the trash can have its old id and a new name.
type namedID struct {
	name string
	id   cluster.TopicID
}

type listing struct {
	timeline
	sees   func(string) bool
	topics map[namedID]*klammapi.BucketListed // nil for those that the list leaves out
	newest time.Time
	kept   []archive.Kept
}

func (l *listing) add(p *archive.Point) error {
	if p.State == "" {
		return nil // a claim cannot be restored
	}
	l.newest, l.kept = p.Key.Time(), p.Kept
	var asked archive.Topic
	for name, t := range p.Topics {
		if listed := l.topic(namedID{name, t.ID}); listed != nil {
			listed.Points++
			listed.Last, listed.Partitions, listed.Behind = l.newest, len(t.Partitions), countBehind(t)
			listed.Bytes, asked = klammapi.Bytes(t.Bytes()), t
		}
	}
	if l.Topic == "" {
		return nil
	}
	return l.extend(l.newest, asked)
}

func countBehind(t archive.Topic) (n int) {
	for _, p := range t.Partitions {
		if p.Behind {
			n++
		}
	}
	return n
}

func (l *listing) topic(t namedID) *klammapi.BucketListed {
	listed, isKnown := l.topics[t]
	if !isKnown {
		if slices.Contains([]string{"", t.name, t.id.String()}, l.Topic) && l.sees(t.name) {
			listed = &klammapi.BucketListed{Topic: t.name, TopicID: t.id.String(), First: l.newest}
		}
		l.topics[t] = listed
	}
	return listed
}

func (l *listing) sortedTopics() []klammapi.BucketListed {
	topics := []klammapi.BucketListed{}
	for _, t := range l.topics {
		if t == nil {
			continue
		}
		t.Deleted = !t.Last.Equal(l.newest)
		for _, k := range l.kept {
			if slices.ContainsFunc(k.Losses, func(loss archive.Loss) bool { return loss.TopicID == t.TopicID }) {
				t.Kept = append(t.Kept, k.Point.Time())
			}
		}
		topics = append(topics, *t)
	}
	slices.SortFunc(topics, func(a, b klammapi.BucketListed) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), a.First.Compare(b.First))
	})
	return topics
}
