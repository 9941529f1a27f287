package replica

import (
	"context"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

// A leadership is in doubt once this broker has no session with the metadata store and no other in-sync replica
// fetches from it. The other brokers may have elected another leader, and this broker cannot know. Its clients then get
// NOT_LEADER_OR_FOLLOWER and look for another leader.
//
// The doubt ends when the controller names the leader, or when an in-sync follower has fetched for a while. One fetch
// is no proof: when a network partition ends, those from before it arrive. Nor is a new session, because the
// controller's request comes later. A former leader that served then would lack records, and tell consumers that their
// offsets are out of range. They would follow auto.offset.reset, and skip or repeat records.
//
// Kafka's leader holds such requests until they time out, as long as its own metadata names it. It also accepts records
// with acks 0 and 1 that are truncated later.
//
// A failure of the whole store stops no leader, because followers continue to fetch, which is proof enough. Nor does it
// stop a leader that is alone in the ISR, since no other replica can be elected unless this one commits nothing.

// doubtEvery is the interval between checks of the leaderships while there is no session.
const doubtEvery = 250 * time.Millisecond

// silenceFactor times the longest wait of a follower's fetch (replica.fetch.wait.max.ms) is the time after which a
// follower counts as silent.
const silenceFactor = 2

func (m *Manager) runDoubts(ctx context.Context) {
	doubted := 0
	wait.Every(ctx, doubtEvery, func(now time.Time) {
		lost := !m.registered()
		if !lost && doubted == 0 {
			return
		}
		if m.changes.hurry(); lost && m.changes.postponedAgo() <= silenceFactor*m.cfg.ReplicaFetchWaitMax {
			return // followers fetch, and their next requests show for which partitions
		}
		before := doubted
		doubted = m.doubt(lost, now)
		switch {
		case before == 0 && doubted > 0:
			m.log.Warn("this broker has no session with the metadata store and no in-sync follower fetches, telling clients to look for other leaders",
				"partitions", doubted)
		case before > 0 && doubted == 0:
			m.log.Info("serving clients of all led partitions again")
		}
	})
}

// doubt checks all leaderships and returns the number of doubtful ones. It wakes the requests of partitions that have
// become doubtful.
func (m *Manager) doubt(lost bool, now time.Time) (doubted int) {
	silence := silenceFactor * m.cfg.ReplicaFetchWaitMax
	online, _ := m.online()
	for _, p := range online {
		was := p.doubtful.Load()
		unheard := (lost || was) && p.unheard(now, silence)
		if unheard {
			p.lastUnheard = now
		}
		// A single fetch keeps unheard false for silence plus its maximum wait. Twice silence needs further fetches.
		doubtful := unheard || was && now.Sub(p.lastUnheard) <= 2*silence
		if doubtful {
			doubted++
		}
		// If the controller has ended the doubt meanwhile, that stands.
		if p.doubtful.CompareAndSwap(was, doubtful) && doubtful && !was {
			m.wakeAll(p.tp)
		}
	}
	return doubted
}

// unheard reports whether this broker leads, is not alone in the ISR, and has had no fetch from another in-sync replica
// for the given time.
func (p *Partition) unheard(now time.Time, silence time.Duration) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.isLeaderLocked() || len(p.mu.isr.committed) < 2 {
		return false
	}
	p.followers.Lock()
	defer p.followers.Unlock()
	for _, f := range p.followers.list {
		if contains(p.mu.isr.committed, f.id) && now.Sub(later(f.fetchTime, f.caughtUpTime)) <= silence {
			return false
		}
	}
	return true
}

// InDoubt reports whether clients of a partition that this broker leads are told to look for another leader.
func (m *Manager) InDoubt(tp cluster.TopicPartition) bool {
	p, _ := m.Partition(tp)
	return p != nil && p.doubtful.Load() || m.hasWithdrawnFrom(tp)
}

// servesClientsLocked reports whether clients may treat this broker as the leader. The caller holds mu at least for
// reading.
func (p *Partition) servesClientsLocked() bool { return p.isLeaderLocked() && !p.doubtful.Load() }
