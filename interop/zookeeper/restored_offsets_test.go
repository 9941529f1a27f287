//go:build interop

package zookeeper

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
)

// klamm adds headers to the records of offsets, and writes a receipt when it has saved those of a deleted topic.
func TestKafkaLoadsTheOffsetsOfDeletedAndRestoredTopics(t *testing.T) {
	t.Parallel()
	c := newCluster(t, klamm)
	c.start(0)
	var offsets kadm.Offsets
	for i, topic := range []string{"kept", "deleted", "restored"} {
		c.createTopic(topic, 1, nil)
		offsets.AddOffset(topic, 0, int64(10+i), -1)
	}
	testcluster.Await(c, "the offsets are committed", func() (bool, string) {
		err := c.admin.CommitAllOffsets(t.Context(), "g", offsets)
		return err == nil, fmt.Sprint(err)
	})
	c.deleteTopic("deleted")
	c.deleteTopic("restored")
	testcluster.Await(c, "both receipts are written", func() (bool, string) {
		n := c.brokers[0].countInOffsetsLogs("saved:")
		return n >= 2, fmt.Sprint(n, " receipts")
	})
	if r, err := c.admin.CreateTopic(t.Context(), -1, -1, map[string]*string{"trash.restore": kadm.StringPtr("latest")}, "restored"); err != nil {
		t.Fatal(r, err)
	}
	want := map[string]int64{"kept": 10, "restored": 12}
	c.awaitOffsets("g", want)

	c.swap(0, kafka)
	c.awaitOffsets("g", want)
	testcluster.Await(c, "Kafka lists only the group g", func() (bool, string) {
		groups, err := c.admin.ListGroups(t.Context())
		return err == nil && slices.Equal(groups.Groups(), []string{"g"}), fmt.Sprint(groups, err)
	})
	if c.brokers[0].Log.Contains("Error loading offsets") {
		t.Error("Kafka could not load the offsets")
	}
}

// countInOffsetsLogs returns how often the segments of __consumer_offsets contain a text.
func (b *broker) countInOffsetsLogs(text string) (n int) {
	segments, _ := filepath.Glob(filepath.Join(b.Dir, "data", "__consumer_offsets-*", "*.log"))
	for _, name := range segments {
		data, _ := os.ReadFile(name)
		n += bytes.Count(data, []byte(text))
	}
	return n
}

// awaitOffsets waits until a group has these offsets in partition 0 of each topic, and no others.
func (c *cluster) awaitOffsets(group string, want map[string]int64) {
	c.Helper()
	testcluster.Await(c, fmt.Sprint("the offsets are ", want), func() (bool, string) {
		fetched, err := c.admin.FetchOffsets(c.Context(), group)
		got := map[string]int64{}
		fetched.Each(func(o kadm.OffsetResponse) { got[o.Topic] = o.At })
		return err == nil && maps.Equal(got, want), fmt.Sprint(got, err)
	})
}
