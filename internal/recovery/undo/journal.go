package undo

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"klamm/internal/base/chunk"
	"klamm/internal/coord"
)

// partBytes limits a part, so that it fits into one write with its subject.
const partBytes = 256 << 10

// split returns the items in parts. There is at least one.
func split(items []coord.UndoItem) [][]coord.UndoItem {
	if len(items) == 0 {
		return [][]coord.UndoItem{nil}
	}
	return chunk.BySize(items, partBytes, func(x coord.UndoItem) int { return len(coord.EncodeUndoItems(x)) })
}

// journal reads and writes the entries in the store.
type journal struct {
	store coord.Store
	last  atomic.Pointer[view]
}

// known returns the result of the last read.
func (j *journal) known() view { return *cmp.Or(j.last.Load(), &view{}) }

// read returns all entries that were written before the call.
func (j *journal) read(ctx context.Context) (view, error) {
	root, err := j.store.Get(ctx, coord.UndoPath)
	if errors.Is(err, coord.ErrNoNode) {
		j.last.Store(nil)
		return view{}, nil
	}
	if err != nil {
		return view{}, fmt.Errorf("read %s: %w", coord.UndoPath, err)
	}
	v := view{stamp: string(root.Data), subjects: map[string]*subject{}}
	if last := j.known(); last.stamp != "" && last.stamp == v.stamp {
		return last, nil
	}
	names, err := coord.List(ctx, j.store, coord.UndoPath)
	if err != nil {
		return view{}, fmt.Errorf("list %s: %w", coord.UndoPath, err)
	}
	asked := make([]*subject, len(names))
	for i, name := range names {
		asked[i] = &subject{name: name}
	}
	all, err := j.load(ctx, asked...)
	if err != nil {
		return view{}, err
	}
	for _, s := range all {
		if v.subjects[s.name] = s; strings.HasPrefix(s.name, defaultsPrefix) {
			v.defaults = append(v.defaults, s)
		}
		if s.damage != nil {
			v.stamp = "" // a repair does not change it
		}
	}
	j.last.Store(&v)
	return v, nil
}

// load reads subjects with their starts. One without a node keeps the header that it was asked with.
func (j *journal) load(ctx context.Context, asked ...*subject) ([]*subject, error) {
	var first coord.Reads
	nodes := make([]*coord.Found[struct{}], len(asked))
	for i, s := range asked {
		nodes[i] = first.Presence(s.path()) // only those that have changed are decoded
	}
	if err := first.Do(ctx, j.store); err != nil {
		return nil, fmt.Errorf("read undo entries: %w", err)
	}
	var reads coord.Reads
	var finish []func()
	out, known := make([]*subject, len(asked)), j.known()
	for i, n := range nodes {
		s := &subject{name: asked[i].name, data: n.Data, stat: n.Stat, starts: map[string]map[partition]int64{}}
		old := known.subjects[s.name]
		if old == nil || old.damage != nil {
			old = &subject{}
		}
		switch out[i] = s; {
		case errors.Is(n.Err, coord.ErrNoNode):
			s.TopicID, s.Group, s.Broker, s.Schemas = asked[i].TopicID, asked[i].Group, asked[i].Broker, asked[i].Schemas
		case n.Err != nil:
			s.damage = n.Err
		case old.data != nil && bytes.Equal(old.data, s.data):
			s.UndoSubject, s.starts = old.UndoSubject, old.starts
		default:
			s.UndoSubject, s.damage = coord.DecodeUndoSubject(s.data)
			finish = append(finish, s.readStarts(&reads, old))
		}
	}
	if err := reads.Do(ctx, j.store); err != nil {
		return nil, fmt.Errorf("read undo entries: %w", err)
	}
	for _, f := range finish {
		f()
	}
	return out, nil
}

// readStarts adds the parts to reads that an older copy lacks. It returns the function that takes the results.
func (s *subject) readStarts(reads *coord.Reads, old *subject) func() {
	found := map[string][]*coord.Found[[]coord.UndoItem]{}
	for _, e := range s.entries() {
		switch at := old.index(e.ID); {
		case e.HasEnded() || !e.Kind.OfRecords():
		case at >= 0 && old.Entries[at].Bytes == e.Bytes && old.starts[e.ID] != nil:
			s.starts[e.ID] = old.starts[e.ID]
		default:
			found[e.ID] = e.readParts(reads)
		}
	}
	return func() {
		for id, parts := range found {
			items, err := itemsOf(parts)
			s.starts[id], s.damage = map[partition]int64{}, cmp.Or(s.damage, err)
			for _, x := range items {
				if x.Commit == nil { // a later start is always a lower one
					s.starts[id][partition{parseID(x.TopicID), x.Partition}] = x.Offset
				}
			}
		}
	}
}

func (e entry) readParts(reads *coord.Reads) (parts []*coord.Found[[]coord.UndoItem]) {
	for i := range e.Parts {
		parts = append(parts, coord.Read(reads, e.of.path()+"/"+e.PartName(i), coord.DecodeUndoItems))
	}
	return parts
}

func itemsOf(parts []*coord.Found[[]coord.UndoItem]) (items []coord.UndoItem, _ error) {
	for _, p := range parts {
		if p.Err != nil {
			return nil, fmt.Errorf("read %s: %w", p.Path, p.Err)
		}
		items = append(items, p.Value...)
	}
	return items, nil
}

func (j *journal) items(ctx context.Context, e entry) ([]coord.UndoItem, error) {
	var reads coord.Reads
	parts := e.readParts(&reads)
	if err := reads.Do(ctx, j.store); err != nil {
		return nil, err
	}
	return itemsOf(parts)
}

func (s *subject) err() error {
	if s.damage == nil {
		return nil
	}
	return fmt.Errorf("cannot use the undo entries in %s: %w; repair the node or delete it", s.path(), s.damage)
}

