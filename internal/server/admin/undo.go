package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/recovery/undo"
	"klamm/internal/security/acl"
)

func (r *request) allows(op acl.Operation, t acl.ResourceType, name string) bool {
	return r.Allows(kmsg.ACLOperation(op), kmsg.ACLResourceType(t), name)
}

// forUndo returns a context whose undo entries name the client.
func (r *request) forUndo() context.Context {
	return undo.WithRequest(r, &undo.Request{By: r.Principal, From: r.Client, Client: r.ClientID})
}

type undoStep[T any] func(*undo.Service, context.Context, undo.Caller, klammapi.UndoRequest) (T, error)

func (step undoStep[T]) run(s *Server, r *request) (q klammapi.UndoRequest, result T, err error) {
	if len(r.Body) > 0 && json.Unmarshal(r.Body, &q) != nil {
		return q, result, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want an object with the field id or topic"}
	}
	result, err = step(s.Undo, r.forUndo(), r.allows, q)
	return q, result, err
}

// undoHandler returns the handler of a step, which checks the ACLs itself.
func undoHandler[T any](step undoStep[T]) func(*Server, *request) (any, error) {
	return func(s *Server, r *request) (any, error) {
		_, result, err := step.run(s, r)
		return result, err
	}
}

// auditedUndoHandler is undoHandler with a line in the audit log.
func auditedUndoHandler(verb string, step undoStep[klammapi.UndoResult]) func(*Server, *request) (any, error) {
	return func(s *Server, r *request) (any, error) {
		q, result, err := step.run(s, r)
		if result.ID != "" && !q.DryRun {
			noted := r.change(fmt.Sprintf("%s undo entry %s (%s)", verb, result.ID, result.What), result.Topic)
			if noted.Shows = klammapi.ShowsSettings; err != nil {
				noted.Refused = err.Error()
			}
			s.Audit.Note(noted)
		}
		return result, err
	}
}
