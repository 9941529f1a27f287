package ops

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestWhatNoResponseCoversIsUnknown(t *testing.T) {
	type replica = klammapi.SearchedReplica
	type answers = map[int32]klammapi.BrokerRemains
	for want, change := range map[string]func(answers){
		"":                 func(answers) {},
		"Broker 2 is down": func(a answers) { delete(a, 2) },
		"No controller":    func(a answers) { a[1] = a[2] },
		"no leader":        func(a answers) { a[1].Replicas[0] = replica{} },
		"is changing it":   func(a answers) { a[2].Replicas[0] = a[1].Replicas[0] },
		"all deletions":    func(a answers) { a[2].Replicas[0] = replica{Start: 4, End: 9} },
		"has caught up":    func(a answers) { a[2].Replicas[0] = replica{Start: 5, End: 6} },
		"disagree":         func(a answers) { a[2] = klammapi.BrokerRemains{TopicID: "other"} },
	} {
		a := answers{
			1: {TopicID: "id", Partitions: 1, Brokers: []int32{1, 2}, Controls: true,
				Replicas: map[int32]replica{0: {Leads: true, Start: 5, End: 9, Deletions: 7}}},
			2: {TopicID: "id", Partitions: 1, Replicas: map[int32]replica{0: {Start: 5, End: 7}}},
		}
		change(a)
		got := strings.Join(joinRemains("t", klammapi.RemainsRequest{}, a, nil).Steps(), "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("the steps are %q, want %q", got, want)
		}
	}
}
