package admin

import (
	"context"
	"encoding/json"
	"net/http"

	"klamm/internal/klammapi"
)

// Moves moves the cluster's state to another metadata store. Its methods return a *klammapi.Refusal if a request
// cannot be carried out.
type Moves interface {
	Status(context.Context) klammapi.Engine
	// Plan checks a request, and Ask begins its move.
	Plan(context.Context, klammapi.EngineMove) (klammapi.EnginePlan, error)
	Ask(context.Context, klammapi.EngineMove) (klammapi.EnginePlan, error)
	Abort(ctx context.Context, by string) error
}

func (s *Server) engine(r *request) (any, error) { return s.Coordination.Moves.Status(r), nil }

func (s *Server) planMove(r *request) (any, error) {
	return askMove(r, true, s.Coordination.Moves.Plan)
}

func (s *Server) tryMove(r *request) (any, error) { return askMove(r, true, s.Coordination.Moves.Ask) }

func (s *Server) beginMove(r *request) (any, error) {
	return askMove(r, false, s.Coordination.Moves.Ask)
}

func askMove(r *request, dryRun bool, ask func(context.Context, klammapi.EngineMove) (klammapi.EnginePlan, error)) (any, error) {
	var m klammapi.EngineMove
	if err := json.Unmarshal(r.Body, &m); err != nil || m.FreezeMs < 0 {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "the body is not a migration request"}
	}
	m.DryRun = dryRun
	return ask(r, m)
}

func (s *Server) abortMove(r *request) (any, error) {
	return done{}, s.Coordination.Moves.Abort(r, r.Principal)
}
