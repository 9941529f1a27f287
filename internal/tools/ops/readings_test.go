package ops

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
)

// randomReading returns the same commits in both forms. Some leaders do not answer, and some partitions do not exist.
func randomReading(r *rand.Rand) (reading, kadm.OffsetResponses, topicBounds) {
	own, fetched := reading{topic: "t"}, kadm.OffsetResponses{"t": {}}
	b := topicBounds{starts: kadm.ListedOffsets{"t": {}}, ends: kadm.ListedOffsets{"t": {}}}
	errs := []error{context.DeadlineExceeded, kerr.UnknownTopicOrPartition, nil, nil, nil, nil, nil}
	for i, n := range r.Perm(1 + r.IntN(6)) {
		p := int32(n)
		if i == 0 || r.IntN(8) > 0 {
			b.starts["t"][p] = kadm.ListedOffset{Offset: r.Int64N(4), Err: errs[r.IntN(len(errs))]}
			b.ends["t"][p] = kadm.ListedOffset{Offset: r.Int64N(6), Err: errs[r.IntN(len(errs))]}
		}
		if offset := r.Int64N(10) - 4; offset >= -1 {
			own.commits = append(own.commits, commit{partition: p, offset: offset})
			fetched["t"][p] = kadm.OffsetResponse{Offset: kadm.Offset{At: offset}}
		}
	}
	return own, fetched, b
}

func TestTheListHasTheSameLagAsTheReportOfAGroup(t *testing.T) {
	for seed := range uint64(5000) {
		own, fetched, b := randomReading(rand.New(rand.NewPCG(seed, 0)))
		g := listedGroup{readings: []reading{own}}
		measureAll([]listedGroup{g}, readBounds{topicBounds: b})
		want := kadm.CalculateGroupLagWithStartOffsets(kadm.DescribedGroup{}, fetched, b.starts, b.ends)
		for p, lag := range want["t"] {
			if lag.Err != nil { // kadm also subtracts a start from an end that has an error
				lag.Lag = -1
				want["t"][p] = lag
			}
		}
		if got := g.behind(); got != totalBehind(want) {
			t.Fatalf("seed %d: %d records behind, want %d", seed, got, totalBehind(want))
		}
		if got, want := g.readings[0].unread, unread(want); !slices.Equal(got, want) {
			t.Fatalf("seed %d: the unread records are %v, want %v", seed, got, want)
		}
	}
}

func TestGroupsHaveNoEntriesForPartitionsWithoutACommit(t *testing.T) {
	const n = 2000
	b, groups := topicBounds{ends: kadm.ListedOffsets{"t": {}}}, make([]listedGroup, n)
	for i := range int32(n) {
		b.ends["t"][i] = kadm.ListedOffset{Offset: 2}
		groups[i].readings = []reading{{topic: "t", commits: []commit{{partition: i, offset: 1}}}}
	}
	measureAll(groups, readBounds{topicBounds: b})
	positions := 0
	for _, g := range groups {
		if positions += len(g.readings[0].unread); g.behind() != 2*n-1 {
			t.Fatalf("a group is %d records behind", g.behind())
		}
	}
	if positions != n+klammapi.PositionsMax {
		t.Errorf("the groups have %d positions", positions)
	}
}

func TestAPreviewDoesNotDenyReadersThatItCouldNotList(t *testing.T) {
	if got := (&TopicUse{TopicReport: &TopicReport{LacksReaders: true}}).ReadBy(); got == "no group" {
		t.Errorf("the topic is read by %s", got)
	}
	if (&TopicUse{TopicReport: &TopicReport{LacksReaders: true, Readers: make([]Reader, 1)}}).Gap() == "" {
		t.Error("a part of the readers counts as all")
	}
}

func TestAGroupIsNotBehindInADeletedTopic(t *testing.T) {
	unknown := topicBounds{ends: kadm.ListedOffsets{"t": {wholeTopic: {Err: kerr.UnknownTopicOrPartition}}}}
	for name, c := range map[string]struct {
		bounds readBounds
		want   klammapi.Count
	}{
		"the broker does not know it": {readBounds{topicBounds: unknown}, 0},
		"the metadata lacks it":       {readBounds{existing: &kmsg.MetadataResponse{}}, 0},
		"its leader does not answer":  {readBounds{existing: &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{{Topic: new("t")}}}}, -1},
	} {
		g := listedGroup{readings: []reading{{topic: "t", commits: []commit{{offset: 5}}}}}
		measureAll([]listedGroup{g}, c.bounds)
		fetched := kadm.OffsetResponses{"t": {0: {Offset: kadm.Offset{At: 5}}}}
		report := kadm.CalculateGroupLag(kadm.DescribedGroup{}, fetched, c.bounds.endsOf(kadm.TopicsSet{"t": {0: {}}}))
		if g.behind() != c.want || totalBehind(report) != c.want {
			t.Errorf("%s: %d in the list and %d in the report, want %d", name, g.behind(), totalBehind(report), c.want)
		}
	}
}
