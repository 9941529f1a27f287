package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// aheadTimeout limits the search in one log, so that a long aborted transaction leaves time for the others.
const aheadTimeout = countTimeout / 5

// ahead answers klammapi.AheadPath.
func (s *Server) ahead(r *request) (any, error) {
	var positions []klammapi.AheadQuery
	if err := json.Unmarshal(r.Body, &positions); err != nil || len(positions) > klammapi.PositionsMax {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest,
			Text: fmt.Sprintf("want a list of at most %d positions", klammapi.PositionsMax)}
	}
	ctx, cancel := context.WithTimeout(r, countTimeout)
	defer cancel()
	found, image := make([]*klammapi.Ahead, len(positions)), s.Topics.Image()
	for i, at := range positions {
		tp := cluster.TopicPartition{Topic: at.Topic, Partition: at.Partition}
		log, here := s.Logs.Get(tp)
		if p, known := image.Partition(tp); here && known && p.Leader == s.Broker.ID && r.Sees(at.Topic) {
			found[i] = aheadIn(ctx, log, at.Offset)
			if at.Start != nil && r.SeesCluster && found[i] != nil && found[i].Record != nil {
				found[i].WasRead = s.Clients.HasReadFirstRecords(*at.Start, tp)
			}
		}
	}
	return found, nil
}

// aheadIn returns nil if it cannot tell. It leaves the name of a transaction to its coordinator, which checks the ACLs.
func aheadIn(ctx context.Context, log *commitlog.Log, offset int64) *klammapi.Ahead {
	ctx, cancel := context.WithTimeout(ctx, aheadTimeout)
	defer cancel()
	if offset < 0 {
		offset = log.LogStartOffset()
	}
	end, isolation := log.HighWatermark(), commitlog.TxnCommitted
	if offset > log.LastStableOffset() { // only a consumer of uncommitted records gets there
		isolation = commitlog.HighWatermark
	}
	at, isRecord, err := log.NextRecord(ctx, offset, isolation)
	switch {
	case err != nil:
		return nil
	case isRecord:
		return &klammapi.Ahead{Record: &at}
	case at >= end:
		return &klammapi.Ahead{}
	}
	t, isOpen := log.OldestOpenTxn()
	if !isOpen || t.FirstOffset != at { // it has just ended
		return nil
	}
	age := klammapi.Age(max(t.Age, time.Millisecond).Milliseconds())
	return &klammapi.Ahead{Transaction: &klammapi.OpenTransaction{Producer: t.ProducerID, Offset: at, Age: age}}
}
