package coord

import (
	"context"
	"errors"
	"fmt"

	"klamm/internal/protocol/cluster"
)

// Term is one term of a controller. The controller guards all its writes by EpochVersion, so no write is applied
// after the election of another controller.
type Term struct {
	Controller   cluster.BrokerID
	Epoch        cluster.ControllerEpoch
	EpochVersion int32 // data version of /controller_epoch
}

// Guard returns the guard that fences a Batch or DeleteTree by the term.
func (t Term) Guard() *Guard { return &Guard{Path: ControllerEpochPath, Version: t.EpochVersion} }

// ActiveController returns the id of the controller, or NoBroker if there is none.
func ActiveController(ctx context.Context, s Store) (cluster.BrokerID, error) {
	node, err := s.Get(ctx, ControllerPath)
	if errors.Is(err, ErrNoNode) {
		return cluster.NoBroker, nil
	}
	if err != nil {
		return cluster.NoBroker, fmt.Errorf("read controller: %w", err)
	}
	n, err := DecodeController(node.Data)
	if err != nil {
		return cluster.NoBroker, err
	}
	return n.BrokerID, nil
}

// Elect makes the broker of n the controller: one transaction creates /controller and writes the new epoch. After its
// success, writes of earlier terms fail. It returns ErrNodeExists if there is a controller, and ErrBadVersion if
// /controller_epoch no longer has the given version, because another broker was elected meanwhile.
// Kafka: KafkaZkClient.registerControllerAndIncrementControllerEpoch.
func Elect(ctx context.Context, s Store, sess Session, n ControllerNode, epoch cluster.ControllerEpoch, version int32) (Term, error) {
	results, err := s.Multi(ctx,
		CreateEphemeral(ControllerPath, EncodeController(n), sess),
		Set(ControllerEpochPath, EncodeControllerEpoch(epoch), version))
	if err != nil {
		return Term{}, fmt.Errorf("elect controller: %w", err)
	}
	return Term{n.BrokerID, epoch, results[1].Stat.Version}, nil
}

// ControllerEpoch returns the epoch of the last election and the data version of /controller_epoch. It returns
// ErrNoNode if that node is absent, as in a new cluster.
func ControllerEpoch(ctx context.Context, s Store) (cluster.ControllerEpoch, int32, error) {
	node, err := s.Get(ctx, ControllerEpochPath)
	if err != nil {
		return 0, 0, fmt.Errorf("read controller epoch: %w", err)
	}
	epoch, err := DecodeControllerEpoch(node.Data)
	return epoch, node.Stat.Version, err
}

// CreateControllerEpoch creates /controller_epoch with epoch 0, at version 0.
func CreateControllerEpoch(ctx context.Context, s Store) error {
	if _, err := s.Multi(ctx, Create(ControllerEpochPath, EncodeControllerEpoch(0))); err != nil {
		return fmt.Errorf("create controller epoch: %w", err)
	}
	return nil
}

// readOrCreateControllerEpoch is ControllerEpoch for a store that may not have the node yet.
func readOrCreateControllerEpoch(ctx context.Context, s Store) (cluster.ControllerEpoch, int32, error) {
	epoch, version, err := ControllerEpoch(ctx, s)
	if !errors.Is(err, ErrNoNode) {
		return epoch, version, err
	}
	err = CreateControllerEpoch(ctx, s)
	if errors.Is(err, ErrNodeExists) || errors.Is(err, ErrUnknownOutcome) {
		return ControllerEpoch(ctx, s)
	}
	return 0, 0, err
}

// Resign deletes /controller if the term is still current, so that every broker takes part in an election. It returns
// ErrFenced if there is a newer controller, and nil if /controller does not exist.
func Resign(ctx context.Context, s Store, t Term) error {
	results, err := s.Batch(ctx, t.Guard(), []Op{Delete(ControllerPath, AnyVersion)})
	if err == nil {
		err = results[0].Err
	}
	if err != nil && !errors.Is(err, ErrNoNode) {
		return fmt.Errorf("resign as controller: %w", err)
	}
	return nil
}
