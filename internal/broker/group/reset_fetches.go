package group

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Cause is an event that has outdated positions in a partition: a restore in place of another topic, a lost log end, or
// an operator's reset. It is in force for ReachMs, for each coordinator.
type Cause struct {
	At    Time // its time of day, which never changes
	Until Time // the time of day at which it ends
	Stale Stale
}

// Causes is a view of the restores and lost log ends in the metadata store.
type Causes interface {
	// Last returns the highest At and Until, or zeros.
	Last() (at, until Time)
	// Of returns those of a partition. They may have ended.
	Of(cluster.TopicPartition) []Cause
	// IsRestoring reports whether a restore has yet to give the groups their offsets in a topic.
	IsRestoring(topic string) bool
}

// noCauses is the view before SetCauses.
type noCauses struct{}

func (noCauses) Last() (_, _ Time)                 { return 0, 0 }
func (noCauses) Of(cluster.TopicPartition) []Cause { return nil }
func (noCauses) IsRestoring(string) bool           { return false }

// SetCauses sets the view for the next steps.
func (c *Core) SetCauses(v Causes) { c.stored = v }

func (c *Core) hasCauses() bool {
	_, until := c.stored.Last()
	return c.now+c.shift < until
}

func (c *Core) storedCauses(tp cluster.TopicPartition) []Cause {
	return slices.DeleteFunc(c.stored.Of(tp), func(cause Cause) bool { return c.now+c.shift >= cause.Until })
}

// causes returns those that are in force for a group in a partition.
func (c *Core) causes(id string, tp cluster.TopicPartition) []Cause {
	causes := c.storedCauses(tp)
	if all := c.resets[id]; all != nil {
		for _, r := range all.byTopic[tp.Topic] {
			if r.at != 0 && r.covers(tp.Partition) && r.reaches(c.now) {
				causes = append(causes, Cause{At: r.at, Stale: AllStale()})
			}
		}
	}
	return causes
}

// lastCause returns the highest Cause.At for a group, or 0 if no cause is in force.
func (c *Core) lastCause(id string) (at Time) {
	if c.hasCauses() {
		at, _ = c.stored.Last()
	}
	if all := c.resets[id]; all != nil {
		for _, resets := range all.byTopic {
			for _, r := range resets {
				at = max(at, r.at)
			}
		}
	}
	return at
}

// Client identifies the sender of a request across its connections.
type Client struct{ ID, Host string }

func (m WaitingMember) client() Client {
	return Client{m.ClientID, strings.TrimPrefix(m.ClientHost, "/")}
}

// key returns a short name, because a client id can have 32 KiB. It begins with the host and a space.
func (c Client) key() string {
	sum := sha256.Sum256([]byte(c.ID))
	return c.Host + " " + hex.EncodeToString(sum[:8])
}

// anyClient is the key for the partitions in which all commits of a group count: it is new there, or an operator has
// set its offsets. That is the way out for an application that never fetches them.
const anyClient = "*"

// fetchedSince has the offsets that a client without membership has fetched, each with the last Cause.At at that time.
// So no two clocks are compared.
type fetchedSince struct {
	All        Time                      `json:"all,omitempty"`
	Partitions map[string]map[int32]Time `json:"partitions,omitempty"`

	until     Time // when all these causes have ended
	bytes     int  // as counted in fetches
	isCurrent bool // a commit has needed it, so it is no monitor of consumer lag
}

func (f *fetchedSince) of(tp cluster.TopicPartition) Time {
	if f == nil {
		return 0
	}
	return max(f.All, f.Partitions[tp.Topic][tp.Partition])
}

// fetches has them by group id and Client.key.
type fetches struct {
	byGroup map[string]map[string]*fetchedSince
	bytes   int
}

// fetchBytesMax limits fetches.bytes. The commits of further clients are refused.
const fetchBytesMax = 2 << 20

// has reports whether the sender of a commit has fetched the offset of a partition since a cause. A transactional
// producer never fetches offsets. Its consumer does, from the same host.
func (s *fetches) has(e *Commit, tp cluster.TopicPartition, since Cause) bool {
	own := e.Client.key()
	for key, f := range s.byGroup[e.Group] {
		isOfSender := key == own || key == anyClient || e.Txn != nil && strings.HasPrefix(key, e.Client.Host+" ")
		if isOfSender && f.of(tp) >= since.At {
			f.isCurrent = true
			return true
		}
	}
	return false
}

