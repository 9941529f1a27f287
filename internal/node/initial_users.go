package node

import (
	"context"
	"fmt"

	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/security/scram"
)

// createInitialUsers gives a cluster that starts locked its first admin. It does nothing once there is any user, so a
// restart brings back neither a deleted user nor an old password.
func (b *state) createInitialUsers(ctx context.Context) error {
	if b.cfg.InitialUsers == "" {
		return nil
	}
	err := coord.Retry(ctx, func() error {
		existing, err := coord.List(ctx, b.store, coord.ConfigTypePath(coord.UserConfigs))
		if err != nil || len(existing) > 0 {
			return err
		}
		credentials, _, err := config.ReadProperties(b.cfg.InitialUsers)
		if err != nil {
			return err
		}
		return settings.CreateUsers(ctx, b.store, scram.SHA512, credentials)
	})
	if err != nil {
		return fmt.Errorf("klamm.initial.users.file: %w", err)
	}
	return nil
}
