package ops

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/klammapi"
)

// A command that ends well may have restarted nothing, or another broker. klamm's brokers tell when they have started.
// Kafka's do not, so they have restarted if they were seen away, and are back.

// sighting is what one question has shown of a broker. The zero value is no answer in time, which shows nothing.
type sighting struct {
	isUp    bool      // it is registered, and answers
	isAway  bool      // it is not registered, or nothing listens at its address
	started time.Time // zero for Kafka
	runs    string
}

// RestartWatch finds out which brokers restart from its beginning on. It is not safe for concurrent use.
type RestartWatch struct {
	first, last map[int32]sighting
	wasAway     map[int32]bool
}

// WatchRestart begins to watch the running brokers, and one that may be down.
func (c *Client) WatchRestart(ctx context.Context, id int32) (*RestartWatch, error) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	return newRestartWatch(c.sight(ctx, append(without(cluster.Brokers, []int32{id}), id))), nil
}

func newRestartWatch(first map[int32]sighting) *RestartWatch {
	w := &RestartWatch{first: first, wasAway: map[int32]bool{}}
	w.add(first)
	return w
}

// Look asks the brokers of a watch again. It must be called about twice a second, to see each stop of Kafka's brokers.
func (c *Client) Look(ctx context.Context, w *RestartWatch) {
	if now := c.sight(ctx, slices.Collect(maps.Keys(w.first))); ctx.Err() == nil {
		w.add(now)
	}
}

func (w *RestartWatch) add(now map[int32]sighting) {
	w.last = now
	for id, s := range now {
		w.wasAway[id] = w.wasAway[id] || s.isAway
	}
}

// IsUp reports whether a broker was registered and has answered at the last look.
func (w *RestartWatch) IsUp(id int32) bool { return w.last[id].isUp }

// Runs returns the release of a broker that is up.
func (w *RestartWatch) Runs(id int32) string { return w.last[id].runs }

// HasRestarted reports whether a broker is up, in another process than at the beginning.
func (w *RestartWatch) HasRestarted(id int32) bool {
	first, last := w.first[id], w.last[id]
	return last.isUp && (!last.started.Equal(first.started) || last.started.IsZero() && w.wasAway[id])
}

// Others returns the brokers besides one that were up at the beginning, and have restarted.
func (w *RestartWatch) Others(id int32) (ids klammapi.Brokers) {
	for _, other := range slices.Sorted(maps.Keys(w.first)) {
		if other != id && w.first[other].isUp && w.HasRestarted(other) {
			ids = append(ids, other)
		}
	}
	return ids
}

// sightTimeout limits a look, so that a frozen broker does not hide the restart of another one.
const sightTimeout = 3 * time.Second

// sight asks some brokers at once. It repeats no request, since that would wait for the end of a restart.
func (c *Client) sight(ctx context.Context, ids []int32) map[int32]sighting {
	ctx, cancel := context.WithTimeout(ctx, sightTimeout)
	defer cancel()
	seen := make([]sighting, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() {
			status := klammapi.BrokerStatus{Runs: "Kafka"}
			switch err := c.Conn.AskBroker(ctx, id, "/status", &status); {
			case err == nil, isNotKlamm(err):
				seen[i] = sighting{isUp: true, started: status.Started, runs: status.Runs}
			case IsDisconnected(err) && !IsTimeout(err):
				seen[i].isAway = true
			}
		})
	}
	cluster, err := c.Conn.Cluster(ctx)
	all.Wait()
	out := map[int32]sighting{}
	for i, id := range ids {
		switch {
		case err != nil:
			seen[i].isUp = false
		case !slices.Contains(cluster.Brokers, id):
			seen[i].isUp, seen[i].isAway = false, true
		}
		out[id] = seen[i]
	}
	return out
}
