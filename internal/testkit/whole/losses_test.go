package whole

import (
	"context"
	"fmt"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// checkLossesAreNamed follows a view that began at a time. `klamm partition losses` must name each confirmed record
// that a loss of log ends has taken, and the note of a leader each one that a lost segment has taken.
func (t *topic) checkLossesAreNamed(began time.Time) {
	l := t.ledger
	var missing []*entry
	l.each(func(e *entry) {
		if l.isLost(e) && !e.isReported && e.fateAt.Before(began) && e.confirmedBefore(began) {
			missing = append(missing, e)
		}
	})
	if len(missing) == 0 {
		return
	}
	t.w.await(unreported, "list the losses", t.w.withTools(func(ctx context.Context, tools *ops.Client) error {
		all, err := tools.Losses(ctx)
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(loss klammapi.Loss) bool { return loss.Topic != l.origin })
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, e := range missing {
			if e.isReported = slices.ContainsFunc(all, e.isNamedBy) || t.hasNoteAbout(e); !e.isReported {
				return fmt.Errorf("%s of %s, last read at %v, is not among %v", l.describe(e), t.name, e.readAt, all)
			}
		}
		return nil
	}))
}

// isLost reports whether a record is confirmed, and no view has had it since a loss of log ends. It needs mu.
func (l *ledger) isLost(e *entry) bool {
	return e.fate == unsynced && e.outcome == confirmed && !l.mayBeCompacted(e)
}

// isNamedBy reports whether a later loss of its topic begins at or before the record, or has aborted its transaction.
// A report has no last offset, because no replica may know it.
func (e *entry) isNamedBy(loss klammapi.Loss) bool {
	return loss.At.After(e.sentAt) && e.isAtAny(func(at position) bool {
		hasAborted := func(a klammapi.AbortedTransaction) bool {
			return e.transaction != nil && a.ProducerID == e.producerID && a.FirstOffset <= at.offset
		}
		isCut := loss.Cause != klammapi.LostByCoordinator && loss.Offset <= at.offset
		return loss.Partition == at.partition && (isCut || slices.ContainsFunc(loss.Aborted, hasAborted))
	})
}

// isAtAny reports whether the record's producer or its last reader has seen it at a position that matches. If neither
// has seen any, all match.
func (e *entry) isAtAny(matches func(position) bool) bool {
	known := slices.DeleteFunc([]position{e.at, e.readAt}, func(at position) bool { return at == nowhere })
	return len(known) == 0 || slices.ContainsFunc(known, matches)
}

// reportedLoss describes a lost record that the doctor must warn of, or returns "".
func (l *ledger) reportedLoss() (text string) {
	l.each(func(e *entry) {
		if l.isLost(e) {
			text = l.describe(e)
		}
	})
	return text
}
