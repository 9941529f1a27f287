package restore

import (
	"context"
	"fmt"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/storage/archive"
)

// ReadState returns the cluster's state at a point.
func ReadState(ctx context.Context, b *archive.Bucket, p *archive.Point) (migrate.Backup, error) {
	if p.State == "" {
		return migrate.Backup{}, fmt.Errorf("the restore point of %s only marks the start of the backup, and has "+
			"nothing to restore",
			p.Key.Time().Format(time.RFC3339))
	}
	text, err := archive.GetText(ctx, b, p.State)
	if err != nil {
		return migrate.Backup{}, err
	}
	state, err := migrate.ReadBackup(text)
	if err != nil {
		return state, fmt.Errorf("%s: %w", p.State, err)
	}
	state.Taken = p.Key.Time() // points share a state that has not changed
	return state, coord.CheckClusterVersionOf(state.Tree.Nodes)
}
