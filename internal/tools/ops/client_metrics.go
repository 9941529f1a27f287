package ops

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/tools/groups"
)

// OwnSubscription is the name of the subscription of `klamm client metrics on`.
const OwnSubscription = "klamm"

// ownIntervalMs is its interval, unless somebody has set another.
const ownIntervalMs = "30000"

// ReportedScope says what the values in klammapi.Reported cover.
const ReportedScope = "totals, and the times of its worst instance"

// A Subscription asks clients for their metrics. Its fields have the values of Kafka's settings.
type Subscription struct {
	Name       string `json:"name"`
	Metrics    string `json:"metrics"`
	IntervalMs string `json:"intervalMs"`
	Match      string `json:"match"`
}

// HasFixedSet reports whether it asks for just the metrics that brokers keep.
func (s Subscription) HasFixedSet() bool { return s.Metrics == fixedSet() }

func fixedSet() string {
	var names []string
	for _, m := range klammapi.ClientMetrics {
		names = append(names, klammapi.ClientMetricPrefix+m.Name)
	}
	return strings.Join(names, ",")
}

const subscriptionsThing = "the subscriptions to client metrics"

// Subscriptions returns the subscriptions to client metrics, by name. A cluster that offers no share groups cannot list
// them, so of that it only returns OwnSubscription.
func (c *Client) Subscriptions(ctx context.Context) ([]Subscription, error) {
	const kind, action = kmsg.ConfigResourceTypeClientMetrics, "read the settings of"
	req := &kmsg.DescribeConfigsRequest{}
	names := []string{OwnSubscription}
	switch listed, err := (&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kind)}}).RequestWith(ctx, c.Conn.Kafka); {
	case groups.IsUnsupported(err):
	case err != nil:
		return nil, c.Conn.Failed("list "+subscriptionsThing, err)
	case listed.ErrorCode != 0:
		return nil, Refused(action, subscriptionsThing, kerr.ErrorForCode(listed.ErrorCode), "")
	default:
		for _, r := range listed.ConfigResources {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
	}
	resp, err := req.RequestWith(ctx, c.Conn.Kafka)
	if err != nil {
		return nil, c.Conn.Failed("read "+subscriptionsThing, err)
	}
	all := []Subscription{}
	for _, r := range resp.Resources {
		if r.ErrorCode != 0 {
			return nil, Refused(action, subscriptionsThing, kerr.ErrorForCode(r.ErrorCode), deref(r.ErrorMessage))
		}
		values, exists := map[string]string{}, false
		for _, s := range r.Configs {
			values[s.Name], exists = deref(s.Value), exists || s.Source == kmsg.ConfigSourceClientMetricsConfig
		}
		if exists {
			all = append(all, Subscription{r.ResourceName, values["metrics"], values["interval.ms"], values["match"]})
		}
	}
	return all, nil
}

// Subscribe gives OwnSubscription the metrics that brokers keep. If it exists, its interval and its match stay.
func (c *Client) Subscribe(ctx context.Context, exists, dry bool) error {
	changes := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "metrics", Value: new(fixedSet())}}
	if !exists {
		changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "interval.ms", Value: new(ownIntervalMs)})
	}
	return c.alterOwnSubscription(ctx, changes, dry)
}

// Unsubscribe deletes OwnSubscription.
func (c *Client) Unsubscribe(ctx context.Context, dry bool) error {
	var changes []kmsg.IncrementalAlterConfigsRequestResourceConfig
	for _, key := range []string{"metrics", "interval.ms", "match"} {
		changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	return c.alterOwnSubscription(ctx, changes, dry)
}

func (c *Client) alterOwnSubscription(ctx context.Context, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig, dry bool) error {
	req := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: dry, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: OwnSubscription, Configs: changes}}}
	resp, err := req.RequestWith(ctx, c.Conn.Kafka)
	if err != nil {
		return c.Conn.Failed("change "+subscriptionsThing, err)
	}
	for _, r := range resp.Resources {
		if r.ErrorCode != 0 {
			return Refused("change the settings of", subscriptionsThing, kerr.ErrorForCode(r.ErrorCode), deref(r.ErrorMessage))
		}
	}
	return nil
}
