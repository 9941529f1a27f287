package telemetry

import (
	"cmp"
	"container/heap"
	"container/list"
	"hash/maphash"
	"strings"
	"time"

	"klamm/internal/klammapi"
)

const (
	instancesMax = 16384
	bytesMax     = 8 << 20

	// The memory of an instance without its names, and of an owner. A test measures them.
	instanceBytes = 448
	ownerBytes    = 192
)

// An Instance is one producer or consumer. A client chooses its id, so that only counts within its application: nobody
// can push in the name of another user's instance.
type Instance struct {
	klammapi.ClientKey
	InstanceID [16]byte
}

var seed = maphash.MakeSeed()

// hash stands for an instance in a map, which whole keys would make four times as large. Clients do not know the seed,
// so they cannot cause a collision.
func (id Instance) hash() uint64 { return maphash.Comparable(seed, id) }

// ownerOf returns the address or the principal that an application counts for.
func ownerOf(key klammapi.ClientKey) string { return cmp.Or(key.Address, key.Principal) }

// kept is what a broker remembers of an instance.
type kept struct {
	Instance
	gauges          Values
	pushed, expires time.Time
	plan            int32 // the id of that of the last push
	terminated      bool

	owner *owner
	place *list.Element // in the owner's instances
}

func (k *kept) bytes() int { return instanceBytes + len(k.Principal) + len(k.Address) + len(k.ID) }

type owner struct {
	name      string
	instances list.List // of *kept, the one with the oldest push first
	rank      int       // its index in instances.largest
}

// instances has a limited number of instances. When it is full, the owner with the most loses its oldest, so a client
// that invents ids only displaces itself.
type instances struct {
	byID    map[uint64]*kept // by Instance.hash
	owners  map[string]*owner
	largest ownerHeap
	bytes   int
}

// add enters an instance that is new.
func (all *instances) add(id Instance) *kept {
	if all.byID == nil {
		all.byID, all.owners = map[uint64]*kept{}, map[string]*owner{}
	}
	id.ClientKey = cloneKey(id.ClientKey)
	k := &kept{Instance: id, owner: all.owners[ownerOf(id.ClientKey)]}
	if k.owner == nil {
		k.owner = &owner{name: strings.Clone(ownerOf(id.ClientKey))}
		all.owners[k.owner.name] = k.owner
		all.bytes += ownerBytes + len(k.owner.name)
		heap.Push(&all.largest, k.owner)
	}
	all.byID[id.hash()], k.place = k, k.owner.instances.PushBack(k)
	all.bytes += k.bytes()
	heap.Fix(&all.largest, k.owner.rank)
	for len(all.byID) > instancesMax || all.bytes > bytesMax {
		all.remove(all.largest[0].instances.Front().Value.(*kept))
	}
	return k
}

// cloneKey returns a key that keeps no memory of a longer text.
func cloneKey(key klammapi.ClientKey) klammapi.ClientKey {
	return klammapi.ClientKey{Principal: strings.Clone(key.Principal), Address: strings.Clone(key.Address),
		ID: strings.Clone(key.ID)}
}

func (all *instances) remove(k *kept) {
	o := k.owner
	delete(all.byID, k.hash())
	o.instances.Remove(k.place)
	all.bytes -= k.bytes()
	if o.instances.Len() > 0 {
		heap.Fix(&all.largest, o.rank)
		return
	}
	heap.Remove(&all.largest, o.rank)
	delete(all.owners, o.name)
	all.bytes -= ownerBytes + len(o.name)
}

func (all *instances) expire(now time.Time) {
	for _, k := range all.byID {
		if now.After(k.expires) {
			all.remove(k)
		}
	}
	if len(all.byID) == 0 {
		*all = instances{} // maps do not shrink
	}
}

// ownerHeap implements heap.Interface, with the owner of the most instances first.
type ownerHeap []*owner

func (h ownerHeap) Len() int           { return len(h) }
func (h ownerHeap) Less(i, j int) bool { return h[i].instances.Len() > h[j].instances.Len() }

func (h ownerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].rank, h[j].rank = i, j
}

func (h *ownerHeap) Push(x any) {
	o := x.(*owner)
	o.rank, *h = len(*h), append(*h, o)
}

func (h *ownerHeap) Pop() any {
	last := len(*h) - 1
	o := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return o
}
