package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

// Change is a change for which Kafka's protocol has no request.
type Change struct {
	What  string // for the audit
	Topic string // "" if it is not about a topic
	// Do makes the change. The caller must check that the client may alter the cluster.
	Do func(context.Context) error
}

// Change returns the change at a path, or nil if the path is not that of a change.
func (s *Resources) Change(path string) *Change {
	switch p := strings.SplitN(path, "/", 6); { // a client can send any number of slashes
	case path == "/controller/move":
		return &Change{What: "move the controller", Do: s.moveController}
	case len(p) == 4 && p[1] == "brokers" && p[3] == "leftovers":
		return &Change{What: "forget broker " + p[2], Do: withBroker(p[2], s.forgetLeftovers)}
	case len(p) == 5 && p[1] == "deletions" && p[3] == "without":
		finish := func(ctx context.Context, id cluster.BrokerID) error { return s.finishDeletion(ctx, p[2], id) }
		return &Change{What: "finish the deletion of topic " + p[2] + " without broker " + p[4], Topic: p[2], Do: withBroker(p[4], finish)}
	}
	return nil
}

// withBroker passes the broker id from a path to a change.
func withBroker(name string, do func(context.Context, cluster.BrokerID) error) func(context.Context) error {
	return func(ctx context.Context) error {
		id, ok := coord.ParseBrokerName(name)
		if !ok {
			return &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("%q is not the id of a broker", name)}
		}
		return do(ctx, id)
	}
}

// finishDeletion asks the controller to end a deletion without the offline replicas of a broker.
func (s *Resources) finishDeletion(ctx context.Context, topic string, without cluster.BrokerID) error {
	answered := make(chan cluster.ErrorCode, 1)
	s.Controller.Ask(controller.FinishDeletion{Topic: topic, Without: without}, func(r controller.Reply) { answered <- r.(controller.FinishDeletionResult).Err })
	var code cluster.ErrorCode
	select {
	case code = <-answered:
	case <-ctx.Done():
		return ctx.Err()
	}
	switch code {
	case cluster.None:
		return nil
	case cluster.UnknownTopicOrPartition:
		return &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf("topic %q is not being deleted", topic)}
	case cluster.UnknownTopicID:
		return &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("topic %s has no id, so its deletion has to wait for every broker", topic)}
	case cluster.InvalidRequest:
		return &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("the deletion of %s does not wait for an offline replica of broker %d", topic, without)}
	}
	return &klammapi.Refusal{Status: http.StatusConflict, Text: fmt.Sprintf("broker %d is no longer the controller", s.Broker)}
}

// moveController ends this broker's term as controller. Every broker then takes part in the election.
func (s *Resources) moveController(ctx context.Context) error {
	if !s.Controller.IsActive() {
		return &klammapi.Refusal{Status: http.StatusConflict, Text: fmt.Sprintf("broker %d is no longer the controller", s.Broker)}
	}
	_, err := s.Store.Multi(ctx, coord.Delete(coord.ControllerPath, coord.AnyVersion))
	if err != nil && !errors.Is(err, coord.ErrNoNode) {
		return fmt.Errorf("end the controller's term: %w", err)
	}
	return nil
}

// forgetLeftovers deletes the list of replicas that an absent broker must remove. If the broker returns later, it keeps
// their files, because the store does not know their topics.
func (s *Resources) forgetLeftovers(ctx context.Context, id cluster.BrokerID) error {
	if _, err := s.Store.Get(ctx, coord.BrokerPath(id)); err == nil {
		return &klammapi.Refusal{Status: http.StatusConflict, Text: fmt.Sprintf("broker %d is running, and removes its leftovers by itself", id)}
	} else if !errors.Is(err, coord.ErrNoNode) {
		return err
	}
	notes, err := coord.List(ctx, s.Store, coord.LeftoversOfPath(id))
	if err != nil {
		return err
	}
	for _, note := range notes {
		_, err := s.Store.Multi(ctx, coord.Delete(coord.LeftoversOfPath(id)+"/"+note, coord.AnyVersion))
		if err != nil && !errors.Is(err, coord.ErrNoNode) {
			return fmt.Errorf("delete the list of leftovers of broker %d: %w", id, err)
		}
	}
	return nil
}
