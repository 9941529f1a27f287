package records

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/tools/ops"
)

// topicLeaders follows the leaders of a topic during an export or an import.
type topicLeaders struct {
	c        *ops.Client
	topic    kadm.TopicDetail
	settings map[string]string // empty if the user may not see them
	timeout  time.Duration     // for one request with its repetitions
}

var errTopicReplaced = errors.New("the topic was deleted and created again")

func findLeaders(ctx context.Context, c *ops.Client, topic string, timeout time.Duration) (*topicLeaders, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	detail, err := c.TopicDetail(ctx, topic)
	if err != nil {
		return nil, err
	}
	return &topicLeaders{c, detail, visibleSettings(ctx, c, detail), timeout}, nil
}

// retry calls attempt until its outcome is final, the timeout has passed, or ctx ends. It returns the last error.
func (t *topicLeaders) retry(ctx context.Context, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	for n := 1; ; n++ {
		err := attempt(ctx)
		if err == nil || !isTransient(err) || !wait.Sleep(ctx, ops.RetryPause(n)) {
			return err
		}
		switch detail, lookupErr := t.c.TopicDetail(ctx, t.topic.Topic); {
		case ctx.Err() != nil:
			return err
		case lookupErr != nil: // the former leader may answer again
		case detail.ID != t.topic.ID:
			return errTopicReplaced
		default:
			t.topic = detail
		}
	}
}

func isTransient(err error) bool {
	if errors.Is(err, kerr.CorruptMessage) { // Kafka before 2.4 says this of every invalid record
		return false
	}
	return kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) || ops.IsTimeout(err) || ops.IsDisconnected(err) ||
		errors.Is(err, io.ErrUnexpectedEOF)
}

// leader returns the leader of a partition. It sends each request once.
func (t *topicLeaders) leader(partition int32) (kmsg.Requestor, error) {
	id := t.topic.Partitions[partition].Leader
	if id < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	return t.c.Conn.Kafka.Broker(int(id)), nil
}
