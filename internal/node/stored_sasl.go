package node

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/protocol/config"
)

// A listener reads its SASL settings once, from the broker's own configuration. Kafka also applies those in the cluster
// metadata, at its next start. This file keeps such a setting from looking as if it were in force.

// checkStoredSASL refuses a change that adds a dynamic setting which the listeners would ignore.
func (a *access) checkStoredSASL(now, next *config.Broker) error {
	before, after := now.Explicit(), next.Explicit()
	added := slices.DeleteFunc(a.cfg.IgnoredSASL(next), func(key string) bool { return before[key] == after[key] })
	if len(added) > 0 {
		return fmt.Errorf("klamm cannot change these configs while it runs: %s. Set them in the file and restart",
			strings.Join(added, ", "))
	}
	return nil
}

// followStoredSASL reports those that Kafka or an earlier release has stored.
func (a *access) followStoredSASL(now *config.Broker) {
	reasons := map[string]string{}
	before := a.missingChecks()
	for _, key := range a.cfg.IgnoredSASL(now) {
		reasons[key] = "it is set in the cluster metadata, but listeners only use the SASL settings of the broker's " +
			"file. Set it there, and delete it with kafka-configs.sh --delete-config"
		if before[key] != reasons[key] {
			a.logMissingCheck(key, reasons[key])
		}
	}
	a.storedSASL.Store(&reasons)
}

// missingChecks returns those of the file and of the dynamic settings.
func (a *access) missingChecks() map[string]string {
	all := map[string]string{}
	maps.Copy(all, a.cfg.MissingChecks())
	if stored := a.storedSASL.Load(); stored != nil {
		maps.Copy(all, *stored)
	}
	return all
}

func (a *access) logMissingCheck(key, reason string) {
	a.log.Error("a security check is missing", "setting", key, "reason", reason)
}
