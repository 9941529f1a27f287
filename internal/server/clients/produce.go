package clients

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/registry/validation"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// NoteProduce notes the outcome of a Produce request. The observer cannot, because with acks=0 no response is sent.
func NoteProduce(r *wire.Request, req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
	w := watchOf(r)
	if w == nil {
		return
	}
	w.with(r, func(s *seen, now moment) {
		s.noteWork(now)
		bytes, takesTopics := 0, s.takesTopics(now)
		for i := range resp.Topics {
			t, isWritten := &resp.Topics[i], false
			for j := range t.Partitions {
				size := len(req.Topics[i].Partitions[j].Records)
				if t.Partitions[j].ErrorCode == 0 {
					bytes, isWritten = bytes+size, true
				} else {
					w.noteFailedBatch(s, r, t, &t.Partitions[j], size, now)
				}
			}
			if isWritten && len(s.streaks) > 0 {
				w.noteWritten(s, t, now)
			}
			if !isWritten || !takesTopics {
				continue
			}
			if name := w.topicName(t.Topic, t.TopicID); name != "" {
				s.noteTopic(&s.writes, name, now)
			}
		}
		s.in.add(int64(bytes), now)
	})
}

// noteFailedBatch notes a symptom, or else a refusal. So a new error needs nothing here to be reported when it lasts.
func (w *watch) noteFailedBatch(s *seen, req *wire.Request, t *kmsg.ProduceResponseTopic,
	p *kmsg.ProduceResponseTopicPartition, size int, now moment) {
	if o, fails := w.failureOf(req, t, p, size); fails {
		s.addSymptom(o, now)
		return
	}
	code, message := cluster.ErrorCode(p.ErrorCode), ""
	if p.ErrorMessage != nil {
		message = *p.ErrorMessage
	}
	r := w.refusalOf(atPartition(kmsg.Produce, w.topicName(t.Topic, t.TopicID), p.Partition), code, message)
	switch r.byID = t.Topic == ""; {
	case code == cluster.TopicAuthorizationFailed, code == cluster.TransactionalIDAuthorizationFailed: // see NoteDenial
	case r.subject == "" && code == cluster.UnknownTopicID:
		r.resource, r.subject, r.misled = klammapi.TopicIDResource, cluster.TopicID(t.TopicID).String(), w.id
		s.addRefusal(r, now, w.g.holds)
	default:
		w.noteRefusedPartition(s, r, now)
	}
}

// noteWritten ends the streak of a topic if its partition has taken a batch.
func (w *watch) noteWritten(s *seen, t *kmsg.ProduceResponseTopic, now moment) {
	name := w.topicName(t.Topic, t.TopicID)
	for i := range t.Partitions {
		if p := &t.Partitions[i]; p.ErrorCode == 0 {
			s.streaks.succeed(atPartition(kmsg.Produce, name, p.Partition), now)
		}
	}
}

// failureOf returns the occurrence for the error of a batch, unless a retry can cure that.
func (w *watch) failureOf(r *wire.Request, t *kmsg.ProduceResponseTopic, p *kmsg.ProduceResponseTopicPartition,
	size int) (o occurrence, fails bool) {
	detail := p.ErrorMessage
	if len(p.ErrorRecords) > 0 {
		detail = cmp.Or(p.ErrorRecords[0].ErrorMessage, detail)
	}
	code := cluster.ErrorCode(p.ErrorCode)
	o = occurrence{host: w.conn.RemoteHost(), size: int64(size), byID: t.Topic == ""}
	switch code {
	case cluster.MessageTooLarge, cluster.RecordListTooLarge:
		o.Cause = klammapi.TooLarge
	case cluster.InvalidTimestamp:
		o.Cause = klammapi.BadTimestamp
	case cluster.InvalidRecord, cluster.CorruptMessage, cluster.UnsupportedCompressionType,
		cluster.UnsupportedForMessageFormat:
		o.Cause = klammapi.BadBatch
	default:
		id := r.Msg.(*kmsg.ProduceRequest).TransactionID
		return fencedProducer(id, o.host), id != nil && isFenced(code)
	}
	o.detail = code.String()
	if detail != nil {
		o.detail = *detail
	}
	if strings.HasPrefix(o.detail, "Compacted topic cannot accept message without key") {
		o.Cause = klammapi.LacksKey
	} else if strings.Contains(o.detail, validation.Accepts) {
		o.Cause = klammapi.LacksSchema
	}
	if r.TooLarge { // its records were dropped
		o.size = int64(r.Size)
	}
	o.Kind, o.Resource, o.Subject = klammapi.Rejected, "topic", w.topicName(t.Topic, t.TopicID)
	o.limits = limitsOf(w.g.o.Config.LogConfig(o.Subject))
	return o, o.Subject != ""
}

// topicLimits are the settings by which a topic rejects batches.
type topicLimits struct {
	batchBytes, segmentBytes int64
	beforeMs, afterMs        int64
	compacts                 bool
	schemas                  config.SchemaValidation
}

func limitsOf(c *config.LogConfig) topicLimits {
	return topicLimits{int64(c.MaxMessageBytes), int64(c.SegmentBytes), c.TimestampBeforeMaxMs, c.TimestampAfterMaxMs,
		c.Compact, c.Schemas}
}

// rejecting returns the setting that a batch exceeds with its size, and its value. It returns none for other causes,
// and for a batch that only exceeds a limit once it is decompressed or compressed again.
func (l topicLimits) rejecting(cause klammapi.Cause, size int64) (setting string, limit float64) {
	switch {
	case cause == klammapi.TooLarge && size > l.batchBytes:
		return "max.message.bytes", float64(l.batchBytes)
	case cause == klammapi.TooLarge && size > l.segmentBytes:
		return "segment.bytes", float64(l.segmentBytes)
	}
	return "", 0
}
