package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const (
	unexplained  violationKind = "the brokers do not say why a client fails"
	falseProblem violationKind = "a healthy client has a problem"
)

// misconfigureClient runs a producer whose batches are too large. Its problem must appear, and end when the limit
// changes.
func (t *topic) misconfigureClient() {
	const id, size = "large-batches", 1_200_000
	isRejected := func(c klammapi.Client) bool {
		return c.ID == id && slices.ContainsFunc(c.Problems, func(p klammapi.Problem) bool {
			return p.Cause == klammapi.TooLarge && p.Subject == t.name
		})
	}
	t.w.await(unexplained, "the problem of a producer of "+t.name, t.w.withTools(
		func(ctx context.Context, tools *ops.Client) error { // each attempt writes, since a restart forgets the problem
			producer := t.w.client(kgo.ClientID(id), kgo.DisableIdempotentWrite(), kgo.ProducerBatchMaxBytes(2*size),
				kgo.ProducerBatchCompression(kgo.NoCompression()))
			defer producer.Close()
			err := producer.ProduceSync(ctx, &kgo.Record{Topic: t.name, Key: []byte(id), Value: make([]byte, size)}).FirstErr()
			if !errors.Is(err, kerr.MessageTooLarge) {
				return fmt.Errorf("the producer gets %v", err)
			}
			failing, err := tools.FailingClients(ctx)
			if err == nil && !slices.ContainsFunc(failing.Clients, isRejected) {
				err = fmt.Errorf("the failing clients are %+v", failing.Clients)
			}
			return err
		}))
	t.alter(fmt.Sprint("max.message.bytes=", size-1-rand.N(100_000))) // still too low, so the ledger needs no such record
	t.w.await(falseProblem, "the end of that problem", t.w.withTools(func(ctx context.Context, tools *ops.Client) error {
		failing, err := tools.FailingClients(ctx)
		if err == nil && slices.ContainsFunc(failing.Clients, isRejected) {
			err = errors.New("it is still there")
		}
		return err
	}))
}

// clientProblem returns the first problem of any client as an error.
func clientProblem(ctx context.Context, tools *ops.Client) error {
	failing, err := tools.FailingClients(ctx)
	if err != nil || len(failing.Clients) == 0 {
		return err
	}
	c := failing.Clients[0]
	return fmt.Errorf("%s: %s (%s)", c.Name(), c.Problems[0].What, c.Problems[0].When())
}

// awaitHealthyClients waits for the end of the problems that faults and operations have caused.
func (w *world) awaitHealthyClients() {
	w.await(falseProblem, "the problems of clients", w.withTools(clientProblem))
}
