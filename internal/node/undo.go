package node

import (
	"context"
	"time"

	"klamm/internal/coord"
	"klamm/internal/recovery/trash"
	"klamm/internal/recovery/undo"
	"klamm/internal/storage/commitlog"
)

// noteShorterRetention makes the undo entry for a file that keeps less than at the broker's last start. It runs after
// the registration, which rejects a second broker with the same id, and before the broker's node gets the new values.
func (b *member) noteShorterRetention(ctx context.Context) error {
	return coord.Retry(ctx, func() (err error) {
		b.shortened, err = undo.BeforeStart(ctx, undo.Options{Log: b.log, Broker: b.cfg.ID, Store: b.store, Config: b.dynamic,
			Logs: b.logs, Versions: b.version.Now, Retention: b.trashRetention})
		return err
	})
}

func (b *member) trashRetention() time.Duration { return trash.Retention(b.cfg, b.dynamic.Broker()) }

// newUndo creates the keeper of undo entries, whose hidden records share the space of the trash.
func (b *service) newUndo() *undo.Service {
	s := undo.New(undo.Options{
		Log: b.log, Broker: b.cfg.ID, Store: b.clientStore, Config: b.dynamic, Settings: b.settings, Topics: b.cache,
		Logs: b.logs, Replicas: b.replicas, Groups: b.lagReader(), ACLs: b.access.rules, Versions: b.version.Now,
		Retention: b.trashRetention, Locked: b.cfg.TrashLocked,
		IsController: b.driver.IsActive, Audit: b.audit.Note, EndSince: b.losses.EndSince,
		RestoreSchemas: b.registry.Restore,
	})
	for _, topic := range b.rescuedTopics {
		s.GaveWay(commitlog.EarlyRemoval{Topic: topic})
	}
	if b.shortened != nil {
		b.audit.Note(*b.shortened)
	}
	return s
}
