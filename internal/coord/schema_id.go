package coord

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
)

// SchemaIDPath has the highest id that the schema registry has given out. The records of _schemas have it, too, but
// they can be lost while records with that id remain in other topics. It needs VersionResets.
const SchemaIDPath = KlammPath + "/schema_id"

// SchemaIDs is the content of SchemaIDPath.
type SchemaIDs struct {
	Version int   `json:"version"`
	Highest int64 `json:"highest"`
	AtMs    int64 `json:"at_ms"` // of the last write
	// RestoredMs is the Restored.AtMs for which ids were last skipped.
	RestoredMs int64 `json:"restored_ms,omitempty"`
}

// DecodeSchemaIDs decodes SchemaIDPath.
func DecodeSchemaIDs(data []byte) (ids SchemaIDs, err error) {
	if err = decodeJSON("schema ids", data, &ids); err == nil && (ids.Version != 1 || ids.Highest < 0) {
		err = fmt.Errorf("decode schema ids: want version 1 and an id in %q", data)
	}
	return ids, err
}

// schemaIDRise is the least number of ids to skip after a restore.
const schemaIDRise = 100_000

// after returns the ids after a restore of the store, which has forgotten those that were given out since its backup.
// An id has only 31 bits, so the rise cannot be as generous as that of producer ids. It grows by one for each second
// since the last write. So a backup that is restored twice leads to other ids each time.
func (ids SchemaIDs) after(restored Restored) SchemaIDs {
	if restored.AtMs == ids.RestoredMs || restored.AtMs == 0 {
		return ids
	}
	if ids.AtMs == 0 { // the backup is older than the registry
		ids.AtMs = restored.TimestampMs
	}
	ids.Highest += schemaIDRise + max(restored.AtMs-ids.AtMs, 0)/1000
	ids.RestoredMs = restored.AtMs
	return ids
}

// ErrNoSchemaIDs means that the highest id was given out.
var ErrNoSchemaIDs = errors.New("no schema id is left")

// ReserveSchemaIDs raises the highest schema id to one that is in use, and then by count. It returns the result, which
// is new if count is positive. After an error, some ids may stay unused.
func ReserveSchemaIDs(ctx context.Context, s Store, inUse, count int32, nowMs int64) (highest int32, _ error) {
	for {
		var reads Reads
		stored, restored := Read(&reads, SchemaIDPath, DecodeSchemaIDs), reads.Restored()
		if err := reads.Do(ctx, s); err != nil {
			return 0, fmt.Errorf("read %s: %w", SchemaIDPath, err)
		}
		switch {
		case stored.Exists() && stored.Err != nil:
			return 0, fmt.Errorf("read %s: %w; repair the node", SchemaIDPath, stored.Err)
		case restored.Exists() && restored.Err != nil:
			return 0, fmt.Errorf("read %s: %w; repair the node", RestoredPath, restored.Err)
		}
		next := stored.Value.after(restored.Value)
		next.Highest = max(next.Highest, int64(inUse)) + int64(count)
		if next.Highest > math.MaxInt32 && count > 0 {
			return 0, ErrNoSchemaIDs
		}
		highest = int32(min(next.Highest, math.MaxInt32))
		if stored.Exists() && next == stored.Value {
			return highest, nil
		}
		next.Version, next.AtMs = 1, nowMs
		data, _ := json.Marshal(next) // numbers cannot fail
		ops := []Op{Create(SchemaIDPath, data)}
		if stored.Exists() {
			ops = []Op{CheckSame(SchemaIDPath, stored.Stat), Set(SchemaIDPath, data, stored.Stat.Version)}
		}
		if _, err := s.Multi(ctx, ops...); err == nil {
			return highest, nil
		} else if !IsConflict(err) || ctx.Err() != nil {
			return 0, fmt.Errorf("write %s: %w", SchemaIDPath, err)
		}
	}
}
