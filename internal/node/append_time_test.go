package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
)

func TestANewReplicaGetsTheAppendTimeOfItsLeader(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = map[string]string{"log.retention.check.interval.ms": "20"}
	s.Start(1)
	s.Create("t", []int32{1})
	segment := func(broker int32) string { return filepath.Join(s.Home(broker), "data/t-0/00000000000000000000.log") }
	appended := time.Now().Add(-72 * time.Hour).Truncate(time.Second)
	s.Stop(1)
	s.Check(os.Chtimes(segment(1), appended, appended))
	s.Start(1, 2)
	s.Move("t", 2)
	info, err := os.Stat(segment(2))
	s.Check(err)
	if !info.ModTime().Equal(appended) {
		t.Errorf("the copy is of %v, want %v", info.ModTime(), appended)
	}
}

// The topic with the short retention shows that a check has seen the other one.
func TestOldTimestampsDoNotShortenTheRetention(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = map[string]string{"log.retention.check.interval.ms": "20"}
	s.Start(1)
	s.First().Command(t, "", "topic create imported", 0)
	s.First().Command(t, "", "topic create short retention.ms=1", 0)
	for _, topic := range []string{"imported", "short"} {
		r := &kgo.Record{Topic: topic, Timestamp: time.Now().Add(-240 * time.Hour)}
		s.Check(s.First().Client(t).ProduceSync(t.Context(), r).FirstErr())
	}
	s.Await("a retention check", func() bool { return s.Tool("get-offsets --topic short --time earliest") == "short:0:1\n" })
	s.ToolPrints("get-offsets --topic imported --time earliest", "imported:0:0")
}

func TestFutureTimestampsAreRefusedUnlessATopicHadThemOrASettingAllowsThem(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = map[string]string{"klamm.cluster.version.max": "7"}
	s.Start(1)
	write := func(topic string, ahead time.Duration) error {
		r := &kgo.Record{Topic: topic, Timestamp: time.Now().Add(ahead)}
		return s.First().Client(t).ProduceSync(t.Context(), r).FirstErr()
	}
	const key = "message.timestamp.after.max.ms"
	for _, topic := range []string{"plain", "scheduled", "own " + key + "=3d", "older message.timestamp.difference.max.ms=3d"} {
		s.First().Command(t, "", "topic create "+topic, 0)
	}
	s.First().AwaitOutput(t, "kafka-configs --describe --all --topic plain", key+"=9223372036854775807 ")
	s.Check(errors.Join(write("plain", 0), write("scheduled", 48*time.Hour)))

	s.Stop(1)
	s.Settings = nil
	s.Start(1)
	s.Check(write("scheduled", 48*time.Hour))
	s.First().AwaitOutput(t, "kafka-configs --describe --all --topic plain", key+"=3600000 ")
	if err := write("plain", 2*time.Hour); !errors.Is(err, kerr.InvalidTimestamp) {
		t.Errorf("a timestamp that is two hours ahead: %v", err)
	}
	s.Check(errors.Join(write("plain", 50*time.Minute), write("scheduled", 48*time.Hour), write("own", 48*time.Hour),
		write("older", 48*time.Hour)))
	s.First().AwaitOutput(t, "audit", "of topic scheduled, because it has timestamps in the future")
}

func TestANewClusterRefusesFutureTimestampsAtOnce(t *testing.T) {
	s := testbroker.NewCluster(t, 1)
	s.Create("t", []int32{1})
	r := &kgo.Record{Topic: "t", Timestamp: time.Now().Add(2 * time.Hour)}
	if err := s.First().Client(t).ProduceSync(t.Context(), r).FirstErr(); !errors.Is(err, kerr.InvalidTimestamp) {
		t.Error(err)
	}
}
