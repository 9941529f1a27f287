package api

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// configResourceTypes are the types that ListConfigResources knows, in the order of Kafka's answer.
var configResourceTypes = []kmsg.ConfigResourceType{kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeClientMetrics,
	kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeTopic}

// configResourceBytes is the memory of a resource in the answer, without its name.
const configResourceBytes = 60

// ListConfigResources, key 74, versions 0-1 (KIP-1142). It needs DESCRIBE_CONFIGS on the cluster. It lists all topics
// and live brokers, the groups that have settings of their own, and the subscriptions to client metrics.
//
//	v0  only subscriptions to client metrics
//	v1  the types asked for, or all
func (h *Handlers) handleListConfigResources(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ListConfigResourcesRequest)
	resp := req.ResponseKind().(*kmsg.ListConfigResourcesResponse)
	code := cluster.None
	switch {
	case !h.allowedOnCluster(r, acl.DescribeConfigs):
		code = clusterDenied.Code
	case slices.ContainsFunc(req.ResourceTypes, func(t int8) bool { return !slices.Contains(configResourceTypes, kmsg.ConfigResourceType(t)) }):
		code = cluster.UnsupportedVersion
	case req.Version == 0:
		resp.ConfigResources, code = h.listConfigResources(ctx, r, []int8{int8(kmsg.ConfigResourceTypeClientMetrics)})
	default:
		resp.ConfigResources, code = h.listConfigResources(ctx, r, req.ResourceTypes)
	}
	resp.ErrorCode = int16(code)
	r.Respond(resp, 0)
}

func (h *Handlers) listConfigResources(ctx context.Context, r *wire.Request, types []int8) ([]kmsg.ListConfigResourcesResponseConfigResource, cluster.ErrorCode) {
	var out []kmsg.ListConfigResourcesResponseConfigResource
	size := 0
	for _, kind := range configResourceTypes {
		if len(types) > 0 && !slices.Contains(types, int8(kind)) {
			continue
		}
		names, e := h.configResourceNames(ctx, kind)
		if e.Failed() {
			return nil, e.Code
		}
		for _, name := range names {
			out = append(out, kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: int8(kind)})
			size += configResourceBytes + len(name)
		}
	}
	if code := take(r, size, cluster.RequestTimedOut); code != cluster.None {
		return nil, code
	}
	return out, cluster.None
}

func (h *Handlers) configResourceNames(ctx context.Context, kind kmsg.ConfigResourceType) (names []string, e cluster.APIError) {
	switch image := h.d.Cache.Image(); kind {
	case kmsg.ConfigResourceTypeGroupConfig:
		return h.settings.Groups(ctx)
	case kmsg.ConfigResourceTypeClientMetrics:
		return h.settings.Subscriptions(ctx)
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
		for _, b := range image.Brokers() {
			names = append(names, strconv.Itoa(int(b.ID)))
		}
	case kmsg.ConfigResourceTypeTopic:
		names = image.TopicNames()
	}
	return names, e
}
