package txn

// The approximate memory of a transactional id and of the parts of its transaction, without names.
const (
	idBytes        = 500
	partitionBytes = 150 // also while its marker is written
	topicBytes     = 200
)

// fewPartitions is the number of partitions that a transaction may have without asking for room.
const fewPartitions = 16

// Size returns the approximate memory of all transactional ids and their transactions.
func (c *Core) Size() int { return c.size }

// SetRoom sets the function that decides whether a request may add to the Size. continues is set for a large
// transaction of an id that exists. Refused requests get POLICY_VIOLATION.
func (c *Core) SetRoom(has func(continues bool) bool) { c.room = has }

func (c *Core) hasRoom(continues bool) bool { return c.room == nil || c.room(continues) }

// hasRoomFor reports whether an id may have a status. A transaction may be as large as the one before.
func (c *Core) hasRoomFor(e *entry, next *status) bool {
	return len(next.partitions) <= max(fewPartitions, int(e.lastPartitions)) || c.hasRoom(true)
}

// recount updates the Size after an entry was added, changed or removed.
func (c *Core) recount(e *entry) {
	size := 0
	if c.entries[e.id] == e {
		size = idBytes + 2*len(e.id) + len(e.partitions)*partitionBytes
		for i, tp := range e.partitions {
			if i == 0 || tp.Topic != e.partitions[i-1].Topic {
				size += topicBytes + len(tp.Topic)
			}
		}
	}
	if e.isPrepared() {
		e.lastPartitions = int32(len(e.partitions))
	}
	c.size += size - int(e.counted)
	e.counted = int32(size)
}

// remove forgets a transactional id.
func (c *Core) remove(e *entry) {
	delete(c.entries, e.id)
	c.recount(e)
}
