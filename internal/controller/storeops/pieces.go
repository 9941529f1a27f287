package storeops

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"klamm/internal/coord"
)

const (
	// smallestPiece is the size below which the number of nodes cannot be the reason for a timeout.
	smallestPiece = 16
	// piecesLast is how long calls stay small after the last one that got no answer.
	piecesLast = 10 * time.Minute
)

// PieceSize remembers how many nodes the store has recently been able to handle in one call. The core repeats an
// operation that got no answer. At the same size, a slow store would never finish it. The zero value has no limit.
type PieceSize struct {
	mu    sync.Mutex
	nodes int
	until time.Time
}

// of returns the size of the next piece of a call with n nodes left.
func (p *PieceSize) of(n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.until) {
		return min(n, p.nodes)
	}
	return n
}

// failed halves the size after a call with n nodes got no answer.
func (p *PieceSize) failed(n int, err error) {
	if n <= smallestPiece || !isLinkError(err) || errors.Is(err, coord.ErrFenced) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nodes, p.until = max(n/2, smallestPiece), time.Now().Add(piecesLast)
}

// piecewise is a store that splits large batches. It calls progress after each piece but the last.
type piecewise struct {
	coord.Store
	size     *PieceSize
	progress func()
}

// Batch implements coord.Store.
func (s piecewise) Batch(ctx context.Context, guard *coord.Guard, ops []coord.Op) ([]coord.OpResult, error) {
	all := make([]coord.OpResult, 0, len(ops))
	for {
		n := s.size.of(len(ops))
		results, err := s.Store.Batch(ctx, guard, ops[:n])
		if err != nil {
			if s.size.failed(n, err); len(all) > 0 && errors.Is(err, coord.ErrUnavailable) {
				err = fmt.Errorf("%w: %d operations were applied, then: %v", coord.ErrUnknownOutcome, len(all), err)
			}
			return nil, err
		}
		if all, ops = append(all, results...), ops[n:]; len(ops) == 0 {
			return all, nil
		}
		s.progress()
	}
}