func (s *subject) draft() *draft {
	d := &draft{subject: *s}
	d.Entries = slices.Clone(s.Entries)
	return d
}

func (d *draft) hasChanged() bool {
	return (d.data != nil || len(d.Entries) > 0 || d.Starts != nil) && !bytes.Equal(coord.EncodeUndoSubject(d.UndoSubject), d.data)
}

func newStamp() coord.Op { return coord.Set(coord.UndoPath, []byte(rand.Text()), coord.AnyVersion) }

func (d *draft) writes() []coord.Op {
	data := coord.EncodeUndoSubject(d.UndoSubject)
	ops := []coord.Op{coord.Create(d.path(), data)}
	if d.data != nil {
		ops = []coord.Op{coord.CheckSame(d.path(), d.stat), coord.Set(d.path(), data, d.stat.Version)}
	}
	return append(append(ops, d.parts...), newStamp())
}

// written is the result of an update.
type written struct {
	check coord.Op // holds while nobody else writes the subject
	err   error
}

// updateTries is high because all leaders of a topic write at the same time.
const updateTries = 100

// updatedTogether keeps the time between a read and its write short. Each conflict costs a transaction.
const updatedTogether = 64

// update changes different subjects, each by itself. It calls edit again if another broker was faster.
func (j *journal) update(ctx context.Context, subjects []*subject, edit func(i int, d *draft) error) []written {
	results, left := make([]written, len(subjects)), make([]int, len(subjects))
	for i := range left {
		left[i] = i
	}
	for try := 0; len(left) > 0 && try < updateTries; try++ {
		for some := range slices.Chunk(left, updatedTogether) {
			j.tryUpdate(ctx, subjects, some, edit, results)
		}
		left = slices.DeleteFunc(left, func(i int) bool { return !coord.IsConflict(results[i].err) })
	}
	return results
}

func (j *journal) tryUpdate(ctx context.Context, subjects []*subject, some []int, edit func(int, *draft) error,
	results []written) {
	asked := make([]*subject, len(some))
	for n, i := range some {
		asked[n] = subjects[i]
	}
	present, err := j.load(ctx, asked...)
	if err == nil && j.last.Load() == nil {
		err = coord.EnsurePath(ctx, j.store, coord.UndoPath, nil)
	}
	var groups []*coord.AtomicGroup
	var finish []func()
	for n, i := range some {
		r := &results[i]
		if r.err = err; err != nil {
			continue
		}
		d := present[n].draft()
		if r.check, r.err = coord.Check(d.path(), d.stat.Version), d.err(); r.err == nil {
			r.err = edit(i, d)
		}
		if r.err != nil || !d.hasChanged() {
			continue
		}
		g := &coord.AtomicGroup{Ops: d.writes()}
		groups = append(groups, g)
		finish = append(finish, func() {
			if r.err = g.Err; d.data != nil {
				r.check.Version++
			}
			if r.err == nil && d.givesUpParts(present[n]) {
				_ = j.sweep(ctx, present[n]) // the last sweep of the subject removes what this one leaves
			}
		})
	}
	coord.WriteGroups(ctx, j.store, groups)
	for _, f := range finish {
		f()
	}
}

func (j *journal) updateOne(ctx context.Context, s *subject, edit func(*draft) error) error {
	return j.update(ctx, []*subject{s}, func(_ int, d *draft) error { return edit(d) })[0].err
}

var errOvertaken = errors.New("the undo entry was applied or purged at the same time")

// attach adds parts to a pending entry, one in each write.
func (j *journal) attach(ctx context.Context, s *subject, id string, parts [][]coord.UndoItem) error {
	for _, part := range parts {
		if err := j.updateOne(ctx, s, func(d *draft) error { return d.attachTo(id, part) }); err != nil {
			return err
		}
	}
	return nil
}

func (d *draft) attachTo(id string, part []coord.UndoItem) error {
	at := d.index(id)
	if at < 0 || !d.Entries[at].IsPending() {
		return errOvertaken
	}
	d.attach(&d.Entries[at], part)
	return nil
}

func (s *subject) needsParts(id string) bool {
	at := s.index(id)
	return at >= 0 && !s.Entries[at].HasEnded()
}

func (d *draft) givesUpParts(before *subject) bool {
	isCleared := len(d.Entries) == 0 && (len(before.Entries) > 0 || d.isEmpty())
	return isCleared || slices.ContainsFunc(before.Entries, func(e coord.UndoEntry) bool {
		return e.Parts > 0 && !e.HasEnded() && !d.needsParts(e.ID)
	})
}

func (s *subject) isEmpty() bool { return len(s.Entries) == 0 && s.Erasure == nil && s.Starts == nil }

// sweep removes the parts that no entry needs, and an empty subject. A part is never older than its entry.
func (j *journal) sweep(ctx context.Context, s *subject) error {
	parts, err := coord.List(ctx, j.store, s.path())
	if err != nil {
		return err
	}
	present, err := j.load(ctx, s)
	if err != nil || present[0].data == nil || present[0].damage != nil {
		return err
	}
	s = present[0]
	var groups []*coord.AtomicGroup
	for _, name := range parts {
		if id, _, _ := strings.Cut(name, "-"); !s.needsParts(id) {
			groups = append(groups, &coord.AtomicGroup{Ops: []coord.Op{coord.Delete(s.path()+"/"+name, coord.AnyVersion)}})
		}
	}
	coord.WriteGroups(ctx, j.store, groups)
	if s.isEmpty() {
		_, err = j.store.Multi(ctx, coord.CheckSame(s.path(), s.stat), coord.Delete(s.path(), s.stat.Version), newStamp())
	}
	return err
}
