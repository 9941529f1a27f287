package node

import (
	"time"

	"klamm/internal/recovery/trash"
	"klamm/internal/recovery/undo"
	"klamm/internal/storage/commitlog"
)

// newUndo creates the keeper of undo entries, whose hidden records share the space of the trash.
func (b *service) newUndo() *undo.Service {
	s := undo.New(undo.Options{
		Log: b.log, Broker: b.cfg.ID, Store: b.clientStore, Config: b.dynamic, Settings: b.settings, Topics: b.cache,
		Logs: b.logs, Replicas: b.replicas, Groups: b.lagReader(), ACLs: b.access.rules, Versions: b.version.Now,
		Retention: func() time.Duration { return trash.Retention(b.cfg, b.dynamic.Broker()) }, Locked: b.cfg.TrashLocked,
		IsController: b.driver.IsActive, Audit: b.audit.Note, EndSince: b.losses.EndSince,
		RestoreSchemas: b.registry.Restore,
	})
	for _, topic := range b.rescuedTopics {
		s.GaveWay(commitlog.EarlyRemoval{Topic: topic})
	}
	return s
}
