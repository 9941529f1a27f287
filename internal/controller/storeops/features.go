package storeops

import (
	"context"
	"errors"
	"fmt"

	"klamm/internal/controller"
	"klamm/internal/coord"
)

// readFeatures reads the finalized features. If features are disabled, there are none.
func (o *storeOp) readFeatures(ctx context.Context) (controller.FeaturesRead, error) {
	f, version, err := o.features(ctx)
	switch {
	case err != nil && !isLinkError(err):
		return controller.FeaturesRead{Version: -1, Err: err.Error()}, nil
	case err != nil:
		return controller.FeaturesRead{}, err
	case f == nil:
		return controller.FeaturesRead{Version: version, Err: "/feature cannot be decoded"}, nil
	}
	return controller.FeaturesRead{Levels: levelsOf(*f), Version: version}, nil
}

// features reads /feature. If the node is absent, it returns an empty value and version -1; if it is malformed, nil.
func (o *storeOp) features(ctx context.Context) (*coord.Features, int32, error) {
	node, err := o.Store.Get(ctx, coord.FeaturePath)
	if errors.Is(err, coord.ErrNoNode) {
		return &coord.Features{}, -1, nil
	}
	if err != nil {
		return nil, 0, fmt.Errorf("read features: %w", err)
	}
	f, err := coord.DecodeFeatures(node.Data)
	if err != nil {
		return nil, node.Stat.Version, nil //nolint:nilerr // a malformed node is a result, not a failure of the store
	}
	return &f, node.Stat.Version, nil
}

func levelsOf(f coord.Features) map[string]int16 {
	levels := map[string]int16{}
	if f.Enabled {
		for name, r := range f.Levels {
			levels[name] = r.Max
		}
	}
	return levels
}

// ensureFeatures prepares /feature for the inter-broker protocol version: enabled if features are versioned, otherwise
// disabled. The levels of an enabled node stay (Kafka: KafkaController.enableFeatureVersioning).
func (o *storeOp) ensureFeatures(ctx context.Context) (controller.StoreValue, error) {
	have, version, err := o.features(ctx)
	switch {
	case err != nil && !isLinkError(err):
		return controller.FeaturesRead{Version: -1, Err: err.Error()}, nil
	case err != nil:
		return nil, err
	case have == nil:
		return controller.FeaturesRead{Version: version, Err: "/feature cannot be decoded"}, nil
	}
	want := coord.Features{Version: max(1, o.FeatureLayout), Enabled: o.FeatureLayout > 0}
	if want.Enabled && have.Enabled {
		want.Levels = have.Levels
		for name, l := range want.Levels {
			want.Levels[name] = coord.VersionRange{Min: max(1, l.Min), Max: l.Max} // layout 2 has no lower level
		}
	}
	if version >= 0 && have.Enabled == want.Enabled && have.Version == want.Version {
		return controller.FeaturesRead{Levels: levelsOf(want), Version: version}, nil
	}
	value, err := o.writeFeatures(ctx, want, version)
	if err != nil {
		return nil, err
	}
	item := value.(controller.Written).Items[0]
	if item.Status == controller.ItemFailed {
		return controller.FeaturesRead{Levels: levelsOf(*have), Version: version, Err: item.Err}, nil
	}
	if item.Status != controller.ItemOK {
		// Another writer changed the node in between: use its value.
		return o.readFeatures(ctx)
	}
	return controller.FeaturesRead{Levels: levelsOf(want), Version: item.Version}, nil
}

// setFeatures replaces the finalized features. In the older layout, a level with a lower end keeps 1 there.
func (o *storeOp) setFeatures(ctx context.Context, op controller.SetFeatures) (controller.StoreValue, error) {
	f := coord.Features{Version: o.FeatureLayout, Enabled: true, Levels: map[string]coord.VersionRange{}}
	for name, level := range op.Levels {
		f.Levels[name] = coord.VersionRange{Min: 1, Max: level}
	}
	return o.writeFeatures(ctx, f, op.Version)
}

func (o *storeOp) writeFeatures(ctx context.Context, f coord.Features, at int32) (controller.StoreValue, error) {
	if at < 0 {
		return o.batch(ctx, "create features", []coord.Op{coord.Create(coord.FeaturePath, coord.EncodeFeatures(f))})
	}
	return o.batch(ctx, "set features", []coord.Op{coord.Set(coord.FeaturePath, coord.EncodeFeatures(f), at)})
}
