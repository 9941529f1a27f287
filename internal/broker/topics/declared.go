package topics

import (
	"context"
	"maps"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Declare is config.Broker.Declare from coord.VersionResets on. Release 0.5.0 would refuse all changes of a topic that
// has config.DeclaredKey.
func Declare(ctx context.Context, gate *coord.VersionGate, b *config.Broker, topic string,
	before, after map[string]string, e config.Edit) (map[string]string, cluster.APIError) {
	declared := b.Declare(topic, before, after, e)
	if _, hasList := declared[config.DeclaredKey]; !hasList {
		return declared, cluster.APIError{}
	}
	version, err := gate.Usable(ctx)
	if err != nil {
		return nil, coord.APIError(err)
	}
	if version >= coord.VersionResets {
		return declared, cluster.APIError{}
	}
	after = maps.Clone(after)
	delete(after, config.DeclaredKey) // a client has named it
	return after, cluster.APIError{}
}
