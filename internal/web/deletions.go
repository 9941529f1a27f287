package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"klamm/internal/controller/driver"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

const (
	// forwardedHeader marks a request that another broker has forwarded. It is not forwarded again.
	forwardedHeader = "Klamm-Forwarded"
	forwardTimeout  = 5 * time.Second
	// deletionsBytesMax limits the controller's answer. Each replica takes a few hundred bytes.
	deletionsBytesMax = 64 << 20
)

// Deletions returns the running and waiting deletions of the topics that pass sees. Only the controller knows them.
// Other brokers forward the question to its web address, unless the question was forwarded to them.
func (s *Resources) Deletions(ctx context.Context, forwarded bool, sees func(topic string) bool) ([]klammapi.Deletion, error) {
	all, err := s.allDeletions(ctx, forwarded)
	return slices.DeleteFunc(all, func(d klammapi.Deletion) bool { return !sees(d.Topic) }), err
}

func (s *Resources) allDeletions(ctx context.Context, forwarded bool) ([]klammapi.Deletion, error) {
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

func (s *Resources) deletion(ctx context.Context, topic string, forwarded bool, sees func(topic string) bool) (any, error) {
	all, err := s.Deletions(ctx, forwarded, sees)
	if err != nil {
		return nil, err
	}
	for _, d := range all {
		if d.Topic == topic {
			return d, nil
		}
	}
	if e, ok := s.Controller.EndedDeletion(topic); ok && sees(topic) {
		if e.Began.IsZero() {
			e.Began = e.Ended
		}
		ended := e.Ended.UTC()
		return klammapi.Deletion{Topic: topic, Phase: "ended", QueuedAt: e.Began.UTC(), EndedAt: &ended, By: e.By, Reasons: []klammapi.DeletionReason{}, Replicas: []klammapi.ReplicaDeletion{}}, nil
	}
	return nil, &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf("topic %q is not being deleted", topic)}
}

// askController forwards a request for deletions to the controller.
func (s *Resources) askController(ctx context.Context, forwarded bool) ([]klammapi.Deletion, error) {
	id := s.Controller.ActiveControllerID()
	if id == cluster.NoBroker || forwarded {
		return nil, &klammapi.Refusal{Status: http.StatusServiceUnavailable, Text: fmt.Sprintf("broker %d is not the controller, and does not know the controller at the moment; try again", s.Broker)}
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	addr, err := s.webAddressOf(ctx, id)
	if err != nil {
		return nil, err
	}
	out, err := fetchDeletions(ctx, addr)
	if err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadGateway, Text: fmt.Sprintf("broker %d, the controller, gave no usable answer on %s: %v; ask it directly, or set its web.listen to an address that other brokers can reach", id, addr, err)}
	}
	return out, nil
}

// webAddressOf reads the web address from a broker's registration.
func (s *Resources) webAddressOf(ctx context.Context, id cluster.BrokerID) (string, error) {
	node, err := s.Store.Get(ctx, coord.BrokerPath(id))
	if err != nil {
		return "", fmt.Errorf("find the web address of broker %d: %w", id, err)
	}
	reg, err := coord.DecodeBroker(node.Data)
	if err != nil {
		return "", fmt.Errorf("find the web address of broker %d: %w", id, err)
	}
	if reg.Klamm == nil || reg.Klamm.Web == "" {
		return "", &klammapi.Refusal{Status: http.StatusConflict, Text: fmt.Sprintf("broker %d, the controller, has no web address: it runs Kafka, or its web.listen is empty", id)}
	}
	return reg.Klamm.Web, nil
}

func fetchDeletions(ctx context.Context, addr string) ([]klammapi.Deletion, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/api/v1/deletions", http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set(forwardedHeader, "1")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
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
