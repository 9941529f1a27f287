package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/registry/coordinator"
	"klamm/internal/broker/replica"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/producer"
)

func TestFindingsNameALogOnlyToUsersWhoSeeItsTopicAndTheCluster(t *testing.T) {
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
	x := &examiner{status: func(func(string) bool) klammapi.BrokerStatus { return klammapi.UnknownStatus() },
		server: New(Options{Broker: Broker{ID: 2}, Topics: twoTopics(), Config: config.NewDynamic(config.Default()),
			Comparison: func() klammapi.Comparison { return klammapi.Comparison{} }, Registry: new(coordinator.Coordinator),
			Notes: LogNotes{Broker: 2, Logs: logs, Topics: twoTopics(), OlderStore: func() (string, string) { return "secret-0 has epoch 7", "secret" },
				TimeoutMax: 15 * time.Minute,
				Transactions: func() []replica.OpenTransaction {
					return []replica.OpenTransaction{{TP: l.TopicPartition(), OpenTxn: producer.OpenTxn{Age: 17 * time.Minute}}}
				},
				Strays: func() []replica.StrayReplica {
					return []replica.StrayReplica{{TP: l.TopicPartition(), Dir: "d"}, {TP: cluster.TopicPartition{Topic: "secret", Partition: 1}, Dir: "d"}}
				}}}),
		standing: func() klammapi.Standing { return klammapi.Standing{Session: true} },
		groups:   func(_, _ func(string) bool) []klammapi.Group { return nil },
		held:     func(func(string) bool) klammapi.HeldTopics { return klammapi.HeldTopics{} },
	}
	for _, c := range []struct {
		topic, cluster bool
		want           []string
	}{{true, true, []string{"transaction-open-too-long", "store-was-older", "kept-logs"}}, {true, false, nil}, {false, true, []string{"store-was-older"}}} {
		found := x.examine(t.Context(), scope{files: c.cluster, topic: func(string) bool { return c.topic }})
		var codes []string
		for _, f := range found {
			codes = append(codes, f.Code)
		}
		if !slices.Equal(codes, c.want) || strings.Contains(fmt.Sprint(found), "secret") != (c.topic && c.cluster) {
			t.Errorf("%+v: %+v", c, found)
		}
	}
	for sees, want := range map[bool][]finding.Evidence{true: {{Where: "d/secret-1"}}, false: nil} {
		if got := x.server.Notes.Report(func(string) bool { return sees }).Stray.First; !slices.Equal(got, want) {
			t.Errorf("the strays are %v, want %v: the other log is kept", got, want)
		}
	}
}
