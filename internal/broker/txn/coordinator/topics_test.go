package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/shard"
	"klamm/internal/broker/txn"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// metadataConn is a connection to a broker that has one answer. It is down if the answer is nil.
type metadataConn struct {
	Conn
	answer *kmsg.MetadataResponse
}

func (c metadataConn) Close() error { return nil }

func (c metadataConn) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	if c.answer == nil {
		return nil, errors.New("connection reset")
	}
	return c.answer, nil
}

func knowing(id byte, code cluster.ErrorCode, brokers ...int32) *kmsg.MetadataResponse {
	resp := &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{{Topic: new("t"), TopicID: [16]byte{id}, ErrorCode: int16(code)}}}
	for _, b := range brokers {
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: b})
	}
	return resp
}

// besideBrokers returns a coordinator whose store does not answer, and a counter of its connections.
func besideBrokers(t *testing.T, answers ...*kmsg.MetadataResponse) (*Coordinator, *atomic.Int32) {
	log, dials := slog.New(slog.DiscardHandler), &atomic.Int32{}
	cache, update := metadata.New(log), &kmsg.UpdateMetadataRequest{Version: 8}
	for id := range answers {
		update.LiveBrokers = append(update.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: int32(id)})
	}
	cache.Apply(update)
	c := New(Options{Replicas: &replica.Manager{}, Log: log, Config: config.NewDynamic(config.Default()), Cache: cache,
		Topics: storedTopics{},
		Dial: func(_ context.Context, id cluster.BrokerID) (Conn, error) {
			dials.Add(1)
			return metadataConn{answer: answers[id]}, nil
		}})
	c.tasks.ctx = t.Context()
	return c, dials
}

var idOfT = txn.AskCreations{Topics: []string{"t"}, IDsOnly: true}

func TestTheBrokersNameATopicWhileTheStoreIsDown(t *testing.T) {
	for name, test := range map[string]struct {
		second  *kmsg.MetadataResponse
		problem string
	}{
		"they agree":                 {knowing(1, cluster.None, 0, 1), ""},
		"one has deleted the topic":  {knowing(0, cluster.UnknownTopicOrPartition), ""},
		"one has another topic":      {knowing(2, cluster.None), "different ids for topic t"},
		"one refuses the question":   {knowing(0, cluster.TopicAuthorizationFailed), "no id for topic t"},
		"one knows a further broker": {knowing(1, cluster.None, 0, 1, 2), "broker 2 is missing"},
		"one does not answer":        {nil, "ask broker 1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := besideBrokers(t, knowing(1, cluster.None), test.second)
			got, err := c.presentTopics(t.Context(), idOfT)
			if test.problem == "" && (err != nil || !maps.Equal(got, creations{"t": {ID: cluster.TopicID{1}}})) ||
				test.problem != "" && (err == nil || !strings.Contains(err.Error(), test.problem)) {
				t.Errorf("%s: %v, %v", name, got, err)
			}
		})
	}
}

func TestCommitsShareAPollOfTheBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dials := besideBrokers(t, knowing(1, cluster.None), knowing(1, cluster.None))
		began := time.Now()
		var commits sync.WaitGroup
		for range 100 {
			commits.Go(func() {
				if _, err := c.presentTopics(t.Context(), idOfT); err != nil {
					t.Error(err)
				}
			})
		}
		commits.Wait()
		if took := time.Since(began); dials.Load() != 2 || took != slowStore+pollDelay {
			t.Errorf("%d connections in %v", dials.Load(), took)
		}
	})
}

func TestTheBrokersAreNotAskedIfTheStoreAnswersOrTimesAreNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dials := besideBrokers(t, knowing(1, cluster.None))
		if got, err := c.presentTopics(t.Context(), txn.AskCreations{Topics: idOfT.Topics}); err == nil {
			t.Errorf("the creation of a topic is %v without the store", got)
		}
		stored := creations{"t": {ID: cluster.TopicID{2}}}
		c.o.Topics = storedTopics{created: stored}
		if got, err := c.presentTopics(t.Context(), idOfT); err != nil || !maps.Equal(got, stored) || dials.Load() != 0 {
			t.Errorf("%v, %v after %d connections", got, err, dials.Load())
		}
	})
}

// storedTopics does not answer while created is nil.
type storedTopics struct {
	shard.Topics
	created creations
}

func (s storedTopics) Creations(ctx context.Context, _ []string) (creations, error) {
	if s.created == nil {
		<-ctx.Done()
	}
	return s.created, ctx.Err()
}
