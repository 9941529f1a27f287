package whole

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/base/wait"
)

// application is a program that runs until it is stopped, and is restarted whenever it gives up.
type application struct {
	stop  context.CancelFunc
	ended chan struct{}
}

type applications []application

func (w *world) launch(name string, program func(context.Context) error) application {
	ctx, stop := context.WithCancel(w.ctx)
	app := application{stop, make(chan struct{})}
	w.tasks.Go(func() {
		defer close(app.ended)
		for ctx.Err() == nil {
			w.detail("%s starts", name)
			w.detail("%s ends: %v", name, program(ctx))
			wait.Sleep(ctx, 100*time.Millisecond+w.plan.pause(aWhile(4*time.Second)))
		}
	})
	return app
}

// stop reports whether any were running.
func (all *applications) stop() bool {
	running := *all
	*all = nil
	for _, app := range running {
		app.stop()
	}
	for _, app := range running {
		<-app.ended
	}
	return len(running) > 0
}

func (t *topic) startProducers() {
	t.producers = applications{
		t.w.launch("producer of "+t.name, t.produceIdempotently),
		t.w.launch("transactional producer of "+t.name, t.produceTransactions),
	}
	if t.w.plan.hasLeaderAcks {
		t.producers = append(t.producers, t.w.launch("producer of "+t.name+" with acks=1", t.produceWithLeaderAck))
	}
	if t.w.plan.hasLastingProducer {
		t.producers = append(t.producers, t.w.launch("lasting producer of "+t.name, t.newLastingProducer().run))
	}
}

// producer returns a client that ends with ctx. It places records by their keys.
func (t *topic) producer(ctx context.Context, opts ...kgo.Opt) *kgo.Client {
	client := t.w.client(append(opts, kgo.DefaultProduceTopic(t.name), kgo.AllowAutoTopicCreation(),
		kgo.StopProducerOnDataLossDetected(), kgo.MetadataMaxAge(30*time.Second))...)
	context.AfterFunc(ctx, client.Close)
	return client
}

// produceIdempotently keeps several batches on their way, and changes or deletes some of its keys. It gives up at the
// first failed record, because franz-go takes no other topic id.
func (t *topic) produceIdempotently(ctx context.Context) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	var opts []kgo.Opt
	if t.w.plan.hasBursts { // so that a burst has many batches
		opts = []kgo.Opt{kgo.ProducerBatchMaxBytes(1024), kgo.ProducerLinger(0)}
	}
	client, id := t.producer(ctx, opts...), t.ledger.newProducer()
	changeable := make(chan *kgo.Record, 8)
	pause := t.pauses()
	for wait.Sleep(ctx, pause()) {
		var r *kgo.Record
		isNewKey := len(changeable) == 0 || rand.N(3) > 0
		if isNewKey {
			r = t.ledger.newRecord(id)
		} else {
			r = t.ledger.newSuccessor(id, <-changeable, rand.N(2) == 0)
		}
		client.Produce(ctx, r, func(r *kgo.Record, err error) {
			if err != nil {
				giveUp(err)
				return
			}
			t.acknowledge(r)
			if isNewKey && len(changeable) < cap(changeable) { // promises run one at a time
				changeable <- r
			}
		})
	}
	return context.Cause(ctx)
}

// acknowledge notes the response to a record of an idempotent producer.
func (t *topic) acknowledge(r *kgo.Record) {
	t.ledger.acknowledge(r)
	if t.lastTruncation.after(r.Timestamp) {
		t.w.reach(retryAfterCut)
	}
}

// pauses returns a function that gives the time until a producer's next record.
func (t *topic) pauses() func() time.Duration {
	inBurst := 0
	return func() time.Duration {
		if inBurst > 0 {
			inBurst--
			return rand.N(20 * time.Millisecond)
		}
		if t.w.plan.hasBursts && rand.N(10) == 0 {
			inBurst = 40
		}
		return aWhile(3 * time.Second)
	}
}

func (t *topic) produceTransactions(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := t.transactionalProducer(ctx)
	for wait.Sleep(ctx, t.w.plan.pause(rand.N(3*time.Second))) {
		if err := p.begin(ctx); err != nil {
			return err
		}
		wait.Sleep(ctx, t.w.plan.pause(aWhile(6*time.Second)))
		if err := p.end(ctx, rand.N(4) > 0); err != nil {
			return err
		}
	}
	return nil
}

type transactionalProducer struct {
	t       *topic
	client  *kgo.Client
	id      int
	records []*kgo.Record // of the open transaction
}

func (t *topic) transactionalProducer(ctx context.Context) *transactionalProducer {
	return t.namedProducer(ctx, t.name, 15*time.Second)
}

func (t *topic) namedProducer(ctx context.Context, id string, timeout time.Duration) *transactionalProducer {
	opts := []kgo.Opt{kgo.TransactionalID(id), kgo.TransactionTimeout(timeout)}
	if t.hasOldTransactions {
		opts = append(opts, kgo.MaxVersions(kversion.V3_7_0()))
	}
	client := t.producer(ctx, opts...)
	return &transactionalProducer{t: t, client: client, id: t.ledger.newProducer()}
}

// begin opens a transaction, and writes its records.
func (p *transactionalProducer) begin(ctx context.Context) error {
	if err := p.client.BeginTransaction(); err != nil {
		return err
	}
	p.records = p.t.ledger.newTransaction(p.id, 3)
	p.t.w.detail("%s: the transaction of record %d begins", p.t.name, numberOf(p.records[0]))
	if err := p.client.ProduceSync(ctx, p.records...).FirstErr(); err != nil {
		return err
	}
	p.t.ledger.answer(p.records...)
	return nil
}

func (p *transactionalProducer) end(ctx context.Context, commit kgo.TransactionEndTry) error {
	if commit {
		p.t.ledger.change(func(e *entry) { e.outcome = unconfirmed }, p.records...)
	}
	err := p.client.EndTransaction(ctx, commit)
	p.t.w.detail("%s: the transaction of record %d ends: commit=%v err=%v", p.t.name, numberOf(p.records[0]), commit, err)
	if commit && err == nil {
		p.t.ledger.acknowledge(p.records...)
	}
	return err
}

// produce writes n records, for scripts.
func (t *topic) produce(n int) (records []*kgo.Record) {
	id := t.ledger.newProducer()
	for range n {
		records = append(records, t.ledger.newRecord(id))
	}
	t.send(records...)
	return records
}

func (t *topic) send(records ...*kgo.Record) {
	ctx, cancel := context.WithTimeout(t.w.ctx, patience)
	defer cancel()
	client := t.producer(ctx, kgo.UnknownTopicRetries(-1)) // a broker with a slow link learns of a new topic late
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.w.fail(stuck, "produce to %s: %v", t.name, err)
	}
	t.ledger.acknowledge(records...)
}
