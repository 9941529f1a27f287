package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// WaysBack is what the sources have of a name. It has only topics and groups that the user may describe.
type WaysBack struct {
	Name    string    `json:"name"`
	Ways    []Way     `json:"ways"` // the best first
	Unasked []Unasked `json:"unasked,omitempty"`

	sources WaySources
}

// Unasked is a source that may have more ways.
type Unasked struct {
	Source WaySource `json:"source"`
	Reason string    `json:"reason"`

	err error
}

// NewUnasked describes a source whose request has failed.
func NewUnasked(s WaySource, err error) Unasked {
	if e, ok := errors.AsType[*Error](err); ok {
		return Unasked{s, e.Text, err}
	}
	return Unasked{s, err.Error(), err}
}

// String returns a sentence.
func (u Unasked) String() string {
	return fmt.Sprintf("Could not look in %s: %s.", u.Source.Named(), u.Reason)
}

// DeletedInBucket returns the topics that the backup has and the cluster lacks.
func (c *Client) DeletedInBucket(ctx context.Context) (deleted klammapi.BucketDeleted, err error) {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout) // the other sources must work while the bucket hangs
	defer cancel()
	err = c.Conn.Ask(ctx, "/bucket/deleted-topics", &deleted)
	return deleted, err
}

// FindWays returns the ways that pass a test. It asks only the controller, so it does not count what would return.
func (c *Client) FindWays(ctx context.Context, keep func(Way) bool) *WaysBack {
	return c.findWays(ctx, klammapi.UndoRequest{}, keep)
}

func (c *Client) findWays(ctx context.Context, q klammapi.UndoRequest, keep func(Way) bool) *WaysBack {
	var s WaySources
	var errs [4]error
	var all sync.WaitGroup
	all.Go(func() { s.Deletions, errs[0] = c.Deletions(ctx) })
	all.Go(func() { s.Trash, errs[1] = c.DeletedTopics(ctx) })
	all.Go(func() { errs[2] = c.Conn.Send(ctx, -1, undoRequest("/undo", q), &s.Undo) })
	all.Go(func() { s.Backup, errs[3] = c.DeletedInBucket(ctx) })
	all.Wait()
	b := &WaysBack{sources: s, Ways: slices.DeleteFunc(s.Ways(), func(w Way) bool { return !keep(w) })}
	for i, source := range []WaySource{FromDeletion, FromTrash, FromUndo, FromBackup} {
		if errs[i] != nil {
			b.Unasked = append(b.Unasked, NewUnasked(source, errs[i]))
		}
	}
	return b
}

// WaysBack looks for a topic, a group or an id in the pending deletions, the trash, the undo entries and the backup.
// After their ways come those of ACLs and of the brokers' defaults that have the name: if a topic was deleted with its
// ACLs, it is the topic that people ask for.
func (c *Client) WaysBack(ctx context.Context, name string) *WaysBack {
	b := c.findWays(ctx, klammapi.UndoRequest{Concerning: name}, func(w Way) bool {
		return name != "" && (w.Name() == name || w.ID == name)
	})
	b.Name = name
	b.Ways = append(b.Ways, slices.DeleteFunc(b.sources.Ways(), func(w Way) bool { return w.Concerns == "" })...)
	c.countReturns(ctx, b.Ways)
	if !slices.ContainsFunc(b.Ways, func(w Way) bool { return w.OfRecords() && w.Count > 0 }) {
		c.addOlderRecords(ctx, b)
	}
	return b
}

// countReturns completes Returns, as far as the brokers answer soon.
func (c *Client) countReturns(ctx context.Context, ways []Way) {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	groups := sync.OnceValues(func() (map[string]int, error) { return c.GroupsOfDeleted(ctx) })
	var entries []*klammapi.UndoEntry
	for i := range ways {
		switch w := &ways[i]; w.From {
		case FromUndo:
			entries = append(entries, &w.UndoEntry)
		case FromTrash, FromDeletion:
			if of, err := groups(); err == nil && of[w.ID] > 0 {
				w.Returns += ", offsets of " + klammapi.Plural(of[w.ID], "group")
			}
		}
	}
	c.countEntries(ctx, klammapi.UndoRequest{}, entries)
}

// pointSearchTimeout leaves time for the other ways if the bucket hangs.
const pointSearchTimeout = 8 * time.Second

// addOlderRecords adds the ways to the records before a topic's log start offsets. They come last, because ordinary
// retention may have deleted those records.
func (c *Client) addOlderRecords(ctx context.Context, b *WaysBack) {
	ofDefaults := slices.DeleteFunc(b.sources.Ways(), func(w Way) bool { return !w.OfRecords() || w.Topic != "" || w.Concerns != "" })
	hasBackup := !b.sources.Backup.Point.IsZero()
	if len(ofDefaults) == 0 && !hasBackup {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, pointSearchTimeout)
	defer cancel()
	starts, err := c.raisedStarts(ctx, b.Name)
	if len(starts) == 0 && err == nil {
		return
	}
	c.countReturns(ctx, ofDefaults)
	b.Ways = append(b.Ways, ofDefaults...)
	if !hasBackup {
		return
	}
	var found *klammapi.BucketFound
	if err == nil {
		err = c.Conn.Query(ctx, -1, "/bucket/deleted-records", klammapi.BucketStarts{Topic: b.Name, Starts: starts}, &found)
	}
	if err != nil {
		b.Unasked = append(b.Unasked, NewUnasked(FromBackup, err))
	} else if found != nil {
		b.Ways = append(b.Ways, backupWay(*found, "records", "delete records of topic "))
	}
}

