package bucket

import (
	"context"
	"errors"
	"time"

	"klamm/internal/broker/peers"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket/round"
)

// This file has both ends of the requests with which the controller's broker directs a backup. Each method serves the
// path of its name, such as klammapi.BucketCutPath, and returns the body of the response. Its receiver may be nil.

// ServeCut takes a step of the cut for a restore point.
func (s *Service) ServeCut(ctx context.Context, body []byte) ([]byte, error) {
	if !s.writesBackup() {
		return nil, ErrOff
	}
	return peers.Serve(ctx, body, s.takeStep)
}

// ServeCopy uploads ranges of the logs that this broker leads.
func (s *Service) ServeCopy(ctx context.Context, body []byte) ([]byte, error) {
	if !s.writesBackup() {
		return nil, ErrOff
	}
	return peers.Serve(ctx, body, s.upload)
}

// ServeBatch says whether a log has a batch of the backup.
func (s *Service) ServeBatch(ctx context.Context, body []byte) ([]byte, error) {
	if !s.writesBackup() {
		return nil, ErrOff
	}
	return peers.Serve(ctx, body, s.hasBatch)
}

// ServeKeys returns the ids of this broker's keys.
func (s *Service) ServeKeys(ctx context.Context, body []byte) ([]byte, error) {
	if s == nil {
		return nil, ErrOff
	}
	return peers.Serve(ctx, body, func(context.Context, struct{}) (brokerKeys, error) { return s.ownKeys(), nil })
}

func (s *Service) writesBackup() bool { return s != nil && s.cfg.URL != "" }

// responseTimeout is the time that a broker gets for a response, beside that for an upload.
const responseTimeout = 10 * time.Second

// brokers implements round.Cluster. It keeps its client, so that no handshake prolongs the pause of commits.
type brokers struct {
	s      *Service
	client caller
}

// caller is the part of peers.Client that brokers uses.
type caller interface {
	Call(ctx context.Context, to cluster.BrokerID, path string, request, response any) error
	Close()
}

func (b *brokers) Brokers() (ids []cluster.BrokerID) {
	for _, broker := range b.s.o.Topics.Image().Brokers() {
		ids = append(ids, broker.ID)
	}
	return ids
}

func (b *brokers) Cut(ctx context.Context, id cluster.BrokerID, req round.CutRequest) (marks []round.Mark, err error) {
	err = b.call(ctx, id, klammapi.BucketCutPath, responseTimeout, req, &marks)
	return marks, err
}

func (b *brokers) Copy(ctx context.Context, id cluster.BrokerID, req round.CopyRequest) (copied []round.Copied, err error) {
	req.Format = b.s.chosenFormat()
	err = b.call(ctx, id, klammapi.BucketCopyPath, req.Timeout+responseTimeout, req, &copied)
	return copied, err
}

func (b *brokers) HasBatch(ctx context.Context, id cluster.BrokerID, q round.BatchQuery) (has bool, err error) {
	err = b.call(ctx, id, klammapi.BucketBatchPath, responseTimeout, q, &has)
	return has, err
}

func (b *brokers) State(ctx context.Context) (round.State, error) { return b.s.readState(ctx) }

func (b *brokers) call(ctx context.Context, id cluster.BrokerID, path string, timeout time.Duration, req, resp any) error {
	if !b.s.o.IsController() {
		return errors.New("this broker is no longer the controller")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return b.client.Call(ctx, id, path, req, resp)
}
