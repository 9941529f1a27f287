package kraft

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

type ids = []cluster.BrokerID

var topicID = UUID{1, 2, 3}

func TestASnapshotHasTheWholeImage(t *testing.T) {
	im := NewImage()
	im.Features = map[string]int16{"group.version": 1, cluster.MetadataVersion: 21}
	im.Topics["t"] = &Topic{ID: topicID, Partitions: map[int32]*Partition{}}
	for n := range int32(20_000) { // several batches
		im.Topics["t"].Partitions[n] = &Partition{Replicas: ids{1, 2}, ISR: ids{2}, Leader: 2, LeaderEpoch: 7, Epoch: 9, Recovery: cluster.LeaderRecoveryState(n % 2)}
	}
	Set(im.Configs, Resource{GroupResource, "g"}, "share.isolation.level", "read_committed")
	Set(im.Quotas, QuotaEntity{User: QuotaName{Is: Default}, Client: QuotaName{Named, ""}}, "request_percentage", 1.5)
	im.Credentials[Login{"alice", 2}] = Credential{[]byte{1}, []byte{2}, []byte{3}, 4096}
	im.Tokens["id"] = Token{"User:a", "User:b", []string{"User:c"}, 1, 2, 3}
	im.ACLs[UUID{9}] = ACL{2, "t", 3, "User:a", "*", 4, 2}
	im.NextProducerID = 5000
	file, r := im.Snapshot(3), NewReplay()
	if err := r.Snapshot(bytes.NewReader(file), Position{3, 100}); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(r.Image.Snapshot(3), file) {
		t.Error("the same image gives another file")
	}
	im.Topics["t"].Partitions, r.Image.Topics["t"].Partitions = map[int32]*Partition{1: im.Topics["t"].Partitions[1]}, map[int32]*Partition{1: r.Image.Topics["t"].Partitions[1]}
	if diff := cmp.Diff(im, r.Image, cmpopts.EquateEmpty()); diff != "" {
		t.Error(diff)
	}
	if !bytes.Contains(im.Records()[0], []byte(cluster.MetadataVersion)) {
		t.Errorf("the first record is %q", im.Records()[0])
	}
	if err := NewReplay().Snapshot(bytes.NewReader(file[:len(file)-1]), Position{3, 100}); err == nil {
		t.Error("a snapshot without its end was read")
	}
}

// log builds a segment with one batch for each record.
type log struct {
	data  []byte
	next  int64
	epoch int32
}

func (l *log) add(kind byte, fields ...any) *log {
	var v values
	v.add(kind, fields...)
	return l.raw(nil, v[0])
}

func (l *log) raw(controlKey, value []byte) *log {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: l.next, LeaderEpoch: l.epoch, Control: controlKey != nil})
	b.Append(0, controlKey, value)
	batch, _ := b.Build()
	l.data, l.next = append(l.data, batch...), l.next+1
	return l
}

func withTopic() *log {
	return (&log{epoch: 1}).add(topicRecord, "t", topicID).add(partitionRecord, int32(0), topicID, ids{1, 2}, ids{1, 2}, ids{}, ids{}, int32(1), int32(4), int32(6))
}

func TestTheLogChangesTheImage(t *testing.T) {
	setting := func(l *log, value string) *log { return l.add(configRecord, int8(TopicResource), "t", "k", value) }
	change := func(tags ...byte) *log { return withTopic().add(partitionChange, int32(0), topicID, tagged(tags)) }
	damaged := withTopic()
	damaged.data[record.HeaderSize]++
	for name, c := range map[string]struct {
		log  *log
		cut  int
		want string
	}{
		"a smaller ISR keeps the leader epoch": {log: change(1, 0, 5, 2, 0, 0, 0, 1), want: "{[1 2] [1] [] [] 1 4 7"},
		"the same leader raises it":            {log: change(1, 1, 4, 0, 0, 0, 1), want: "{[1 2] [1 2] [] [] 1 5 7"},
		"an empty ISR and an eligible replica": {log: change(3, 0, 1, 1, 1, 4, 255, 255, 255, 255, 6, 5, 2, 0, 0, 0, 2), want: "{[1 2] [] [] [] -1 5 7 0 [2] []}"},
		"a deleted topic loses its settings":   {log: setting(withTopic(), "v").add(removeTopic, topicID), want: "none map[]"},
		"a transaction counts when it ends":    {log: setting(withTopic().add(beginTransaction), "v").add(endTransaction), want: "k:v"},
		"an open transaction does not":         {log: setting(setting(withTopic(), "v").add(beginTransaction), "w"), want: "k:v"},
		"nor does an aborted one":              {log: setting(setting(withTopic(), "v").add(beginTransaction), "w").add(abortTransaction).add(endTransaction), want: "k:v"},
		"an interrupted write is left out":     {log: setting(setting(withTopic(), "v"), "w"), cut: 3, want: "k:v"},
		"zeros at the end are left out":        {log: &log{data: append(setting(withTopic(), "v").data, make([]byte, 100)...)}, want: "k:v"},
		"damage before other records":          {log: damaged, want: "the batch at byte 0 is damaged"},
		"missing records":                      {log: (&log{next: 5}).add(noOp), want: "a batch begins at offset 5, but the records before it end at 0"},
		"a record of a later release":          {log: withTopic().add(30), want: "the record at offset 2: it has type 30: " + ErrUnknownRecord.Error()},
		"a later version of a record":          {log: withTopic().raw(nil, []byte{frameVersion, partitionRecord, 3}), want: ErrUnknownRecord.Error()},
		"a short record":                       {log: withTopic().add(tokenRecord, "User:a"), want: "too short"},
		"the change of an unknown partition":   {log: withTopic().add(partitionChange, int32(1), topicID), want: "unknown partition t-1"},
		"the voters of a dynamic quorum count": {log: withTopic().raw([]byte{0, 0, 0, 6}, slices.Concat([]byte{0, 0, 2, 0, 0, 0, 7}, topicID[:], []byte{2, 2, 'C', 2, 'h', 0, 1, 0, 0, 0, 0, 1, 0, 0, 0})), want: "voters [7]"},
	} {
		r := NewReplay()
		err := r.Segment(bytes.NewReader(c.log.data[:len(c.log.data)-c.cut]), true)
		var partition any = "none"
		if topic := r.Image.Topics["t"]; topic != nil {
			partition = topic.Partitions[0]
		}
		if got := fmt.Sprintf("%v %v voters %v: %v", partition, r.Image.Configs, r.Image.Voters, err); !strings.Contains(got, c.want) || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestRecordsOfAnEarlierEpochAfterASnapshotDoNotCount(t *testing.T) {
	r := NewReplay()
	err := errors.Join(r.Snapshot(bytes.NewReader(NewImage().Snapshot(2)), Position{2, 1}), r.Segment(bytes.NewReader(withTopic().data), true))
	if err != nil || len(r.Image.Topics) > 0 || r.End != (Position{2, 1}) {
		t.Errorf("topics %v, end %v, %v", r.Image.Topics, r.End, err)
	}
}

func TestOnlyCompleteSnapshotsHaveNames(t *testing.T) {
	want := Position{8, 1090}
	if got, ok := ParseSnapshotName("00000000000000001090-0000000008.checkpoint"); !ok || got != want {
		t.Errorf("%v, %t", got, ok)
	}
	for _, suffix := range []string{"123.part", ".deleted"} {
		if _, ok := ParseSnapshotName(want.SnapshotName() + suffix); ok {
			t.Errorf("%s is a snapshot", suffix)
		}
	}
}
