package ops

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
)

// A balance uses the same settings for its throttle as operators do for theirs. So it leaves a note of their values in
// the cluster, and any client that completes the balance puts them back.

// keptBytesMax keeps the note below the limit of a request.
const keptBytesMax = 60 << 10

// keptThrottles returns the note of a balance that has set a throttle, or nil. A controller of Kafka keeps none, and
// isKept is false.
func (c *Client) keptThrottles(ctx context.Context) (note *klammapi.Throttles, isKept bool, err error) {
	if err = c.Conn.Ask(ctx, "/throttles", &note); isNotKlamm(err) {
		return nil, false, nil
	}
	return note, err == nil, err
}

// keepThrottles notes the present throttles, unless there is a note.
func (c *Client) keepThrottles(ctx context.Context) error {
	if note, isKept, err := c.keptThrottles(ctx); note != nil || !isKept {
		return err
	}
	now, err := c.throttles(ctx)
	if err != nil {
		return err
	}
	if text, _ := json.Marshal(now); len(text) > keptBytesMax { // such long lists are those of moves
		maps.DeleteFunc(now.Topics, func(_ string, s map[string]string) bool {
			return s[leaderReplicasKey] != "*" && s[followerReplicasKey] != "*"
		})
	}
	return c.Conn.change(ctx, "/throttles/keep", now)
}

// restoreThrottles ends the throttle of a balance. Without a note it changes nothing. If the controller keeps no notes,
// it removes all throttles.
func (c *Client) restoreThrottles(ctx context.Context) error {
	switch note, isKept, err := c.keptThrottles(ctx); {
	case err != nil || isKept && note == nil:
		return err
	case !isKept:
		return c.setThrottles(ctx, klammapi.Throttles{})
	default:
		if err := c.setThrottles(ctx, *note); err != nil {
			return err
		}
		return c.Conn.change(ctx, "/throttles/forget", c.endOfThrottle(ctx, *note))
	}
}

// endOfThrottle has the wanted rates of the brokers that are down, which would return with those of the balance.
func (c *Client) endOfThrottle(ctx context.Context, want klammapi.Throttles) klammapi.ThrottleEnd {
	end := klammapi.ThrottleEnd{Stopped: map[int32]map[string]string{}}
	var version klammapi.ClusterVersion
	_ = c.Conn.Ask(ctx, "/version", &version) // the doctor reports a throttle that returns with its broker
	for _, b := range version.Brokers {
		if !b.Running {
			end.Stopped[b.ID] = want.Brokers[b.ID]
		}
	}
	return end
}

// EndThrottle removes the throttles of all topics and brokers.
func (c *Client) EndThrottle(ctx context.Context) error {
	if err := c.setThrottles(ctx, klammapi.Throttles{}); err != nil {
		return err
	}
	note, _, _ := c.keptThrottles(ctx) // a note that stays only brings back an earlier throttle
	if end := c.endOfThrottle(ctx, klammapi.Throttles{}); note != nil || len(end.Stopped) > 0 {
		return c.Conn.change(ctx, "/throttles/forget", end)
	}
	return nil
}

// throttles returns the throttles of the topics, and the rates that running brokers have for themselves.
func (c *Client) throttles(ctx context.Context) (klammapi.Throttles, error) {
	t := klammapi.Throttles{Brokers: map[int32]map[string]string{}}
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return t, err
	}
	for _, id := range cluster.Brokers {
		described, err := c.Conn.Admin.DescribeBrokerConfigs(ctx, id)
		if err == nil && len(described) > 0 {
			err = described[0].Err
		}
		if err != nil {
			return t, c.Conn.Failed("read the settings of the brokers", err)
		}
		for _, d := range described {
			for _, s := range d.Configs {
				if (s.Key == leaderRateKey || s.Key == followerRateKey) && s.Source == kmsg.ConfigSourceDynamicBrokerConfig && s.Value != nil {
					if t.Brokers[id] == nil {
						t.Brokers[id] = map[string]string{}
					}
					t.Brokers[id][s.Key] = *s.Value
				}
			}
		}
	}
	t.Topics, err = c.throttledTopics(ctx)
	return t, err
}

// throttledTopics returns the lists of throttled replicas that are not empty.
func (c *Client) throttledTopics(ctx context.Context) (map[string]map[string]string, error) {
	all, err := c.allMetadata(ctx)
	if err != nil {
		return nil, c.Conn.Failed("list topics", err)
	}
	names := make([]string, len(all.Topics))
	for i := range all.Topics {
		names[i] = deref(all.Topics[i].Topic)
	}
	topics, err := c.topicSettings(ctx, c.Conn.Kafka, names, leaderReplicasKey, followerReplicasKey)
	maps.DeleteFunc(topics, func(_ string, settings map[string]string) bool {
		maps.DeleteFunc(settings, func(_, list string) bool { return list == "" })
		return len(settings) == 0
	})
	return topics, err
}

// setThrottles gives the throttled topics and all running brokers the wanted values, and removes all others.
func (c *Client) setThrottles(ctx context.Context, want klammapi.Throttles) error {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return err
	}
	now, err := c.throttledTopics(ctx)
	if err != nil {
		return err
	}
	for _, topics := range alike(slices.Sorted(maps.Keys(now)), want.Topics) {
		resp, err := c.Conn.Admin.AlterTopicConfigs(ctx, setOrDelete(want.Topics[topics[0]], leaderReplicasKey, followerReplicasKey), topics...)
		if err := c.altered(resp, err, "the topics"); err != nil {
			return err
		}
	}
	for _, brokers := range alike(cluster.Brokers, want.Brokers) {
		resp, err := c.Conn.Admin.AlterBrokerConfigs(ctx, setOrDelete(want.Brokers[brokers[0]], leaderRateKey, followerRateKey), brokers...)
		if err := c.altered(resp, err, "the brokers"); err != nil {
			return err
		}
	}
	return nil
}

// alike groups topics or brokers that get the same settings, so that one request changes them.
func alike[K comparable](all []K, settings map[K]map[string]string) (groups [][]K) {
	for _, k := range all {
		if i := slices.IndexFunc(groups, func(g []K) bool { return maps.Equal(settings[g[0]], settings[k]) }); i >= 0 {
			groups[i] = append(groups[i], k)
		} else {
			groups = append(groups, []K{k})
		}
	}
	return groups
}

func setOrDelete(values map[string]string, keys ...string) (changes []kadm.AlterConfig) {
	for _, key := range keys {
		change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key}
		if value, ok := values[key]; ok {
			change.Op, change.Value = kadm.SetConfig, &value
		}
		changes = append(changes, change)
	}
	return changes
}
