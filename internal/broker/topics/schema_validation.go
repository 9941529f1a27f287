package topics

import (
	"context"
	"maps"
	"slices"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// RequireValidation returns an error if a client changes the validation of a topic's schemas, and not all brokers would
// obey that. Settings that stay as they are pass, and so do those that an undo or a restore puts back.
//
// Some tools write all settings back as they have read them. So a default that other brokers would not know is no
// error, but is removed from after.
func RequireValidation(ctx context.Context, gate *coord.VersionGate, topic string, by config.Author,
	before, after map[string]string) cluster.APIError {
	if by == config.ByBroker {
		return cluster.APIError{}
	}
	for _, key := range slices.Sorted(maps.Keys(after)) {
		if !config.IsSchemaValidationKey(key) || after[key] == before[key] {
			continue
		}
		definition, _ := config.LookupTopic(key)
		switch e := gate.Require(ctx, coord.VersionSafeDefaults, key); {
		case e.Code == cluster.PolicyViolation && after[key] == definition.Default:
			delete(after, key)
		case e.Code == cluster.PolicyViolation:
			return cluster.Errorf(e.Code, "%s Until then, leave that setting out.", e.Message)
		case e.Failed():
			return e
		case !config.ValidatesSchemas(key, after[key]):
		case cluster.IsInternalOrSchemas(topic):
			return cluster.Errorf(cluster.InvalidConfig, "The records of topic '%s' have no schemas, so %s must be false.",
				topic, key)
		case !gate.HasRegistry():
			return cluster.Errorf(cluster.PolicyViolation, "%s needs klamm's schema registry, which is off. Restart a "+
				"broker with schema.registry.listen=0.0.0.0:8081, or leave that setting out.", key)
		}
	}
	return cluster.APIError{}
}
