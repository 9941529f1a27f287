package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/controller"
	"klamm/internal/controller/driver"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

const (
	forwardTimeout = 5 * time.Second
	// A request waits for an election for electionWait, and asks again after each electionPause.
	electionWait, electionPause = 5 * time.Second, 50 * time.Millisecond
)

// isLocal reports whether this broker must not forward the request. Clients with Kafka's protocol ask the controller
// directly.
func (r *request) isLocal() bool { return r.over == kafka }

func (s *Server) deletions(r *request) (any, error) { return s.awaitDeletions(r) }

// awaitDeletions is like deletionsOf, but waits for an election, because a client of the web address cannot follow it.
func (s *Server) awaitDeletions(r *request) ([]klammapi.Deletion, error) {
	election, cancel := context.WithTimeout(r, electionWait)
	defer cancel()
	for {
		all, err := s.deletionsOf(r, r.isLocal(), r.Sees)
		if r.isLocal() || klammapi.StatusOf(err) != http.StatusServiceUnavailable || !wait.Sleep(election, electionPause) {
			return all, err
		}
	}
}

// deletionsOf returns the running and waiting deletions of the topics that pass sees. Only the controller knows them.
// Other brokers forward the question to it, unless the question was forwarded to them.
func (s *Server) deletionsOf(ctx context.Context, forwarded bool, sees func(topic string) bool) ([]klammapi.Deletion, error) {
	all, err := s.allDeletions(ctx, forwarded)
	return slices.DeleteFunc(all, func(d klammapi.Deletion) bool { return !sees(d.Topic) }), err
}

func (s *Server) allDeletions(ctx context.Context, forwarded bool) ([]klammapi.Deletion, error) {
	ds, err := s.Controller.Deletions(ctx)
	if errors.Is(err, driver.ErrNotController) {
		return s.askController(ctx, forwarded)
	}
	if err != nil {
		return nil, err
	}
	out := make([]klammapi.Deletion, 0, len(ds))
	for _, d := range ds {
		v := deletionView(d)
		_, v.By = s.Controller.DeletionAsked(d.Name)
		out = append(out, v)
	}
	return out, nil
}

func (s *Server) deletion(r *request) (any, error) {
	topic := r.args["topic"]
	all, err := s.awaitDeletions(r)
	if err != nil {
		return nil, err
	}
	for _, d := range all {
		if d.Topic == topic {
			return d, nil
		}
	}
	if e, ok := s.Controller.EndedDeletion(topic); ok && r.Sees(topic) {
		if e.Began.IsZero() {
			e.Began = e.Ended
		}
		ended := e.Ended.UTC()
		return klammapi.Deletion{Topic: topic, Phase: "ended", QueuedAt: e.Began.UTC(), EndedAt: &ended, By: e.By, Reasons: []klammapi.DeletionReason{}, Replicas: []klammapi.ReplicaDeletion{}}, nil
	}
	return nil, &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf("topic %q is not being deleted", topic)}
}

// askController forwards a request for deletions to the controller.
func (s *Server) askController(ctx context.Context, forwarded bool) ([]klammapi.Deletion, error) {
	id := s.Controller.ActiveControllerID()
	if id == cluster.NoBroker || id == s.Broker.ID || forwarded {
		return nil, &klammapi.Refusal{Status: http.StatusServiceUnavailable, Text: fmt.Sprintf("broker %d is not the controller, and does not know the controller at the moment; try again", s.Broker.ID)}
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	client := s.Peers.NewClient()
	defer client.Close()
	out := []klammapi.Deletion{}
	switch err := client.Call(ctx, id, "/deletions", nil, &out); {
	case err == nil:
		return out, nil
	case klammapi.StatusOf(err) == http.StatusServiceUnavailable:
		return nil, &klammapi.Refusal{Status: http.StatusServiceUnavailable,
			Text: fmt.Sprintf("broker %d is busy, or is not the controller at the moment; try again", id)}
	case s.runsKafka(ctx, id):
		return nil, &klammapi.Refusal{Status: http.StatusConflict,
			Text: fmt.Sprintf("broker %d, the controller, runs Kafka, which does not describe its deletions", id)}
	default:
		return nil, &klammapi.Refusal{Status: http.StatusBadGateway,
			Text: fmt.Sprintf("broker %d, the controller, gave no usable answer: %v; ask it directly", id, err)}
	}
}

// runsKafka reports whether the registration of a broker is that of Kafka.
func (s *Server) runsKafka(ctx context.Context, id cluster.BrokerID) bool {
	node, err := s.Store.Get(ctx, coord.BrokerPath(id))
	if err != nil {
		return false
	}
	reg, err := coord.DecodeBroker(node.Data)
	return err == nil && reg.Klamm == nil
}

// finishDeletion asks the controller to end a deletion without the offline replicas of a broker.
func (s *Server) finishDeletion(r *request) (any, error) {
	topic := r.args["topic"]
	without, err := r.broker()
	if err != nil {
		return nil, err
	}
	result, err := askController[controller.FinishDeletionResult](r, s, controller.FinishDeletion{Topic: topic, Without: without})
	if err != nil {
		return nil, err
	}
	switch result.Err {
	case cluster.None:
		return done{}, nil
	case cluster.UnknownTopicOrPartition:
		return nil, &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf("topic %q is not being deleted", topic)}
	case cluster.UnknownTopicID:
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("topic %s has no id, so its deletion has to wait for every broker", topic)}
	case cluster.InvalidRequest:
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("the deletion of %s does not wait for an offline replica of broker %d", topic, without)}
	}
	return nil, &klammapi.Refusal{Status: http.StatusConflict, Text: fmt.Sprintf("broker %d is no longer the controller", s.Broker.ID)}
}
