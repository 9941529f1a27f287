package storeops

import (
	"context"
	"errors"
	"fmt"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

func (o *storeOp) readController(ctx context.Context) (controller.StoreValue, error) {
	id, err := coord.ActiveController(ctx, o.Store)
	return controller.ControllerRead{Broker: id}, err
}

// readControllerEpoch is the first step of every election. During a migration to KRaft it returns an error, because the
// brokers no longer belong to a controller that the metadata store elects.
func (o *storeOp) readControllerEpoch(ctx context.Context) (controller.StoreValue, error) {
	if err := coord.RefuseMigration(ctx, o.Store); err != nil {
		return nil, err
	}
	epoch, version, err := coord.ControllerEpoch(ctx, o.Store)
	if errors.Is(err, coord.ErrNoNode) {
		return controller.ControllerEpochRead{}, nil
	}
	return controller.ControllerEpochRead{Exists: true, Epoch: epoch, Version: version}, err
}

func (o *storeOp) createControllerEpoch(ctx context.Context) (controller.StoreValue, error) {
	err := coord.CreateControllerEpoch(ctx, o.Store)
	if errors.Is(err, coord.ErrNodeExists) {
		return o.readControllerEpoch(ctx)
	}
	return controller.ControllerEpochRead{Exists: true}, err
}

func (o *storeOp) elect(ctx context.Context, op controller.Elect) (controller.StoreValue, error) {
	me := coord.ControllerNode{BrokerID: op.Broker, TimestampMs: o.Wall(op.At), KRaftEpoch: coord.NoKRaftEpoch}
	term, err := coord.Elect(ctx, o.Store, o.Session, me, op.Epoch, op.Version)
	switch {
	case err == nil:
		return controller.ElectResult{Status: controller.ItemOK, Version: term.EpochVersion}, nil
	case errors.Is(err, coord.ErrNodeExists):
		return controller.ElectResult{Status: controller.ItemExists}, nil
	case errors.Is(err, coord.ErrBadVersion), errors.Is(err, coord.ErrNoNode):
		return controller.ElectResult{Status: controller.ItemConflict}, nil
	default:
		return nil, err
	}
}

// readBrokers reads the registrations. It logs a malformed one and treats the broker as absent.
func (o *storeOp) readBrokers(ctx context.Context) (controller.StoreValue, error) {
	names, err := o.children(ctx, coord.BrokerIDsPath)
	if err != nil {
		return nil, err
	}
	var reads coord.Reads
	var ids []cluster.BrokerID
	var brokers []*coord.Found[coord.BrokerNode]
	for _, name := range names {
		if id, ok := coord.ParseBrokerName(name); ok {
			ids, brokers = append(ids, id), append(brokers, reads.Broker(id))
		}
	}
	if err := reads.Do(ctx, o.Store); err != nil {
		return nil, fmt.Errorf("read brokers: %w", err)
	}
	var out controller.BrokersRead
	for i, b := range brokers {
		if b.Malformed {
			o.Log.Warn("cannot decode the registration of a broker, treating the broker as absent", "path", b.Path, "err", b.Err)
			continue
		}
		ok, err := o.mayRead(b.Path, b.Err)
		if err != nil {
			return nil, err
		}
		if ok {
			out.Brokers = append(out.Brokers, b.Value.Broker(ids[i], cluster.BrokerEpoch(b.Stat.Czxid)))
		}
	}
	known, err := o.children(ctx, coord.KlammBrokersPath)
	for _, name := range known {
		if id, ok := coord.ParseBrokerName(name); ok {
			out.Klamm = append(out.Klamm, id)
		}
	}
	return out, err
}

// children returns a node's children; an absent node has none.
func (o *storeOp) children(ctx context.Context, path string) ([]string, error) {
	names, err := coord.List(ctx, o.Store, path)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", path, err)
	}
	return names, nil
}
