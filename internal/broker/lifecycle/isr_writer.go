package lifecycle

import (
	"context"
	"errors"

	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// ISRWriter writes the ISRs of partitions that this broker leads to the store. Leaders do this with inter-broker
// protocols before 2.7-IV2; later ones send AlterPartition to the controller. It is a replica.StateStore.
type ISRWriter struct{ Store coord.Store }

// WriteStates implements replica.StateStore.
func (w ISRWriter) WriteStates(ctx context.Context, states []replica.StateWrite) ([]replica.StateWriteResult, error) {
	in := make([]coord.StateWrite, len(states))
	for i, state := range states {
		in[i] = coord.StateWrite(state)
	}
	results, err := coord.WriteStates(ctx, w.Store, in)
	if err != nil {
		return nil, err
	}
	out := make([]replica.StateWriteResult, len(results))
	for i, r := range results {
		switch {
		case r.Err == nil:
			out[i].State = r.State
		case errors.Is(r.Err, coord.ErrNoNode):
			out[i].Code = cluster.UnknownTopicOrPartition
		default:
			out[i].Code = cluster.InvalidUpdateVersion
		}
	}
	return out, nil
}

// Confirm implements replica.StateStore.
func (w ISRWriter) Confirm(ctx context.Context) error {
	_, err := w.Store.Get(ctx, coord.ControllerPath)
	if errors.Is(err, coord.ErrNoNode) {
		return nil
	}
	return err
}

// NotifyISRChange implements replica.StateStore.
func (w ISRWriter) NotifyISRChange(ctx context.Context, tps []cluster.TopicPartition) error {
	return coord.NotifyISRChange(ctx, w.Store, tps)
}
