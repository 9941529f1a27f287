package controller

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Finalized features (KIP-584) are levels in /feature that every broker of the cluster must support. The controller
// ignores brokers that do not. UpdateFeatures changes the levels.

// setUpFeatures updates /feature for the inter-broker protocol version and reads the finalized features.
func (c *Core) setUpFeatures() error {
	for attempt := 0; ; attempt++ {
		r := c.run(EnsureFeatures{}, true, c.backoff(attempt))
		switch r.Outcome {
		case Applied:
			f := valueAs[FeaturesRead](r, EnsureFeatures{})
			if f.Err != "" {
				c.note(Warn, "could not set up the finalized features in /feature", "", f.Err)
			}
			c.ctx.features = f.Levels
			return nil
		case Refused:
			c.note(Warn, "could not set up the finalized features in /feature", "", r.Err)
			return nil
		case UnknownOutcome, Unavailable:
			c.noteStoreRetry(EnsureFeatures{}, r, attempt)
		default:
			return outcomeError(r, EnsureFeatures{})
		}
	}
}

// compatible removes brokers that do not support a finalized feature. They count as not registered and get no requests
// (W22: Kafka handles them as new at every BrokerChange, and sends them the whole state).
func (c *Core) compatible(brokers []cluster.Broker) []cluster.Broker {
	x := c.ctx
	before := x.incompatible
	x.incompatible = map[cluster.BrokerID]cluster.BrokerEpoch{}
	out := make([]cluster.Broker, 0, len(brokers))
	for _, b := range brokers {
		feature := unsupported(b.Features, x.features)
		if feature == "" {
			out = append(out, b)
			continue
		}
		x.incompatible[b.ID] = b.Epoch
		if before[b.ID] != b.Epoch {
			c.noteBroker(Warn, "broker does not support a finalized feature, ignoring the broker", b.ID,
				fmt.Sprintf("%s at level %d; it supports %d to %d", feature, x.features[feature], b.Features[feature].Min, b.Features[feature].Max))
		}
	}
	return out
}

// unsupported returns the first finalized feature that a broker does not support at its level, or "".
func unsupported(supported map[string]cluster.VersionRange, finalized map[string]int16) string {
	for _, name := range slices.Sorted(maps.Keys(finalized)) {
		if !supported[name].Contains(finalized[name]) {
			return name
		}
	}
	return ""
}

// UpdateFeatures is the request to change finalized features (KIP-584). Reply: UpdateFeaturesResult.
type UpdateFeatures struct {
	// Derived has the levels of features that are in force without being stored. They cannot be changed.
	Derived      map[string]int16
	Updates      []FeatureUpdate
	ValidateOnly bool
}

// FeatureUpdate is the new level of one feature; a level below 1 deletes it.
type FeatureUpdate struct {
	Feature string
	Level   int16
	Type    FeatureUpdateType
}

// FeatureUpdateType is the allowed direction of a FeatureUpdate. The values are those of the protocol.
type FeatureUpdateType int8

// The types. Others are refused.
const (
	UpgradeFeature         FeatureUpdateType = 1
	SafeDowngradeFeature   FeatureUpdateType = 2
	UnsafeDowngradeFeature FeatureUpdateType = 3
)

// UpdateFeaturesResult is the reply to UpdateFeatures. It has one entry for each feature, in order of the request, or
// none if Err is set.
type UpdateFeaturesResult struct {
	Err      cluster.ErrorCode
	Message  string
	Features []FeatureOutcome
	Version  int32 // of /feature after the change; -1 if nothing was written
}

// FeatureOutcome is the outcome for one feature.
type FeatureOutcome struct {
	Feature string
	Err     cluster.ErrorCode
	Message string
}

func (UpdateFeatures) request()     {}
func (UpdateFeaturesResult) reply() {}

// handleUpdateFeatures changes finalized features. Each update is checked on its own against the present levels. The
// valid ones are written together, on condition of the node's version and, unlike in Kafka, fenced (W23).
func (c *Core) handleUpdateFeatures(ev UpdateFeatures) error {
	if !c.cfg.FeatureVersioning {
		c.reply(UpdateFeaturesResult{Err: cluster.InvalidRequest, Version: -1,
			Message: "features are not versioned: inter.broker.protocol.version is below 2.7-IV0"})
		return nil
	}
	attempt := 0
	for range maxConflictRounds {
		cur, err := query[FeaturesRead](c, ReadFeatures{})
		if err != nil {
			return err
		}
		target, outcomes := c.judgeFeatures(ev, cur.Levels)
		switch {
		case cur.Err != "":
			c.reply(UpdateFeaturesResult{Features: failFeatures(outcomes, cur.Err), Version: -1})
			return nil
		case ev.ValidateOnly || maps.Equal(target, cur.Levels):
			c.reply(UpdateFeaturesResult{Features: outcomes, Version: -1})
			return nil
		}
		written, failure, err := c.setFeatures(target, cur.Version, &attempt)
		switch {
		case err != nil:
			return err
		case failure != "":
			c.reply(UpdateFeaturesResult{Features: failFeatures(outcomes, failure), Version: -1})
			return nil
		case written >= 0:
			c.note(Info, "finalized features changed", "", fmt.Sprint(target))
			c.ctx.features = target
			c.reply(UpdateFeaturesResult{Features: outcomes, Version: written})
			if len(c.ctx.incompatible) > 0 { // the feature that they do not support may be gone
				return c.handleBrokerChange(BrokerChange{})
			}
			return nil
		}
	}
	_, outcomes := c.judgeFeatures(ev, nil)
	c.reply(UpdateFeaturesResult{Features: failFeatures(outcomes, "other writers keep changing /feature, try again"), Version: -1})
	return nil
}

