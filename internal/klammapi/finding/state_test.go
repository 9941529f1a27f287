package finding

import (
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
)

type partition struct {
	Leader         int32
	Copies, InSync []int32
}

func TestFindingsNameProblemsThatNeedAPerson(t *testing.T) {
	up := func(id int32) klammapi.Broker {
		return klammapi.Broker{ID: id, Controller: id == 1, Address: "b", Bytes: 10, Free: 90}
	}
	whole := partition{Leader: 1, Copies: []int32{1, 2}, InSync: []int32{1, 2}}
	two := int32(2)
	for name, c := range map[string]struct {
		brokers   []klammapi.Broker
		parts     []partition
		deletions []klammapi.Deletion
		groups    []klammapi.Group
		trash     []klammapi.DeletedTopic
		held      klammapi.HeldTopics
		throttle  klammapi.Bytes
		want      []string
	}{
		"nothing": {brokers: []klammapi.Broker{up(1), up(2)}, parts: []partition{whole}},
		"a broker is away": {brokers: []klammapi.Broker{up(1), {ID: 2, Address: klammapi.AwayAddress, Bytes: -1, Free: -1}},
			parts: []partition{{Leader: 1, Copies: []int32{1, 2, 3}, InSync: []int32{1, 3}}}, want: []string{"Broker 2 is down."}},
		"a follower is slow": {brokers: []klammapi.Broker{up(1), up(2)}, parts: []partition{{Leader: 1, Copies: []int32{1, 2, 3}, InSync: []int32{1, 3}}},
			want: []string{"Broker 2 is not in the ISR of 1 partition."}},
		"no leader comes first": {brokers: []klammapi.Broker{up(1)}, parts: []partition{{Leader: -1, Copies: []int32{1}, InSync: []int32{1}}},
			deletions: []klammapi.Deletion{{Topic: "old", Reasons: []klammapi.DeletionReason{{WaitsFor: "broker is offline", Broker: &two}}}},
			want:      []string{"1 partition cannot be read or written.", "The deletion of old waits."}},
		"no controller":     {brokers: []klammapi.Broker{up(2)}, want: []string{"No broker is the controller."}},
		"a broker is stuck": {brokers: []klammapi.Broker{up(1), {ID: 2, Address: "b", Bytes: -1, Free: -1, Silent: true}}, want: []string{"Broker 2 does not answer."}},
		"a full disk":       {brokers: []klammapi.Broker{{ID: 1, Controller: true, Address: "b", Bytes: 95, Free: 5}}, want: []string{"Broker 1 has only 5 B left on its disks."}},
		"a group of nobody": {brokers: []klammapi.Broker{up(1)}, groups: []klammapi.Group{{Name: "g", Behind: 20_000}}, want: []string{"Group g has no members."}},
		"a slow group": {brokers: []klammapi.Broker{up(1)}, groups: []klammapi.Group{{Name: "g", Behind: 900, Age: 180_000, Members: 2, Falling: &klammapi.Falling{Read: 1, Arrive: 4}}},
			want: []string{"The consumer lag of group g is 3 min, and growing."}},
		"the trash is about to give way": {brokers: []klammapi.Broker{{ID: 1, Controller: true, Address: "b", Bytes: 10, Free: 18, Total: 100, Volumes: threatened}},
			trash: []klammapi.DeletedTopic{{Topic: "new", DeletedAt: time.Unix(9, 0), On: map[int32]klammapi.Bytes{1: 5}}, {Topic: "old", DeletedAt: time.Unix(5, 0), On: map[int32]klammapi.Bytes{1: 5}}},
			want:  []string{"A disk of broker 1 is 82 % full, and may soon need the space of deleted topics."}},
		"a throttle without moves": {brokers: []klammapi.Broker{up(1)}, throttle: 20e6,
			want: []string{"A throttle of 20 MB/s is still set, although no reassignment is running."}},
		"settings in doubt": {brokers: []klammapi.Broker{up(1)}, held: klammapi.HeldTopics{Unknown: []string{"a"}, Earlier: []string{"b", "c"}},
			want: []string{"The settings of 1 topic cannot be read.",
				"The retention of 2 topics has reverted to an older version in the metadata store."}},
		"a full disk without trash": {brokers: []klammapi.Broker{{ID: 1, Controller: true, Address: "b", Bytes: 10, Free: 18, Total: 100, Volumes: threatened}}, trash: []klammapi.DeletedTopic{{Topic: "elsewhere", On: map[int32]klammapi.Bytes{2: 5}}}},
		"a group that reads":        {brokers: []klammapi.Broker{up(1)}, groups: []klammapi.Group{{Name: "g", Behind: 20_000, Members: 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			counts := &klammapi.PartitionCounts{}
			for _, p := range c.parts {
				klammapi.AddPartition(counts, p.Leader, p.Copies, p.InSync)
			}
			got := State{Brokers: c.brokers, Partitions: counts, Deletions: c.deletions, Groups: c.groups, Trash: c.trash, Held: c.held, LeftThrottle: c.throttle}.Findings()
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

var threatened = []klammapi.Volume{{State: klammapi.VolumeOK, Free: 18, Total: 100, TrashThreatened: true}}

// A broker removes deleted topics from each disk that is too full, whatever space the others have.
func TestOneFullDiskOfSeveralThreatensTheTrash(t *testing.T) {
	status, b := klammapi.UnknownStatus(), klammapi.Broker{ID: 1}
	status.AddDir(0, 18, 100)
	status.AddDir(0, 100, 100)
	status.Volumes = append([]klammapi.Volume{{Free: 100, Total: 100}}, threatened...)
	b.SetStatus(status)
	s := State{Brokers: []klammapi.Broker{b}, Trash: []klammapi.DeletedTopic{{Topic: "old", On: map[int32]klammapi.Bytes{1: 5}}}}
	if got := s.trashFindings(); len(got) != 1 || !strings.Contains(got[0].What, "82 % full") {
		t.Errorf("%+v, want a warning about the full disk", got)
	}
}
