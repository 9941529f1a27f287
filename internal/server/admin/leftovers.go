package admin

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
)

// leftovers returns the replicas that absent brokers have to remove when they return.
func (s *Server) leftovers(r *request) (any, error) {
	out := []klammapi.Leftover{}
	brokers, err := coord.List(r, s.Store, coord.LeftoversPath)
	if err != nil {
		return nil, fmt.Errorf("list leftovers: %w", err)
	}
	for _, name := range brokers {
		id, ok := coord.ParseBrokerName(name)
		if !ok {
			continue
		}
		records, err := coord.ReadLeftovers(r, s.Store, id)
		if err != nil {
			return nil, err
		}
		for _, l := range records {
			out = append(out, klammapi.Leftover{Broker: int32(id), Topic: l.Topic, TopicID: l.TopicID.String(), Partitions: l.Partitions,
				Since: time.UnixMilli(l.TimestampMs).UTC()})
		}
	}
	return slices.DeleteFunc(out, func(l klammapi.Leftover) bool { return !r.Sees(l.Topic) }), nil
}

// forgetLeftovers deletes the list of replicas that an absent broker must remove. If the broker returns later, it keeps
// their files, because the store does not know their topics. Deleted topics can be restored without it afterwards.
func (s *Server) forgetLeftovers(r *request) (any, error) {
	id, err := r.broker()
	if err != nil {
		return nil, err
	}
	if _, err := s.Store.Get(r, coord.BrokerPath(id)); err == nil {
		return nil, &klammapi.Refusal{Status: http.StatusConflict, Text: fmt.Sprintf("broker %d is running, and removes its leftovers by itself", id)}
	} else if !errors.Is(err, coord.ErrNoNode) {
		return nil, err
	}
	if err := errors.Join(coord.ForgetInTrash(r, s.Store, id), s.Undo.Forget(r.forUndo(), id)); err != nil {
		return nil, err
	}
	notes, err := coord.List(r, s.Store, coord.LeftoversOfPath(id))
	if err != nil {
		return nil, err
	}
	for _, note := range notes {
		_, err := s.Store.Multi(r, coord.Delete(coord.LeftoversOfPath(id)+"/"+note, coord.AnyVersion))
		if err != nil && !errors.Is(err, coord.ErrNoNode) {
			return nil, fmt.Errorf("delete the list of leftovers of broker %d: %w", id, err)
		}
	}
	return done{}, nil
}
