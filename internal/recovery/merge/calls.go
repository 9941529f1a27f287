package merge

import (
	"context"
	"time"

	"klamm/internal/broker/peers"
	"klamm/internal/protocol/cluster"
)

// This file has both ends of the requests between the brokers of a merge. Each method serves the path of its name, such
// as klammapi.MergeSpacePath, and returns the body of the response.

// ServeSpace returns the sizes of the stand-in's logs, and the room for their copies.
func (s *Service) ServeSpace(ctx context.Context, body []byte) ([]byte, error) {
	return peers.Serve(ctx, body, s.answerSpace)
}

// ServeSurvey returns what the plan of a merge needs to know of a deleted topic's logs.
func (s *Service) ServeSurvey(ctx context.Context, body []byte) ([]byte, error) {
	return peers.Serve(ctx, body, s.answerSurvey)
}

// ServeStep copies the next batches of the stand-in to a partition that this broker leads.
func (s *Service) ServeStep(ctx context.Context, body []byte) ([]byte, error) {
	return peers.Serve(ctx, body, s.answerStep)
}

// ServeRead returns batches of a stand-in in the trash.
func (s *Service) ServeRead(ctx context.Context, body []byte) ([]byte, error) {
	return peers.ServeWithBatches(ctx, body, s.answerRead)
}

// ServeAppend appends batches to the restored topic, and returns how far its partitions have come.
func (s *Service) ServeAppend(ctx context.Context, body []byte) ([]byte, error) {
	return peers.ServeWithBatches(ctx, body, s.answerAppend)
}

// ServeLocate returns the offsets at which groups continue that have read the stand-in.
func (s *Service) ServeLocate(ctx context.Context, body []byte) ([]byte, error) {
	return peers.Serve(ctx, body, s.answerLocate)
}

// ServeWithhold takes the partitions of a topic from the groups that are coordinated here.
func (s *Service) ServeWithhold(ctx context.Context, body []byte) ([]byte, error) {
	return peers.Serve(ctx, body, func(_ context.Context, topic string) ([]string, error) { return s.o.Withhold(topic) })
}

// requestTimeout is long because a request may have to load a log.
const requestTimeout = 2 * time.Minute

// call sends a request of a running merge, and returns the batches of the response.
func (s *Service) call(ctx context.Context, to cluster.BrokerID, path string, request any, batches []byte,
	response any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return s.client.CallWithBatches(ctx, to, path, request, batches, response)
}
