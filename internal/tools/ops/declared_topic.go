package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// This file has the checks of a script that creates the same topics in each run.

// ErrUnlike is the cause of an error about a topic that is not as the script expects it.
var ErrUnlike = errors.New("the topic is not as expected")

// CheckNotDeleted returns an error if the trash has a topic whose name is free, or has been auto-created since.
func (c *Client) CheckNotDeleted(ctx context.Context, topic string) error {
	deleted, err := c.DeletedTopics(ctx)
	if isNotKlamm(err) { // Kafka has no trash
		return nil
	}
	for _, d := range deleted {
		if d.Topic == topic && d.Merged == nil && (!d.NameTaken || d.StandInID != "") {
			return &Error{Kind: Failed, Cause: ErrUnlike, Text: fmt.Sprintf("topic %s is in the trash, with its records", topic),
				Next: fmt.Sprintf("Bring it back with %s, or purge it with: %s", klammapi.UndoCommand(topic),
					shell.Command("klamm trash purge", d.TopicID))}
		}
	}
	return err
}

// CompareTopic returns an error that names the differences between a topic and what is given in want.
func (c *Client) CompareTopic(ctx context.Context, want NewTopic) error {
	detail, err := c.TopicDetail(ctx, want.Name)
	if err != nil {
		return err
	}
	var differences []string
	if n := len(detail.Partitions); want.Partitions > 0 && n != want.Partitions {
		differences = append(differences, fmt.Sprintf("%s instead of %d", klammapi.Plural(n, "partition"), want.Partitions))
	}
	factor := 0
	for _, p := range detail.Partitions { // a partition has more replicas while it is reassigned
		factor = min(cmp.Or(factor, len(p.Replicas)), len(p.Replicas))
	}
	if want.Copies > 0 && factor != want.Copies {
		differences = append(differences, fmt.Sprintf("replication factor %d instead of %d", factor, want.Copies))
	}
	settings, err := c.differentSettings(ctx, want)
	if differences = append(differences, settings...); len(differences) == 0 {
		return err
	}
	return &Error{Kind: Failed, Cause: ErrUnlike,
		Text: fmt.Sprintf("topic %s exists with %s", want.Name, strings.Join(differences, ", and ")),
		Next: "Change the options to match it, or change the topic: `klamm topic alter` for partitions and settings, " +
			"`klamm reassign plan` for the replication factor."}
}

func (c *Client) differentSettings(ctx context.Context, want NewTopic) (differences []string, _ error) {
	if len(want.Settings) == 0 { // the user then needs no permission to describe them
		return nil, nil
	}
	settings, err := c.TopicSettings(ctx, want.Name)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, s := range settings {
		values[s.Key] = s.Value
	}
	for _, key := range slices.Sorted(maps.Keys(want.Settings)) {
		switch has, isKnown := values[key]; {
		case !isKnown:
			differences = append(differences, "no setting "+key)
		case !isSameValue(has, want.Settings[key]):
			differences = append(differences, fmt.Sprintf("%s=%s instead of %s", key, Typed(key, has), Typed(key, want.Settings[key])))
		}
	}
	return differences, nil
}

// isSameValue allows for the form in which brokers report lists, booleans and fractions.
func isSameValue(reported, given string) bool {
	a, errA := strconv.ParseFloat(reported, 64)
	b, errB := strconv.ParseFloat(given, 64)
	if errA == nil && errB == nil && strings.Contains(reported, ".") {
		return a == b
	}
	return strings.EqualFold(reported, strings.ReplaceAll(given, " ", ""))
}
