package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// controlledShutdownPause is the first pause between two requests. It doubles each time. Kafka waits for
// controlled.shutdown.retry.backoff.ms each time; here retries times backoff is the total time.
const controlledShutdownPause = 100 * time.Millisecond

// loneFetches times replica.fetch.wait.max.ms without a fetch from a follower means that the broker has no live
// followers. Fetches wait for one replica.fetch.wait.max.ms at most, 500 ms by default.
const loneFetches = 3

// shutdownHandover limits the wait for followers before the first request. Slow ones leave the ISR earlier, so it only
// ends the wait if that change cannot be stored.
const shutdownHandover = 10 * time.Second

// ControlledShutdown moves this broker's leaderships to other brokers before it stops, so that clients are not
// interrupted.
type ControlledShutdown struct {
	Config       *config.Broker
	Registration *Registration
	Controller   kmsg.Requestor
	Cluster      *metadata.Cache
	// LastFetch returns the time of the last fetch from a follower.
	LastFetch func() time.Time
	// HandOver is replica.Manager.HandOver.
	HandOver func(context.Context) error
	Longest  time.Duration // limit for the duration of Run
	Log      *slog.Logger
}

// Run asks the controller to move the leaderships (Kafka: KafkaServer.controlledShutdown). It asks again while
// partitions remain, because a follower may still catch up. It returns when the time is over or no follower is alive.
// The broker has to serve requests until then, since the controller sends it some.
func (s ControlledShutdown) Run(ctx context.Context) {
	if s.alone() {
		s.Log.Info("no other broker is registered, so leaderships stay here")
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.Longest)
	defer cancel()
	if err := handOver(ctx, s.HandOver, shutdownHandover); err != nil {
		s.Log.Warn("followers in the ISR still lack records that were acknowledged with acks=1; these are lost if such a "+
			"follower is elected", "waited", shutdownHandover)
	}
	began := time.Now()
	tries, last := movingTime(s.Config, s.Longest)
	end := began.Add(tries)
	for pause := controlledShutdownPause; ; pause = min(2*pause, s.Config.ControlledShutdownRetryBackoff) {
		remaining, err := s.ask(ctx, last-time.Since(began))
		if err == nil && remaining == 0 {
			s.Log.Info("leaderships moved to other brokers", "duration", time.Since(began))
			return
		}
		lone := s.alone() || time.Since(later(began, s.LastFetch())) > loneFetches*s.Config.ReplicaFetchWaitMax
		if !time.Now().Add(pause).Before(end) || lone {
			if err != nil {
				s.Log.Warn("stopping without the controller's confirmation; it elects leaders for any partitions that are left",
					"followed", !lone, "err", err)
				return
			}
			s.Log.Warn("stopping although this broker still leads partitions with other replicas; the controller elects new leaders when it is gone",
				"partitions", remaining, "followed", !lone)
			return
		}
		s.Log.Info("some leaderships are not moved yet, asking the controller again", "partitions", remaining, "err", err)
		select {
		case <-time.After(pause):
		case <-s.Registration.Session().Done():
			return // the broker is no longer registered, so it leads nothing
		}
	}
}

func handOver(ctx context.Context, do func(context.Context) error, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return do(ctx)
}

// movingTime returns the time after which Run sends no more requests, and the time after which the last one ends.
// Both are at most most, which leaves time for the rest of a clean stop.
func movingTime(c *config.Broker, most time.Duration) (tries, last time.Duration) {
	retries, pause := time.Duration(c.ControlledShutdownMaxRetries), c.ControlledShutdownRetryBackoff
	if tries = most; pause <= 0 || retries <= most/pause {
		tries = retries * pause
	}
	return tries, min(max(tries, pause), most)
}

// alone reports whether no other broker is registered.
func (s ControlledShutdown) alone() bool {
	brokers := s.Cluster.Image().Brokers()
	return len(brokers) == 0 || len(brokers) == 1 && brokers[0].ID == s.Config.ID
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// ask returns the number of partitions with other replicas that this broker still leads.
//
// A controller that does not answer may be frozen, so a short timeout leaves time to ask its successor. In a large
// cluster it may also be at work. The timeout begins again while it takes this broker out of ISRs.
func (s ControlledShutdown) ask(ctx context.Context, left time.Duration) (int, error) {
	timeout := min(s.Config.ControllerSocketTimeout, s.Config.ControlledShutdownRetryBackoff, left)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	before := s.Cluster.Image()
	go func() {
		for wait.Sleep(ctx, timeout) {
			now := s.Cluster.Image()
			if s.inSync(now) >= s.inSync(before) {
				cancel(context.DeadlineExceeded)
			}
			before = now
		}
	}()
	led, err := askForShutdown(ctx, s.Controller, s.Config, s.Registration.Epoch())
	if err != nil {
		return 0, cmp.Or(context.Cause(ctx), err)
	}
	return len(led), nil
}

// inSync returns the number of partitions with this broker in their ISR.
func (s ControlledShutdown) inSync(image *metadata.Image) (n int) {
	for t := range image.Topics() {
		for _, p := range t.Partitions {
			if slices.Contains(p.ISR, s.Config.ID) {
				n++
			}
		}
	}
	return n
}

// askForShutdown sends one request, and returns the partitions with other replicas that the broker still leads.
func askForShutdown(ctx context.Context, to kmsg.Requestor, c *config.Broker, epoch cluster.BrokerEpoch) (
	led []cluster.TopicPartition, err error) {
	req := kmsg.NewPtrControlledShutdownRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = c.InterBrokerProtocol.ControlledShutdown(), int32(c.ID), int64(epoch)
	answer, err := to.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	resp, ok := answer.(*kmsg.ControlledShutdownResponse)
	if !ok {
		return nil, fmt.Errorf("the controller answered a %T", answer)
	}
	if code := cluster.ErrorCode(resp.ErrorCode); code != cluster.None {
		return nil, errors.New(code.String())
	}
	for _, p := range resp.PartitionsRemaining {
		led = append(led, cluster.TopicPartition{Topic: p.Topic, Partition: p.Partition})
	}
	return led, nil
}
