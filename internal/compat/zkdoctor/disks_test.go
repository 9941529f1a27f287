package zkdoctor

import (
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

func TestNobodyIsToldToRemoveTheDirectoriesOfTheTrash(t *testing.T) {
	tp, id := cluster.TopicPartition{Topic: "t"}, cluster.NewTopicID()
	dir := &LogDir{Path: "/data", Broker: 1, Entries: []LogDirEntry{
		{Name: logfile.TrashedDir{TopicPartition: tp, ID: id}.Name()},
		{Name: logfile.StagedDir{TopicPartition: tp, ID: id}.Name()},
	}}
	if found := (&view{taken: time.Now()}).directories(dir); found != nil {
		t.Errorf("%+v", found)
	}
}
