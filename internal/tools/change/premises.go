package change

import (
	"context"
	"maps"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// SameTopics returns the premise that each name stays that of the topic which has it now, or of none.
func SameTopics(ctx context.Context, c *ops.Client, names ...string) (Premise, error) {
	ids, err := c.TopicIDs(ctx, names)
	return sameIDs(ids), err
}

// sameIDs is SameTopics for known ids by name, with "" for no topic.
func sameIDs(ids map[string]string) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		names := slices.Sorted(maps.Keys(ids))
		now, err := c.TopicIDs(ctx, names)
		if err != nil {
			return err
		}
		for _, name := range names {
			switch id, isVisible := now[name]; {
			case !isVisible:
				return ops.NotPermitted("look up topic "+name, &klammapi.Rule{Operation: "describe", Kind: "topic", Name: name}, nil)
			case id == ids[name]:
			case id == "":
				return outdated("topic %s was deleted", name)
			case ids[name] == "":
				return outdated("topic %s was created", name)
			default:
				return outdated("topic %s was deleted and created again", name)
			}
		}
		return nil
	}
}

// foreseeUndo asks how long the records that a plan deletes in a topic, or with "" in any, can be brought back. If the
// answer promises an undo, that becomes a premise. With purge the caller will end the undo itself.
func (p *Plan) foreseeUndo(ctx context.Context, c *ops.Client, topic string, purge bool) ops.Outlook {
	promised := c.Outlook(ctx, topic)
	if purge {
		promised.Kept = 0
	}
	if p.lacksRoom(c.NoRoomFor(ctx, promised)) || promised.Kept == 0 {
		return promised
	}
	p.Assume(func(ctx context.Context, c *ops.Client) error {
		now := c.Outlook(ctx, topic)
		if now.Kept < promised.Kept {
			return outdated("an undo within %s is no longer guaranteed: the cluster has changed",
				klammapi.Duration(promised.Kept))
		}
		return stillRoom(c.NoRoomFor(ctx, now))
	})
	return promised
}

// lacksRoom makes a plan final if the disks of some brokers cannot keep its records, and reports whether it did.
func (p *Plan) lacksRoom(full klammapi.Brokers) bool {
	if len(full) == 0 {
		return false
	}
	p.NoRoom, p.Risk, p.Verb = full, max(p.Risk, Loses), p.Verb+" permanently"
	p.Loss = joined(p.Loss, "This deletes permanently, because "+ops.NoRoomText(full)+".")
	return true
}

// purgeOption returns the option without which a command refuses what a full disk would make final, or nothing.
func (p *Plan) purgeOption(purge bool) []any {
	if purge || len(p.NoRoom) > 0 {
		return []any{shell.Option("--purge")}
	}
	return nil
}

func stillRoom(full klammapi.Brokers) error {
	if len(full) == 0 {
		return nil
	}
	return &ops.Error{Kind: ops.Failed, Text: "nothing was deleted, because " + ops.NoRoomText(full), Cause: ErrOutdated}
}
