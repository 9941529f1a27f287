package klammapi

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestSelectedTopicsSurviveTheirEncoding(t *testing.T) {
	for _, topics := range []SelectedTopics{{}, {
		{Name: "a.b-c_d", Partitions: 12, Copies: 3, Bytes: -1, Protected: true, Problems: &Problems{NoLeader: 1, NotInSync: 2}},
		{Name: "__consumer_offsets", Partitions: 50, Copies: 1, Bytes: -1, Internal: true},
	}} {
		var got TopicSelection
		text, err := json.Marshal(TopicSelection{Topics: topics})
		if err != nil || json.Unmarshal(text, &got) != nil || !reflect.DeepEqual(got.Topics, topics) {
			t.Errorf("%s, %v: %+v", text, err, got.Topics)
		}
	}
}
