package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

func undoRequest(path string, q klammapi.UndoRequest) *wire.OwnRequest {
	body, _ := json.Marshal(q) // it has no value that can fail
	return &wire.OwnRequest{Path: path, Body: body}
}

// undoStepTimeout limits the wait for one broker in a request to all.
const undoStepTimeout = 10 * time.Second

// askAllUndo sends a request to all brokers, and returns the responses and the errors by broker.
func askAllUndo[T any](ctx context.Context, c *Client, path string, q klammapi.UndoRequest) (map[int32]T, map[int32]error) {
	now, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, map[int32]error{-1: err}
	}
	ctx, cancel := context.WithTimeout(ctx, undoStepTimeout)
	defer cancel()
	return answersOf[T](ctx, c, now.Brokers, *undoRequest(path, q))
}

// answersOf returns the responses and the errors by broker.
func answersOf[T any](ctx context.Context, c *Client, brokers []int32, req wire.OwnRequest) (map[int32]T, map[int32]error) {
	answers, errs := map[int32]T{}, map[int32]error{}
	var mu sync.Mutex
	c.Conn.AskConcurrently(ctx, brokers, req, func(id int32, answer func(any) error) {
		var one T
		err := answer(&one)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			errs[id] = err
		} else {
			answers[id] = one
		}
	})
	return answers, errs
}

// UndoEntries returns the changes that can be undone, without deleted topics. Their sizes leave out the brokers that do
// not answer.
func (c *Client) UndoEntries(ctx context.Context, q klammapi.UndoRequest) (list klammapi.UndoList, _ error) {
	if err := c.Conn.Send(ctx, -1, undoRequest("/undo", q), &list); err != nil {
		return list, err
	}
	entries := make([]*klammapi.UndoEntry, len(list.Entries))
	for i := range entries {
		entries[i] = &list.Entries[i]
	}
	c.countEntries(ctx, q, entries)
	return list, nil
}

// countEntries adds up the records and bytes of all brokers, for some of the entries that q selects.
func (c *Client) countEntries(ctx context.Context, q klammapi.UndoRequest, entries []*klammapi.UndoEntry) {
	sums := map[string]klammapi.UndoEntry{}
	if slices.ContainsFunc(entries, (*klammapi.UndoEntry).OfRecords) {
		ctx, cancel := context.WithTimeout(ctx, seedTimeout)
		defer cancel()
		answers, _ := askAllUndo[klammapi.UndoList](ctx, c, "/undo", q)
		for _, some := range answers {
			for _, e := range some.Entries {
				sums[e.ID] = klammapi.UndoEntry{Count: sums[e.ID].Count + e.Count, Bytes: sums[e.ID].Bytes + e.Bytes,
					CrowdedOn: append(sums[e.ID].CrowdedOn, e.CrowdedOn...)}
			}
		}
	}
	for _, e := range entries {
		if sum, ok := sums[e.ID]; ok && e.OfRecords() {
			e.Count, e.Bytes, e.CrowdedOn = sum.Count, sum.Bytes, slices.Sorted(slices.Values(sum.CrowdedOn))
		}
		e.Returns = returns(*e)
	}
}

func returns(e klammapi.UndoEntry) string {
	switch n := int(e.Count); {
	case e.State == "applying":
		return "the rest (not finished)"
	case e.OfOffsets():
		return klammapi.Plural(n, "offset")
	case e.Subject != "":
		return "the deleted schemas"
	case !e.OfRecords():
		return klammapi.Plural(n, "ACL")
	case e.Kind == "settings" && n == 0:
		return "the settings"
	case n == 0: // the topic may be in the trash, or without leaders
		return "the deleted records"
	default:
		return klammapi.Plural(n, "record")
	}
}

// Undoable returns the changes that can be undone and the deleted topics, the newest first.
func (c *Client) Undoable(ctx context.Context) (klammapi.UndoList, error) {
	deleted, err := c.DeletedTopics(ctx)
	if err != nil {
		return klammapi.UndoList{}, err
	}
	list, err := c.UndoEntries(ctx, klammapi.UndoRequest{})
	for _, d := range deleted {
		if d.Merged == nil {
			list.Entries = append(list.Entries, entryOfDeleted(d))
		}
	}
	slices.SortStableFunc(list.Entries, func(a, b klammapi.UndoEntry) int { return b.At.Compare(a.At) })
	return list, err
}

func entryOfDeleted(d klammapi.DeletedTopic) klammapi.UndoEntry {
	return klammapi.UndoEntry{ID: d.TopicID, At: d.DeletedAt, By: d.DeletedBy, Kind: "topic", What: "delete topic " + d.Topic,
		Topic: d.Topic, Count: int64(d.Partitions), Returns: klammapi.Plural(d.Partitions, "partition"), Bytes: d.Bytes,
		Until: d.Until, State: "open"}
}

