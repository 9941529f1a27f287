package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/base/quota"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/registry/validation"
	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/clients"
	"klamm/internal/storage/producer"
)

// Produce, key 0, versions 0-13.
//
// The handler checks WRITE on the topic, that the partition is in this broker's metadata, that each partition has
// exactly one batch of magic 2, and no zstd before v7. Package replica and the log check the rest.
//
// Records are appended on the connection's reader. An append only writes to the page cache, and the batches of an
// idempotent producer must keep their order. The reader does not wait for acks: package replica answers later.
//
// acks=0 has no answer. If it fails, the connection is closed, so that the producer learns of the error.
//
// Transactional batches need WRITE on the transactional id. The batches themselves decide, not the request's field
// (CVE-2018-17196). See also produce_transactions.go.
//
//	v0   message sets of magic 0, v2 also of magic 1 and the append time: see record.FromMessageSet. Kafka 4 offers these
//	     versions without serving them, because librdkafka compresses only for brokers that offer them
//	v3   one batch of magic 2
//	v5   log start offset
//	v8   errors of single records, messages
//	v10  the current leader beside NOT_LEADER_OR_FOLLOWER
//	v11  TRANSACTION_ABORTABLE
//	v12  the partitions of a transaction are added to it by their leaders
//	v13  topics by id, UNKNOWN_TOPIC_ID
func (h *Handlers) handleProduce(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ProduceRequest)
	resp := req.ResponseKind().(*kmsg.ProduceResponse)
	a := replica.AppendRequest{
		Acks:                  req.Acks,
		Timeout:               time.Duration(req.TimeoutMillis) * time.Millisecond,
		Origin:                record.Client,
		Pace:                  r.Work().LongTurn,
		Flush:                 r.Flush,
		InternalTopicsAllowed: h.mayChangeInternalTopics(r) || len(req.Topics) == 1 && keepsAuditLog(r, req.Topics[0].Topic),
	}
	if !r.Conn.FromBroker() { // a dead letter is often a record without a schema
		a.Schemas = validation.Request{Validator: h.d.Schemas, Client: r.Work()}
	}
	im := h.d.Cache.Image()
	partitions := 0
	for i := range req.Topics {
		partitions += len(req.Topics[i].Partitions)
	}
	a.Partitions = make([]replica.AppendPartition, 0, partitions)
	// where[i] is the place in the answer for a.Partitions[i].
	where := make([]produceSlot, 0, partitions)
	hasTransaction := false
	resp.Topics = make([]kmsg.ProduceResponseTopic, len(req.Topics))
	for ti := range req.Topics {
		t, out := &req.Topics[ti], &resp.Topics[ti]
		*out = kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		out.Partitions = make([]kmsg.ProduceResponseTopicPartition, len(t.Partitions))
		name, known := t.Topic, true
		if req.Version >= 13 {
			name, known = h.d.Replicas.TopicName(im, t.TopicID)
		}
		mayWrite := known && h.allowed(r, acl.Write, acl.Topic, name)
		if mayWrite {
			h.writers.note(im, name, r)
		}
		for pi := range t.Partitions {
			p := &t.Partitions[pi]
			out.Partitions[pi] = kmsg.NewProduceResponseTopicPartition()
			out.Partitions[pi].Partition = p.Partition
			tp := cluster.TopicPartition{Topic: name, Partition: p.Partition}
			code := cluster.UnknownTopicID
			records := p.Records
			hasTransaction = hasTransaction || req.Version >= 3 && record.IsTransactional(records)
			if known {
				records, code = h.checkProduced(r, im, tp, records, mayWrite)
			}
			slot := slotOf(req, ti, pi)
			order := takeOrder(r.Conn, slot)
			if code != cluster.None {
				noteRefusal(r.Conn, slot)
				setProduceError(&out.Partitions[pi], code)
				continue
			}
			a.Partitions = append(a.Partitions, replica.AppendPartition{TP: tp, Records: records, Order: order})
			where = append(where, slot)
		}
	}
	if hasTransaction && (req.TransactionID == nil || !h.allowed(r, acl.Write, acl.TransactionalID, *req.TransactionID)) {
		refuseProduce(resp, cluster.TransactionalIDAuthorizationFailed)
		h.answerProduce(r, req, resp)
		return
	}
	a.AdmitProducer = func(part *replica.AppendPartition) bool { return h.admitProducer(r, part) }
	if batches := transactionalBatches(a.Partitions); len(batches) > 0 {
		if !isOneProducer(batches) {
			refuseProduce(resp, cluster.InvalidProducerIDMapping)
			h.answerProduce(r, req, resp)
			return
		}
		codes := h.verifyTransaction(ctx, r, req, a.Partitions, batches)
		confirmed := 0
		for i, code := range codes {
			if code != cluster.None {
				noteRefusal(r.Conn, where[i])
				setProduceError(&resp.Topics[where[i].topic].Partitions[where[i].partition], code)
				continue
			}
			a.Partitions[confirmed], where[confirmed] = a.Partitions[i], where[i]
			confirmed++
		}
		if codes != nil {
			a.Partitions, where = a.Partitions[:confirmed], where[:confirmed]
		}
	}
	parts := a.Partitions
	a.Refused = func(i int) { noteRefusal(r.Conn, where[i]) }
	h.d.Replicas.Append(a, func(results []replica.AppendResult) {
		for i := range results {
			res, p := &results[i], &resp.Topics[where[i].topic].Partitions[where[i].partition]
			if parts[i].Guard != (producer.Guard{}) { // the transaction ended while its coordinator was asked
				res.Err = produceCodes.unverified(res.Err, req.Version)
			}
			if res.Err != cluster.None && res.BaseOffset >= 0 { // it was appended, but may not stay in the log
				noteRefusal(r.Conn, where[i])
			}
			fillProduced(p, res)
			if res.Err == cluster.NotLeaderOrFollower && req.Version >= 10 {
				l := h.currentLeader(parts[i].TP, r.Conn.Listener())
				p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = int32(l.id), int32(l.epoch)
				resp.Brokers = addLeader(resp.Brokers, l)
			}
		}
		h.answerProduce(r, req, resp)
	})
}

