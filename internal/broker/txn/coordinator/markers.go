package coordinator

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

const (
	// requestsPerBroker limits the concurrent WriteTxnMarkers requests to one broker. With several, a request that
	// waits for a slow follower does not delay the others. When the limit is reached, markers are collected for the
	// next request.
	requestsPerBroker = 4
	// answerMargin is added to request.timeout.ms, which is the time that the leader waits for its followers.
	answerMargin = 5 * time.Second
)

// markerSender sends transaction markers to the partitions' leaders (Kafka: TransactionMarkerChannelManager).
type markerSender struct {
	c *Coordinator

	mu      sync.Mutex // a leaf lock, like those of the channels
	brokers map[cluster.BrokerID]*markerChannel
	stamp   cluster.MarkerStamp // the last one
}

func newMarkerSender(c *Coordinator) *markerSender {
	return &markerSender{c: c, brokers: map[cluster.BrokerID]*markerChannel{}}
}

// outgoing is a marker and the shard that waits for its result.
type outgoing struct {
	from   *ids
	marker txn.Marker
	name   string // of the topic in the metadata, if known. It differs after a restoration under another name.
	// topicID is that of the topic in the metadata, if known. The leader epoch in the stamp only counts for this topic.
	topicID cluster.TopicID
	stamp   cluster.MarkerStamp
}

// addressed returns the marker with the present name and id of its topic.
func (o outgoing) addressed() txn.Marker {
	m := o.marker
	m.Partition.Topic = cmp.Or(o.name, m.Partition.Topic)
	m.Partition.TopicID = cmp.Or(m.Partition.TopicID, o.topicID)
	return m
}

func (o outgoing) done(code cluster.ErrorCode) {
	o.from.post(txn.MarkerDone{Marker: o.marker, Err: code})
}

// send queues markers for the present leaders of their partitions. It runs on the shard's goroutine.
func (s *markerSender) send(from *ids, markers []txn.Marker) {
	im, stamp := s.c.o.Cache.Image(), s.nextStamp(from.epoch)
	byLeader := map[cluster.BrokerID][]outgoing{}
	for _, m := range markers {
		name, _ := im.TopicName(m.Partition.TopicID)
		o := outgoing{from: from, marker: m, name: name}
		m = o.addressed()
		p, known := im.Partition(m.Partition.TopicPartition)
		id := im.TopicID(m.Partition.Topic)
		switch {
		case !known, !id.IsZero() && !m.Partition.TopicID.IsZero() && id != m.Partition.TopicID:
			o.done(cluster.UnknownTopicOrPartition)
		case p.Leader < 0 || !im.HasBroker(p.Leader):
			o.done(cluster.LeaderNotAvailable)
		default:
			if m.Version < 2 { // otherwise the producer's epoch identifies the transaction
				o.topicID, o.stamp = id, stamp
				o.stamp.LeaderEpoch = p.LeaderEpoch
			}
			byLeader[p.Leader] = append(byLeader[p.Leader], o)
		}
	}
	for leader, batch := range byLeader {
		s.channel(leader).add(batch)
	}
}

// nextStamp returns a stamp that is later than all before, without a leader epoch.
func (s *markerSender) nextStamp(term cluster.LeaderEpoch) cluster.MarkerStamp {
	epoch := s.c.o.BrokerEpoch()
	s.mu.Lock()
	defer s.mu.Unlock()
	// A broker has no epoch while it registers again.
	s.stamp = cluster.MarkerStamp{Term: term, BrokerEpoch: max(epoch, s.stamp.BrokerEpoch), Number: s.stamp.Number + 1}
	return s.stamp
}

func (s *markerSender) channel(broker cluster.BrokerID) *markerChannel {
	s.mu.Lock()
	defer s.mu.Unlock()
	ch := s.brokers[broker]
	if ch == nil {
		ch = &markerChannel{c: s.c, broker: broker}
		s.brokers[broker] = ch
	}
	return ch
}

// markerChannel sends markers to one broker.
type markerChannel struct {
	c      *Coordinator
	broker cluster.BrokerID
	idle   wire.IdleConns[Conn]

	mu      sync.Mutex
	queue   []outgoing
	senders int // number of goroutines that send
}

// add queues markers and starts another sender if there are few enough.
func (ch *markerChannel) add(batch []outgoing) {
	ch.mu.Lock()
	ch.queue = append(ch.queue, batch...)
	starts := ch.senders < requestsPerBroker
	if starts {
		ch.senders++
	}
	ch.mu.Unlock()
	if starts {
		ch.c.tasks.start(ch.run)
	}
}

// run sends the queued markers until there are none.
func (ch *markerChannel) run(ctx context.Context) {
	for {
		ch.mu.Lock()
		batch := ch.queue
		ch.queue = nil
		if len(batch) == 0 {
			ch.senders--
			ch.mu.Unlock()
			return
		}
		ch.mu.Unlock()
		ch.send(ctx, batch)
	}
}

