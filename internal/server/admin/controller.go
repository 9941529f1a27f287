package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
)

// controllerStatus omits the details of events from a client that may not describe the cluster, and from the web API
// if there are access rules: they can contain names of topics.
func (s *Server) controllerStatus(r *request) (any, error) {
	status := s.Controller.Status()
	if !r.SeesCluster || r.over == web && s.Rules != nil {
		status.Events = slices.Clone(status.Events)
		for i := range status.Events {
			status.Events[i].Detail = ""
		}
	}
	return status, nil
}

func (s *Server) recoveries(r *request) (any, error) { return s.recoveriesOf(r, r.Sees) }

// recoveriesOf returns the partitions that wait for a more complete replica, of the topics that pass sees. Only the
// controller knows them.
func (s *Server) recoveriesOf(ctx context.Context, sees func(topic string) bool) ([]klammapi.Recovery, error) {
	waiting, err := s.Controller.WaitingPartitions(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(waiting, func(a, b controller.WaitingPartition) int { return a.Compare(b.TopicPartition) })
	out := []klammapi.Recovery{}
	for _, p := range waiting {
		if sees(p.Topic) {
			out = append(out, klammapi.Recovery{Topic: p.Topic, Partition: p.Partition, Reason: p.Detail})
		}
	}
	return out, nil
}

// moveController ends this broker's term as controller. Every broker then takes part in the election.
func (s *Server) moveController(r *request) (any, error) {
	if !s.Controller.IsActive() {
		return nil, &klammapi.Refusal{Status: http.StatusConflict, Text: fmt.Sprintf("broker %d is no longer the controller", s.Broker.ID)}
	}
	_, err := s.Store.Multi(r, coord.Delete(coord.ControllerPath, coord.AnyVersion))
	if err != nil && !errors.Is(err, coord.ErrNoNode) {
		return nil, fmt.Errorf("end the controller's term: %w", err)
	}
	return done{}, nil
}

// askController waits for the reply of this broker's controller.
func askController[R controller.Reply](ctx context.Context, s *Server, req controller.Request) (reply R, _ error) {
	replied := make(chan controller.Reply, 1)
	s.Controller.Ask(req, func(r controller.Reply) { replied <- r })
	select {
	case r := <-replied:
		return r.(R), nil
	case <-ctx.Done():
		return reply, ctx.Err()
	}
}
