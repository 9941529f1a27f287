package api

import (
	"context"

	"klamm/internal/broker/group"
	"klamm/internal/broker/undo"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/protocol/wire"
)

func undoRequest(r *wire.Request) *undo.Request {
	return &undo.Request{By: r.Conn.Principal(), From: r.Conn.RemoteHost(), Client: r.ClientID, Conn: r.Conn.ID()}
}

// withUndo runs the rest of a handler on a worker, because it writes an undo entry.
func (h *Handlers) withUndo(ctx context.Context, r *wire.Request, rest func(context.Context)) {
	if h.d.Undo == nil {
		rest(ctx)
		return
	}
	request := undo.RequestOf(ctx)
	h.onWorker(func(ctx context.Context, _ *wire.Request) { rest(undo.WithRequest(ctx, request)) })(ctx, r)
}

// changeGroups is askGroups for requests that delete or reset offsets.
func changeGroups[R any](ctx context.Context, h *Handlers, r *wire.Request, requests []group.Request, done func([]R)) {
	if !h.d.Undo.Keeps() {
		askGroups(h.d.Groups, r.Conn.Client(), requests, done)
		return
	}
	h.withUndo(ctx, r, func(ctx context.Context) {
		results := make([]R, len(requests))
		for i, result := range h.d.Undo.ChangeOffsets(ctx, r.Conn.Client(), requests...) {
			results[i] = result.(R)
		}
		done(results)
	})
}

func changeGroup[R any](ctx context.Context, h *Handlers, r *wire.Request, request group.Request, done func(R)) {
	changeGroups(ctx, h, r, []group.Request{request}, func(results []R) { done(results[0]) })
}

// respond sends the response, and reports a commit that may be an offset reset.
func (c *offsetCommit) respond(ctx context.Context, result group.CommitResult, resp wire.Response) {
	if c.Generation >= 0 || c.Txn != nil || c.h.d.Undo == nil {
		c.r.Respond(resp, 0)
		return
	}
	software, _ := c.r.Conn.ClientSoftware()
	request, isTool := undoRequest(c.r), software == klammapi.Software
	if isTool {
		request = undo.RequestOf(ctx)
	}
	c.h.d.Undo.Committed(request, c.Commit, result, isTool, func() { c.r.Respond(resp, 0) })
}
