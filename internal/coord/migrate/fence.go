package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"klamm/internal/coord"
)

// A store that the cluster does not use is closed. With another cluster id, a broker of Kafka or of any release refuses
// to start if it has data. With a controller that never leaves, one without data is never told to do anything.
const (
	closedSuffix     = "-is-not-here-see-klamm-engine-status"
	closedController = math.MaxInt32
)

// ClosedID returns the data of coord.ClusterIDPath in a closed store.
func ClosedID(id string) []byte { return coord.EncodeClusterID(id + closedSuffix) }

// ClosedController returns the data of coord.ControllerPath in a closed store.
func ClosedController() []byte {
	return coord.EncodeController(coord.ControllerNode{BrokerID: closedController, Version: 1})
}

// openID returns the data of coord.ClusterIDPath as it was before the store was closed.
func openID(data []byte) []byte {
	id, _ := coord.DecodeClusterID(data) // a malformed one stays as it is
	if id, ok := strings.CutSuffix(id, closedSuffix); ok {
		return coord.EncodeClusterID(id)
	}
	return data
}

// FencePath is the node that names the migrations for which the store of a stopped cluster is closed.
const FencePath = coord.KlammPath + "/fence"

type fence struct {
	Version int      `json:"version"`
	By      []string `json:"by"`
}

func decodeFence(data []byte) (f fence, err error) {
	err = json.Unmarshal(data, &f)
	return f, err
}

// FencedError reports that a migration has left a store.
type FencedError struct{ By []string }

// Error names the migrations and the way back.
func (e *FencedError) Error() string {
	return fmt.Sprintf("this metadata store is fenced, because the cluster has left it (%s). Complete that migration on "+
		"this broker, or undo it. If nothing has run on the new one: klamm cluster unfence", strings.Join(e.By, ", "))
}

// CheckFence returns a *FencedError if the store is fenced.
func CheckFence(ctx context.Context, s coord.Store) error {
	var reads coord.Reads
	found := coord.Read(&reads, FencePath, decodeFence)
	if err := reads.Do(ctx, s); err != nil || !found.Exists() {
		return err
	}
	return &FencedError{found.Value.By}
}

// Fence closes the store of a stopped cluster on behalf of a migration. It is safe to repeat.
func Fence(ctx context.Context, s coord.Store, by string) error {
	if err := coord.EnsurePath(ctx, s, coord.KlammPath, nil); err != nil {
		return err
	}
	return changeFence(ctx, s, func(all []string) []string {
		return slices.Compact(slices.Sorted(slices.Values(append(all, by))))
	})
}

// Unfence takes back the fences of migrations. The store opens with the last one. It is safe to repeat.
func Unfence(ctx context.Context, s coord.Store, by ...string) error {
	return changeFence(ctx, s, func(all []string) []string {
		return slices.DeleteFunc(all, func(one string) bool { return slices.Contains(by, one) })
	})
}

func changeFence(ctx context.Context, s coord.Store, change func(by []string) []string) error {
	for {
		ops, err := fenceWrites(ctx, s, change)
		if err != nil || len(ops) == 0 {
			return err
		}
		_, err = s.Multi(ctx, ops...)
		if errors.Is(err, coord.ErrNodeExists) {
			return fmt.Errorf("%w: there is a controller", ErrRegistered)
		}
		if !errors.Is(err, coord.ErrBadVersion) { // otherwise the migration of another node was faster
			return err
		}
	}
}

// fenceWrites returns one transaction. Each begins with the cluster's id, whose version also ends a broker's writes.
func fenceWrites(ctx context.Context, s coord.Store, change func(by []string) []string) ([]coord.Op, error) {
	var reads coord.Reads
	id, found := coord.Read(&reads, coord.ClusterIDPath, coord.DecodeClusterID), coord.Read(&reads, FencePath, decodeFence)
	if err := reads.Do(ctx, s); err != nil {
		return nil, err
	}
	by := change(found.Value.By)
	data, _ := json.Marshal(fence{Version: 1, By: by}) // no field can fail
	setID := func(data []byte) coord.Op { return coord.Set(id.Path, data, id.Stat.Version) }
	switch {
	case len(by) == 0 && !found.Exists():
		return nil, nil
	case id.Err != nil:
		return nil, fmt.Errorf("read the cluster id: %w", id.Err)
	case len(by) == 0:
		return []coord.Op{setID(openID(id.Data)), coord.Delete(FencePath, coord.AnyVersion),
			coord.Delete(coord.ControllerPath, coord.AnyVersion)}, nil
	case found.Exists():
		return []coord.Op{setID(id.Data), coord.Set(FencePath, data, coord.AnyVersion)}, nil
	}
	return []coord.Op{setID(ClosedID(id.Value)), coord.Create(FencePath, data),
		coord.Create(coord.ControllerPath, ClosedController())}, nil
}
