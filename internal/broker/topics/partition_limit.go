package topics

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const (
	// restorationShare is the divisor of the limit that yields the additional room for restorations. So a deletion can be
	// undone after other topics have taken its room.
	restorationShare = 4
	// announceTimeout is the longest time for which written partitions count although the metadata lacks them.
	announceTimeout = 5 * time.Minute
	// reachedFor is the time for which a refusal counts as a reached limit.
	reachedFor = time.Minute
)

// PartitionUsage is the state of klamm.partitions.max. A request of a hundred bytes can create partitions that take
// gigabytes on every broker, also after a restart. Kafka has no such limit; KIP-578 proposed one.
type PartitionUsage struct {
	Used, Max int
	Reached   bool // there is no room, or a request was refused recently
}

// reservations counts the partitions that this broker has accepted and that its metadata does not have yet.
type reservations struct {
	mu         sync.Mutex
	partitions int
	refused    time.Time
}

// PartitionUsage returns the partitions that count against the limit.
func (m *Manager) PartitionUsage() PartitionUsage {
	m.reserved.mu.Lock()
	defer m.reserved.mu.Unlock()
	u := m.usageLocked()
	u.Reached = u.Used >= u.Max || time.Since(m.reserved.refused) < reachedFor
	return u
}

func (m *Manager) usageLocked() PartitionUsage {
	return PartitionUsage{
		Used: m.Cache.Image().PartitionCount() + m.reserved.partitions + m.Recovery.StayingPartitions(),
		Max:  m.partitionsMax(),
	}
}

func (m *Manager) partitionsMax() int {
	return cmp.Or(m.Config.Broker().PartitionsMax, m.DefaultPartitionsMax, math.MaxInt32)
}

// admission decides whether the partitions of one request may be written.
type admission struct {
	manager      *Manager
	charge       Charge
	validateOnly bool
	validated    int // partitions that the request would have reserved so far
}

// priority selects the limit for new partitions.
type priority uint8

const (
	ordinary priority = iota
	restored
	essential // no limit
)

func (c *Creation) priority() priority {
	if _, restores := c.restores(); restores {
		return restored
	}
	if c.Essential {
		return essential
	}
	return ordinary
}

// admit checks the limit and charges the client's quota. Unless it fails or only validates, the caller must call
// releaseAfterWrite.
func (a *admission) admit(partitions int, p priority) cluster.APIError {
	if e := a.reserve(partitions, p); e.Failed() || a.validateOnly || a.charge == nil {
		return e
	}
	e := a.charge(partitions)
	if e.Failed() {
		a.manager.release(partitions)
	}
	return e
}

// precheck refuses more partitions than the whole limit. It saves their assignment, which would take megabytes.
func (a *admission) precheck(partitions int, p priority) cluster.APIError {
	r := &a.manager.reserved
	r.mu.Lock()
	defer r.mu.Unlock()
	if partitions <= a.manager.usageLocked().Max {
		return cluster.APIError{}
	}
	return a.checkLocked(partitions, p)
}

func (a *admission) reserve(partitions int, p priority) cluster.APIError {
	r := &a.manager.reserved
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := a.checkLocked(partitions, p); e.Failed() {
		return e
	}
	if a.validateOnly {
		a.validated += partitions
	} else {
		r.partitions += partitions
	}
	return cluster.APIError{}
}

func (a *admission) checkLocked(partitions int, p priority) cluster.APIError {
	u, trashed := a.manager.usageLocked(), a.manager.Recovery.StayingPartitions()
	room := u.Max - u.Used - a.validated
	if p == restored {
		room += u.Max/restorationShare + trashed
	}
	if partitions <= room || p == essential {
		return cluster.APIError{}
	}
	if !a.validateOnly {
		a.manager.reserved.refused = time.Now()
	}
	return noRoom(partitions, room, u.Max, trashed)
}

func noRoom(wanted, room, limit, trashed int) cluster.APIError {
	next := "Delete topics"
	if trashed > 0 {
		next = fmt.Sprintf("Topics that stay in the trash count as %d. Delete topics", trashed)
	}
	return cluster.Errorf(cluster.PolicyViolation, "The cluster has room for %d more partitions, not %d: klamm.partitions.max is %d. %s, or raise this setting of the brokers.",
		max(room, 0), wanted, limit, next)
}

func (m *Manager) release(partitions int) {
	m.reserved.mu.Lock()
	defer m.reserved.mu.Unlock()
	m.reserved.partitions -= partitions
}

// releaseAfterWrite ends the reservation of added partitions when the metadata has the topic with total partitions, or
// at once if their write has failed. Only partitions of ordinary priority can cause a purge of the trash. The others
// may exceed the limit. That includes restores, so restoring one topic never purges another.
func (m *Manager) releaseAfterWrite(topic string, added, total int, p priority, err error) {
	if err != nil && !errors.Is(err, coord.ErrUnknownOutcome) {
		m.release(added)
		return
	}
	isAnnounced := func(im *metadata.Image) bool {
		t, ok := im.Topic(topic)
		return ok && len(t.Partitions) >= total
	}
	m.Cache.Await([]string{topic}, time.Now().Add(announceTimeout), isAnnounced, func(exists bool) {
		m.release(added)
		if exists && p == ordinary {
			m.Recovery.MakeRoom(topic, m.partitionsMax())
		}
	})
}
