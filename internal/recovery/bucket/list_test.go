package bucket

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// pointSeries is a backup with a point for each minute, which counts its reads.
type pointSeries struct {
	objstore.Store
	objects map[string][]byte
	reads   atomic.Int64
	last    *archive.Point
}

func (s *pointSeries) Put(_ context.Context, key string, data []byte) error {
	s.objects[key] = slices.Clone(data)
	return nil
}

func (s *pointSeries) Get(_ context.Context, key string) ([]byte, error) {
	s.reads.Add(1)
	return slices.Clone(s.objects[key]), nil
}

func (s *pointSeries) List(context.Context, string, string) (list []objstore.Object, _ error) {
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		list = append(list, objstore.Object{Key: key})
	}
	return list, nil
}

func minute(n int64) time.Time { return time.Unix(60*n, 0) }

// add writes a point whose topic t has an id, and a partition for each pair of offsets.
func (s *pointSeries) add(t *testing.T, id byte, offsets ...int64) {
	n := int64(len(s.objects))
	p := &archive.Point{Key: archive.NewPointKey(n+1, 0, minute(n), true), Head: archive.Head{State: "s"},
		Topics: map[string]archive.Topic{"secret": {ID: cluster.TopicID{9}, Partitions: make([]archive.Partition, 1)}}}
	if n%60 != 0 {
		p.Chain = append(slices.Clip(s.last.Chain), s.last.Key)
	}
	for pair := range slices.Chunk(offsets, 2) {
		saved := archive.Partition{Span: archive.Span{Start: pair[0], End: pair[1]},
			Extents: []archive.Extent{{From: pair[0], To: pair[1], Size: 10}}}
		p.Topics["t"] = archive.Topic{ID: cluster.TopicID{id}, Partitions: append(p.Topics["t"].Partitions, saved)}
	}
	if err := p.Put(t.Context(), archive.Plain(s), s.last); err != nil {
		t.Fatal(err)
	}
	s.last = p
}

func (s *pointSeries) list(t *testing.T, q klammapi.BucketQuery) string {
	l, err := List(t.Context(), archive.Plain(s), q, func(topic string) bool { return topic != "secret" })
	if err != nil {
		return err.Error()
	}
	text := fmt.Sprintf("%d unreadable", len(l.Unreadable))
	for _, topic := range l.Topics {
		text += fmt.Sprintf("; %s %d-%d deleted=%v", topic.Topic, topic.First.Unix()/60, topic.Last.Unix()/60, topic.Deleted)
	}
	for _, p := range l.Points {
		text += fmt.Sprintf("\n%d-%d %v %v", p.Since.Unix()/60, p.Point.Unix()/60, p.Ends, p.Then)
	}
	return text
}

func TestAListOfTwoDaysIsShortAndHidesNoDrop(t *testing.T) {
	s := &pointSeries{objects: map[string][]byte{}}
	for n := range int64(2880) {
		s.add(t, 1, 5*(n/2002), 10*(n+1), 0, 9-n/1502) // the sum of the ends always grows
	}
	got := s.list(t, klammapi.BucketQuery{Topic: "t"})
	for _, want := range []string{"\n0-0 ", "\n1501-1501 [] {0 1 false}", "\n2001-2001 [] {5 0 false}", "\n2879-2879 "} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	if rows := strings.Count(got, "\n"); rows > sampleMax+3 || s.reads.Load() != 2880 {
		t.Errorf("%d rows after %d reads", rows, s.reads.Load())
	}
	if rows := strings.Count(s.list(t, klammapi.BucketQuery{Topic: "t", All: true}), "\n"); rows != 2880 {
		t.Errorf("all points have %d rows", rows)
	}
}

func TestAListFollowsANameThroughDeletionForksAndDamage(t *testing.T) {
	s := &pointSeries{objects: map[string][]byte{}}
	for range 3 {
		s.add(t, 1, 0, 5)
	}
	s.add(t, 2, 0, 1)
	base := s.last
	s.add(t, 2, 0, 2)
	s.last = base // that write was not confirmed
	s.add(t, 2, 0, 1)
	s.add(t, 2, 0, 3)
	s.objects[string(s.last.Key)] = []byte("unreadable")
	s.add(t, 2, 0, 4)
	const first, second = "2 unreadable; t 0-2 deleted=true", "; t 3-5 deleted=false"
	for q, want := range map[klammapi.BucketQuery]string{
		{}: first + second,
		{Topic: "t", Offsets: true}: first + second +
			"\n0-2 [5] {5 0 true}\n3-3 [1] {0 0 false}\n4-4 [2] {0 1 false}\n5-5 [1] {0 0 false}",
		{Topic: "t", At: minute(1)}:          first + second + "\n0-1 [] {0 0 false}",
		{Topic: "t", At: minute(4)}:          first + second + "\n4-4 [] {0 1 false}",
		{Topic: cluster.TopicID{1}.String()}: first + "\n0-2 [] {5 0 true}",
		{Topic: cluster.TopicID{9}.String()}: "2 unreadable",
		{Topic: "secret"}:                    "2 unreadable",
	} {
		if got := s.list(t, q); got != want {
			t.Errorf("%+v: got\n%s\nwant\n%s", q, got, want)
		}
	}
}

func TestAListHasKeptPointsAndPartitionsThatAreBehind(t *testing.T) {
	s := &pointSeries{objects: map[string][]byte{}}
	s.add(t, 1, 0, 5)
	base := s.last
	s.add(t, 1, 0, 2)
	topic := s.last.Topics["t"]
	topic.Partitions[0].Behind, topic.Partitions[0].AsOfMs = true, 7
	s.last.Kept = []archive.Kept{{Point: base.Key, Losses: []archive.Loss{{TopicID: topic.ID.String()}}}}
	putErr := s.last.Put(t.Context(), archive.Plain(s), base)
	l, err := List(t.Context(), archive.Plain(s), klammapi.BucketQuery{Topic: "t", Offsets: true},
		func(string) bool { return true })
	if err := errors.Join(putErr, err); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(l.Topics[0].Kept, []time.Time{base.Key.Time()}) || l.Points[1].AsOf[0].UnixMilli() != 7 {
		t.Errorf("%+v", l)
	}
}
