package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
)

const (
	// slowStore is the time after which the brokers are asked for the ids of topics, too.
	slowStore = 200 * time.Millisecond
	// pollDelay is the time in which commits join a poll of the brokers. It limits the rate of new connections.
	pollDelay = 50 * time.Millisecond
	// metadataWithIDs is the first version of Metadata that has the ids of topics (Kafka 2.8).
	metadataWithIDs = 10
)

type creations = map[string]cluster.TopicCreation

// presentTopics answers a question of the core. If only the ids are needed and the store is slow or down, the brokers
// can answer instead. So commits continue without ZooKeeper, as they do with Kafka's coordinators.
func (c *Coordinator) presentTopics(ctx context.Context, q txn.AskCreations) (creations, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if !q.IDsOnly {
		return c.o.Topics.Creations(ctx, q.Topics)
	}
	var polled creations
	var pollErr error
	var polling sync.WaitGroup
	polling.Go(func() {
		if !wait.Sleep(ctx, slowStore) {
			pollErr = ctx.Err()
		} else if polled, pollErr = c.pollBrokers(ctx, q.Topics); pollErr == nil {
			cancel()
		}
	})
	stored, err := c.o.Topics.Creations(ctx, q.Topics)
	if err == nil {
		cancel()
	}
	polling.Wait()
	switch {
	case err == nil:
		return stored, nil
	case pollErr == nil:
		return polled, nil
	}
	return nil, errors.Join(err, pollErr)
}

// poll is a question to all brokers for the topics of several commits.
type poll struct {
	topics map[string]bool
	done   chan struct{}
	// The results are set before done is closed.
	found   creations
	unclear map[string]error // by topic
	err     error
}

// pollBrokers returns the ids of topics on which all brokers agree. A broker that has accepted records for a topic
// knows it, so the result cannot miss a new topic that has records of the transaction.
func (c *Coordinator) pollBrokers(ctx context.Context, topics []string) (creations, error) {
	p := c.joinPoll(topics)
	select {
	case <-p.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if p.err != nil {
		return nil, p.err
	}
	found := creations{}
	for _, topic := range topics {
		if err := p.unclear[topic]; err != nil {
			return nil, err
		}
		if creation, exists := p.found[topic]; exists {
			found[topic] = creation
		}
	}
	return found, nil
}

// joinPoll adds topics to the next poll. A poll that has begun cannot be used, because its answers may be older than
// the commit.
func (c *Coordinator) joinPoll(topics []string) *poll {
	c.polls.Lock()
	defer c.polls.Unlock()
	if c.polls.next == nil {
		p := &poll{topics: map[string]bool{}, done: make(chan struct{}), found: creations{}, unclear: map[string]error{}}
		c.polls.next = p
		c.tasks.start(func(ctx context.Context) {
			defer close(p.done)
			wait.Sleep(ctx, pollDelay) // the requests fail if the context has ended
			c.polls.Lock()
			c.polls.next = nil
			c.polls.Unlock()
			p.err = c.runPoll(ctx, p)
		})
	}
	for _, topic := range topics {
		c.polls.next.topics[topic] = true
	}
	return c.polls.next
}

func (c *Coordinator) runPoll(ctx context.Context, p *poll) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	im := c.o.Cache.Image()
	if len(im.Brokers()) == 0 {
		return errors.New("no broker is known")
	}
	answers := make([]*kmsg.MetadataResponse, len(im.Brokers()))
	requests, ctx := errgroup.WithContext(ctx)
	for i, b := range im.Brokers() {
		requests.Go(func() (err error) {
			if answers[i], err = c.askMetadata(ctx, b.ID, p.topics); err != nil {
				return fmt.Errorf("ask broker %d for the ids of topics: %w", b.ID, err)
			}
			return nil
		})
	}
	if err := requests.Wait(); err != nil {
		return err
	}
	for _, answer := range answers {
		if err := p.add(answer, im); err != nil {
			return err
		}
	}
	return nil
}

func (c *Coordinator) askMetadata(ctx context.Context, broker cluster.BrokerID, topics map[string]bool) (*kmsg.MetadataResponse, error) {
	conn, err := c.o.Dial(ctx, broker)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // the answer is complete or not needed
	req := &kmsg.MetadataRequest{Version: metadataWithIDs}
	for topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := conn.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.MetadataResponse), nil
}

// add merges the answer of one broker. asked has the brokers of the poll.
func (p *poll) add(answer *kmsg.MetadataResponse, asked *metadata.Image) error {
	for _, b := range answer.Brokers {
		if !asked.HasBroker(cluster.BrokerID(b.NodeID)) {
			return fmt.Errorf("broker %d is missing from this broker's metadata", b.NodeID)
		}
	}
	for _, t := range answer.Topics {
		if t.Topic == nil {
			return errors.New("a broker has answered with a topic without a name")
		}
		name, id, code := *t.Topic, cluster.TopicID(t.TopicID), cluster.ErrorCode(t.ErrorCode)
		other, isKnown := p.found[name]
		switch {
		case code == cluster.UnknownTopicOrPartition:
		case id.IsZero():
			p.unclear[name] = fmt.Errorf("a broker names no id for topic %s (%v)", name, code)
		case isKnown && other.ID != id:
			p.unclear[name] = fmt.Errorf("the brokers name different ids for topic %s", name)
		default:
			p.found[name] = cluster.TopicCreation{ID: id}
		}
	}
	return nil
}
