package node_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
)

func TestACordonedLogDirGetsNoNewReplicas(t *testing.T) {
	s := testbroker.NewCluster(t)
	cordoned, open := filepath.Join(s.Dir, "a"), filepath.Join(s.Dir, "b")
	s.Settings = map[string]string{"log.dirs": cordoned + "," + open}
	s.Start(1)
	const alter = "configs --alter --broker 1 --add-config cordoned.log.dirs="
	s.ToolPrints(alter+"*", "klamm broker decommission 1")
	s.ToolPrints(alter+"/elsewhere", "not in log.dirs")
	s.ToolPrints(alter+cordoned, "Completed")
	s.Create("t", []int32{1}, []int32{1}, []int32{1}, []int32{1})
	if logs, _ := filepath.Glob(filepath.Join(open, "t-*")); len(logs) != 4 {
		t.Errorf("the other log dir has %v", logs)
	}
	moved, err := s.Admin().AlterBrokerReplicaLogDirs(t.Context(), 1, kadm.AlterReplicaLogDirsReq{cordoned: {"t": {0: {}}}})
	if err != nil || !errors.Is(moved["t"][0].Err, kerr.InvalidReplicaAssignment) {
		t.Errorf("a move to it: %+v, %v", moved, err)
	}
}

func TestSettingsOfKafka4WorkOrAreRefusedByName(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Start(1)
	for setting, text := range map[string]string{
		"group.streams.assignors=sticky":                  "klamm loads no Java classes",
		"retention.ms=5":                                  "use log.retention.ms",
		"log.retention.byte=5":                            "did you mean log.retention.bytes",
		"group.coordinator.cached.buffer.max.bytes=60000": "Completed",
		"listener.name.x.ssl.truststore.password=p":       "Completed",
	} {
		s.ToolPrints("configs --alter --broker 1 --add-config "+setting, text)
	}
	s.ToolPrints("topics --create --topic t --config max.decompressed.message.bytes=1000 --config remote.copy.lag.ms=0", "Created")
	cl := s.First().Client(t, kgo.ProducerBatchCompression(kgo.GzipCompression()), kgo.DefaultProduceTopic("t"))
	s.Check(cl.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, 900))).FirstErr())
	if err := cl.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, 1100))).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
		t.Errorf("a record above the limit: %v", err)
	}
}
