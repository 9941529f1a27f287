package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func transitionsCommand() Command {
	var last uint
	return Command{Path: "controller transitions", Args: "[TOPIC]", Max: 1,
		Short: "Show the state changes of partitions and replicas, and the requests to brokers",
		Long: "Events and states have Kafka's names. With --watch, new events are appended. " +
			"The controller keeps a limited history in memory, which begins at its election.",
		Example:  "klamm controller transitions orders\nklamm controller transitions orders --watch",
		Complete: func(in *input) []string { return append(topicNames(in), deletingNames(in)...) },
		Flags:    func(f *pflag.FlagSet) { f.UintVar(&last, "last", 0, "begin with only this number of events") },
		Repeats:  true,
		Run:      func(in *input) (*result, error) { return nil, showTransitions(in, last) }}
}

func showTransitions(in *input, last uint) error {
	var q klammapi.TransitionsQuery
	if len(in.args) > 0 {
		q.Topic = in.args[0]
	}
	t, err := in.transitions(q)
	if err != nil {
		return in.client.ExplainRefusal(in, err)
	}
	notes := []string{t.Beginning(zonedTime), t.Gap(zonedTime)}
	if last > 0 && last < uint(len(t.Events)) {
		t.Events, t.Truncated, notes = t.Events[len(t.Events)-int(last):], true, nil
	}
	switch {
	case in.watch > 0:
		return followTransitions(in, q, t, notes)
	case q.Topic != "" && len(t.Events) == 0 && t.Partitions.String() == "":
		return &ops.Error{Kind: ops.NotFound, Next: strings.TrimSpace(strings.Join(notes, " ")),
			Text: fmt.Sprintf("the controller has no topic %q, and no transitions of it", q.Topic)}
	}
	return in.Print(in.transitionsResult(t, notes))
}

// followTransitions prints a first answer, and then all that is new, until the user stops it.
func followTransitions(in *input, q klammapi.TransitionsQuery, t *klammapi.Transitions, notes []string) error {
	err := in.PrintNext(in.transitionsResult(t, notes))
	for failing := false; err == nil && wait.Sleep(in, in.watch); {
		q.Epoch, q.After = t.Epoch, t.Last
		next, failure := in.transitions(q)
		if failure != nil && !failing && in.Err() == nil {
			in.note("klamm: %v. Trying again.", strings.TrimSuffix(failure.Error(), "."))
		}
		failing = failure != nil
		if failing {
			continue
		}
		beginning, gap := "", next.Gap(zonedTime)
		if !next.Since.Equal(t.Since) {
			beginning = next.Beginning(zonedTime)
		}
		t = next
		if len(t.Events) > 0 || beginning != "" || gap != "" {
			err = in.PrintNext(in.transitionsResult(t, []string{beginning, gap}))
		}
	}
	return err
}

func (in *input) transitions(q klammapi.TransitionsQuery) (*klammapi.Transitions, error) {
	ctx, cancel := context.WithTimeout(in, in.timeout)
	defer cancel()
	return in.client.Transitions(ctx, q)
}

// subjectWidthMax keeps one long list of partitions from indenting all lines.
const subjectWidthMax = 40

// transitionsResult lays out the events below the notes that are not empty.
func (in *input) transitionsResult(t *klammapi.Transitions, notes []string) *result {
	var lines, names []string
	for _, note := range notes {
		if note != "" {
			lines = append(lines, fold(note, in.Width)...)
		}
	}
	width := 0
	for _, e := range t.Events {
		for _, s := range e.Steps {
			width = min(max(width, len(s.Subject())), subjectWidthMax)
		}
	}
	for _, e := range t.Events {
		names = append(names, e.Name)
		lines = append(lines, fold(strings.TrimSpace(eventTime(e.At)+"  "+e.Name+"  "+e.Detail), in.Width)...)
		for _, s := range e.Steps {
			lines = append(lines, fold(fmt.Sprintf("  %-*s  %s", width, s.Subject(), s.Action()), in.Width)...)
		}
	}
	now := slices.Concat(t.Partitions, t.Replicas).String()
	if now == "" {
		now = "no partitions"
	}
	lines = append(lines, fold("Now: "+now+".", in.Width)...)
	for _, q := range t.Queued {
		lines = append(lines, fold(q.String(), in.Width)...)
	}
	return Text(t, strings.Join(lines, "\n")+"\n", names...)
}

func eventTime(t time.Time) string { return t.Local().Format("15:04:05.000 MST") }
