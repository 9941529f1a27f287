package lifecycle

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord"
)

// This release writes the formats of coord.MinVersion without asking, and older releases would misread them. So it only
// enters a cluster of a lower version after all their brokers have stopped. The raised version then keeps them out.
//
// A registration does not show that its broker runs. One that was killed leaves it behind, and so do the last ones of
// any full stop if etcd is in the brokers, because it has no quorum by then. Only time tells them from running ones.

const (
	fullStopPoll = 100 * time.Millisecond
	// storeOutage is the time of a read from which the store counts as having been away. It then gives each session its
	// full time again.
	storeOutage = time.Second
	// renewalGap covers the moment in which a running broker has no registration, because its session has expired. That
	// is likely just now if this broker's etcd member has restored the quorum.
	renewalGap = time.Second
)

// FullStop decides whether a broker may start on a store whose version is below coord.MinVersion. All fields are
// required.
type FullStop struct {
	Config *config.Broker // with the settings of the store that is in use
	Store  coord.Store
	Log    *slog.Logger
	// Waiting is called once if Await has to wait for registrations.
	Waiting func()
}

// Await returns nil if the store has coord.MinVersion, or the broker may raise it to that. It writes nothing.
func (f FullStop) Await(ctx context.Context) error {
	patience := 2 * f.Config.CoordinationSession()
	var end time.Time
	for lastSeen := time.Now(); ; {
		asked := time.Now()
		v, err := f.read(ctx)
		if err != nil || v.Stored.Version >= coord.MinVersion {
			return err
		}
		if pin := f.Config.ClusterVersionMax; pin > 0 && pin < coord.MinVersion {
			return fmt.Errorf("refusing to start: klamm.cluster.version.max is %d, but this release needs version %d of the "+
				"cluster, which has %s. Remove the setting, or set it to %[2]d. Releases before %[4]s can then no longer "+
				"run in this cluster", pin, coord.MinVersion, describeVersion(v), coord.ReleaseOf(coord.MinVersion))
		}
		old := runningOldReleases(v)
		if old != "" {
			lastSeen = time.Now()
		}
		switch {
		case old == "":
			delete(v.Brokers, f.Config.ID)
			if len(v.Brokers) == 0 || time.Since(lastSeen) >= renewalGap {
				return nil
			}
		case end.IsZero():
			f.Log.Info("waiting until the registrations of earlier releases have ended", "registered", old, "limit", patience)
			f.Waiting()
			fallthrough
		case time.Since(asked) >= storeOutage:
			end = time.Now().Add(patience)
		case time.Now().After(end):
			return fmt.Errorf("refusing to start: %s, and the cluster has %s. This release only joins running brokers from "+
				"version %d on. Stop all klamm brokers, and then start them with this release. Or, without a stop, upgrade all "+
				"to klamm %s first, until `klamm cluster version` shows version %[3]d. This broker can still start with its "+
				"former release", old, describeVersion(v), coord.MinVersion, coord.ReleaseOf(coord.MinVersion))
		}
		if !wait.Sleep(ctx, fullStopPoll) {
			return ctx.Err()
		}
	}
}

func (f FullStop) read(ctx context.Context) (v coord.Versions, err error) {
	err = coord.Retry(ctx, func() error {
		v, err = coord.ReadVersions(ctx, f.Store)
		return err
	})
	return v, err
}

func describeVersion(v coord.Versions) string {
	if v.Stored.Version == 0 {
		return "no version yet"
	}
	return fmt.Sprint("version ", v.Stored.Version)
}

// runningOldReleases names the registered brokers of earlier releases, or returns "". One that supports
// coord.MinVersion counts, too: its operator may hold the version back on purpose.
func runningOldReleases(v coord.Versions) string {
	var old []string
	for _, id := range slices.Sorted(maps.Keys(v.Brokers)) {
		if b := v.Brokers[id]; b.Running && b.Version <= coord.MinVersion {
			old = append(old, fmt.Sprintf("broker %d runs klamm %s", id, coord.ReleaseOf(b.Version)))
		}
	}
	return strings.Join(old, ", ")
}
