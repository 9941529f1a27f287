package undo

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const (
	upkeepEvery = 30 * time.Second
	// upkeepPause lets a change take effect after its entry, and combines those that come together.
	upkeepPause = 100 * time.Millisecond
	unreadMax   = 20 // groups that an entry names
)

var upkeepTask = background.Task{Name: "upkeep of the undo entries",
	Effect: "Hidden records may keep their disk space beyond their time."}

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
		next, cost := v.nextEnd(time.Now()), time.Since(began)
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
	sacrificed := maps.Clone(s.sacrificed)
	s.mu.Unlock()
	v, err := s.journal.read(ctx)
	if err != nil {
		return v, err
	}
	err = errors.Join(s.purgeSacrificed(ctx, v, sacrificed), s.noteUnread(ctx, v))
	if s.o.IsController() {
		err = errors.Join(err, s.endEntries(ctx, v))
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
	nowMs := s.o.Logs.AgeMillis()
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
		case len(of.Entries) == 0:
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

// noteUnread saves the offsets of this broker's groups that lie below hidden records. A running consumer soon jumps
// over these, and commits.
func (s *Service) noteUnread(ctx context.Context, v view) (err error) {
	hiding := map[cluster.TopicID][]entry{}
	for e := range v.all {
		for p := range e.of.starts[e.ID] {
			if _, known := hiding[p.topic]; !known && e.State == coord.UndoOpen {
				hiding[p.topic] = v.topic(p.topic).entries
			}
		}
	}
	if len(hiding) == 0 {
		return nil
	}
	image := s.o.Topics.Image()
	for _, g := range s.o.Groups.ReadStarts(ctx, func(topic string) bool { return hiding[image.TopicID(topic)] != nil }) {
		missed, subjects := map[string][]coord.UndoItem{}, map[string]*subject{}
		for _, o := range g.Offsets {
			p := partition{image.TopicID(o.Topic), o.Partition}
			for _, e := range hiding[p.topic] {
				if o.Next >= o.End || !notes(e.UndoEntry, g.Name) {
					continue
				}
				if from, to := e.hiddenRange(p, o.End); max(from, o.Next) < to {
					subjects[e.ID] = e.of
					missed[e.ID] = append(missed[e.ID], coord.UndoItem{TopicID: p.topic.String(), Partition: p.index,
						Offset: max(from, o.Next), Commit: &coord.UndoCommit{Topic: o.Topic, Group: g.Name}})
				}
			}
		}
		for id, items := range missed {
			err = cmp.Or(err, s.saveUnread(ctx, subjects[id], id, g.Name, items))
		}
	}
	return err
}

// notes reports whether an entry has room for the offsets of a group.
func notes(e coord.UndoEntry, group string) bool {
	const namesMax = 1000 // bytes
	fits := len(e.Unread) < unreadMax && len(strings.Join(e.Unread, ""))+len(group) <= namesMax
	return e.State == coord.UndoOpen && (fits || slices.Contains(e.Unread, group))
}

// saveUnread keeps the first offset of each partition. Leaders hide at different times.
func (s *Service) saveUnread(ctx context.Context, of *subject, id, group string, items []coord.UndoItem) error {
	saved, err := s.journal.items(ctx, of.entries()[of.index(id)])
	known := map[partition]bool{}
	for _, x := range saved {
		if x.Commit != nil && x.Commit.Group == group {
			known[partition{parseID(x.TopicID), x.Partition}] = true
		}
	}
	items = slices.DeleteFunc(items, func(x coord.UndoItem) bool { return known[partition{parseID(x.TopicID), x.Partition}] })
	if err != nil || len(items) == 0 {
		return err
	}
	return s.journal.updateOne(ctx, of, func(d *draft) error {
		if at := d.index(id); at >= 0 && notes(d.Entries[at], group) {
			e := &d.Entries[at]
			e.Unread = slices.Compact(slices.Sorted(slices.Values(append(slices.Clip(e.Unread), group))))
			d.attach(e, split(items)[0]) // the next upkeep saves the rest
		}
		return nil
	})
}
