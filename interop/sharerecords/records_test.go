//go:build interop

package sharerecords

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/share"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
)

// topics implements group.Topics.
type topics []group.Topic

func (topics) Version() uint64 { return 1 }

func (topics) Names() []string { return nil }

func (all topics) find(is func(group.Topic) bool) (group.Topic, bool) {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i], true
	}
	return group.Topic{}, false
}

func (all topics) ByName(name string) (group.Topic, bool) {
	return all.find(func(t group.Topic) bool { return t.Name == name })
}

func (all topics) ByID(id cluster.TopicID) (group.Topic, bool) {
	return all.find(func(t group.Topic) bool { return t.ID == id })
}

// coordinator is a core whose appends and calls succeed at once.
type coordinator struct {
	*group.Core
	log    []string // as ShareRecords.java reads them
	answer any
}

func load(records []group.LoadRecord) *coordinator {
	timing := func(string) share.Timing { return share.Timing{SessionTimeoutMs: 9000, HeartbeatIntervalMs: 1000} }
	c := &coordinator{Core: group.New(group.Config{}, share.New(share.Config{MaxSize: 9, Timing: timing}))}
	c.SetTopics(topics{{Name: "t", ID: cluster.TopicID{1}, Partitions: 2}, {Name: "u", ID: cluster.TopicID{2}, Partitions: 1}})
	for _, r := range records {
		c.step(r)
	}
	c.step(group.Loaded{})
	return c
}

// step returns the last answer.
func (c *coordinator) step(ev group.Event) any {
	for _, e := range c.Step(12345, ev) {
		switch e := e.(type) {
		case group.Reply:
			c.answer = e.Value
		case group.Append:
			for _, r := range e.Records {
				c.log = append(c.log, hex.EncodeToString(r.Key)+" "+cmp.Or(hex.EncodeToString(r.Value), "-"))
			}
			c.step(group.Appended{Append: e.ID})
		case share.InitializeState:
			c.step(share.Returned{Call: e.Call, Errs: make([]cluster.ErrorCode, len(e.Starts))})
		case share.DeleteState:
			c.step(share.Returned{Call: e.Call, Errs: make([]cluster.ErrorCode, len(e.Partitions))})
		case share.DescribeState:
			c.step(share.Returned{Call: e.Call, Progress: make([]state.Progress, len(e.Partitions))})
		}
	}
	return c.answer
}

func TestKafkaReadsTheRecordsOfShareGroupsAndTheReverse(t *testing.T) {
	g, ours := share.Asked{Group: "g"}, load(nil)
	ours.step(share.Heartbeat{Asked: g, MemberID: "m", Rack: new("r"), Topics: []string{"t"}, ClientID: "c", ClientHost: "/h"})
	ours.step(share.Heartbeat{Asked: g, MemberID: "m", Epoch: -1})
	ours.step(group.DeleteGroup{Group: "g"})
	cmd := exec.Command("java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(testcluster.Jars(t, "4.4.0"), "*"), "ShareRecords.java")
	cmd.Stdin, cmd.Stderr = strings.NewReader(strings.Join(ours.log, "\n")), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var rewritten []string
	var kafkas []group.LoadRecord
	for line := range strings.Lines(string(out)) {
		f := strings.Split(line, "\t")
		if f[0] == "read" {
			rewritten = append(rewritten, f[1])
			continue
		}
		key, value, _ := strings.Cut(f[1], " ")
		var r group.LoadRecord
		r.Key, _ = hex.DecodeString(key)
		r.Value, _ = hex.DecodeString(value)
		kafkas = append(kafkas, r)
	}
	if !slices.Equal(rewritten, ours.log) {
		t.Errorf("Kafka writes\n%v\nfor\n%v", rewritten, ours.log)
	}
	const id = "AQAAAAAAAAAAAAAAAAAAAA"
	for _, fields := range []string{
		"(groupId='g', memberId='m') ShareGroupMemberMetadataValue(rackId='r', clientId='c', clientHost='/h', subscribedTopicNames=[t])",
		"ShareGroupMetadataValue(epoch=2, ", "(assignmentEpoch=2, assignmentTimestamp=12345)",
		"ShareGroupTargetAssignmentMemberValue(topicPartitions=[TopicPartition(topicId=" + id + ", partitions=[0, 1])])",
		"(memberEpoch=3, previousMemberEpoch=0, state=0, assignedPartitions=[TopicPartitions(topicId=" + id + ", partitions=[0, 1])])",
		"initializingTopics=[TopicPartitionsInfo(topicId=" + id + ", topicName='t', partitions=[0, 1])], initializedTopics=[], deletingTopics=[]",
		"initializedTopics=[TopicPartitionsInfo(", "deletingTopics=[TopicInfo(topicId=" + id + ", topicName='t')]", "ShareGroupMetadataKey(groupId='g') null",
	} {
		if !strings.Contains(string(out), fields) {
			t.Errorf("Kafka does not read %s in\n%s", fields, out)
		}
	}

	theirs := load(kafkas)
	d := theirs.step(share.Describe{Asked: g}).(share.Description)
	m := d.Members[0]
	if got := fmt.Sprintln(d.Epoch, d.AssignmentEpoch, m.ID, *m.Rack, m.ClientID, m.ClientHost, m.Epoch, m.Topics, m.Assignment); got != "7 6 m r c /h 6 [t u] [{t {"+id+" [0 1]}}]\n" {
		t.Errorf("Kafka's group is %s", got)
	}
	if r := theirs.step(share.DescribeOffsets{Asked: g, All: true}).(share.OffsetsResult); len(r.Offsets) != 2 {
		t.Errorf("Kafka's group has state in %+v", r)
	}
	if r := theirs.step(share.Heartbeat{Asked: g, MemberID: "m", Epoch: 5}).(share.HeartbeatResult); len(r.Assignment) != 2 {
		t.Errorf("Kafka's member gets %+v", r)
	}
}