// mayChangeInternalTopics reports whether the client may write and delete records of internal topics. Kafka allows it
// to clients with a certain id (AdminUtils.ADMIN_CLIENT_ID). Any client can use that id, and change the offsets of any
// group. So klamm also requires ALTER on the cluster.
func (h *Handlers) mayChangeInternalTopics(r *wire.Request) bool {
	return r.ClientID == adminClientID && h.allowedOnCluster(r, acl.Alter)
}

const adminClientID = "__admin_client"

// checkProduced makes Kafka's checks before the append, and returns the records to append (Kafka: handleProduceRequest,
// ProduceRequest.validateRecords).
func (h *Handlers) checkProduced(r *wire.Request, im *metadata.Image, tp cluster.TopicPartition, records []byte, mayWrite bool) ([]byte, cluster.ErrorCode) {
	if !mayWrite {
		return nil, cluster.TopicAuthorizationFailed
	}
	if !h.d.Replicas.Exists(im, tp) {
		return nil, cluster.UnknownTopicOrPartition
	}
	if r.TooLarge {
		return nil, cluster.MessageTooLarge
	}
	if r.Version < 3 {
		return h.convertUp(r, tp.Topic, records)
	}
	return records, checkBatch(records, r.Version)
}

// convertUp converts a message set to a batch. The request keeps its batches until it is answered. A batch can be a
// thousand times as large as its set, if the messages of the set have different codecs.
func (h *Handlers) convertUp(r *wire.Request, topic string, set []byte) ([]byte, cluster.ErrorCode) {
	r.Work().Turn() // the records are decompressed, converted and compressed
	batch, n, err := fromMessageSet(r, set)
	h.convertedUp.Add(int64(n))
	switch {
	case errors.Is(err, budget.ErrTooMuch):
		return nil, cluster.MessageTooLarge
	case errors.Is(err, budget.ErrFull):
		return nil, cluster.RequestTimedOut
	case len(batch) <= 2*len(set)+record.HeaderSize:
		return batch, record.Code(err)
	case len(batch) > h.d.Config.LogConfig(topic).MaxMessageBytes:
		return nil, cluster.MessageTooLarge
	case r.Work().Take(len(batch)) != nil:
		return nil, cluster.RequestTimedOut // clients send it again
	}
	return batch, cluster.None
}