func (s *fetches) put(id, key string, f *fetchedSince) {
	if s.byGroup[id] == nil {
		s.byGroup[id] = map[string]*fetchedSince{}
	}
	if old := s.byGroup[id][key]; old != nil {
		s.bytes -= old.bytes
	}
	const perClient, perPartition = 200, 30
	f.bytes = len(id) + perClient
	for topic, partitions := range f.Partitions {
		f.bytes += len(topic) + perClient + perPartition*len(partitions)
	}
	s.byGroup[id][key], s.bytes = f, s.bytes+f.bytes
}

func (s *fetches) forget(selected func(*fetchedSince) bool) {
	maps.DeleteFunc(s.byGroup, func(_ string, clients map[string]*fetchedSince) bool {
		for key, f := range clients {
			if selected(f) {
				s.bytes -= f.bytes
				delete(clients, key)
			}
		}
		return len(clients) == 0
	})
}

// noteFetched lets the commits count again that a client makes for these offsets. Only its own fetch does that: tools
// that watch consumer lag fetch offsets, too. The fetch of a member only counts for members, because one that was
// removed often has the same client id and host.
func (c *Core) noteFetched(e *FetchOffsets, offsets []FetchedOffset) {
	if e.ByOperator || c.resets[e.Group] == nil && !c.hasCauses() {
		return
	}
	g, isMember, proof := c.groups[e.Group], false, ResetNumber(0)
	for m := range g.readers() {
		if m.client() == e.Client {
			isMember, proof = true, max(proof, m.Proof)
		}
	}
	var partitions []cluster.TopicPartition
	for i := range offsets {
		switch o := &offsets[i]; {
		case o.Err != cluster.None:
		case isMember:
			g.noteMemberFetch(proof, o)
		default:
			partitions = append(partitions, o.TopicPartition)
		}
	}
	if !isMember {
		c.noteCurrent(e.Group, e.Client.key(), e.All, partitions)
	}
}

func (g *Group) noteMemberFetch(proof ResetNumber, o *FetchedOffset) {
	resets := g.resetsIn(o.Topic)
	for _, r := range resets {
		if proof >= r.number && r.awaitsFetch(o.Partition, g.c.now) {
			r.fetched[o.Partition] = true
		}
		o.MayBeBehind = o.MayBeBehind || g.mayHaveDiscarded(r, o.TopicPartition)
	}
	for _, r := range slices.Backward(resets) {
		if proof >= r.number && o.Offset < 0 {
			g.lend(r, o)
		}
	}
}

// noteCurrent stores that a client has the present offsets of a group in some partitions, or in all.
func (c *Core) noteCurrent(id, key string, isAll bool, partitions []cluster.TopicPartition) {
	f, last := cmp.Or(c.fetches.byGroup[id][key], &fetchedSince{}), c.lastCause(id)
	partitions = slices.DeleteFunc(partitions, func(tp cluster.TopicPartition) bool {
		return !slices.ContainsFunc(c.causes(id, tp), func(cause Cause) bool { return f.of(tp) < cause.At })
	})
	if len(partitions) == 0 && (!isAll || f.All >= last) {
		return
	}
	if c.fetches.bytes >= fetchBytesMax {
		c.fetches.forget(func(f *fetchedSince) bool { return !f.isCurrent })
	}
	if c.fetches.bytes >= fetchBytesMax && key != anyClient {
		return
	}
	if f.Partitions == nil || isAll {
		f.Partitions = map[string]map[int32]Time{}
	}
	if isAll {
		f.All, partitions = last, nil
	}
	for _, tp := range partitions {
		if f.Partitions[tp.Topic] == nil {
			f.Partitions[tp.Topic] = map[int32]Time{}
		}
		f.Partitions[tp.Topic][tp.Partition] = last
	}
	c.keepFetched(id, key, f)
	c.storeFetched(id, key, f)
}

// keepFetched keeps f for twice the reach of a cause, which only begins when all coordinators have done their part.
func (c *Core) keepFetched(id, key string, f *fetchedSince) {
	f.until = c.now + 2*ReachMs
	c.fetches.put(id, key, f)
}
