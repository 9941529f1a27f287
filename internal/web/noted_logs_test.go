package web

import (
	"testing"
	"time"

	"klamm/internal/cluster"
	"klamm/internal/commitlog"
	"klamm/internal/config"
	"klamm/internal/ops"
	"klamm/internal/record"
	"klamm/internal/vfs"
)

func TestAFindingNamesAKeptLogOnlyToUsersWhoSeeItsTopicAndTheCluster(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "d", FS: vfs.NewMem()}}, BrokerID: 2, ClusterID: "c",
		LogConfig: config.NewDynamic(config.Default()).LogConfig})
	check(err)
	l, err := logs.GetOrCreate(cluster.TopicPartition{Topic: "secret"}, cluster.TopicID{1}, true)
	check(err)
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(time.Now().UnixMilli(), nil, nil)
	batch, err := b.Build()
	check(err)
	_, err = l.AppendAsLeader(batch, commitlog.AppendOptions{})
	check(err)
	check(l.Keep())
	x := &Examiner{Resources: &Resources{Broker: 2, Topics: twoTopics()}, Logs: logs, Status: ops.UnknownStatus,
		TrashRules: func() ops.TrashRules { return ops.TrashRules{} },
		Groups:     func(_, _ func(string) bool) []ops.Group { return nil },
		Held:       func(func(string) bool) ops.HeldTopics { return ops.HeldTopics{} },
	}
	for _, c := range []struct{ topic, cluster bool }{{true, true}, {true, false}, {false, true}} {
		found := x.examine(t.Context(), scope{files: c.cluster, topic: func(string) bool { return c.topic }})
		if named := len(found) == 1 && found[0].Next == "klamm log dump d/secret-0"; named != (c.topic && c.cluster) || !named && len(found) > 0 {
			t.Errorf("%+v: %+v", c, found)
		}
	}
}
