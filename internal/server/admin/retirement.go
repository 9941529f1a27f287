package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"klamm/internal/broker/settings"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

func (s *Server) retired(r *request) (any, error) { return coord.ReadRetired(r, s.Store) }

// retire keeps new replicas away from a broker.
func (s *Server) retire(r *request) (any, error) {
	id, err := r.broker()
	if err != nil {
		return nil, err
	}
	return done{}, coord.SetRetired(r, s.Store, id, true)
}

// reinstate lets a broker get replicas again. If it still runs after its dismissal, its defaults and its version count
// again, too.
func (s *Server) reinstate(r *request) (any, error) {
	id, err := r.broker()
	if err != nil {
		return nil, err
	}
	runs, err := s.isRegistered(r, id)
	if err == nil && runs {
		err = coord.KeepKlammBroker(r, s.Store, id)
	}
	if err != nil {
		return nil, err
	}
	return done{}, coord.SetRetired(r, s.Store, id, false)
}

func (s *Server) join(r *request) (any, error) {
	var wanted klammapi.Succession
	err := json.Unmarshal(r.Body, &wanted)
	if err == nil {
		err = s.Coordination.Join(wanted)
	}
	if err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: err.Error()}
	}
	return done{}, nil
}

func (s *Server) joining(*request) (any, error) { return s.Coordination.Joining(), nil }

// hiddenReplicas counts the replicas on each broker whose topics the client may not describe. Without that number, a
// plan would take its filtered metadata for the whole cluster.
func (s *Server) hiddenReplicas(r *request) (any, error) {
	hidden := map[int32]int{}
	for id, n := range countPartitions(s.Topics.Image(), func(topic string) bool { return !r.Sees(topic) }).Brokers {
		hidden[id] = n.Copies
	}
	return hidden, nil
}

// confirmEmpty returns a refusal unless the controller finds no assignment with a broker.
func (s *Server) confirmEmpty(ctx context.Context, id cluster.BrokerID) error {
	count, err := askController[controller.CountReplicasResult](ctx, s, controller.CountReplicas{Broker: id})
	refusal := &klammapi.Refusal{Status: http.StatusPreconditionFailed}
	switch {
	case err != nil:
		return err
	case count.Err != cluster.None:
		refusal.Status, refusal.Text = http.StatusConflict, fmt.Sprintf("broker %d is no longer the controller", s.Broker.ID)
	case count.Replicas > 0:
		refusal.Text = fmt.Sprintf("broker %d still has %s, so do not stop it. Run the command again, as a user who may "+
			"describe all topics", id, klammapi.Plural(count.Replicas, "replica"))
	case count.Unknown > 0:
		refusal.Text = fmt.Sprintf("broker %d may have replicas of %s whose assignment cannot be read; see the controller's log",
			id, klammapi.Plural(count.Unknown, "topic"))
	default:
		return nil
	}
	return refusal
}

func (s *Server) isRegistered(ctx context.Context, id cluster.BrokerID) (bool, error) {
	_, err := s.Store.Get(ctx, coord.BrokerPath(id))
	if errors.Is(err, coord.ErrNoNode) {
		return false, nil
	}
	return err == nil, err
}

// dismiss is the last step of a decommission. It is safe to repeat.
func (s *Server) dismiss(r *request) (any, error) {
	id, err := r.broker()
	if err != nil {
		return nil, err
	}
	retired, err := coord.ReadRetired(r, s.Store)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(retired, id) {
		return nil, &klammapi.Refusal{Status: http.StatusPreconditionFailed, Text: fmt.Sprintf("broker %d is not being removed", id)}
	}
	if err := s.confirmEmpty(r, id); err != nil {
		return nil, err
	}
	members, err := s.Coordination.Members(r)
	if err != nil {
		return nil, err
	}
	has, isSpare := klammapi.MemberOf(members, int32(id))
	if has && !isSpare {
		return nil, &klammapi.Refusal{Status: http.StatusPreconditionFailed,
			Text: fmt.Sprintf("the etcd member of broker %d is needed until %d other voting members are running", id,
				klammapi.VotersMin)}
	}
	return done{}, s.letGo(r, id, has)
}

// lacksMember reports whether a broker is known to have no etcd member. Its successor also removes one that is down.
func (s *Server) lacksMember(ctx context.Context, id cluster.BrokerID) bool {
	members, err := s.Coordination.Members(ctx)
	has, _ := klammapi.MemberOf(members, int32(id))
	return err == nil && !has
}

// letGo ends the duties of a broker, whether it was decommissioned or forgotten. Its etcd member and its throttle are
// removed, and its version and its defaults no longer count.
func (s *Server) letGo(r *request, id cluster.BrokerID, hasMember bool) error {
	if hasMember {
		if err := s.Coordination.RemoveMember(r, strconv.Itoa(int(id))); err != nil && !s.lacksMember(r, id) {
			return &klammapi.Refusal{Status: http.StatusServiceUnavailable, Text: err.Error()}
		}
	}
	// The member may have been etcd's leader, or this broker's way to it. Then the next writes are interrupted.
	unthrottled := coord.Retry(r, func() error { return settings.SetReplicationRates(r, s.Store, id, nil) })
	return errors.Join(unthrottled, s.Undo.Forget(r.forUndo(), id))
}
