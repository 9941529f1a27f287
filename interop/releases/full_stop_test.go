//go:build interop

package releases

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"
)

// tooOld is the last release that cannot run beside this tree.
const tooOld = "0.5.0"

// wantRefusal starts a broker, which must end with all texts in its output.
func (b *broker) wantRefusal(program testcluster.Program, texts ...string) {
	b.Helper()
	b.Program = program
	b.Launch()
	if b.Ready() == nil {
		b.Fatal("the broker has started")
	}
	out := strings.Join(strings.Fields(b.Broker.Log.Latest()), " ")
	for _, text := range texts {
		if !strings.Contains(out, text) {
			b.Fatalf("the refusal lacks %q:\n%s", text, b.Broker.Log.Latest())
		}
	}
}

// upgradeAfterKill is the harshest full stop: all registrations outlive it.
func upgradeAfterKill(brokers []*broker) {
	for _, b := range brokers {
		b.Kill()
		b.Program = testcluster.Klamm
	}
	startTogether(brokers)
}

func TestARefusedBrokerGoesBackAndAFullStopThenWorks(t *testing.T) {
	source := testcluster.Releases[tooOld]
	old := source.Build(t)
	brokers := threeBrokers(t, [3]testcluster.Program{old, old, old})
	one, three := brokers[0], brokers[2]
	app := one.startApplication()

	three.Stop()
	three.wantRefusal(testcluster.Klamm, "broker 1 runs klamm "+tooOld+", broker 2 runs klamm "+tooOld, "Stop all klamm brokers")
	three.Set(fmt.Sprint("klamm.cluster.version.max=", source.Version))
	three.wantRefusal(testcluster.Klamm, fmt.Sprint("klamm.cluster.version.max is ", source.Version))
	three.Program = old
	three.Start()
	app.awaitProgress()
	one.wantIn("cluster version", fmt.Sprint("has version ", source.Version))

	for _, b := range brokers {
		b.Set(fmt.Sprint("klamm.cluster.version.max=", coord.MinVersion))
	}
	upgradeAfterKill(brokers)
	app.awaitProgress()
	one.wantIn("cluster version", fmt.Sprint("has version ", coord.MinVersion))

	three.Stop()
	three.wantRefusal(old, "use klamm "+coord.ReleaseOf(coord.MinVersion)+" or later")
	three.Program = testcluster.Klamm
	three.Start()
	app.awaitProgress()
	app.finish()
}

// It is the other step that the refusal names.
func TestAnOldClusterGetsHereWithoutAStopByWayOfTheLastRelease(t *testing.T) {
	old, last := testcluster.Releases[tooOld].Build(t), testcluster.Releases[testcluster.LastRelease].Build(t)
	brokers := threeBrokers(t, [3]testcluster.Program{old, old, old})
	app := brokers[0].startApplication()
	for _, program := range []testcluster.Program{last, testcluster.Klamm} {
		for _, b := range brokers {
			app.restart(b, program)
		}
	}
	app.wantIn("cluster version", fmt.Sprint("has version ", coord.KlammVersion))
	app.finish()
}

// Releases 0.1.0 and 0.2.0 store no version, and check none.
func TestAReleaseWithoutAVersionIsRefusedAndNamedIfItReturns(t *testing.T) {
	old := testcluster.Releases["0.2.0"].Build(t)
	brokers := threeBrokers(t, [3]testcluster.Program{old, old, old})
	one, three := brokers[0], brokers[2]
	three.Stop()
	three.wantRefusal(testcluster.Klamm, "broker 1 runs klamm 0.2.0", "no version yet")

	upgradeAfterKill(brokers[:2])
	three.Program = old
	three.Start()
	one.eventually("broker 1 warns", func() bool { return strings.Contains(one.Broker.Log.Latest(), "older than the cluster's version") })
	one.wantIn("doctor", "A release older than klamm", "runs on broker 3", "can misread")
}
