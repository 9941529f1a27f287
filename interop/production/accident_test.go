//go:build interop

package production

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// This is klamm's main job. The producers auto-create the deleted topic, with one partition, and the consumers read
// that one beyond the offsets that they had.
func TestADeletedTopicComesBackWholeWhileItsApplicationsRun(t *testing.T) {
	t.Parallel()
	const topic = "shop.orders"
	c := startCluster(t, "auto.create.topics.enable=true")
	c.run("acl allow shop create topic shop.* -y")
	c.createTopic(topic, "retention.ms=30d")
	apps := c.startApplications(topic)
	apps.awaitReads(apps.awaitAcks(300))

	other := c.client(testcluster.Admin)
	defer other.Close()
	_, err := kadm.NewClient(other).DeleteTopic(t.Context(), topic)
	c.must(err)
	meanwhile := apps.awaitAcks(3000) // half a minute
	if out, _ := c.try("doctor"); !strings.Contains(out, "klamm undo "+topic) {
		t.Errorf("the doctor does not lead to the undo:\n%s", out)
	}

	t.Log(c.run("undo " + topic + " --yes"))
	acked := apps.awaitAcks(500)
	apps.awaitReads(acked)
	c.wantOnceAndInOrder(topic, acked, meanwhile)
	if out := c.run("topic describe " + topic + " -o json"); !strings.Contains(out, "2592000000") {
		t.Errorf("the topic has lost its retention:\n%s", out)
	}
	c.await("doctor", "Nothing found")
	apps.mu.Lock()
	defer apps.mu.Unlock()
	t.Log("refused records: ", apps.refused)
}

// wantOnceAndInOrder reads a topic until it has the acknowledged values. The placed ones must be in the partitions of
// their keys.
//
// No record may follow one that was both sent and acknowledged later. The two orders only differ for the records that
// Java's producer holds back because the stand-in lacks their partition. The log may have them already, or not.
func (c *cluster) wantOnceAndInOrder(topic string, acked, placed []string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), testcluster.Patience)
	defer cancel()
	client := c.client(app, kgo.ConsumeTopics(topic))
	defer client.Close()
	rank := map[string]int{}
	for i, value := range acked {
		rank[value] = i
	}
	type order struct{ sent, acked int }
	found, before := map[string]*kgo.Record{}, map[string][]order{}
	for missing := slices.Clone(acked); len(missing) > 0; {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			value, key := string(r.Value), fmt.Sprintf("%s in partition %d", r.Key, r.Partition)
			if first := found[value]; first != nil {
				c.Errorf("%s is at %d/%d and at %d/%d", value, first.Partition, first.Offset, r.Partition, r.Offset)
			}
			found[value] = r
			sent, err := strconv.Atoi(path.Base(value))
			c.must(err)
			if n, isAcked := rank[value]; isAcked {
				if slices.ContainsFunc(before[key], func(o order) bool { return o.sent > sent && o.acked > n }) {
					c.Errorf("%s follows a later record with key %s", value, key)
				}
				before[key] = append(before[key], order{sent, n})
			}
		})
		missing = slices.DeleteFunc(missing, func(v string) bool { return found[v] != nil })
		if ctx.Err() != nil {
			c.Fatalf("the topic lacks %d acknowledged records: %.200s", len(missing), fmt.Sprint(missing))
		}
	}
	byKey := kgo.StickyKeyPartitioner(nil).ForTopic(topic)
	for _, value := range placed {
		if r := found[value]; byKey.Partition(r, partitions) != int(r.Partition) {
			c.Fatalf("%s with key %s is in partition %d", value, r.Key, r.Partition)
		}
	}
}

// An open transaction in the second partition of the stand-in holds the merge half way, because its coordinator
// cannot write the abort.
func TestAMergeContinuesAfterEachBrokerWasKilled(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "auto.create.topics.enable=true", fmt.Sprint("num.partitions=", partitions))
	orders := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	orders.write(100)
	orders.flush()
	c.run("topic delete shop.orders -y")
	open := c.client(testcluster.Admin, kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute),
		kgo.AllowAutoTopicCreation())
	defer open.Close()
	c.must(open.BeginTransaction())
	c.must(open.ProduceSync(t.Context(), &kgo.Record{Topic: orders.topic, Partition: 1}).FirstErr())
	orders.writers = []*writer{c.franzWriter()}
	orders.write(3000)
	orders.flush()
	c.run("topic alter __transaction_state max.message.bytes=1 -y")

	for _, m := range c.Machines {
		testcluster.Await(t, "the merge waits for the transaction", func() (bool, string) {
			out, _ := c.try("trash restore shop.orders -y --timeout 3s")
			return strings.Contains(out, "is still open"), out
		})
		m.Kill()
		m.Relaunch()
		m.AwaitInSync()
	}
	orders.writers = []*writer{c.franzWriter()}
	orders.write(10)
	c.run("topic unset __transaction_state max.message.bytes -y")
	c.await("trash restore shop.orders", "Appended 45,000 records")
	orders.flush()
	orders.verify()
	c.await("doctor", "Nothing found")
}
