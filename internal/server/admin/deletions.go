package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"klamm/internal/base/httpclient"
	"klamm/internal/base/wait"
	"klamm/internal/controller"
	"klamm/internal/controller/driver"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

const (
	// ForwardedHeader marks a request that another broker has forwarded. It is not forwarded again.
	ForwardedHeader = "Klamm-Forwarded"
	forwardTimeout  = 5 * time.Second
	// A request waits for an election for electionWait, and asks again after each electionPause.
	electionWait, electionPause = 5 * time.Second, 50 * time.Millisecond
	// deletionsBytesMax limits the controller's answer. Each replica takes a few hundred bytes.
	deletionsBytesMax = 64 << 20
)

// isLocal reports whether this broker must not forward the request. Clients with Kafka's protocol ask the controller
// directly.
func (r *request) isLocal() bool { return r.over == kafka || r.Forwarded }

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
// Other brokers forward the question to its web address, unless the question was forwarded to them.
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
	addr, err := s.webAddressOf(ctx, id)
	if err != nil {
		return nil, err
	}
	out, err := fetchDeletions(ctx, addr)
	if errors.Is(err, errUnavailable) {
		return nil, &klammapi.Refusal{Status: http.StatusServiceUnavailable, Text: fmt.Sprintf("broker %d is busy, or is not the controller at the moment; try again", id)}
	}
	if err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadGateway, Text: fmt.Sprintf("broker %d, the controller, gave no usable answer on %s: %v; ask it directly, or set its web.listen to an address that other brokers can reach", id, addr, err)}
	}
	return out, nil
}

// webAddressOf reads the web address from a broker's registration.
func (s *Server) webAddressOf(ctx context.Context, id cluster.BrokerID) (string, error) {
	node, err := s.Store.Get(ctx, coord.BrokerPath(id))
	if err != nil {
		return "", fmt.Errorf("find the HTTP listener of broker %d: %w", id, err)
	}
	reg, err := coord.DecodeBroker(node.Data)
	if err != nil {
		return "", fmt.Errorf("find the HTTP listener of broker %d: %w", id, err)
	}
	if reg.Klamm == nil || reg.Klamm.Web == "" {
		return "", &klammapi.Refusal{Status: http.StatusConflict, Text: fmt.Sprintf("broker %d, the controller, has no HTTP listener: it runs Kafka, or its web.listen is empty", id)}
	}
	return reg.Klamm.Web, nil
}

var errUnavailable = errors.New("the HTTP listener cannot answer at the moment")

func fetchDeletions(ctx context.Context, addr string) ([]klammapi.Deletion, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/api/v1/deletions", http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set(ForwardedHeader, "1")
	resp, err := (&http.Client{Transport: httpclient.Direct(nil)}).Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode == http.StatusServiceUnavailable {
		return nil, errUnavailable
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %s", resp.Status)
	}
	out := []klammapi.Deletion{}
	err = json.NewDecoder(http.MaxBytesReader(nil, resp.Body, deletionsBytesMax)).Decode(&out)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, fmt.Errorf("its list of deletions has more than %d MiB", deletionsBytesMax>>20)
	}
	return out, err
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
