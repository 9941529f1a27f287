package admin

import (
	"context"
	"net/http"

	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/bucket"
	"klamm/internal/recovery/merge"
)

// This file has the handlers of the requests between brokers. Their parts decode and encode the bodies with package
// peers, so each handler returns a whole response.

func backupHandler(serve func(*bucket.Service, context.Context, []byte) ([]byte, error)) handler {
	return func(s *Server, r *request) (any, error) { return respond(serve(s.Bucket, r, r.Body)) }
}

// mergeHandler returns an error as text. The status is always 503, so that the refusal of a third broker does not pass
// for this one's.
func mergeHandler(serve func(*merge.Service, context.Context, []byte) ([]byte, error)) handler {
	return func(s *Server, r *request) (any, error) {
		body, err := serve(s.Merges, r, r.Body)
		if err != nil {
			return &wire.OwnResponse{Status: http.StatusServiceUnavailable, Body: []byte(err.Error())}, nil
		}
		return respond(body, nil)
	}
}

func (s *Server) verdicts(r *request) (any, error) {
	return respond(s.LostEnds.ServeVerdicts(r, r.Body))
}

func respond(body []byte, err error) (any, error) {
	return &wire.OwnResponse{Status: http.StatusOK, Body: body}, err
}
