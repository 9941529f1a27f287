package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/config"
	"klamm/internal/protocol/wire"
)

// AlterConfigs, key 33, versions 0-2. It replaces all settings of topics, of groups, of subscriptions to client
// metrics, of one broker, or (empty broker name) of all brokers. It needs ALTER_CONFIGS on the topic, the group or the
// cluster. Only the broker itself serves a change of its own settings; any broker serves the others. The brokers apply
// the change shortly after the answer.
func (h *Handlers) handleAlterConfigs(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AlterConfigsRequest)
	items := make([]*configResource, len(req.Resources))
	for i, res := range req.Resources {
		items[i] = &configResource{kind: res.ResourceType, name: res.ResourceName}
		items[i].Replace = true
		for _, c := range res.Configs {
			items[i].Changes = append(items[i].Changes, config.Change{Name: c.Name, Op: config.Set, Value: c.Value})
		}
	}
	h.alterConfigs(ctx, r, items, req.ValidateOnly)
	resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	for _, c := range items {
		out := kmsg.NewAlterConfigsResponseResource()
		out.ErrorCode, out.ErrorMessage, out.ResourceType, out.ResourceName = int16(c.Err.Code), nullable(c.Err.Message), c.kind, c.name
		resp.Resources = append(resp.Resources, out)
	}
	r.Respond(resp, 0)
}

// IncrementalAlterConfigs, key 44, versions 0-1. It is AlterConfigs for single settings: it sets or deletes them, and
// appends to or subtracts from lists. It also changes log levels of this broker, see log_levels.go.
func (h *Handlers) handleIncrementalAlterConfigs(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.IncrementalAlterConfigsRequest)
	items := make([]*configResource, len(req.Resources))
	for i, res := range req.Resources {
		items[i] = &configResource{kind: res.ResourceType, name: res.ResourceName}
		for _, c := range res.Configs {
			items[i].Changes = append(items[i].Changes, config.Change{Name: c.Name, Op: config.Op(c.Op), Value: c.Value})
		}
	}
	h.alterConfigs(ctx, r, items, req.ValidateOnly)
	resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	for _, c := range items {
		out := kmsg.NewIncrementalAlterConfigsResponseResource()
		out.ErrorCode, out.ErrorMessage, out.ResourceType, out.ResourceName = int16(c.Err.Code), nullable(c.Err.Message), c.kind, c.name
		resp.Resources = append(resp.Resources, out)
	}
	r.Respond(resp, 0)
}
