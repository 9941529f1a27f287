package settings

import (
	"context"
	"slices"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Subscriptions returns the names of the subscriptions to client metrics, sorted.
func (m *Manager) Subscriptions(ctx context.Context) ([]string, cluster.APIError) {
	return m.names(ctx, coord.SubscriptionConfigs)
}

// SubscriptionSettings returns the settings of subscriptions, by name. Those that cannot be read are missing.
func (m *Manager) SubscriptionSettings(ctx context.Context, names []string) map[string]map[string]string {
	return m.settingsOf(ctx, coord.SubscriptionConfigs, names)
}

// AlterSubscription changes the settings of a subscription, or with replace gives it only those in changes. It exists
// while it has settings. They can also be removed beside Kafka's brokers.
func (m *Manager) AlterSubscription(ctx context.Context, name string, changes []config.Change,
	replace, validateOnly bool) cluster.APIError {
	if slices.ContainsFunc(changes, func(c config.Change) bool { return c.Op != config.Delete }) {
		gate := coord.VersionGate{Store: m.Store}
		if e := gate.Require(ctx, coord.MinVersion, "A subscription to client metrics"); e.Failed() {
			return e
		}
	}
	return m.alterNamed(ctx, named(coord.SubscriptionConfigs, name), changes, replace, validateOnly, config.AlterSubscription)
}
