package console

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"klamm/internal/tools/ops"
)

func TestAChangeWithoutAnAnswerMayStillHappen(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	client, err := ops.Open(t.Context(), []string{silent.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	_, err = client.CreateTopic(ctx, ops.NewTopic{Name: "orders", Partitions: 1, Copies: 1}, false)
	if got := failureNote(err); !strings.HasPrefix(got, "No answer from ") || !strings.Contains(got, "may still happen") || strings.Contains(got, "--timeout") {
		t.Errorf("without an answer: %s", got)
	}
	if got := failureNote(&ops.Error{Text: "topic orders exists already"}); got != "Not done: topic orders exists already" {
		t.Errorf("a refusal: %s", got)
	}
}
