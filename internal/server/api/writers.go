package api

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// Before a topic is deleted, people want to know which clients still write to it. This broker remembers the last ones
// of each topic that it leads a partition of, in memory only.

const (
	writersKept = 3
	// writtenTopicsMax limits the topics, with those that were deleted. If there are more, the broker forgets all of them
	// and begins again.
	writtenTopicsMax = 10_000
	// clientNameMax limits the bytes of a client id. Clients may send 32 KB.
	clientNameMax = 100
)

type writers struct {
	topics sync.Map // by writtenTopic, *topicWriters
	count  atomic.Int64
}

type topicWriters struct {
	last atomic.Pointer[writer] // in most topics always the same client
	mu   sync.Mutex
	kept []*writer
}

type writer struct {
	by, client string
	at         atomic.Int64 // Unix time in milliseconds
}

// writtenTopic tells a topic from earlier ones of its name. Old controllers give no id.
type writtenTopic struct {
	name string
	id   cluster.TopicID
}

// note remembers that the client of a request writes to a topic.
func (w *writers) note(im *metadata.Image, name string, r *wire.Request) {
	current, ok := im.Topic(name)
	if !ok { // the names that clients invent must not fill the memory
		return
	}
	topic := writtenTopic{current.Name, current.ID}
	by, now, client := r.Conn.Principal(), r.Received.UnixMilli(), r.ClientID[:min(len(r.ClientID), clientNameMax)]
	found, ok := w.topics.Load(topic)
	if !ok {
		if w.count.Add(1) > writtenTopicsMax {
			w.topics.Clear()
			w.count.Store(1)
		}
		found, _ = w.topics.LoadOrStore(topic, &topicWriters{})
	}
	t := found.(*topicWriters)
	if last := t.last.Load(); last != nil && last.client == client && last.by == by {
		last.at.Store(now)
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	at := slices.IndexFunc(t.kept, func(k *writer) bool { return k.client == client && k.by == by })
	if at < 0 {
		if len(t.kept) == writersKept {
			oldest := slices.MinFunc(t.kept, func(a, b *writer) int { return cmp.Compare(a.at.Load(), b.at.Load()) })
			t.kept = slices.DeleteFunc(t.kept, func(k *writer) bool { return k == oldest })
		}
		at, t.kept = len(t.kept), append(t.kept, &writer{by: by, client: strings.Clone(client)})
	}
	t.kept[at].at.Store(now)
	t.last.Store(t.kept[at])
}

// Writers returns the last clients that have written to a topic through this broker, the latest first.
func (h *Handlers) Writers(topic string) []klammapi.Writer {
	out := []klammapi.Writer{}
	current, ok := h.d.Cache.Image().Topic(topic)
	if !ok {
		return out
	}
	found, ok := h.writers.topics.Load(writtenTopic{current.Name, current.ID})
	if !ok {
		return out
	}
	t := found.(*topicWriters)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range t.kept {
		out = append(out, klammapi.Writer{By: k.by, Client: k.client, At: time.UnixMilli(k.at.Load()).UTC()})
	}
	slices.SortFunc(out, func(a, b klammapi.Writer) int { return b.At.Compare(a.At) })
	return out
}
