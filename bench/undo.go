package main

import (
	"context"
	"errors"
	"time"

	"klamm/internal/tools/ops"
)

const undoFigure = "undo of DeleteRecords in 1,000 partitions RF 3: all replicas show the records"

// undoOfThree measures klamm undo apply. Kafka has no figure.
func undoOfThree(ctx context.Context, _ options, c *column, t *trio) error {
	const topic, partitions = "undone", 1000
	tools, err := ops.Open(ctx, []string{t.members[0].addr})
	if err != nil {
		return err
	}
	defer tools.Close()
	if !tools.Outlook(ctx, "").On {
		return nil
	}
	if err := t.createSpread(ctx, partitions, topic); err != nil {
		return err
	}
	if err := t.writeAll(ctx, t.members, allOf([]string{topic}, partitions), -1); err != nil {
		return err
	}
	kept := map[string]string{"trash.retention.ms": "3600000"}
	if _, err := tools.ChangeTopicSettings(ctx, topic, kept, nil, false); err != nil {
		return err
	}
	all := map[int32]int64{}
	for p := range int32(partitions) {
		all[p] = 1
	}
	for range 5 {
		outlook := tools.Outlook(ctx, topic)
		if _, err := tools.TruncateTopic(ctx, topic, all); err != nil {
			return err
		}
		e := tools.EntrySince(ctx, outlook, "records", "")
		if e == nil {
			return errors.New("the deletion has no undo entry")
		}
		t.settle(ctx)
		began := time.Now()
		if _, err := tools.Undo(ctx, e.ID, false); err != nil {
			return err
		}
		c.add(undoFigure, ms(time.Since(began)))
	}
	_, _, err = t.deleteAll(ctx, topic, []string{topic})
	return err
}
