//go:build interop

package powercut

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testcluster"
)

// In these tests, a power cut of a single broker takes the end of one log, and leaves that of another.

func numbered(prefix string, n int) (values []string) {
	for i := range n {
		values = append(values, fmt.Sprint(prefix, i))
	}
	return values
}

func (c *cluster) wantValues(got []string, want ...string) {
	c.Helper()
	if !slices.Equal(got, want) {
		c.Fatalf("read %v, want %v", got, want)
	}
}

// commit sets the offset of the group billing in orders.
func (c *cluster) commit(offset int64) {
	c.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, offset, -1)
	c.must(c.admin.CommitAllOffsets(c.Context(), "billing", offsets))
}

func (c *cluster) wantOffset(want int64) {
	c.Helper()
	var offsets kadm.OffsetResponses
	testcluster.AwaitNil(c, "the coordinator responds", func() (err error) {
		offsets, err = c.admin.FetchOffsets(c.Context(), "billing")
		return cmp.Or(err, offsets.Error())
	})
	if got, _ := offsets.Lookup("orders", 0); got.At != want {
		c.Fatalf("the group has the offsets %v, want %d", offsets, want)
	}
}

// transact starts the producer shop, and commits a value.
func (c *cluster) transact(value string) *kgo.Client {
	c.Helper()
	shop := c.client(kgo.TransactionalID("shop"))
	defer time.AfterFunc(testcluster.Patience, shop.Close).Stop() // it would wait for ever behind a hanging transaction
	c.must(shop.BeginTransaction())
	c.send(shop, "orders", value)
	c.must(shop.EndTransaction(c.Context(), kgo.TryCommit))
	return shop
}

// orphanTransaction leaves a transaction in orders that its coordinator has lost.
func (c *cluster) orphanTransaction() {
	c.run("topic create orders -p 1 flush.messages=1")
	shop := c.transact("one")
	c.wantValues(c.read("orders"), "one")
	c.syncDisks()
	c.must(shop.BeginTransaction())
	c.send(shop, "orders", "open")
	c.blackOut("")
	c.write("orders", "two")
}

func TestATransactionEndsThatItsCoordinatorHasLost(t *testing.T) {
	onEachFileSystem(t, 1, noSyncs, func(c *cluster) {
		c.orphanTransaction()
		c.wantValues(c.read("orders"), "one", "two")
		c.transact("three")
		c.wantValues(c.read("orders"), "one", "two", "three")
	})
}

func TestTheNextTransactionDoesNotCommitALostOne(t *testing.T) {
	onEachFileSystem(t, 1, noSyncs, func(c *cluster) {
		c.orphanTransaction()
		c.transact("three")
		c.wantValues(c.read("orders"), "one", "two", "three")
	})
}

func TestAGroupWhoseCommitHasOutlivedItsRecordsSkipsNothing(t *testing.T) {
	onEachFileSystem(t, 1, noSyncs, func(c *cluster) {
		c.run("topic create orders -p 1")
		c.write("orders", numbered("durable", 100)...)
		c.commit(100)
		c.syncDisks()
		c.write("orders", numbered("lost", 50)...)
		c.commit(150)
		c.blackOut("__consumer_offsets")
		later := numbered("later", 80)
		c.write("orders", later...)
		if slices.Contains(c.read("orders"), "lost49") {
			c.Fatal("the power cut has lost nothing. Has another program run sync?")
		}
		c.wantValues(c.read("orders", kgo.ConsumerGroup("billing")), later...)
		testcluster.Await(c, "the doctor reports the loss", c.reportsLoss)
	})
}

func TestTheOffsetsOfARestoredTopicAreDurable(t *testing.T) {
	onEachFileSystem(t, 1, noSyncs, func(c *cluster) {
		c.run("topic create orders -p 1")
		values := numbered("", 100)
		c.write("orders", values...)
		c.commit(100)
		c.run("topic delete orders --yes")
		// Until the receipt is durable, the next coordinator would save the offsets again.
		testcluster.Await(c, "the offsets are in the trash", func() (bool, string) {
			return hasText(c.machines[0].disk.Path, "__consumer_offsets", "saved:"), "no receipt"
		})
		c.syncDisks()
		c.run("trash restore orders")
		c.wantOffset(100) // the response waits until they have left the trash
		c.blackOut("")
		c.wantOffset(100)
		c.wantValues(c.read("orders"), values...)
	})
}

// hasText reports whether a segment of a topic on a disk has a text.
func hasText(disk, topic, text string) bool {
	segments, _ := filepath.Glob(filepath.Join(disk, "log", topic+"-*", "*.log"))
	return slices.ContainsFunc(segments, func(name string) bool {
		data, _ := os.ReadFile(name)
		return bytes.Contains(data, []byte(text))
	})
}

func TestFlushMsHoldsRightAfterAStart(t *testing.T) {
	onEachFileSystem(t, 1, noSyncs+" log.initial.task.delay.ms=3600000", func(c *cluster) {
		c.run("topic create orders -p 1 flush.ms=1000")
		client := c.client()
		ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second) // the kernel writes after 30 seconds
		defer cancel()
		var written []string
		wait.Every(ctx, 50*time.Millisecond, func(time.Time) {
			written = append(written, fmt.Sprint(len(written)))
			c.send(client, "orders", written[len(written)-1])
		})
		c.blackOut("")
		kept := c.read("orders")
		c.wantValues(kept, written[:max(len(kept), len(written)/2)]...)
	})
}