// send writes a batch of markers with one request and reports the results.
func (ch *markerChannel) send(ctx context.Context, batch []outgoing) {
	ctx, cancel := context.WithTimeout(ctx, ch.c.o.Config.Broker().RequestTimeout+answerMargin)
	defer cancel()
	resp, err := ch.request(ctx, markerRequest(batch, markerVersion(ch.c.o.Config.Broker().InterBrokerProtocol, ch.c.currentVersion())))
	if err != nil {
		ch.c.o.Log.Debug("cannot send transaction markers, retrying", "broker", ch.broker, "markers", len(batch), "err", err)
		for _, o := range batch {
			o.done(cluster.NetworkException)
		}
		return
	}
	codes := markerCodes(resp)
	for _, o := range batch {
		code, answered := codes[markerKey{o.marker.ProducerID, o.addressed().Partition.TopicPartition}]
		if !answered {
			code = cluster.UnknownServerError
		}
		o.done(code)
	}
}

func (ch *markerChannel) request(ctx context.Context, req *kmsg.WriteTxnMarkersRequest) (*kmsg.WriteTxnMarkersResponse, error) {
	conn, err := ch.idle.Get(func() (Conn, error) { return ch.c.o.Dial(ctx, ch.broker) })
	if err != nil {
		return nil, err
	}
	resp, err := req.RequestWith(ctx, requestor{conn})
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	ch.idle.Put(conn)
	return resp, nil
}

// requestor lets kmsg check the type of a response.
type requestor struct{ Conn }

// markerVersion returns the highest version of WriteTxnMarkers that all brokers support.
func markerVersion(protocol config.ProtocolVersion, transactionVersion int16) int16 {
	switch {
	case transactionVersion >= 2: // only if all brokers run klamm
		return 2
	case protocol.FlexibleTxnMarkers():
		return 1
	}
	return 0
}

// markerRequest builds a request. It groups the partitions that get the same marker.
func markerRequest(batch []outgoing, version int16) *kmsg.WriteTxnMarkersRequest {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Version = version
	type group struct {
		producerID int64
		epoch      int16
		commit     bool
		coordEpoch int32
		version    int16
		stamp      cluster.MarkerStamp
	}
	at := map[group]int{}
	for _, o := range batch {
		m := o.addressed()
		g := group{m.ProducerID, m.Epoch, m.Commit, m.CoordinatorEpoch, m.Version, o.stamp}
		i, ok := at[g]
		if !ok {
			i = len(req.Markers)
			at[g] = i
			out := kmsg.NewWriteTxnMarkersRequestMarker()
			out.ProducerID, out.ProducerEpoch, out.Committed, out.CoordinatorEpoch = m.ProducerID, m.Epoch, m.Commit, m.CoordinatorEpoch
			out.TransactionVersion = int8(m.Version)
			wire.TagMarkerStamp(&out.UnknownTags, o.stamp)
			req.Markers = append(req.Markers, out)
		}
		topics := &req.Markers[i].Topics
		if n := len(*topics); n == 0 || (*topics)[n-1].Topic != m.Partition.Topic { // markers are sorted by topic
			t := kmsg.NewWriteTxnMarkersRequestMarkerTopic()
			t.Topic = m.Partition.Topic
			wire.TagTopicID(&t.UnknownTags, m.Partition.TopicID)
			*topics = append(*topics, t)
		}
		t := &(*topics)[len(*topics)-1]
		t.Partitions = append(t.Partitions, m.Partition.Partition)
	}
	return req
}

// markerKey identifies a marker in a response. That is unique, because a producer has one transaction at a time.
type markerKey struct {
	producerID int64
	tp         cluster.TopicPartition
}

func markerCodes(resp *kmsg.WriteTxnMarkersResponse) map[markerKey]cluster.ErrorCode {
	codes := map[markerKey]cluster.ErrorCode{}
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				codes[markerKey{m.ProducerID, cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}}] = cluster.ErrorCode(p.ErrorCode)
			}
		}
	}
	return codes
}

// askProducer asks a partition's leader whether the marker's transaction is open there.
func (s *ids) askProducer(m txn.Marker) {
	s.c.tasks.start(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, s.c.o.Config.Broker().RequestTimeout)
		defer cancel()
		s.post(s.c.producerState(ctx, m))
	})
}

func (c *Coordinator) producerState(ctx context.Context, m txn.Marker) txn.ProducerAnswer {
	answer := txn.ProducerAnswer{Marker: m, CoordinatorEpoch: -1}
	if name, known := c.o.Cache.Image().TopicName(m.Partition.TopicID); known {
		m.Partition.Topic = name
	}
	p, known := c.o.Cache.Image().Partition(m.Partition.TopicPartition)
	if !known || p.Leader < 0 {
		answer.Err = cluster.LeaderNotAvailable
		return answer
	}
	conn, err := c.o.Dial(ctx, p.Leader)
	if err != nil {
		answer.Err = cluster.NetworkException
		return answer
	}
	defer func() { _ = conn.Close() }()
	req := kmsg.NewPtrDescribeProducersRequest()
	topic := kmsg.NewDescribeProducersRequestTopic()
	topic.Topic, topic.Partitions = m.Partition.Topic, []int32{m.Partition.Partition}
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, requestor{conn})
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		answer.Err = cluster.NetworkException
		return answer
	}
	state := resp.Topics[0].Partitions[0]
	answer.Err = cluster.ErrorCode(state.ErrorCode)
	for _, producer := range state.ActiveProducers {
		if producer.ProducerID == m.ProducerID {
			answer.Open, answer.CoordinatorEpoch = producer.CurrentTxnStartOffset >= 0, producer.CoordinatorEpoch
		}
	}
	return answer
}
