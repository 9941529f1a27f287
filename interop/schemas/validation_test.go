//go:build interop

package schemas

import (
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

func TestATopicTakesTheRecordsOfSerializersWithItsStrategy(t *testing.T) {
	s := startShop(t)
	strategies := []string{"TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy"}
	for _, strategy := range strategies {
		for _, format := range []string{"avro", "json", "protobuf"} {
			args := []string{"topic", "create", format + "." + strategy}
			for _, part := range []string{"key", "value"} {
				args = append(args, "confluent."+part+".schema.validation=true",
					"confluent."+part+".subject.name.strategy=io.confluent.kafka.serializers.subject."+strategy)
			}
			s.klamm(t, args...)
		}
	}
	out := runTool(t, testcluster.Installed(t, "INTEROP_PYTHON"), "testdata/validation.py", s.broker, s.registry)
	lines := strings.Split(out, "\n")
	if len(lines) != 3*3*3*2 {
		t.Fatalf("%d lines:\n%s", len(lines), out)
	}
	for _, line := range lines {
		words := strings.Fields(line)
		_, ofTopic, _ := strings.Cut(words[0], ".")
		if want := map[bool]string{true: "written", false: "INVALID_RECORD"}[words[1] == ofTopic]; words[3] != want {
			t.Errorf("%s, want %s", line, want)
		}
	}
}
