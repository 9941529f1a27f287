package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strconv"

	"klamm/internal/broker/settings"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

type throttlesNode struct {
	Version int `json:"version"`
	klammapi.Throttles
}

// keptThrottles answers null if there is no note.
func (s *Server) keptThrottles(r *request) (any, error) {
	node, err := s.Store.Get(r, coord.ThrottlesPath)
	if errors.Is(err, coord.ErrNoNode) {
		return (*klammapi.Throttles)(nil), nil
	}
	var kept throttlesNode
	if err == nil {
		err = json.Unmarshal(node.Data, &kept)
	}
	maps.DeleteFunc(kept.Topics, func(topic string, _ map[string]string) bool { return !r.Sees(topic) })
	return kept.Throttles, err
}

// keepThrottles does not replace a note: the throttles are those of the balance by then.
func (s *Server) keepThrottles(r *request) (any, error) {
	kept := throttlesNode{Version: 1}
	if err := json.Unmarshal(r.Body, &kept.Throttles); err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: err.Error()}
	}
	data, err := json.Marshal(kept)
	if err != nil {
		return nil, err
	}
	return done{}, coord.EnsurePath(r, s.Store, coord.ThrottlesPath, data)
}

func (s *Server) forgetThrottles(r *request) (any, error) {
	var end klammapi.ThrottleEnd
	if err := json.Unmarshal(r.Body, &end); err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: err.Error()}
	}
	for id, rates := range end.Stopped {
		for _, rate := range rates {
			if n, err := strconv.ParseInt(rate, 10, 64); err != nil || n < 0 || id < 0 {
				return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("%q is no rate for broker %d", rate, id)}
			}
		}
		if err := settings.SetReplicationRates(r, s.Store, cluster.BrokerID(id), rates); err != nil {
			return nil, err
		}
	}
	return done{}, s.Store.DeleteTree(r, nil, coord.ThrottlesPath)
}