const (
	// usualSetBytes is the decompressed size up to which the conversion of a set needs no memory of its own. Only one
	// runs on each processor.
	usualSetBytes = 4 << 20
	// largeSetMemory is the memory for converting a larger set, as a multiple of that size.
	largeSetMemory = 4
)

// fromMessageSet converts a set. Its decompressed size is not known in advance, so each attempt has twice the memory of
// the one before.
func fromMessageSet(r *wire.Request, set []byte) (batch []byte, messages int, err error) {
	batch, messages, err = record.FromMessageSet(set, usualSetBytes)
	for most := 2 * usualSetBytes; record.Code(err) == cluster.MessageTooLarge && most <= record.DefaultMaxDecompressed; most *= 2 {
		if refused := r.Work().Take(largeSetMemory * most); refused != nil {
			return nil, 0, refused
		}
		batch, messages, err = record.FromMessageSet(set, most)
		r.Work().Give(largeSetMemory * most)
	}
	return batch, messages, err
}

func checkBatch(records []byte, version int16) cluster.ErrorCode {
	b, rest, err := record.NextBatch(records)
	switch {
	case err != nil && len(records) > 16 && records[16] < 2:
		return cluster.InvalidRecord // magic 0 or 1, which versions from 3 on do not allow
	case err != nil && len(records) == 0:
		return cluster.InvalidRecord
	case err != nil:
		return cluster.CorruptMessage
	case version < 7 && b.Codec() == record.Zstd:
		return cluster.UnsupportedCompressionType
	case len(rest) > 0:
		return cluster.InvalidRecord
	}
	return cluster.None
}

// refuseProduce answers every partition with the code.
func refuseProduce(resp *kmsg.ProduceResponse, code cluster.ErrorCode) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			setProduceError(&t.Partitions[i], code)
		}
	}
}

func setProduceError(p *kmsg.ProduceResponseTopicPartition, code cluster.ErrorCode) {
	p.ErrorCode = int16(code)
	p.BaseOffset, p.LogAppendTime, p.LogStartOffset = -1, -1, -1
}

func fillProduced(p *kmsg.ProduceResponseTopicPartition, res *replica.AppendResult) {
	p.ErrorCode = int16(res.Err)
	p.BaseOffset, p.LogAppendTime, p.LogStartOffset = res.BaseOffset, res.LogAppendTime, res.LogStartOffset
	if res.ErrMessage != "" {
		p.ErrorMessage = &res.ErrMessage
	}
	for _, e := range res.RecordErrors {
		out := kmsg.NewProduceResponseTopicPartitionErrorRecord()
		out.RelativeOffset = e.BatchIndex
		if e.Message != "" {
			out.ErrorMessage = &e.Message
		}
		p.ErrorRecords = append(p.ErrorRecords, out)
	}
}

func (h *Handlers) answerProduce(r *wire.Request, req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
	r.Exempt = req.Acks == 0 // Kafka: without an answer only the bytes are limited, not the time
	throttle := h.produceThrottle(r)
	h.noteRejections(r, resp)
	clients.NoteProduce(r, req, resp)
	if req.Acks != 0 {
		r.Respond(resp, throttle)
		return
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				tp := cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				r.Close("produce with acks=0 failed", fmt.Errorf("%s: %s", tp, cluster.ErrorCode(p.ErrorCode)))
				return
			}
		}
	}
	r.Respond(nil, throttle)
}

// produceThrottle charges the request's bytes to its client.
func (h *Handlers) produceThrottle(r *wire.Request) time.Duration {
	if !h.d.Quotas.Active(quota.Produce) {
		return 0
	}
	client, now := clientOf(r), time.Now()
	throttle := h.d.Quotas.Charge(quota.Produce, client, float64(r.Size), now)
	if throttle > 0 {
		h.d.Quotas.NoteThrottle(quota.Produce, client, throttle, now)
	}
	return throttle
}
