package coordinator

import (
	"slices"

	"klamm/internal/broker/group"
)

// askInPieces commits offsets that need not fit into one batch, because many commits have written them. The result only
// has Errs.
func (s *groups) askInPieces(client string, c group.Commit, done func(any)) {
	first, rest := c, c
	n := c.Fitting(s.c.batchBytesMax())
	first.Offsets, rest.Offsets = c.Offsets[:n], c.Offsets[n:]
	if len(rest.Offsets) == 0 {
		s.ask(client, c, done)
		return
	}
	s.ask(client, first, func(head any) {
		s.askInPieces(client, rest, func(tail any) {
			done(group.CommitResult{Errs: slices.Concat(head.(group.CommitResult).Errs, tail.(group.CommitResult).Errs)})
		})
	})
}
