package api

import (
	"context"
	"fmt"

	"klamm/internal/broker/settings"
	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// GrowInternalTopics starts the reassignments of topics.Manager.PlanGrowth, if this broker is the controller.
func (h *Handlers) GrowInternalTopics(ctx context.Context) error {
	if !h.d.Controller.IsActive() {
		return nil
	}
	plan, err := h.topics.PlanGrowth(ctx)
	for _, g := range plan {
		if e := h.grow(ctx, g); e.Failed() {
			return fmt.Errorf("add replicas to topic %s: %s %s", g.Topic, e.Code, e.Message)
		}
		h.d.Log.Info("raising the replication factor of an internal topic, because the cluster has grown",
			"topic", g.Topic, "replicas", g.Factor)
	}
	return err
}

// grow changes the setting first, because nothing would remind the next controller of it after the reassignment.
func (h *Handlers) grow(ctx context.Context, g topics.Growth) cluster.APIError {
	if g.UnsetsMinISR {
		unset := &settings.Alteration{Entity: settings.Entity{Kind: coord.TopicConfigs, Name: g.Topic},
			Edit: config.Edit{Changes: []config.Change{{Name: config.MinISRKey, Op: config.Delete}}}}
		if h.settings.Alter(ctx, []*settings.Alteration{unset}, false); unset.Err.Failed() {
			return unset.Err
		}
	}
	answered := make(chan controller.AlterPartitionReassignmentsResult, 1)
	askController(h, controller.AlterPartitionReassignments{Partitions: g.Partitions},
		func(r controller.AlterPartitionReassignmentsResult) { answered <- r })
	select {
	case <-ctx.Done():
		return cluster.APIError{Code: cluster.RequestTimedOut}
	case r := <-answered:
		for _, p := range r.Partitions {
			if p.Err != cluster.None {
				return cluster.APIError{Code: p.Err, Message: p.Message}
			}
		}
		return cluster.APIError{Code: r.Err}
	}
}
