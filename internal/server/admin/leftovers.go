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
		return nil, fmt.Errorf("list the replicas that still have to be deleted: %w", err)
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

// forgetLeftovers lets an absent broker go, and deletes the list of replicas that it must remove. If it returns later,
// it keeps their files, because the store does not know their topics. Deleted topics can be restored without it
// afterwards. Its etcd member is only removed while it does not run: the quorum then needs no further member.
func (s *Server) forgetLeftovers(r *request) (any, error) {
	id, err := r.broker()
	if err != nil {
		return nil, err
	}
	members, err := s.Coordination.Members(r)
	if err != nil {
		return nil, err
	}
	switch isRegistered, err := s.isRegistered(r, id); {
	case err != nil:
		return nil, err
	case isRegistered || klammapi.RunsMember(members, int32(id)):
		return nil, &klammapi.Refusal{Status: http.StatusConflict,
			Text: fmt.Sprintf("broker %d is running, and deletes those replicas itself", id)}
	}
	hasMember, _ := klammapi.MemberOf(members, int32(id))
	if err := s.letGo(r, id, hasMember); err != nil {
		return nil, err
	}
	if err := coord.ForgetInTrash(r, s.Store, id); err != nil {
		return nil, err
	}
	notes, err := coord.List(r, s.Store, coord.LeftoversOfPath(id))
	if err != nil {
		return nil, err
	}
	for _, note := range notes {
		_, err := s.Store.Multi(r, coord.Delete(coord.LeftoversOfPath(id)+"/"+note, coord.AnyVersion))
		if err != nil && !errors.Is(err, coord.ErrNoNode) {
			return nil, fmt.Errorf("clear the list of replicas that broker %d has to delete: %w", id, err)
		}
	}
	return done{}, nil
}
