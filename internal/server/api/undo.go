package api

import (
	"context"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/undo"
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

// commit passes offsets to their coordinator. Without membership, that may be an offset reset. From klamm's tools it is
// one, so its undo entry comes first. Other clients may be consumers, which must not wait for the metadata store.
func (c *offsetCommit) commit(ctx context.Context, done func(group.CommitResult)) {
	h, r := c.h, c.r
	if c.Generation >= 0 || h.d.Undo == nil {
		askGroup(h.d.Groups, r.Conn.Client(), c.Commit, done)
		return
	}
	if software, _ := r.Conn.ClientSoftware(); software == wire.OwnSoftware || c.Live {
		changeGroup(ctx, h, r, c.Commit, done)
		return
	}
	askGroup(h.d.Groups, r.Conn.Client(), c.Commit, func(result group.CommitResult) {
		h.d.Undo.Committed(undoRequest(r), c.Commit, result)
		done(result)
	})
}
