package coord

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestWhoseNumberOfPartitionsCountsAsChosen(t *testing.T) {
	const numPartitions = 3
	for _, c := range []struct {
		what              string
		auto              bool
		byDefault, number int
		want              bool
	}{
		{"chosen, or created by an earlier release", false, 0, 1, true},
		{"created with a former default", false, 6, 6, false},
		{"auto-created with a former default", true, 6, 6, false},
		{"grown", true, 1, 2, true},
		{"inherited", true, InheritedPartitions, 2, true},
		{"auto-created by 0.5.0", true, 0, 1, false},
		{"auto-created by 0.5.0, and grown", true, 0, 4, true},
	} {
		topic := TrashedTopic{Topic: "t", TopicID: cluster.NewTopicID(), AutoCreated: c.auto, DefaultPartitions: c.byDefault,
			Partitions: map[int32]cluster.DeletedPartition{}}
		for n := range c.number {
			topic.Partitions[int32(n)] = cluster.DeletedPartition{}
		}
		stored, err := DecodeTrashedTopic(EncodeTrashedTopic(topic))
		if err != nil || stored.HasChosenPartitions(numPartitions) != c.want {
			t.Errorf("%s: want %v; %v", c.what, c.want, err)
		}
	}
}

func TestAStandInThatAnEarlierReleaseHasSwappedOutIsSpared(t *testing.T) {
	topics := []TrashNode{
		{TrashedTopic: TrashedTopic{Topic: "t", TopicID: cluster.TopicID{1}, DeletedMs: 10, AutoCreated: true}},
		{TrashedTopic: TrashedTopic{Topic: "t", TopicID: cluster.TopicID{2}, DeletedMs: 20, RestoredAs: "t"}},
		{TrashedTopic: TrashedTopic{Topic: "t", TopicID: cluster.TopicID{3}, DeletedMs: 30, AutoCreated: true}},
		{TrashedTopic: TrashedTopic{Topic: "t", TopicID: cluster.TopicID{4}, DeletedMs: 40, AutoCreated: true, Merged: &Merged{}}},
		{TrashedTopic: TrashedTopic{Topic: "u", TopicID: cluster.TopicID{5}, DeletedMs: 50, AutoCreated: true}},
	}
	if spared := SparedTopics(topics, nil); len(spared) != 1 || !spared[cluster.TopicID{3}] {
		t.Errorf("spared are %v", spared)
	}
}
