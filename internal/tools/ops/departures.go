package ops

import (
	"context"
	"slices"
	"time"

	"klamm/internal/klammapi"
)

// departuresTimeout is short, because lists of brokers must not hang with the metadata store.
const departuresTimeout = 2 * time.Second

// Departures returns the stages of the brokers that leave or have left. brokers are those of KnownBrokers. It leaves
// out what the cluster does not tell in time.
func (c *Client) Departures(ctx context.Context, brokers []klammapi.Broker) map[int32]klammapi.Stage {
	ctx, cancel := context.WithTimeout(ctx, departuresTimeout)
	defer cancel()
	retired, err := c.Retired(ctx)
	if err != nil || len(retired) == 0 && !slices.ContainsFunc(brokers, klammapi.Broker.Away) {
		return nil
	}
	version, err := c.ClusterVersion(ctx)
	return stagesOf(brokers, retired, version, err == nil)
}

// stagesOf only calls a decommission finished if the version is known to wait no longer for the broker, which is its
// last step.
func stagesOf(brokers []klammapi.Broker, retired []int32, v klammapi.ClusterVersion, isKnown bool) map[int32]klammapi.Stage {
	stages := map[int32]klammapi.Stage{}
	for _, b := range brokers {
		isMember := !isKnown || v.Has(b.ID) && !slices.Contains(v.Forgotten, b.ID)
		switch {
		case b.Away() && slices.Contains(v.Forgotten, b.ID):
			stages[b.ID] = klammapi.BeingRemoved
		case !slices.Contains(retired, b.ID):
		case isMember || b.Copies > 0:
			stages[b.ID] = klammapi.BeingDecommissioned
		default:
			stages[b.ID] = klammapi.Decommissioned
		}
	}
	for _, id := range retired { // it has stopped before the last step, which etcd's member and the version wait for
		if stages[id] == "" && v.Has(id) {
			stages[id] = klammapi.BeingDecommissioned
		}
	}
	return stages
}

// Departure is a broker that is leaving.
type Departure struct {
	Broker int32
	Stage  klammapi.Stage
}

// Unfinished names a balance or removals that have begun.
type Unfinished struct {
	Balancing bool // a balance or a removal has set a throttle
	Leaving   []Departure
}

// IsEmptying reports whether the throttle of a balance may be that of a decommission.
func (u Unfinished) IsEmptying() bool {
	return slices.ContainsFunc(u.Leaving, func(d Departure) bool { return d.Stage == klammapi.BeingDecommissioned })
}

// Unfinished is much cheaper than a plan. It leaves out what the controller does not tell.
func (c *Client) Unfinished(ctx context.Context) Unfinished {
	note, _, _ := c.keptThrottles(ctx)
	u := Unfinished{Balancing: note != nil}
	brokers, _ := c.KnownBrokers(ctx)
	for id, stage := range c.Departures(ctx, brokers) {
		u.Leaving = append(u.Leaving, Departure{id, stage})
	}
	slices.SortFunc(u.Leaving, func(a, b Departure) int { return int(a.Broker - b.Broker) })
	return u
}
