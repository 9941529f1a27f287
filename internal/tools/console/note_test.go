package console

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"klamm/internal/tools/change"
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
	n := noteOf("", &change.Result{HasBegun: true}, err)
	got := n.Text + strings.Join(n.Warnings, " ")
	if !strings.HasPrefix(got, "No answer from ") || !strings.Contains(got, "may still happen") || strings.Contains(got, "--timeout") {
		t.Errorf("without an answer: %s", got)
	}
	if got := noteOf("", &change.Result{}, err).Text; !strings.HasPrefix(got, "Not done: no answer from ") {
		t.Errorf("without an answer to a premise: %s", got)
	}
	late := &ops.Error{Kind: ops.TimedOut, Text: "the deletion of orders has not ended in time"}
	if got := noteOf("", &change.Result{HasBegun: true}, late).Text; strings.Contains(got, "Not done") {
		t.Errorf("a change that goes on: %s", got)
	}
	refusal := &ops.Error{Text: "topic orders exists already"}
	if got := noteOf("", &change.Result{HasBegun: true}, refusal).Text; got != "Not done: topic orders exists already." {
		t.Errorf("a refusal: %s", got)
	}
}

func TestASentenceKeepsTheSpellingOfAName(t *testing.T) {
	for text, want := range map[string]string{
		"w1 is gone for clients":           "w1 is gone for clients.",
		"orders is compacted":              "orders is compacted.",
		"retention.ms=x is not a duration": "retention.ms=x is not a duration.",
		"topic w1 exists already":          "Topic w1 exists already.",
		"could not delete topic w1":        "Could not delete topic w1.",
	} {
		if got := sentence(&ops.Error{Text: text}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
