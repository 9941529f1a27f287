package undo

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/coord"
)

const (
	upkeepEvery = 30 * time.Second
	// upkeepPause lets a change take effect after its entry, and combines those that come together.
	upkeepPause = 100 * time.Millisecond
)

var upkeepTask = background.Task{Name: "upkeep of the undo entries",
	Effect: "Deleted records may take disk space after their undo entries have expired."}

// Run ends entries, saves offset resets and looks for groups that miss hidden records, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var saving sync.WaitGroup
	defer saving.Wait()
	saving.Go(func() { s.saveResets(ctx) })
	w := s.o.Store.NewWatcher()
	defer w.Close()
	w.Add(coord.UndoPath, coord.WatchNode)
	for seen := ""; ; {
		began := time.Now()
		v, err := s.upkeep(ctx)
		if ctx.Err() != nil {
			return nil
		}
		s.o.Logs.Failures().Note(upkeepTask, err)
		next, cost := v.nextEnd(s.earliest()), time.Since(began)
		if v.stamp != seen { // the leaders may not have hidden the records yet
			next, seen = time.Second, v.stamp
		}
		_ = coord.AwaitChange(ctx, w, next) // after an error, the pause below remains
		wait.Sleep(ctx, upkeepPause+min(10*cost, upkeepEvery/10))
	}
}

// nextEnd returns the time until the next upkeep.
func (v view) nextEnd(now time.Time) time.Duration {
	next := upkeepEvery
	for e := range v.all {
		if !e.HasEnded() {
			next = min(next, time.UnixMilli(e.UntilMs).Sub(now))
		}
	}
	return max(next, time.Second)
}

func (v view) all(yield func(entry) bool) {
	for _, s := range v.subjects {
		for _, e := range s.Entries {
			if !yield(entry{e, s}) {
				return
			}
		}
	}
}

func (s *Service) upkeep(ctx context.Context) (view, error) {
	ctx, cancel := context.WithTimeout(ctx, upkeepEvery)
	defer cancel()
	s.mu.Lock()
	removals := maps.Clone(s.removals)
	s.mu.Unlock()
	v, err := s.journal.read(ctx)
	if err != nil {
		return v, err
	}
	err = errors.Join(s.storeRemovals(ctx, v, removals), s.hideGivenUp(ctx, v), s.followStarts(ctx, v), s.noteUnread(ctx, v),
		s.followErasures(ctx, v))
	if s.o.IsController() {
		err = errors.Join(err, s.endEntries(ctx, v), s.forgetPurgedTopics(ctx, v))
	}
	return v, err
}

// endEntries applies the times and the limits. Only this write ends an entry, so brokers need not agree on the time.
func (s *Service) endEntries(ctx context.Context, v view) (err error) {
	byKind, oldestDefaultMs := map[coord.UndoKind][]coord.UndoEntry{}, int64(math.MaxInt64)
	for e := range v.all {
		if byKind[e.Kind] = append(byKind[e.Kind], e.UndoEntry); e.of.Broker != "" && !e.HasEnded() {
			oldestDefaultMs = min(oldestDefaultMs, e.AtMs)
		}
	}
	dropped := map[string]bool{}
	for _, entries := range byKind {
		for _, id := range surplus(entries, entriesMax, bytesMax) {
			dropped[id] = true
		}
	}
	nowMs := s.earliest().UnixMilli()
	edit := func(_ int, d *draft) error {
		d.expire(nowMs, oldestDefaultMs)
		d.Entries = slices.DeleteFunc(d.Entries, func(e coord.UndoEntry) bool { return dropped[e.ID] })
		return nil
	}
	var due []*subject
	for _, of := range v.subjects {
		d := of.draft()
		sameState := func(a, b coord.UndoEntry) bool { return a.State == b.State }
		switch {
		case of.damage != nil:
			err = cmp.Or(err, of.err())
		case of.isEmpty():
			err = cmp.Or(err, s.journal.sweep(ctx, of))
		case edit(0, d) == nil && !slices.EqualFunc(d.Entries, of.Entries, sameState):
			due = append(due, of)
		}
	}
	for i, r := range s.journal.update(ctx, due, edit) {
		err = cmp.Or(err, r.err)
		for _, e := range due[i].entries() {
			if r.err == nil && dropped[e.ID] {
				s.reportFinal(e, "there are too many of its kind")
			}
		}
	}
	return err
}
