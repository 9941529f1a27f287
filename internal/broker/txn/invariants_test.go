package txn

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// transaction is a producer's transaction: its batches and their outcomes.
type transaction struct {
	id           int
	tid          string
	wants        string // "commit" or "abort" once the producer has asked for it
	answered     bool
	wroteLate    bool       // to a leader that had missed the deletion of its topic
	beganLate    bool       // the same, for a topic that was already deleted when the producer added its partitions
	topicA       topicState // in the store when the producer had added its partitions
	ended        map[Partition]string
	acknowledged map[Partition]int
}

func (x *transaction) String() string { return fmt.Sprint("transaction ", x.id) }

// observe checks a batch that the followers have copied.
func (p *dataPartition) observe(offset int) {
	b := p.batches[offset]
	if b.txn != nil {
		p.open[b.producer] = append(p.open[b.producer], offset)
		return
	}
	outcome := "abort"
	if b.commit {
		outcome, p.committed = "commit", append(p.committed, p.open[b.producer]...)
	}
	for _, ended := range p.open[b.producer] {
		if !p.w.isGone(p.Partition) {
			p.batches[ended].txn.end(p.w, p.Partition, outcome)
		}
	}
	delete(p.open, b.producer)
}

// end checks that a transaction has the same outcome in all its partitions and in the response.
func (x *transaction) end(w *world, p Partition, outcome string) {
	if outcome == "commit" && x.wants != "commit" {
		w.fail("%v is committed in %v, its producer wants %q", x, p, x.wants)
	}
	if outcome == "abort" && x.answered && x.wants == "commit" {
		w.fail("%v is aborted in %v after its commit was answered", x, p)
	}
	for other, o := range x.ended {
		if o != outcome {
			w.fail("%v: %s in %v, %s in %v", x, outcome, p, o, other)
		}
	}
	x.ended[p] = outcome
	if x.wroteLate && w.leader().core.layout() == plain {
		return // the new topic may be older than the transaction, and only an id would show that it is another one
	}
	if x.beganLate && w.kafkaLeads {
		return // the transaction knows only the new topic, and Kafka's leader does not say that it has another one
	}
	for other := range x.acknowledged {
		if outcome == "commit" && other.Topic == p.Topic && other.TopicID != p.TopicID {
			w.fail("%v is committed in a new topic %s, and has lost its records in the deleted one", x, p.Topic)
		}
	}
}

// check runs after every step.
func (w *world) check() {
	for _, p := range w.partitions {
		if w.isGone(p.Partition) {
			continue
		}
		stable := p.hw
		for id, offsets := range p.open {
			stable = min(stable, offsets[0])
			p.checkKnown(id, p.batches[offsets[0]].txn)
		}
		if got := p.log.LastStableOffset(); got != int64(stable) {
			w.fail("%v has the last stable offset %d, want %d", p, got, stable)
		}
		if p.groups != nil {
			p.checkOffsets()
		}
	}
}

// checkKnown checks that the coordinator will end an open transaction.
func (p *dataPartition) checkKnown(producerID int64, x *transaction) {
	t, known := p.w.leader(), p.Partition
	if p.w.kafkaLeads {
		known.TopicID = cluster.TopicID{} // an abort also goes to a later topic of the name
	}
	if e := t.core.entries[x.tid]; t.loaded && (e == nil || e.producerID != producerID || !e.has(known)) {
		p.w.fail("%v is open in %v, but its coordinator has %+v", x, p, e)
	}
}

// checkOffsets checks that a consumer gets the offset of the latest committed transaction, or has to wait.
func (p *dataPartition) checkOffsets() {
	for _, name := range []string{"t0", "t1"} {
		want, isOpen := -1, false
		for _, offset := range p.committed {
			if x := p.batches[offset].txn; x.tid == name {
				want = max(want, x.id)
			}
		}
		for _, offsets := range p.open {
			isOpen = isOpen || p.batches[offsets[0]].txn.tid == name
		}
		got := p.groups.fetch(name)
		waits := got.Err == cluster.UnstableOffsetCommit
		if waits && !isOpen && len(p.waiting) == 0 || !waits && (isOpen || got.Offset != int64(want)) {
			p.w.fail("group %s has %+v, want offset %d; a transaction is open: %v", name, got, want, isOpen)
		}
	}
}

// checkEnd runs when the producers have been silent for longer than their timeouts.
func (p *dataPartition) checkEnd() {
	if len(p.open) > 0 {
		p.w.fail("%v still has open transactions: %v", p, p.open)
	}
	visible, records := p.readCommitted(), map[*transaction]int{}
	if want := slices.Sorted(slices.Values(p.committed)); !slices.Equal(visible, want) {
		p.w.fail("a consumer of %v reads the offsets %v, want %v", p, visible, want)
	}
	for _, offset := range visible {
		records[p.batches[offset].txn]++
	}
	for _, x := range p.w.txns {
		want := x.acknowledged[p.Partition]
		if x.answered && want > 0 && x.ended[p.Partition] != x.wants {
			p.w.fail("%v: %s is answered, %v has %q", x, x.wants, p, x.ended[p.Partition])
		}
		// A repeated commit of offsets is stored twice, which changes nothing.
		if x.ended[p.Partition] == "commit" && records[x] != want && p.TopicPartition != offsetsPartition {
			p.w.fail("%v has %d records in %v, but %d were acknowledged", x, records[x], p, want)
		}
	}
}

// readCommitted returns the offsets that a consumer selects with the log's list of aborted transactions.
func (p *dataPartition) readCommitted() (visible []int) {
	_, aborted := p.read(0, commitlog.TxnCommitted)
	skips := map[int64]bool{}
	for offset, b := range p.batches {
		begins := slices.Contains(aborted, commitlog.AbortedTxn{ProducerID: b.producer, FirstOffset: int64(offset)})
		if skips[b.producer] = b.txn != nil && (begins || skips[b.producer]); b.txn != nil && !skips[b.producer] {
			visible = append(visible, offset)
		}
	}
	return visible
}
