package coordinator

import (
	"context"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

// A backup delays a commit for at most usualPause. Over slow links a cut takes longer, and a busy coordinator would
// never be quiet for a whole one. So it then allows up to longestPause.
const usualPause, longestPause = time.Second, 8 * time.Second

// pauseAfter returns the limit of a pause from the time that the last cut has taken. If that was too long for any
// pause, a broker is silent, and delaying commits would not help.
func pauseAfter(lastCut time.Duration) time.Duration {
	if lastCut <= usualPause || lastCut > longestPause {
		return usualPause
	}
	return min(2*lastCut, longestPause)
}

// commitGate delays requests to commit.
type commitGate struct {
	mu     sync.Mutex
	closed bool
	held   []func()
}

// holds reports whether the gate keeps a request, to pass it on later.
func (g *commitGate) holds(pass func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		g.held = append(g.held, pass)
	}
	return g.closed
}

func (g *commitGate) setClosed(closed bool) {
	g.mu.Lock()
	held := g.held
	g.closed, g.held = closed, nil
	g.mu.Unlock()
	for _, pass := range held {
		pass()
	}
}

// Pause is a time in which the coordinator delays commits. The gate only makes it likely that no commit marker is
// written. The proof is that a shard had none under way, and has sent none since.
type Pause struct {
	c     *Coordinator
	began time.Time
	timer *time.Timer
	quiet map[*ids]commitState
}

type commitState struct {
	busy, stuck bool
	epoch       cluster.LeaderEpoch
	markers     int64
}

// PauseCommits delays new commits, and waits for the markers of running ones. After a limit, commits go on in any case.
func (c *Coordinator) PauseCommits(ctx context.Context) *Pause {
	c.gate.setClosed(true)
	limit := pauseAfter(time.Duration(c.lastCut.Load()))
	p := &Pause{c: c, began: time.Now(), timer: time.AfterFunc(limit, func() { c.gate.setClosed(false) }),
		quiet: map[*ids]commitState{}}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, s := range c.shards.Machines() {
		log, epoch := c.o.Replicas.SettledLog(s.TP()) // the shard keeps its epoch when the ISR changes
		if log == nil {
			continue
		}
		state := s.commitState(ctx)
		for state.busy && !state.stuck && wait.Sleep(ctx, time.Millisecond) {
			state = s.commitState(ctx)
		}
		if !state.busy {
			state.epoch = epoch
			p.quiet[s] = state
		}
	}
	return p
}

func (s *ids) commitState(ctx context.Context) commitState {
	unknown, result := commitState{busy: true, stuck: true}, make(chan commitState, 1)
	s.Ask("", func() {
		busy, stuck := s.core.Committing()
		result <- commitState{busy: busy, stuck: stuck, markers: s.commitMarkers.Load()}
	}, func(cluster.ErrorCode) { result <- unknown })
	select {
	case state := <-result:
		return state
	case <-ctx.Done():
		return unknown
	}
}

// End lets commits go on. It returns the partitions of __transaction_state, with their leader epochs, whose
// transactions have had no commit marker under way since PauseCommits returned.
func (p *Pause) End() map[int32]cluster.LeaderEpoch {
	p.c.lastCut.Store(int64(time.Since(p.began)))
	quiet := map[int32]cluster.LeaderEpoch{}
	for _, s := range p.c.shards.Machines() {
		if then, ok := p.quiet[s]; ok && then.markers == s.commitMarkers.Load() {
			quiet[s.TP().Partition] = then.epoch
		}
	}
	if p.timer.Stop() {
		p.c.gate.setClosed(false)
	}
	return quiet
}