// raisedStarts returns the log start offsets above 0, by partition. The name need not be that of a topic.
func (c *Client) raisedStarts(ctx context.Context, name string) (map[int32]int64, error) {
	detail, err := c.TopicDetail(ctx, name)
	if detail.Err != nil {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	listed, err := c.Conn.Admin.ListStartOffsets(ctx, name)
	starts := map[int32]int64{}
	for n, o := range listed[name] {
		if o.Offset > 0 {
			starts[n] = o.Offset
		}
	}
	return starts, c.Conn.Failed("look up the log start offsets", cmp.Or(err, listed.Error()))
}

// Best returns the way that takes back the latest change. It returns an error if there is none, or if a person has to
// choose. It never falls back on a later way of the list, which would bring back less or something else.
func (b *WaysBack) Best() (Way, error) {
	for _, u := range b.Unasked {
		if u.Source != FromBackup || len(b.Ways) == 0 {
			return Way{}, b.incomplete(u)
		}
	}
	if len(b.Ways) == 0 {
		return Way{}, b.nothing()
	}
	switch w := b.Ways[0]; {
	case w.From == FromDownload:
		return w, &Error{Kind: TimedOut, Text: w.Topic + " is being restored from the backup already",
			Next: "See how far it is: " + w.Command}
	case w.From == FromBackup && w.NameTaken:
		return w, &Error{Kind: Failed, Text: "topic " + w.Topic + " exists, so its backup needs another name",
			Next: "Restore it with: " + w.Command}
	case w.Name() == "" && w.ID != b.Name && w.Concerns == "":
		return w, &Error{Kind: Failed, Text: "this change of the brokers' defaults affects other topics, too",
			Next: "Undo it for all: " + w.Command}
	default:
		return w, nil
	}
}

func (b *WaysBack) incomplete(u Unasked) error {
	e := &Error{Kind: Failed, Cause: u.err, Next: "Look for the cause: klamm doctor",
		Text: fmt.Sprintf("cannot tell how best to restore %q without %s", b.Name, u.Source.Named())}
	switch {
	case Denied.Is(u.err):
		e.Kind, e.Next = Denied, "Ask an administrator to look for it."
	case TimedOut.Is(u.err):
		e.Kind = TimedOut
	}
	return e
}

func (b *WaysBack) nothing() error {
	places := "you can see nothing with this name in the trash, the undo entries or the backup"
	if b.sources.Backup.Point.IsZero() {
		places = "you can see nothing with this name in the trash or the undo entries, and there is no backup"
	}
	var names []string
	for _, w := range b.sources.Ways() {
		names = append(names, w.Name())
	}
	slices.Sort(names)
	near, _ := errors.AsType[*Error](missing("name", b.Name, slices.Compact(names)))
	return &Error{Kind: NotFound, Text: fmt.Sprintf("there is nothing to undo for %q: %s", b.Name, places),
		Next: cmp.Or(b.sources.finalDeletion(b.Name), near.Next, "See what can be undone: klamm undo list")}
}

// finalDeletion returns the next step for a topic without a way back, if its deletion is pending.
func (s WaySources) finalDeletion(topic string) string {
	if !slices.ContainsFunc(s.Deletions, func(d klammapi.Deletion) bool { return d.Topic == topic }) {
		return ""
	}
	return "Its deletion has not ended yet: " + shell.Command("klamm deletion why", topic)
}

// ExplainMissing adds the way back to an error about a topic or a group that does not exist. It is for errors that a
// person will read, because it asks all sources.
func (c *Client) ExplainMissing(ctx context.Context, err error) error {
	e, ok := errors.AsType[*Error](err)
	if !ok || e.Asked == "" || e.noun != "topic" && e.noun != "group" {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	b := c.FindWays(ctx, func(w Way) bool {
		return e.noun == "group" && w.Group == e.Asked || e.noun == "topic" && w.Kind == "topic" && w.Topic == e.Asked
	})
	explained, command := *e, klammapi.UndoCommand(e.Asked)
	switch {
	case len(b.Ways) > 0 && b.Ways[0].From == FromDownload:
		explained.Next, explained.Longer = "It is being restored from the backup: "+b.Ways[0].Command, nil
	case len(b.Ways) > 0:
		explained.Next = b.Ways[0].deletedText() + " Bring it back: " + command
		explained.Deleted, explained.Longer = true, nil
	case slices.ContainsFunc(b.Unasked, func(u Unasked) bool { return !isNotKlamm(u.err) }):
		explained.Next = strings.TrimSpace("If it was deleted, try: " + command + ". " + e.Next)
	case e.noun == "topic":
		explained.Next = cmp.Or(b.sources.finalDeletion(e.Asked), e.Next)
	}
	return &explained
}

func (w Way) deletedText() string {
	if w.From == FromBackup {
		return "It was deleted, but the backup has it."
	}
	return fmt.Sprintf("It was deleted %s ago%s.", klammapi.Duration(max(time.Since(w.At), time.Second)), w.ByWhom())
}

// ByWhom returns " by mira", or "" for a client without a login.
func (w Way) ByWhom() string {
	if w.By == "" || w.By == "User:ANONYMOUS" {
		return ""
	}
	return " by " + strings.TrimPrefix(w.By, "User:")
}
