package txn

import (
	"fmt"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// producer is a client with its own view of its state. It has one request or write at a time, like Java's and
// librdkafka's.
type producer struct {
	w       *world
	name    int
	tid     string
	id      int64
	epoch   int16
	version int16
	conn    uint64

	phase     phase
	keeps     bool // the next InitProducer names the present id and epoch
	txn       *transaction
	parts     []cluster.TopicPartition // to be written, in this order
	sequences map[cluster.TopicPartition]int32
	failed    bool // a write of this epoch has failed, so the next transaction needs another epoch
	retries   int  // since the last success
	request   int  // the request in flight; answers to others are not heard
	waits     bool
	sent      Time
	last      func() // sends the request again
	since     int32  // the coordinator's epoch when it got its own
}

type phase int

const (
	begins phase = iota // needs an id
	ready
	adds   // the partitions of a transaction
	writes // its records
	ends
	dead
)

func (p *producer) String() string {
	return fmt.Sprintf("producer %d (%s %d/%d)", p.name, p.tid, p.id, p.epoch)
}

// written lists the partitions of transactions.
var written = []cluster.TopicPartition{{Topic: "a"}, offsetsPartition, {Topic: "a", Partition: 1}, {Topic: "b"}}

// A route selects the receiver of a request when it is sent, and returns the function that delivers it.
type route func() func(conn uint64, answer func(any))

// call sends a request. If the response is lost, the producer closes the connection and repeats the request on another
// one. The first request may still arrive.
func (p *producer) call(to route, done func(any)) {
	w := p.w
	p.request++
	p.retries++
	request := p.request
	p.last = func() {
		if p.conn == 0 {
			w.conns++
			p.conn = w.conns
		}
		conn, deliver := p.conn, to()
		p.waits, p.sent = true, w.now
		answer := func(v any) {
			if w.often(12, "network", "loses a response") {
				return
			}
			w.send(false, func() {
				if p.request == request && p.waits && p.conn == conn {
					p.waits = false
					done(v)
				}
			})
		}
		w.send(w.often(12, "network", "delays a request"), func() { deliver(conn, answer) })
	}
	p.last()
}

// ask sends a request to the coordinator.
func (p *producer) ask(request func(conn uint64) Request, done func(any)) {
	p.call(func() func(uint64, func(any)) {
		t := p.w.leader()
		return func(conn uint64, answer func(any)) { t.ask(request(conn), answer) }
	}, done)
}

// backoff returns the pause before the next request. It is long after many requests without a decided transaction.
func (p *producer) backoff() Time {
	if p.retries > 12 {
		return 1000
	}
	return 1
}

func (p *producer) die() {
	p.w.note("%v dies", p)
	p.phase, p.waits, p.txn = dead, false, nil
	p.request++
}

// act takes the next step, or repeats a request without a response.
func (p *producer) act() {
	if p.waits {
		if p.w.now-p.sent > 3000 {
			p.conn = 0 // closes the connection
			if p.phase == writes && p.w.often(2, "producer", "aborts without the answer to a write") {
				p.phase, p.txn.wants, p.failed, p.waits = ends, "abort", true, false
				return
			}
			p.last()
		}
		return
	}
	switch p.phase {
	case begins:
		p.begin()
	case ready:
		p.start()
	case adds:
		p.add()
	case writes:
		p.write()
	case ends:
		p.end()
	case dead:
		p.w.note("%v is started again", p)
		*p = producer{w: p.w, name: p.name, tid: p.tid, id: NoProducerID, epoch: NoEpoch, version: p.version, request: p.request + 1}
	}
}

func (p *producer) begin() {
	id, epoch := NoProducerID, NoEpoch
	if p.keeps {
		id, epoch = p.id, p.epoch
	}
	r := InitProducer{ID: p.tid, TimeoutMs: int32(5000 + p.w.rnd.IntN(20_000)), ProducerID: id, Epoch: epoch}
	p.ask(func(conn uint64) Request {
		r.Conn = conn
		return r
	}, func(v any) {
		r := v.(ProducerResult)
		switch {
		case r.Err == cluster.None:
			p.own(r.ProducerID, r.Epoch)
			p.phase, p.txn = ready, nil
		case r.Err == cluster.ProducerFenced:
			p.fenced()
		case !isRetriable(r.Err):
			p.w.fail("%v: InitProducer is refused with %v", p, r.Err)
		}
	})
}

// own adopts a producer id and epoch, which no other producer may have had.
func (p *producer) own(id int64, epoch int16) {
	key := fmt.Sprint(id, "/", epoch)
	if other := p.w.owners[key]; other != nil && (other.name != p.name) {
		p.w.fail("%v gets %s, which %v has had", p, key, other)
	}
	if epoch > lastOwnedEpoch {
		p.w.fail("%v gets epoch %d, which is for fencing", p, epoch)
	}
	owner := *p
	p.w.owners[key] = &owner
	p.id, p.epoch, p.keeps, p.since = id, epoch, true, p.w.epoch
	p.sequences, p.failed = map[cluster.TopicPartition]int32{}, false
}

// fenced ends the producer, because there must be another instance.
func (p *producer) fenced() {
	rival := false
	for _, o := range p.w.producers {
		rival = rival || o != p && o.tid == p.tid
	}
	// State records of version 0 do not say that the owner of an epoch may ask for the next one.
	if !rival && (p.w.leader().core.layout() != plain || p.since == p.w.epoch) {
		p.w.fail("%v is fenced, and there is no other instance", p)
	}
	p.phase = dead
}

func (p *producer) start() {
	w := p.w
	p.txn = &transaction{id: len(w.txns), tid: p.tid, ended: map[Partition]string{}, acknowledged: map[Partition]int{}}
	w.txns = append(w.txns, p.txn)
	p.parts = written[:3]
	if w.plan == nil {
		p.parts = nil
		for range w.rnd.IntN(5) {
			p.parts = append(p.parts, written[w.rnd.IntN(len(written))])
		}
	}
	w.note("%v begins transaction %d in %d partitions", p, p.txn.id, len(p.parts))
	switch {
	case len(p.parts) == 0:
		p.phase = ready
	case p.version >= 2:
		p.phase = writes
	default:
		p.phase = adds
	}
}

func (p *producer) add() {
	r := AddPartitions{ID: p.tid, ProducerID: p.id, Epoch: p.epoch}
	for _, tp := range p.parts {
		known := p.w.topics.atCoordinator.resolve(tp)
		if known.TopicID.IsZero() {
			p.retries++
			return // UNKNOWN_TOPIC_OR_PARTITION
		}
		r.Partitions = append(r.Partitions, p.w.named(known))
	}
	p.ask(func(conn uint64) Request {
		r.Conn = conn
		return r
	}, func(v any) {
		code := v.(ErrorResult).Err
		switch {
		case code == cluster.None:
			p.phase, p.txn.topicA = writes, p.w.topics.inStore
		case code == cluster.InvalidProducerIDMapping || code == cluster.UnknownProducerID:
			p.startOver()
		case code == cluster.ProducerFenced:
			p.fenced()
		case !isRetriable(code):
			p.w.fail("%v: AddPartitions is refused with %v", p, code)
		case p.w.rnd.IntN(4) == 0: // abandons this transaction
			p.phase, p.txn.wants = ends, "abort"
		}
	})
}

// startOver requests the next epoch, as clients do after abortable errors.
func (p *producer) startOver() {
	p.phase, p.keeps = begins, true
}

func (p *producer) write() {
	w, tp := p.w, p.parts[0]
	r := write{txn: p.txn, id: p.id, epoch: p.epoch, sequence: p.sequences[tp], version: p.version}
	if tp == offsetsPartition {
		r.sequence = record.NoSequence
	}
	var last *dataPartition
	p.call(func() func(uint64, func(any)) {
		last = w.partition(tp)
		return last.connect(r)
	}, func(v any) {
		switch code := v.(cluster.ErrorCode); {
		case code == cluster.None:
			p.txn.acknowledged[last.Partition]++
			p.txn.wroteLate = p.txn.wroteLate || w.isGone(last.Partition)
			p.txn.beganLate = p.txn.beganLate || p.txn.topicA.hasDeleted(last.Partition)
			p.sequences[tp]++
			p.parts = p.parts[1:]
			p.maybeEnd()
		case code == cluster.InvalidProducerEpoch || code == cluster.ProducerFenced:
			p.startOver() // INVALID_PRODUCER_EPOCH is abortable for Produce
		case !isRetriable(code):
			p.phase, p.txn.wants, p.failed = ends, "abort", true
		}
	})
}

// maybeEnd decides about the transaction after its last write. In a random schedule, it may omit some writes.
func (p *producer) maybeEnd() {
	w, outcomes := p.w, []string{"commit", "abort", "commit"}
	switch {
	case w.plan != nil && len(p.parts) == 0:
		p.phase, p.txn.wants = ends, outcomes[w.decided%3]
	case w.plan == nil && (len(p.parts) == 0 || w.rnd.IntN(4) == 0):
		p.phase, p.txn.wants = ends, outcomes[w.rnd.IntN(3)]
	}
}

func (p *producer) end() {
	txn, commit := p.txn, p.txn.wants == "commit"
	r := End{ID: p.tid, ProducerID: p.id, Epoch: p.epoch, Commit: commit, Version: p.version}
	p.ask(func(conn uint64) Request {
		if r.Version < 2 {
			r.Conn = conn
		}
		return r
	}, func(v any) {
		r := v.(ProducerResult)
		switch {
		case r.Err == cluster.None:
			p.w.note("%v: %s of transaction %d is answered", p, txn.wants, txn.id)
			txn.answered = true
			p.w.decided++
			for part, outcome := range txn.ended {
				if outcome != txn.wants {
					p.w.fail("%s of transaction %d is answered, %v has %s", txn.wants, txn.id, part, outcome)
				}
			}
			if p.version >= 2 {
				p.own(r.ProducerID, r.Epoch)
			}
			if p.phase, p.retries = ready, 0; p.failed {
				p.startOver()
			}
		case r.Err == cluster.InvalidProducerIDMapping:
			p.startOver()
		case r.Err == cluster.TransactionAbortable && commit:
			txn.wants = "abort"
		case r.Err == cluster.ProducerFenced:
			p.fenced()
		case !isRetriable(r.Err):
			p.w.fail("%v: the end of transaction %d (%s) is refused with %v", p, txn.id, txn.wants, r.Err)
		}
	})
}