// Outlook is how long a change can be undone that is about to be made.
type Outlook struct {
	Kept time.Duration // 0 if it is final, or if that is not known
	On   bool          // the cluster has undo entries

	topic  string
	before []klammapi.UndoEntry
}

// Outlook asks about a change of a topic, or with "" about any other.
func (c *Client) Outlook(ctx context.Context, topic string) Outlook {
	var list klammapi.UndoList
	err := c.Conn.Send(ctx, -1, undoRequest("/undo", klammapi.UndoRequest{Topic: topic}), &list)
	return Outlook{time.Duration(list.KeptMs) * time.Millisecond, err == nil && list.Off == "", topic, list.Entries}
}

// NoRoomFor returns the brokers whose disks cannot keep the records for the time that an outlook promises.
func (c *Client) NoRoomFor(ctx context.Context, o Outlook) klammapi.Brokers {
	switch {
	case o.Kept == 0:
		return nil
	case o.topic == "":
		return c.WithoutRoom(ctx)
	}
	return c.WithoutRoom(ctx, o.topic)
}

// HasEntries reports whether earlier changes can be undone.
func (o Outlook) HasEntries() bool { return len(o.before) > 0 }

// ForRecords returns the sentence about records that the change removes.
func (o Outlook) ForRecords() string {
	if o.Kept == 0 {
		return "They cannot be restored."
	}
	return "An undo can restore them for " + klammapi.Duration(o.Kept) + ". They are purged earlier if a disk runs low."
}

// EntrySince returns the newest entry of a kind that was made or joined after the outlook, or nil.
func (c *Client) EntrySince(ctx context.Context, o Outlook, kind, group string) *klammapi.UndoEntry {
	if !o.On {
		return nil
	}
	for _, e := range c.Outlook(ctx, o.topic).before {
		isOld := slices.ContainsFunc(o.before, func(b klammapi.UndoEntry) bool { return b.ID == e.ID && b.Until.Equal(e.Until) })
		// A deletion of records can join an entry without changing it.
		if e.Kind == kind && e.Topic == o.topic && e.Group == group && (!isOld || kind == "records" && o.Kept > 0) {
			c.countEntries(ctx, klammapi.UndoRequest{ID: e.ID}, []*klammapi.UndoEntry{&e})
			return &e
		}
	}
	return nil
}

func (c *Client) undoEntry(ctx context.Context, id string) (klammapi.UndoEntry, error) {
	list, err := c.UndoEntries(ctx, klammapi.UndoRequest{ID: id})
	if err != nil || id == "" || len(list.Entries) != 1 {
		return klammapi.UndoEntry{}, cmp.Or(err, missing("undo entry", id, nil))
	}
	return list.Entries[0], nil
}

// Undo takes a change back, or with dry describes that. State in the result is the one before.
func (c *Client) Undo(ctx context.Context, id string, dry bool) (*klammapi.UndoResult, error) {
	e, err := c.undoEntry(ctx, id)
	if err != nil {
		return nil, err
	}
	broker, r := int32(-1), &klammapi.UndoResult{}
	if e.OfOffsets() {
		found := c.Conn.Admin.FindGroupCoordinators(ctx, e.Group)[e.Group]
		if broker = found.NodeID; found.Err != nil {
			return nil, Refused("find the coordinator of", "group "+e.Group, found.Err, "")
		}
	}
	if err := c.Conn.Send(ctx, broker, undoRequest("/undo/apply", klammapi.UndoRequest{ID: id, DryRun: dry}),
		r); err != nil {
		return nil, err
	}
	if r.Returns = returns(r.UndoEntry); !e.OfRecords() {
		return r, nil
	}
	if r.UndoEntry = e; dry {
		return r, nil
	}
	progress, err := c.showRecords(ctx, id)
	if err != nil {
		return nil, err
	}
	r.Notes = append(r.Notes, lackingReplicas(progress)...)
	return r, c.Conn.change(ctx, "/undo/finish", klammapi.UndoRequest{ID: id})
}

// showPause is the pause between two questions whether the followers have lowered their starts.
const showPause = 50 * time.Millisecond

