package ops

import (
	"strings"
	"testing"
	"time"
)

func TestFindingsNameProblemsThatNeedAPerson(t *testing.T) {
	up := func(id int32) Broker { return Broker{ID: id, Controller: id == 1, Address: "b", Bytes: 10, Free: 90} }
	whole := PartitionState{Topic: "t", Leader: 1, Copies: Brokers{1, 2}, InSync: Brokers{1, 2}}
	two := int32(2)
	for name, c := range map[string]struct {
		brokers   []Broker
		parts     []PartitionState
		deletions []Deletion
		groups    []Group
		trash     []DeletedTopic
		held      HeldTopics
		throttle  Bytes
		want      []string
	}{
		"nothing": {brokers: []Broker{up(1), up(2)}, parts: []PartitionState{whole}},
		"a broker is away": {brokers: []Broker{up(1), {ID: 2, Address: AwayAddress, Bytes: -1, Free: -1}},
			parts: []PartitionState{{Leader: 1, Copies: Brokers{1, 2, 3}, InSync: Brokers{1, 3}}}, want: []string{"Broker 2 is away."}},
		"a follower is slow": {brokers: []Broker{up(1), up(2)}, parts: []PartitionState{{Leader: 1, Copies: Brokers{1, 2, 3}, InSync: Brokers{1, 3}}},
			want: []string{"Broker 2 is behind with 1 partition."}},
		"no leader comes first": {brokers: []Broker{up(1)}, parts: []PartitionState{{Leader: -1, Copies: Brokers{1}, InSync: Brokers{1}}},
			deletions: []Deletion{{Topic: "old", Reasons: []DeletionReason{{WaitsFor: "broker is offline", Broker: &two}}}},
			want:      []string{"1 partition cannot be read or written.", "The deletion of old waits."}},
		"no controller":     {brokers: []Broker{up(2)}, want: []string{"No broker is the controller."}},
		"a broker is stuck": {brokers: []Broker{up(1), {ID: 2, Address: "b", Bytes: -1, Free: -1, Silent: true}}, want: []string{"Broker 2 does not answer."}},
		"a full disk":       {brokers: []Broker{{ID: 1, Controller: true, Address: "b", Bytes: 95, Free: 5}}, want: []string{"Broker 1 has only 5 B left on its disks."}},
		"a group of nobody": {brokers: []Broker{up(1)}, groups: []Group{{Name: "g", Behind: 20_000}}, want: []string{"Group g has no members."}},
		"a slow group": {brokers: []Broker{up(1)}, groups: []Group{{Name: "g", Behind: 900, Age: 180_000, Members: 2, Falling: &Falling{Read: 1, Arrive: 4}}},
			want: []string{"Group g is 3 min behind, and falling further."}},
		"the trash is about to give way": {brokers: []Broker{{ID: 1, Controller: true, Address: "b", Bytes: 10, Free: 18, Total: 100}},
			trash: []DeletedTopic{{Topic: "new", DeletedAt: time.Unix(9, 0), On: map[int32]Bytes{1: 5}}, {Topic: "old", DeletedAt: time.Unix(5, 0), On: map[int32]Bytes{1: 5}}},
			want:  []string{"A disk of broker 1 is 82 % full: deleted topics are removed from 85 % on."}},
		"a throttle without moves": {brokers: []Broker{up(1)}, throttle: 20e6, want: []string{"A throttle of 20 MB/s is left from moves that have ended."}},
		"settings in doubt": {brokers: []Broker{up(1)}, held: HeldTopics{Unknown: []string{"a"}, Earlier: []string{"b", "c"}},
			want: []string{"The settings of 1 topic cannot be read.", "The coordination store has an earlier retention of 2 topics than before."}},
		"a full disk without trash": {brokers: []Broker{{ID: 1, Controller: true, Address: "b", Bytes: 10, Free: 18, Total: 100}}, trash: []DeletedTopic{{Topic: "elsewhere", On: map[int32]Bytes{2: 5}}}},
		"a group that reads":        {brokers: []Broker{up(1)}, groups: []Group{{Name: "g", Behind: 20_000, Members: 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			counts := &PartitionCounts{}
			for _, p := range c.parts {
				AddPartition(counts, p.Leader, p.Copies, p.InSync)
			}
			got := State{Brokers: c.brokers, Partitions: counts, Deletions: c.deletions, Groups: c.groups, Trash: c.trash, Rules: TrashRules{Percent: 85}, Held: c.held, LeftThrottle: c.throttle}.Findings()
			if len(got) != len(c.want) {
				t.Fatalf("%+v, want %q", got, c.want)
			}
			for i, f := range got {
				if f.What != c.want[i] || f.Code == "" || f.Subject == "" || f.Means == "" || f.Ends == "" || !strings.HasPrefix(f.Next, "klamm ") {
					t.Errorf("%+v, want %q", f, c.want[i])
				}
			}
		})
	}
}

// A broker removes deleted topics from each disk that is too full, whatever space the others have.
func TestOneFullDiskOfSeveralThreatensTheTrash(t *testing.T) {
	status, b := UnknownStatus(), Broker{ID: 1}
	status.AddDir(0, 18, 100)
	status.AddDir(0, 100, 100)
	b.set(status, nil)
	s := State{Brokers: []Broker{b}, Trash: []DeletedTopic{{Topic: "old", On: map[int32]Bytes{1: 5}}}, Rules: TrashRules{Percent: 85}}
	if got := s.trashFindings(); len(got) != 1 || !strings.Contains(got[0].What, "82 % full") {
		t.Errorf("%+v, want a warning about the full disk", got)
	}
}
