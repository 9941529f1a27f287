package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	sharecoordinator "klamm/internal/broker/share/coordinator"
	"klamm/internal/broker/share/state"
	"klamm/internal/broker/topics"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// InitializeShareGroupState, ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState and
// ReadShareGroupStateSummary, keys 83-87. They need CLUSTER_ACTION. Group coordinators and the leaders of partitions
// send them to the share coordinator of a group's partition; see state.Op. Errors are per partition.
//
// Kafka serves them on all listeners. klamm returns INVALID_REQUEST except on the inter-broker listener, because they
// can make a group skip records, and without an authorizer every client has CLUSTER_ACTION.
//
//	v1  of 85 and 87: the number of finished records after the start offset, which the coordinator counts itself
func (h *Handlers) handleShareState(_ context.Context, r *wire.Request) {
	if !r.Conn.InterBroker() {
		r.Respond(refusedShareState(r.Msg, cluster.InvalidRequest), 0)
		return
	}
	all := sharecoordinator.DecodeRequest(r.Msg)
	sharecoordinator.AskAll(h.d.ShareState.Ask, len(all), func(i int) state.Request { return all[i] }, func(results []state.Result) {
		for i := range results {
			if len(results[i].Ranges) == 0 {
				continue
			}
			if code := take(r, shareRangeBytes*len(results[i].Ranges), cluster.CoordinatorNotAvailable); code != cluster.None {
				results[i] = state.Refusal(code)
			}
		}
		r.Respond(sharecoordinator.EncodeResponse(r.Msg, results), 0)
	})
}

// shareRangeBytes is the memory of a range of offsets in an answer.
const shareRangeBytes = 64

// refusedShareState returns the answer with one code for all partitions.
func refusedShareState(req kmsg.Request, code cluster.ErrorCode) kmsg.Response {
	results := make([]state.Result, len(sharecoordinator.DecodeRequest(req)))
	for i := range results {
		results[i] = state.Refusal(code)
	}
	return sharecoordinator.EncodeResponse(req, results)
}

// CreateShareState creates __share_group_state if it does not exist, and logs a failure.
func (h *Handlers) CreateShareState(ctx context.Context) {
	h.autoTopics.Create(ctx, topics.Client{ID: "share-coordinator"}, []string{cluster.ShareStateTopic}, nil, func(map[string]cluster.ErrorCode) {})
}
