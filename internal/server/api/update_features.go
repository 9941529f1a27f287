package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// UpdateFeatures, key 57, versions 0-1 (KIP-584, KIP-778). It needs ALTER on the cluster.
//
// The controller checks each feature on its own and writes the valid ones together. The answer comes when this broker
// has seen the change. After the timeout, accepted updates are answered with FEATURE_UPDATE_FAILED. A broker that is
// not the controller answers NOT_CONTROLLER. klamm has no features to finalize, like Kafka's brokers with ZooKeeper, so
// clients can only delete features that others finalized. An upgrade of a derived feature succeeds if it has
// that level or a higher one, because scripts for Kafka begin with it.
//
//	v1  upgrade type instead of a flag, validate only
func (h *Handlers) handleUpdateFeatures(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.UpdateFeaturesRequest)
	resp := req.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	if !h.allowedOnCluster(r, acl.Alter) {
		resp.ErrorCode, resp.ErrorMessage = int16(clusterDenied.Code), nullable(clusterDenied.Message)
		r.Respond(resp, 0)
		return
	}
	deadline := time.Now().Add(max(0, requestTimeout(req.TimeoutMillis)))
	asked := updateFeaturesAsked(req)
	asked.Derived = h.d.DerivedFeatures()
	askController(h, asked, func(result controller.UpdateFeaturesResult) {
		resp.ErrorCode, resp.ErrorMessage = int16(result.Err), nullable(result.Message)
		for _, f := range result.Features {
			out := kmsg.NewUpdateFeaturesResponseResult()
			out.Feature, out.ErrorCode, out.ErrorMessage = f.Feature, int16(f.Err), nullable(f.Message)
			resp.Results = append(resp.Results, out)
		}
		if result.Version < 0 { // nothing was written
			r.Respond(resp, 0)
			return
		}
		h.d.Features.Await(result.Version, deadline, func(seen bool) {
			for i := range resp.Results {
				if f := &resp.Results[i]; !seen && f.ErrorCode == 0 {
					f.ErrorCode = int16(cluster.FeatureUpdateFailed)
				}
			}
			r.Respond(resp, 0)
		})
	})
}

func updateFeaturesAsked(req *kmsg.UpdateFeaturesRequest) controller.UpdateFeatures {
	out := controller.UpdateFeatures{ValidateOnly: req.Version >= 1 && req.ValidateOnly}
	for _, u := range req.FeatureUpdates {
		kind := controller.FeatureUpdateType(u.UpgradeType)
		if req.Version == 0 {
			kind = controller.UpgradeFeature
			if u.AllowDowngrade {
				kind = controller.SafeDowngradeFeature
			}
		}
		out.Updates = append(out.Updates, controller.FeatureUpdate{Feature: u.Feature, Level: u.MaxVersionLevel, Type: kind})
	}
	return out
}
