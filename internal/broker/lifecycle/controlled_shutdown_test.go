package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/config"
)

// Whatever time an operator configures for moving leaderships, there is enough left for a clean stop.
func TestMovingLeadershipsLeavesTimeToStop(t *testing.T) {
	for name, tc := range map[string]struct {
		retries     int
		pause       time.Duration
		tries, last time.Duration
	}{
		"as Kafka does":            {3, 5 * time.Second, 15 * time.Second, 15 * time.Second},
		"none":                     {0, 5 * time.Second, 0, 5 * time.Second},
		"without a pause":          {3, 0, 0, 0},
		"up to the end":            {6, 5 * time.Second, 30 * time.Second, 30 * time.Second},
		"for longer":               {20, 5 * time.Second, 30 * time.Second, 30 * time.Second},
		"one pause is longer":      {1, time.Hour, 30 * time.Second, 30 * time.Second},
		"more than can be counted": {math.MaxInt32, 24 * time.Hour, 30 * time.Second, 30 * time.Second},
	} {
		c := &config.Broker{ControlledShutdownMaxRetries: tc.retries, ControlledShutdownRetryBackoff: tc.pause}
		if tries, last := movingTime(c, 30*time.Second); tries != tc.tries || last != tc.last {
			t.Errorf("%s: %v and %v, want %v and %v", name, tries, last, tc.tries, tc.last)
		}
	}
}

// busyController takes broker 1 out of one ISR each second, and does not respond.
type busyController struct {
	cache *metadata.Cache
	moves int32
}

func (c busyController) announce(partition int32, isr ...int32) {
	state := kmsg.UpdateMetadataRequestTopicPartition{Partition: partition, Leader: 2, ISR: isr, Replicas: []int32{1, 2}}
	topic := kmsg.UpdateMetadataRequestTopicState{Topic: "t",
		PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{state}}
	c.cache.Apply(&kmsg.UpdateMetadataRequest{Version: 8, TopicStates: []kmsg.UpdateMetadataRequestTopicState{topic}})
}

func (c busyController) Request(ctx context.Context, _ kmsg.Request) (kmsg.Response, error) {
	for p := int32(0); p < c.moves && wait.Sleep(ctx, time.Second); p++ {
		c.announce(p, 2)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAStoppingBrokerWaitsWhileTheControllerMakesProgress(t *testing.T) {
	for moves, want := range map[int32]time.Duration{0: 5 * time.Second, 18: 25 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := busyController{metadata.New(slog.New(slog.DiscardHandler)), moves}
			for p := range int32(20) {
				c.announce(p, 1, 2)
			}
			s := ControlledShutdown{Config: config.Default().WithID(1), Registration: &Registration{}, Controller: c,
				Cluster: c.cache}
			began := time.Now()
			_, err := s.ask(t.Context(), 15*time.Second)
			if took := time.Since(began); took != want || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("with %d moves it waits for %v, want %v; error: %v", moves, took, want, err)
			}
		})
	}
}
