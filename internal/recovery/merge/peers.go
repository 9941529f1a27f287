package merge

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/protocol/wire"
)

// The requests of a merge, below klammapi.MergePrefix. Each body is a line of JSON, followed by record batches.
const (
	spacePath    = "space"
	surveyPath   = "survey"
	stepPath     = "step"
	readPath     = "read"
	appendPath   = "append"
	withholdPath = "withhold" // also for a swap
)

// requestTimeout is long because a request may have to load a log.
const requestTimeout = 2 * time.Minute

var errOlderRelease = errors.New("it runs an earlier release")

// Answer serves a request of the controller's broker.
func (s *Service) Answer(ctx context.Context, c klammapi.Call) (status int, body []byte) {
	switch strings.TrimPrefix(c.Path, klammapi.MergePrefix) {
	case spacePath:
		return answer(ctx, c.Body, s.answerSpace)
	case surveyPath:
		return answer(ctx, c.Body, s.answerSurvey)
	case stepPath:
		return answer(ctx, c.Body, s.answerStep)
	case readPath:
		return answer(ctx, c.Body, s.answerRead)
	case appendPath:
		return answer(ctx, c.Body, s.answerAppend)
	case withholdPath:
		return answer(ctx, c.Body, s.answerWithhold)
	}
	return http.StatusNotFound, []byte("it does not know the request " + c.Path)
}

func answer[Q, R any](ctx context.Context, body []byte, handle func(context.Context, Q, []byte) (R, []byte, error)) (int, []byte) {
	var q Q
	batches, err := decode(body, &q)
	if err != nil {
		return http.StatusBadRequest, []byte(err.Error())
	}
	result, batches, err := handle(ctx, q, batches)
	if err != nil {
		return http.StatusServiceUnavailable, []byte(err.Error())
	}
	return http.StatusOK, encode(result, batches)
}

func encode(head any, batches []byte) []byte {
	line, _ := json.Marshal(head) // the types contain only values that JSON supports
	return slices.Concat(line, []byte("\n"), batches)
}

func decode(body []byte, head any) (batches []byte, _ error) {
	line, batches, _ := bytes.Cut(body, []byte("\n"))
	return batches, json.Unmarshal(line, head)
}

// peers has connections to the brokers, including this one.
type peers struct {
	*wire.Pool
	topics *metadata.Cache
}

func (s *Service) newPeers() peers { return peers{wire.NewPool(s.dial), s.o.Topics} }

func (s *Service) dial(ctx context.Context, broker cluster.BrokerID) (*wire.ClientConn, error) {
	if s.stopped.Load() { // nobody would close the connection
		return nil, errStopping
	}
	return s.o.Dial(ctx, broker)
}

// ask sends a request, and returns the batches of the response. It ends when the broker leaves the cluster, because a
// lost host closes no connection.
func (p peers) ask(ctx context.Context, broker cluster.BrokerID, path string, head any, batches []byte, into any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel()
	watch.Go(func() {
		wait.Every(ctx, pauseMax, func(time.Time) {
			if !p.topics.Image().HasBroker(broker) {
				cancel()
			}
		})
	})
	conn, err := p.Get(ctx, broker)
	if err != nil {
		return nil, fmt.Errorf("broker %d cannot be reached: %w", broker, err)
	}
	resp, err := conn.Request(ctx, &klammapi.Request{Path: klammapi.MergePrefix + path, Body: encode(head, batches)})
	if err != nil {
		_ = conn.Close() // the next attempt needs a new one
		return nil, fmt.Errorf("broker %d has not responded: %w", broker, err)
	}
	r := resp.(*klammapi.Response)
	if r.Status == http.StatusNotFound {
		return nil, fmt.Errorf("broker %d: %w", broker, errOlderRelease)
	}
	if r.Status != http.StatusOK {
		return nil, fmt.Errorf("broker %d: %s", broker, r.Body)
	}
	return decode(r.Body, into)
}
