//go:build interop

package powercut

import (
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

// noSyncs is Kafka's default, with which a power cut takes the last records.
const noSyncs = "log.flush.interval.messages=9223372036854775807"

func TestNoPowerCutLosesWhatIsPromised(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name         string
		brokers, cut int
		settings     string
	}{
		{"single-synced", 1, 1, ""},
		{"all-synced", 3, 3, ""},
		{"one-of-three-synced", 3, 1, ""},
		{"one-of-three-without-syncs", 3, 1, noSyncs},
	} {
		t.Run(tc.name, func(t *testing.T) {
			onEachFileSystem(t, tc.brokers, tc.settings, func(c *cluster) {
				c.cutUnder(c.startApplications(true), tc.cut)
				if tc.settings != noSyncs {
					c.wantReplay()
				}
				if reports, out := c.reportsLoss(); reports || !strings.Contains(out, " registered") {
					c.Errorf("want a report without a loss from the doctor:\n%s", out)
				}
			})
		})
	}
}

func TestTheClusterIsConsistentAfterItHasLostItsLastRecords(t *testing.T) {
	t.Parallel()
	for name, brokers := range map[string]int{"single": 1, "all": 3} {
		t.Run(name, func(t *testing.T) {
			onEachFileSystem(t, brokers, noSyncs, func(c *cluster) {
				if lost := c.cutUnder(c.startApplications(false), brokers); lost == 0 {
					c.Fatal("the power cuts have lost nothing. Has another program run sync?")
				}
				testcluster.Await(c, "the doctor reports the loss", c.reportsLoss)
			})
		})
	}
}

// cutUnder cuts the power of n machines several times. Each time other logs have reached the disks. It returns the
// number of acknowledged records that are gone.
func (c *cluster) cutUnder(a *applications, n int) (lost int) {
	a.awaitGroups()
	for i, written := range []string{"[a-z]*", "__*", "__transaction_state", ""} {
		c.syncDisks()
		a.awaitProgress()
		machines := slices.Concat(c.machines, c.machines)[i%len(c.machines):][:n]
		c.cut(written, machines...)
		a.noteCut()
		c.Logf("%s: cut before record %d, with %q on the disks", time.Now().Format(time.TimeOnly), a.len(), written)
		if n < len(c.machines) {
			a.awaitProgress() // the others take over
		}
		c.boot(machines...)
		a.awaitGroups()
	}
	a.stop()
	lost = a.judge(append(c.read("orders"), c.read("copies")...))
	c.Logf("%d records, %d acknowledged ones are gone", a.len(), lost)
	return lost
}

// awaitProgress waits for some more records, and until each group has finished a transaction after them.
func (a *applications) awaitProgress() {
	a.c.Helper()
	from := a.len() + 100
	testcluster.AwaitNil(a.c, "the applications make progress", func() error { return a.checkProgress(min(from, a.len())) })
}

// awaitGroups waits for new records, and until the groups have skipped none so far.
func (a *applications) awaitGroups() {
	a.c.Helper()
	a.awaitProgress()
	n := a.len()
	testcluster.AwaitNil(a.c, "the groups have their records", func() error { return a.checkGroups(n) })
	testcluster.AwaitNil(a.c, "the records are copied", func() error { return a.checkCopies(a.c.read("copies"), n) })
}
