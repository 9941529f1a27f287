package whole

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
)

// metadataAge is the time for which a lasting producer relies on the number of partitions.
const metadataAge = 20 * time.Second

// lastingProducer is an idempotent producer that knows its topic only by the name, as librdkafka's does. It goes on
// when another topic gets the name, and places keys by the former number of partitions until it refreshes its metadata.
type lastingProducer struct {
	t           *topic
	partitions  int
	refreshedAt time.Time
	changeable  []*kgo.Record // the acknowledged records whose keys it may change, the oldest first
	requests    atomic.Int64  // with records
}

// retry describes a record that the lasting producer has sent more than once, or is still sending.
type retry struct {
	endedAt  time.Time // with a response or an error
	metFault bool      // before that
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (p *lastingProducer) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Produce.Int16() {
		p.requests.Add(1)
	}
}

func (t *topic) newLastingProducer() *lastingProducer { return &lastingProducer{t: t} }

// connect returns a client that ends with ctx, and its number in the ledger.
func (p *lastingProducer) connect(ctx context.Context) (*kgo.Client, int) {
	client := p.t.producer(ctx, withoutTopicIDs(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithHooks(p))
	return client, p.t.ledger.newProducer()
}

// run writes new keys, and changes or deletes old ones. Its metadata and its keys outlast a failed record.
func (p *lastingProducer) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, id := p.connect(ctx)
	for wait.Sleep(ctx, aWhile(3*time.Second)) {
		if time.Since(p.refreshedAt) > metadataAge {
			if err := p.refresh(ctx, client); err != nil {
				return err
			}
		}
		if len(p.changeable) > 0 && rand.N(3) == 0 {
			old := p.changeable[0]
			p.changeable = p.changeable[1:]
			if err := p.send(ctx, client, p.t.ledger.newSuccessor(id, old, rand.N(2) == 0)); err != nil {
				return err
			}
			continue
		}
		r := p.t.ledger.newRecord(id)
		if err := p.send(ctx, client, r); err != nil {
			return err
		}
		p.changeable = append(p.changeable, r)
	}
	return nil
}

// refresh auto-creates the topic, if the brokers allow that.
func (p *lastingProducer) refresh(ctx context.Context, client *kgo.Client) error {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &p.t.name}}, AllowAutoTopicCreation: true}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(resp.Topics[0].Partitions) == 0 {
		return errors.Join(errors.New("the topic has no partitions"), kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	}
	p.partitions, p.refreshedAt = len(resp.Topics[0].Partitions), time.Now()
	return nil
}

// send places a record as Java's partitioner does, and waits for the response.
func (p *lastingProducer) send(ctx context.Context, client *kgo.Client, r *kgo.Record) error {
	t := p.t
	r.Partition = int32(kgo.StickyKeyPartitioner(nil).ForTopic(t.name).Partition(r, p.partitions))
	t.ledger.change(func(e *entry) { e.retry = &retry{} }, r)
	before := p.requests.Load()
	err := client.ProduceSync(ctx, r).FirstErr()
	t.ledger.change(func(e *entry) {
		e.retry = nil
		if p.requests.Load() > before+1 {
			e.retry = &retry{time.Now(), t.w.lastUnrest.after(e.sentAt)}
		}
	}, r)
	if err != nil {
		return err
	}
	t.ledger.acknowledge(r)
	if t.lastRestore.after(p.refreshedAt) {
		t.w.reach(staleProducerSends)
	}
	return nil
}
