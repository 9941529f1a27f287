package ops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// ControllerReport is the state of the controller.
type ControllerReport struct {
	Controller int32    `json:"controller"` // -1 if unknown
	Epoch      int32    `json:"epoch"`
	Queue      int      `json:"eventQueueSize"`
	Problems   []string `json:"problems,omitempty"`
	StoreTime  struct {
		Half time.Duration `json:"p50Ns"`
		Most time.Duration `json:"p99Ns"`
	} `json:"storeTime"` // of the last operations of the metadata store
	Events []ControllerEvent `json:"events"` // the newest first
}

// ControllerEvent is one event that the controller has handled.
type ControllerEvent struct {
	At     time.Time     `json:"enqueued"`
	Name   string        `json:"name"`
	Detail string        `json:"detail"`
	Waited time.Duration `json:"queueTimeNs"`
	Worked time.Duration `json:"durationNs"`
	Writes int           `json:"storeOperations"`
}

// Controller asks the controller for its state and last events.
func (c *Client) Controller(ctx context.Context) (*ControllerReport, error) {
	var r ControllerReport
	return &r, c.Conn.Ask(ctx, "/controller", &r)
}

const (
	electionPause = 50 * time.Millisecond
	electionWait  = 10 * time.Second
)

// MoveController makes the controller resign, and returns the old and the newly elected one. These can be the same.
func (c *Client) MoveController(ctx context.Context) (before, after int32, err error) {
	status, err := c.Controller(ctx)
	if err != nil {
		return -1, -1, err
	}
	if err := c.Conn.change(ctx, "/controller/move", nil); err != nil {
		return status.Controller, -1, err
	}
	ctx, cancel := context.WithTimeout(ctx, electionWait)
	defer cancel()
	for {
		now, err := c.Controller(ctx)
		if err == nil && now.Epoch > status.Epoch {
			return status.Controller, now.Controller, nil
		}
		if !wait.Sleep(ctx, electionPause) {
			return status.Controller, -1, &Error{Kind: TimedOut, Text: fmt.Sprintf("no controller was elected within %v", electionWait), Next: "Run klamm doctor for the reason.", Cause: errors.Join(err, ctx.Err())}
		}
	}
}

// Transitions asks the controller what it has lately done with partitions and replicas.
func (c *Client) Transitions(ctx context.Context, q klammapi.TransitionsQuery) (*klammapi.Transitions, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	var t klammapi.Transitions
	return &t, c.Conn.Send(ctx, -1, &wire.OwnRequest{Path: klammapi.TransitionsPath, Body: body}, &t)
}