// setFeatures writes the finalized levels. It returns the node's new version, or -1 if the node changed meanwhile.
// failure is the reason if the node cannot be written.
func (c *Core) setFeatures(levels map[string]int16, at int32, attempt *int) (version int32, failure string, err error) {
	items, applied, err := c.write(SetFeatures{levels, at}, 1, attempt)
	if err != nil {
		return -1, "", err
	}
	if !applied {
		now, err := query[FeaturesRead](c, ReadFeatures{})
		if err != nil || now.Version != at+1 || !maps.Equal(now.Levels, levels) {
			return -1, "", err
		}
		return now.Version, "", nil
	}
	switch items[0].Status {
	case ItemOK:
		return items[0].Version, "", nil
	case ItemConflict, ItemExists, ItemNoNode:
		return -1, "", nil
	}
	return -1, itemError("write /feature", items[0]), nil
}

// failFeatures sets FEATURE_UPDATE_FAILED for valid updates. Invalid ones keep their errors.
func failFeatures(outcomes []FeatureOutcome, why string) []FeatureOutcome {
	for i := range outcomes {
		if outcomes[i].Err == cluster.None {
			outcomes[i].Err, outcomes[i].Message = cluster.FeatureUpdateFailed, why
		}
	}
	return outcomes
}

// judgeFeatures returns the outcome of each update, in order, and the finalized levels with the valid ones. If a
// request names a feature twice, the first update counts (Kafka keeps updates by name).
func (c *Core) judgeFeatures(ev UpdateFeatures, existing map[string]int16) (target map[string]int16, outcomes []FeatureOutcome) {
	target = maps.Clone(existing)
	if target == nil {
		target = map[string]int16{}
	}
	seen := map[string]bool{}
	for _, u := range ev.Updates {
		if seen[u.Feature] {
			continue
		}
		seen[u.Feature] = true
		level, finalized := existing[u.Feature]
		o := FeatureOutcome{Feature: u.Feature}
		if derived, ok := ev.Derived[u.Feature]; ok && !finalized {
			o = judgeDerivedFeature(u, derived)
		} else if why := c.judgeFeature(u, level, finalized); why != "" {
			o.Err, o.Message = cluster.InvalidRequest, why
		} else if u.deletes() {
			delete(target, u.Feature)
		} else {
			target[u.Feature] = u.Level
		}
		outcomes = append(outcomes, o)
	}
	return target, outcomes
}

// judgeDerivedFeature accepts the updates that ask for nothing new.
func judgeDerivedFeature(u FeatureUpdate, level int16) FeatureOutcome {
	o := FeatureOutcome{Feature: u.Feature}
	if u.Level != level && (u.Type != UpgradeFeature || u.Level < 1 || u.Level > level) {
		o.Err = cluster.InvalidUpdateVersion
		o.Message = fmt.Sprintf("%s has level %d, which follows from the release of klamm and cannot be changed", u.Feature, level)
	}
	return o
}

// deletes reports whether the update deletes the feature: a level below 1, which counts as a downgrade (Kafka:
// UpdateFeaturesRequest.isDeleteRequest).
func (u FeatureUpdate) deletes() bool { return u.Level < 1 && u.Type != UpgradeFeature }

// judgeFeature returns the reason if an update is invalid, or "" (Kafka: KafkaController.validateFeatureUpdate). The
// error is always INVALID_REQUEST.
func (c *Core) judgeFeature(u FeatureUpdate, level int16, finalized bool) string {
	switch {
	case u.Feature == "":
		return "the feature has no name"
	case u.Type < UpgradeFeature || u.Type > UnsafeDowngradeFeature:
		return fmt.Sprintf("upgrade type %d is unknown", u.Type)
	case u.deletes() && !finalized:
		return "a feature that is not finalized cannot be deleted"
	case u.deletes():
		return ""
	case u.Level < 1:
		return fmt.Sprintf("level %d is below 1, which deletes the feature and needs a downgrade", u.Level)
	case finalized && u.Level == level:
		return fmt.Sprintf("the feature is at level %d already", level)
	case finalized && u.Level < level && u.Type != SafeDowngradeFeature:
		return fmt.Sprintf("level %d is below the present one, %d, which needs a safe downgrade", u.Level, level)
	case finalized && u.Level > level && u.Type != UpgradeFeature:
		return fmt.Sprintf("level %d is above the present one, %d, which is no downgrade", u.Level, level)
	}
	supported, known := c.cfg.SupportedFeatures[u.Feature]
	if !known {
		return "the feature is not supported"
	}
	if !supported.Contains(u.Level) {
		return fmt.Sprintf("the controller supports levels %d to %d", supported.Min, supported.Max)
	}
	for _, id := range c.ctx.brokerIDs() {
		if r := c.ctx.brokers[id].Features[u.Feature]; !r.Contains(u.Level) {
			return fmt.Sprintf("broker %d supports levels %d to %d", id, r.Min, r.Max)
		}
	}
	return ""
}
