package undo

import (
	"context"
	"errors"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
)

// The entries for the offset resets of other programs, which are written after their commits.

// Committed looks at a commit without membership. It does not block.
func (s *Service) Committed(r *Request, c group.Commit, result group.CommitResult) {
	s.committers.note(r, c, result, time.Now())
}

func (s *Service) saveResets(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case x := <-s.committers.changed:
			s.saveReset(ctx, x)
		}
	}
}

func (s *Service) saveReset(ctx context.Context, x *reset) {
	ctx, cancel := context.WithTimeout(WithRequest(ctx, x.request), storeTimeout)
	defer cancel()
	replaced, rewinds, isRoutine := s.committers.take(x)
	items, former := make([]coord.UndoItem, len(replaced)), klammapi.Offsets{}
	for i, o := range replaced {
		items[i] = s.itemOf(o)
		former.Add(o.Topic, o.Partition, o.Offset)
	}
	err := s.writeReset(ctx, x, items, isRoutine)
	if len(items) == 0 { // after an error, a consumer's entry stays in the list
		return
	}
	line := klammapi.Change{At: time.Now(), By: x.request.By, From: x.request.From, Client: x.request.Client,
		What: "reset offsets of group " + x.group, Undo: klammapi.SeekCommand(x.group, former.String()), Routine: !rewinds}
	if err != nil {
		s.o.Log.Warn("an offset reset has no undo entry; the audit log has the former offsets", "group", x.group, "err", err)
	} else if x.id != "" {
		line.UndoID, line.Undo = x.id, Command(x.id)
	}
	s.o.Audit(line)
}

// writeReset adds items to the entry of a reset. It makes a new entry if that is no longer pending.
func (s *Service) writeReset(ctx context.Context, x *reset, items []coord.UndoItem, isRoutine bool) error {
	if x.id != "" && s.Keeps() {
		if err := s.extendReset(ctx, x, items, isRoutine); !errors.Is(err, errOvertaken) {
			return err
		}
	}
	x.id = ""
	c := s.offsetsChange(ctx, group.Commit{Group: x.group}, false, items)
	if c == nil {
		return nil
	}
	c.entry.Routine = isRoutine
	s.save(ctx, c)
	if c.err == nil {
		x.id = c.entry.ID
	}
	return c.err
}

func (s *Service) extendReset(ctx context.Context, x *reset, items []coord.UndoItem, isRoutine bool) error {
	of, parts := groupSubject(x.group), split(items)
	err := s.journal.updateOne(ctx, of, func(d *draft) error {
		if err := d.attachTo(x.id, parts[0]); err != nil {
			return err
		}
		d.Entries[d.index(x.id)].Routine = isRoutine
		return nil
	})
	if err != nil {
		return err
	}
	return s.journal.attach(ctx, of, x.id, parts[1:])
}