// showRecords returns when all replicas in the ISRs show the records of an entry.
func (c *Client) showRecords(ctx context.Context, id string) (map[int32]klammapi.UndoProgress, error) {
	left := "all partitions"
	for {
		progress, errs := askAllUndo[klammapi.UndoProgress](ctx, c, "/undo/show", klammapi.UndoRequest{ID: id})
		for _, err := range errs {
			if len(progress) == 0 && (IsRefusal(err) || NotFound.Is(err) || Denied.Is(err)) { // one alone may have old metadata
				return nil, err
			}
		}
		if pending := klammapi.UndoPending(progress); pending == 0 && len(progress) > 0 {
			return progress, nil
		} else if pending > 0 && ctx.Err() == nil {
			left = klammapi.Plural(pending, "partition")
		}
		if !wait.Sleep(ctx, showPause) {
			return nil, &Error{Kind: Partial, Text: "the undo is not finished in " + left + ", whose leader or ISR does not answer",
				Next: "The records are kept. Check klamm doctor, and then repeat: " + shell.Command("klamm undo apply", id)}
		}
	}
}

// lackingReplicas names the replicas that begin later than another one, which has all records of the undo.
func lackingReplicas(progress map[int32]klammapi.UndoProgress) (notes []string) {
	whole := map[string]bool{}
	for _, p := range progress {
		for _, r := range p.Replicas {
			whole[r.Partition] = whole[r.Partition] || !r.Lacks
		}
	}
	for _, id := range slices.Sorted(maps.Keys(progress)) {
		var lacking []string
		for _, r := range progress[id].Replicas {
			if r.Lacks && whole[r.Partition] {
				lacking = append(lacking, r.Partition)
			}
		}
		if slices.Sort(lacking); len(lacking) > 0 {
			notes = append(notes, fmt.Sprintf("Broker %d lacks the oldest records of %s, which another replica has. Unless "+
				"they have just expired, reassign these replicas and repeat the undo.", id, klammapi.Some(lacking)))
		}
	}
	return notes
}

// PurgeUndo makes one change final, or all changes of a topic's records.
func (c *Client) PurgeUndo(ctx context.Context, q klammapi.UndoRequest) (r *klammapi.UndoResult, err error) {
	var e klammapi.UndoEntry
	if r = new(klammapi.UndoResult); q.Topic == "" {
		if e, err = c.undoEntry(ctx, q.ID); err != nil {
			return nil, err
		}
	}
	if err := c.Conn.Send(ctx, -1, undoRequest("/undo/purge", q), r); err != nil {
		return nil, err
	}
	if r.Count, r.Bytes, r.Returns = e.Count, e.Bytes, e.Returns; q.DryRun || !r.OfRecords() {
		return r, nil
	}
	remains, errs := askAllUndo[klammapi.UndoRemains](ctx, c, "/undo/free", klammapi.UndoRequest{ID: r.ID})
	if len(remains) == 0 {
		return nil, InPart(cmp.Or(slices.Collect(maps.Values(errs))...),
			"the change is final, but its files stay until the next retention check")
	}
	r.Notes = slices.Concat(r.Notes, describeRemains(remains), c.recordsInBucket(ctx, r.Topic))
	if r.Topic == "" {
		r.Notes = append(r.Notes, "This removes whole segments. To erase the rest in a topic: "+klammapi.PurgeCommand("TOPIC"))
	} else {
		r.Notes = append(r.Notes, CheckErasure(r.Topic))
	}
	return r, nil
}

func describeRemains(remains map[int32]klammapi.UndoRemains) (notes []string) {
	var away klammapi.Brokers
	for _, id := range slices.Sorted(maps.Keys(remains)) {
		left := remains[id]
		if len(left.Segments) > 0 {
			notes = append(notes, fmt.Sprintf("Broker %d still has deleted records in %s: %s.",
				id, klammapi.Plural(len(left.Segments), "segment"), klammapi.Some(left.Segments)))
		}
		if left.Erasing != "" {
			notes = append(notes, fmt.Sprintf("Broker %d has not erased all records yet: %s.", id, left.Erasing))
		} else if left.Removing {
			notes = append(notes, fmt.Sprintf("Broker %d is still removing files.", id))
		}
		for _, b := range left.Brokers {
			if _, answered := remains[b]; !answered && !slices.Contains(away, b) {
				away = append(away, b)
			}
		}
	}
	if len(away) > 0 {
		notes = append(notes, "The records are still on the disks of "+away.Named()+
			", which did not answer. They are purged there later.")
	}
	return notes
}

// IsTopicID reports whether an id of Undoable is that of a deleted topic.
func IsTopicID(id string) bool {
	_, err := cluster.ParseTopicID(id)
	return err == nil
}

// IsRefusal reports whether a broker has refused an undo or a purge because of the cluster's state.
func IsRefusal(err error) bool { return errors.Is(err, errFinal) }
