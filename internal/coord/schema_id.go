package coord

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
)

// SchemaIDPath has the highest id that the schema registry may have given out. The records of _schemas have it, too,
// but they can be lost while producers and other topics still have that id.
const SchemaIDPath = KlammPath + "/schema_id"

// SchemaIDs is the content of SchemaIDPath.
type SchemaIDs struct {
	Version int   `json:"version"`
	Highest int64 `json:"highest"`
	AtMs    int64 `json:"at_ms"` // of the last write
	// Restored is set if the store was restored to an earlier state since. The registry then skips ids. The restore does
	// not, because it must write the same nodes when it is repeated.
	Restored bool `json:"restored,omitempty"`
}

// EncodeSchemaIDs returns the data of SchemaIDPath.
func EncodeSchemaIDs(ids SchemaIDs) []byte {
	ids.Version = 1
	data, _ := json.Marshal(ids) // numbers cannot fail
	return data
}

// DecodeSchemaIDs decodes SchemaIDPath.
func DecodeSchemaIDs(data []byte) (ids SchemaIDs, err error) {
	if err = decodeJSON("schema ids", data, &ids); err == nil && (ids.Version != 1 || ids.Highest < 0) {
		err = fmt.Errorf("decode schema ids: want version 1 and an id in %q", data)
	}
	return ids, err
}

// The least number of ids to skip after a restore, and the most that a wrong clock can add.
const schemaIDRise, schemaIDSecondsMax = 100_000, 100_000_000

// skipped returns the number of ids that may have been given out since the backup of a restored store. An id has only
// 31 bits, so it cannot be as generous as that of producer ids. It grows by one for each second since the last write.
// So a backup that is restored twice leads to other ids each time.
func (ids SchemaIDs) skipped(nowMs int64) int64 {
	if !ids.Restored {
		return 0
	}
	return schemaIDRise + min(max(nowMs-ids.AtMs, 0)/1000, schemaIDSecondsMax)
}

// ErrNoSchemaIDs means that the highest id was given out.
var ErrNoSchemaIDs = errors.New("no schema id is left")

// ReserveSchemaIDs raises the highest schema id to one that is in use, and then by count. It returns the result, which
// is new if count is positive. After an error, some ids may stay unused.
func ReserveSchemaIDs(ctx context.Context, s Store, inUse, count int32, nowMs int64) (highest int32, err error) {
	var next int64
	err = changeSchemaIDs(ctx, s, func(ids SchemaIDs, exists bool) *SchemaIDs {
		next = max(ids.Highest+ids.skipped(nowMs), int64(inUse)) + int64(count)
		if exists && next == ids.Highest {
			return nil
		}
		return &SchemaIDs{Highest: next, AtMs: nowMs}
	})
	if err == nil && next > math.MaxInt32 && count > 0 {
		err = ErrNoSchemaIDs
	}
	return int32(min(next, math.MaxInt32)), err
}

// markSchemaIDs adapts a store that is older than the logs. Without the node, the highest id in _schemas will count.
func markSchemaIDs(ctx context.Context, s Store) error {
	err := changeSchemaIDs(ctx, s, func(ids SchemaIDs, exists bool) *SchemaIDs {
		if !exists {
			return nil
		}
		ids.Restored = true
		return &ids
	})
	if errors.Is(err, errDamagedSchemaIDs) { // the registry reports it, and gives out no ids
		return nil
	}
	return err
}

var errDamagedSchemaIDs = errors.New(SchemaIDPath + " is damaged")

// changeSchemaIDs replaces the node, unless change returns nil.
func changeSchemaIDs(ctx context.Context, s Store, change func(ids SchemaIDs, exists bool) *SchemaIDs) error {
	for {
		var reads Reads
		stored := Read(&reads, SchemaIDPath, DecodeSchemaIDs)
		switch err := reads.Do(ctx, s); {
		case err != nil:
			return fmt.Errorf("read %s: %w", SchemaIDPath, err)
		case stored.Malformed:
			return fmt.Errorf("%w: %w; repair the node", errDamagedSchemaIDs, stored.Err)
		case stored.Exists() && stored.Err != nil:
			return fmt.Errorf("read %s: %w", SchemaIDPath, stored.Err)
		}
		next := change(stored.Value, stored.Exists())
		if next == nil {
			return nil
		}
		ops := []Op{Create(SchemaIDPath, EncodeSchemaIDs(*next))}
		if stored.Exists() {
			ops = []Op{CheckSame(SchemaIDPath, stored.Stat), Set(SchemaIDPath, EncodeSchemaIDs(*next), stored.Stat.Version)}
		}
		_, err := s.Multi(ctx, ops...)
		if err == nil {
			return nil
		}
		if !errors.Is(err, ErrBadVersion) && !errors.Is(err, ErrNodeExists) {
			return fmt.Errorf("write %s: %w", SchemaIDPath, err)
		}
	}
}
