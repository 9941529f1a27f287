package bucket

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/bucket/round"
)

// The requests of a round, below klammapi.RoundPrefix.
const cutPath, copyPath, batchPath = "cut", "copy", "batch"

// responseTimeout is the time that a broker gets for a response, beside that for an upload.
const responseTimeout = 10 * time.Second

// Answer serves a request of the controller's broker. s may be nil.
func (s *Service) Answer(ctx context.Context, c klammapi.Call) (status int, body []byte) {
	switch path := strings.TrimPrefix(c.Path, klammapi.RoundPrefix); {
	case s != nil && path == keysPath:
		return klammapi.Answer(s.ownKeys(), nil)
	case s != nil && path == roomPath:
		return answer(ctx, c.Body, s.answerRoom)
	case s == nil || s.cfg.URL == "":
		return klammapi.Answer(nil, ErrOff)
	case path == cutPath:
		return answer(ctx, c.Body, s.takeStep)
	case path == copyPath:
		return answer(ctx, c.Body, s.upload)
	case path == batchPath:
		return answer(ctx, c.Body, s.hasBatch)
	}
	return klammapi.Answer(nil, notFound("this broker has no resource %q", c.Path))
}

func answer[Q, R any](ctx context.Context, body []byte, handle func(context.Context, Q) (R, error)) (int, []byte) {
	var q Q
	if err := json.Unmarshal(body, &q); err != nil {
		return klammapi.Answer(nil, err)
	}
	return klammapi.Answer(handle(ctx, q))
}

// peers implements round.Cluster. It keeps its connections, so that no handshake prolongs the pause of commits.
type peers struct {
	s *Service

	mu   sync.Mutex
	idle map[cluster.BrokerID]*idleConns
}

type idleConns = wire.IdleConns[*wire.ClientConn]

func (p *peers) Brokers() (ids []cluster.BrokerID) {
	for _, b := range p.s.Topics.Image().Brokers() {
		ids = append(ids, b.ID)
	}
	return ids
}

func (p *peers) Cut(ctx context.Context, id cluster.BrokerID, req round.CutRequest) (marks []round.Mark, err error) {
	err = p.ask(ctx, id, cutPath, responseTimeout, req, &marks)
	return marks, err
}

func (p *peers) Copy(ctx context.Context, id cluster.BrokerID, req round.CopyRequest) (copied []round.Copied, err error) {
	req.Format = p.s.format.get()
	err = p.ask(ctx, id, copyPath, req.Timeout+responseTimeout, req, &copied)
	return copied, err
}

func (p *peers) HasBatch(ctx context.Context, id cluster.BrokerID, q round.BatchQuery) (has bool, err error) {
	err = p.ask(ctx, id, batchPath, responseTimeout, q, &has)
	return has, err
}

func (p *peers) State(ctx context.Context) (round.State, error) { return p.s.readState(ctx) }

func (p *peers) ask(ctx context.Context, id cluster.BrokerID, path string, timeout time.Duration, req, into any) error {
	body, err := json.Marshal(req)
	if err != nil {
		return err
	}
	if !p.s.IsController() {
		return errors.New("this broker is no longer the controller")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	idle := p.idleTo(id)
	conn, err := idle.Get(func() (*wire.ClientConn, error) { return p.s.Dial(ctx, id) })
	if err != nil {
		return fmt.Errorf("broker %d cannot be reached: %w", id, err)
	}
	resp, err := conn.Request(ctx, &klammapi.Request{Path: klammapi.RoundPrefix + path, Body: body})
	if err != nil {
		_ = conn.Close() // it has failed already
		return fmt.Errorf("broker %d has not responded: %w", id, err)
	}
	idle.Put(conn)
	r := resp.(*klammapi.Response)
	if r.Status == http.StatusOK {
		return json.Unmarshal(r.Body, into)
	}
	var refusal struct{ Error string }
	err = json.Unmarshal(r.Body, &refusal)
	return errors.Join(&klammapi.Refusal{Status: int(r.Status), Text: fmt.Sprintf("broker %d: %s", id, refusal.Error)}, err)
}

func (p *peers) idleTo(id cluster.BrokerID) *idleConns {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle[id] == nil {
		p.idle[id] = new(idleConns)
	}
	return p.idle[id]
}

func (p *peers) close() {
	for _, conns := range p.idle {
		conns.Close()
	}
}
