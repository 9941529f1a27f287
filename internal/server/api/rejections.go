package api

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/loglevel"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// rejections counts and logs the batches that the broker has not appended. Many producers drop the error, and those
// with acks=0 get none.
type rejections struct {
	lines loglevel.Limiter[rejection]

	mu     sync.Mutex
	counts map[cluster.ErrorCode]int64
}

// rejection is the subject of a log line. It has no name that a client could make up.
type rejection struct {
	reason cluster.ErrorCode
	topic  string // "" if it does not exist
}

func newRejections() *rejections {
	return &rejections{
		lines: loglevel.Limiter[rejection]{Burst: 1, Every: time.Minute},
		// Prometheus only sees the first increase of a counter that it has seen at 0.
		counts: map[cluster.ErrorCode]int64{
			cluster.CorruptMessage: 0, cluster.InvalidRecord: 0, cluster.InvalidTimestamp: 0, cluster.MessageTooLarge: 0,
			cluster.UnsupportedCompressionType: 0,
		},
	}
}

// RejectedBatches returns the number of batches that were not appended since the start, by the error of the response.
func (h *Handlers) RejectedBatches() map[cluster.ErrorCode]int64 {
	h.rejections.mu.Lock()
	defer h.rejections.mu.Unlock()
	return maps.Clone(h.rejections.counts)
}

// noteRejections looks at a response, so that it misses no place that can reject a batch.
func (h *Handlers) noteRejections(r *wire.Request, resp *kmsg.ProduceResponse) {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			// A batch with an offset was appended, although its replication may have failed.
			if p := &t.Partitions[j]; p.ErrorCode != 0 && p.BaseOffset < 0 {
				h.noteRejection(r, t, p)
			}
		}
	}
}

func (h *Handlers) noteRejection(r *wire.Request, t *kmsg.ProduceResponseTopic, p *kmsg.ProduceResponseTopicPartition) {
	about := rejection{reason: cluster.ErrorCode(p.ErrorCode)}
	h.rejections.mu.Lock()
	h.rejections.counts[about.reason]++
	h.rejections.mu.Unlock()
	switch about.reason {
	case cluster.NotLeaderOrFollower, cluster.LeaderNotAvailable, cluster.ConcurrentTransactions:
		return // part of normal operation, and all producers retry
	}

	image, name := h.d.Cache.Image(), t.Topic
	if name == "" {
		name, _ = image.TopicName(t.TopicID)
	}
	if topic, exists := image.Topic(name); exists {
		about.topic = topic.Name
	}
	more, ok := h.rejections.lines.Allow(about, time.Now())
	if !ok {
		return
	}
	detail := p.ErrorMessage
	if len(p.ErrorRecords) > 0 {
		detail = cmp.Or(p.ErrorRecords[0].ErrorMessage, detail)
	}
	if detail != nil {
		more = append(more, "err", *detail)
	}
	h.d.Log.Warn("rejected a batch", append([]any{
		"topic", cmp.Or(name, cluster.TopicID(t.TopicID).String()), "partition", p.Partition, "reason", about.reason,
		"client", r.ClientID, "principal", r.Conn.Principal(), "host", r.Conn.RemoteHost(),
	}, more...)...)
}
