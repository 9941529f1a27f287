package recovery_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testsize"
	"klamm/internal/tools/ops"
)

func TestGroupsContinueAtTheirOffsetsAfterARestoration(t *testing.T) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100"}))
	adm := kadm.NewClient(r.Client(t, testcluster.OffsetsByName()))
	if _, err := adm.CreateTopic(t.Context(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	var committed kadm.Offsets
	committed.AddOffset("orders", 1, 7, -1)
	if err := adm.CommitAllOffsets(t.Context(), "billing", committed); err != nil {
		t.Fatal(err)
	}
	at := func(topic string) int64 {
		offsets, err := adm.FetchOffsets(t.Context(), "billing")
		if err != nil {
			t.Fatal(err)
		}
		if o, ok := offsets.Lookup(topic, 1); ok {
			return o.At
		}
		return -1
	}
	testbroker.DeleteTopic(t, adm, "orders")
	if !testcluster.Poll(t, func() bool { return at("orders") == -1 }) {
		t.Fatal("the offset stays after the deletion")
	}
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.RestoreTopic(t.Context(), ops.Restore{Topic: "orders", As: "old-orders"}, false); err != nil {
		t.Fatal(err)
	}
	if !testcluster.Poll(t, func() bool { return at("old-orders") == 7 }) {
		t.Errorf("the group goes on at %d, not at 7", at("old-orders"))
	}
}

// Three topics have the same name, one after another. The last one is not kept.
func TestARestoredTopicGetsOnlyItsOwnOffsets(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100"}))
	adm := kadm.NewClient(r.Client(t, testcluster.OffsetsByName()))
	at := func(topic string) int64 {
		offsets, err := adm.FetchOffsets(t.Context(), "billing")
		if o, ok := offsets.Lookup(topic, 0); ok && err == nil {
			return o.At
		}
		return -1
	}
	var ids []string
	for offset, retention := range []string{"3600000", "3600000", "0"} {
		made, err := adm.CreateTopic(t.Context(), 1, 1, map[string]*string{"trash.retention.ms": &retention}, "orders")
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, cluster.TopicID(made.ID).String())
		var committed kadm.Offsets
		committed.AddOffset("orders", 0, int64(offset), -1)
		if err := adm.CommitAllOffsets(t.Context(), "billing", committed); err != nil {
			t.Fatal(err)
		}
		testbroker.DeleteTopic(t, adm, "orders")
	}
	for offset, name := range []string{"first", "second"} {
		if err := testbroker.CreateTopic(t, adm, name, restoreWith(ids[offset])); err != nil {
			t.Fatal(err)
		}
		if testcluster.Poll(t, func() bool { return at(name) >= 0 }); at(name) != int64(offset) {
			t.Errorf("the group continues the %s topic at %d, not at %d", name, at(name), offset)
		}
	}
}

// A later coordinator needs the id to tell the topic from the next one with its name.
func TestACommittedOffsetHasTheIDOfItsTopic(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"offsets.topic.num.partitions": "1"}))
	client := r.Client(t)
	adm := kadm.NewClient(client)
	made, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders")
	if err != nil {
		t.Fatal(err)
	}
	var committed kadm.Offsets
	committed.AddOffset("orders", 0, 7, -1)
	if err := adm.CommitAllOffsets(t.Context(), "billing", committed); err != nil {
		t.Fatal(err)
	}
	client.AddConsumeTopics(cluster.GroupOffsetsTopic)
	records := client.PollFetches(t.Context()).Records()
	if len(records) != 1 || len(records[0].Headers) != 1 || !bytes.Equal(records[0].Headers[0].Value, made.ID[:]) {
		t.Errorf("the log has %+v", records)
	}
}

// Offsets with long metadata did not fit into a node of the store, and the attempts to save them blocked those of all
// later deletions. Names and metadata that are not UTF-8 were changed.
func TestOffsetsWithLongOrBinaryTextsAreRestored(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100"}))
	adm := kadm.NewClient(r.Client(t, testcluster.OffsetsByName()))
	for _, c := range []struct {
		topic, group, metadata string
		partitions             int32
	}{{"binary", "gr\xfcn", "\xff", 1}, {"long", "wide", strings.Repeat("\x01", 4000), testsize.Pick[int32](50, 500)}, {"later", "billing", "m", 1}} {
		made, err := adm.CreateTopic(t.Context(), c.partitions, 1, nil, c.topic)
		if err != nil {
			t.Fatal(err)
		}
		for p := range c.partitions {
			offset := kadm.Offset{Topic: c.topic, Partition: p, At: 7, LeaderEpoch: -1, Metadata: c.metadata}
			if err := adm.CommitAllOffsets(t.Context(), c.group, kadm.Offsets{c.topic: {p: offset}}); err != nil {
				t.Fatal(err)
			}
		}
		testbroker.DeleteTopic(t, adm, c.topic)
		if err := testbroker.CreateTopic(t, adm, "old-"+c.topic, restoreWith(cluster.TopicID(made.ID).String())); err != nil {
			t.Fatal(err)
		}
		if !testcluster.Poll(t, func() bool {
			offsets, _ := adm.FetchOffsets(t.Context(), c.group)
			offsets.KeepFunc(func(o kadm.OffsetResponse) bool { return o.At == 7 && o.Metadata == c.metadata })
			return len(offsets["old-"+c.topic]) == int(c.partitions)
		}) {
			t.Errorf("the offsets of topic %s do not return", c.topic)
		}
	}
}

// Java's consumer would ignore the stand-in's metadata after it had fetched the epoch of the deleted topic.
func TestAnOffsetLosesALeaderEpochThatOnlyTheDeletedTopicHad(t *testing.T) {
	a := newAccident(t, 1)
	stored := func(epoch int32) int32 {
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 7, epoch)
		adm := a.Admin()
		a.Check(adm.CommitAllOffsets(t.Context(), "billing", offsets))
		fetched, err := adm.FetchOffsets(t.Context(), "billing")
		a.Check(err)
		return fetched["t"][0].LeaderEpoch
	}
	first := stored(15) // as in Kafka
	a.Delete("t")
	a.write(a.producer(), 10)
	if former, own := stored(15), stored(0); first != 15 || former != -1 || own != 0 {
		t.Errorf("the epochs 15, 15 and 0 are stored as %d, %d and %d", first, former, own)
	}
}
