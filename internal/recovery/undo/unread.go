package undo

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"klamm/internal/broker/lag"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// unreadMax limits the groups that an entry names.
const unreadMax = 20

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
	groups := s.o.Groups.ReadStarts(ctx, func(topic string) bool { return hiding[image.TopicID(topic)] != nil })
	skipped := make([][]skip, len(groups))
	var short []klammapi.OffsetRange // these may have only transaction markers
	for i, g := range groups {
		skipped[i] = skipsOf(g, image.TopicID, hiding)
		for _, x := range skipped[i] {
			if x.Len() <= commitlog.MarkersInARow {
				short = append(short, x.OffsetRange)
			}
		}
	}
	counts := s.o.Groups.CountRecords(ctx, short)
	for i, g := range groups {
		missed, subjects := map[string][]coord.UndoItem{}, map[string]*subject{}
		for _, x := range skipped[i] {
			if counts.Sum(x.OffsetRange).Records > 0 {
				subjects[x.id] = x.of
				missed[x.id] = append(missed[x.id], coord.UndoItem{TopicID: image.TopicID(x.Topic).String(),
					Partition: x.Partition, Offset: x.From, Commit: &coord.UndoCommit{Topic: x.Topic, Group: g.Name}})
			}
		}
		for id, items := range missed {
			err = cmp.Or(err, s.saveUnread(ctx, subjects[id], id, g.Name, items))
		}
	}
	return err
}

// skip has the offsets that an entry hides from a group.
type skip struct {
	klammapi.OffsetRange
	id string
	of *subject
}

// skipsOf takes a group from ReadStarts.
func skipsOf(g lag.Group, idOf func(topic string) cluster.TopicID, hiding map[cluster.TopicID][]entry) (all []skip) {
	for _, o := range g.Offsets {
		p := partition{idOf(o.Topic), o.Partition}
		for _, e := range hiding[p.topic] {
			if o.Next >= o.End || !notes(e.UndoEntry, g.Name) {
				continue
			}
			from, to := e.hiddenRange(p, o.End)
			r := klammapi.OffsetRange{Topic: o.Topic, Partition: o.Partition, From: max(from, o.Next), To: to}
			if r.Len() > 0 {
				all = append(all, skip{r, e.ID, e.of})
			}
		}
	}
	return all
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
