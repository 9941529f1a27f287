package undo

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// The decisions about entries, without IO and without a clock.

const (
	// Requests of one user for one topic share an entry for this long. DeleteRecords reaches each leader by itself.
	sharedFor = 10 * time.Minute
	// aclsSharedFor is the longest pause between the requests of one command that deletes ACLs.
	aclsSharedFor = 5 * time.Second
	// entriesPerSubject keeps a node below the limits of the stores.
	entriesPerSubject = 200
	// The limits for each kind of entry.
	entriesMax = 10_000
	bytesMax   = 32 << 20
	// rememberedFor is how long an entry that has ended explains a refusal, and lets an emptied active segment go.
	rememberedFor = 24 * time.Hour
)

type partition struct {
	topic cluster.TopicID
	index int32
}

// subject is a node with entries, as it was read. It is immutable.
type subject struct {
	coord.UndoSubject
	name   string
	data   []byte // nil if the node does not exist
	stat   coord.Stat
	starts map[string]map[partition]int64 // by entry: the lowest of each partition
	damage error
}

const defaultsPrefix = "broker-"

func topicSubject(id cluster.TopicID) *subject {
	return &subject{name: "topic-" + id.String(), UndoSubject: coord.UndoSubject{TopicID: id.String()}}
}

func defaultsSubject(broker string) *subject {
	return &subject{name: defaultsPrefix + strings.Trim(broker, "<>"), UndoSubject: coord.UndoSubject{Broker: broker}}
}

func groupSubject(group string) *subject {
	return &subject{name: "group-" + digest(group), UndoSubject: coord.UndoSubject{Group: group}}
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

func (s *subject) path() string { return coord.UndoPath + "/" + s.name }

func (s *subject) topicID() cluster.TopicID { return parseID(s.TopicID) }

// parseID returns zero for a damaged id, which no topic has.
func parseID(text string) cluster.TopicID {
	id, _ := cluster.ParseTopicID(text)
	return id
}

func (s *subject) index(id string) int {
	return slices.IndexFunc(s.Entries, func(e coord.UndoEntry) bool { return e.ID == id })
}

// draft is a copy of a subject that is being changed.
type draft struct {
	subject
	parts []coord.Op
}

// admit adds an entry, or merges it into the one that it shares. It returns the result.
func (d *draft) admit(e coord.UndoEntry) *coord.UndoEntry {
	if n := len(d.Entries); n > 0 && d.shares(d.Entries[n-1], e) {
		return merge(&d.Entries[n-1], e)
	}
	if len(d.Entries) >= entriesPerSubject {
		at := slices.IndexFunc(d.Entries, func(o coord.UndoEntry) bool { return !o.IsPending() || o.Routine })
		for i, o := range slices.Backward(d.Entries) { // a flood must not make an earlier loss of records final
			if at < 0 && e.Kind.OfRecords() && o.Kind == e.Kind && o.State == coord.UndoOpen {
				return merge(&d.Entries[i], e)
			}
		}
		same := slices.DeleteFunc(slices.Clone(d.Entries), func(o coord.UndoEntry) bool { return o.Kind != e.Kind })
		if at < 0 && !e.Kind.OfRecords() && len(same) >= entriesPerSubject/2 {
			at = d.index(surplus(same, len(same)-1, math.MaxInt)[0])
		}
		if at >= 0 {
			d.Entries = slices.Delete(d.Entries, at, at+1)
		}
	}
	d.Entries = append(d.Entries, e)
	return &d.Entries[len(d.Entries)-1]
}

// shares reports whether a change joins the last entry. Offsets never do, because the group may have moved in between.
func (d *draft) shares(last, e coord.UndoEntry) bool {
	switch {
	case last.State != coord.UndoOpen || last.Kind != e.Kind || last.By != e.By || e.AtMs >= last.UntilMs:
		return false
	case e.Kind == coord.UndoSchemas: // a permanent deletion needs a soft one, and a person means both
		return e.Permanent && !last.Permanent && e.AtMs-last.AtMs < sharedFor.Milliseconds()
	case e.Kind == coord.UndoACLs:
		return e.AtMs-last.LastMs < aclsSharedFor.Milliseconds()
	}
	return d.TopicID != "" && e.AtMs-last.AtMs < sharedFor.Milliseconds()
}

// merge keeps the oldest values. It spares a client that deletes records all the time most of the writes.
func merge(into *coord.UndoEntry, e coord.UndoEntry) *coord.UndoEntry {
	if e.Kind == coord.UndoRecords && e.UntilMs-into.UntilMs <= (e.UntilMs-e.AtMs)/100 {
		return into
	}
	into.LastMs, into.UntilMs, into.What = e.AtMs, max(into.UntilMs, e.UntilMs), e.What
	into.Permanent = e.Permanent
	if e.Former != nil && into.Former != nil {
		former := into.Former.Union(*e.Former)
		into.Former, into.Before, into.After = &former, overlay(e.Before, into.Before), overlay(into.After, e.After)
	}
	return into
}

func overlay[V any](base, top map[string]V) map[string]V {
	out := map[string]V{}
	maps.Copy(out, base)
	maps.Copy(out, top)
	return out
}

// attach adds a part to an entry. It leaves out starts that are not below the ones that the entry has.
func (d *draft) attach(e *coord.UndoEntry, items []coord.UndoItem) {
	items = slices.DeleteFunc(slices.Clone(items), func(x coord.UndoItem) bool {
		known, has := d.starts[e.ID][partition{parseID(x.TopicID), x.Partition}]
		return x.Commit == nil && has && known <= x.Offset
	})
	if len(items) == 0 {
		return
	}
	data := coord.EncodeUndoItems(items...)
	d.parts = append(d.parts, coord.Create(d.path()+"/"+e.PartName(e.Parts), data))
	e.Parts, e.Items, e.Bytes = e.Parts+1, e.Items+len(items), e.Bytes+len(data)
}

// purge ends an entry. For records it also ends the earlier ones, because they would show the same records.
func (d *draft) purge(at int, nowMs int64) {
	for i := range d.Entries[:at+1] {
		if e := &d.Entries[i]; !e.HasEnded() && (i == at || e.Kind.OfRecords()) {
			e.State, e.UntilMs, e.GivenUpBelow = coord.UndoPurged, nowMs, nil
		}
	}
}

// expire ends the entries whose time is over. It forgets those that ended long ago, unless they keep an entry of the
// defaults from their topic. oldestDefaultMs is the time of the first such entry.
func (d *draft) expire(nowMs, oldestDefaultMs int64) {
	for i := range d.Entries {
		if e := &d.Entries[i]; !e.HasEnded() && nowMs >= e.UntilMs {
			e.State, e.GivenUpBelow = coord.UndoExpired, nil
		}
	}
	d.Entries = slices.DeleteFunc(d.Entries, func(e coord.UndoEntry) bool {
		bars := e.State == coord.UndoPurged && e.Kind.OfRecords() && e.LastMs >= oldestDefaultMs
		return e.HasEnded() && nowMs-e.UntilMs >= rememberedFor.Milliseconds() && !bars
	})
}

// surplus returns the ids of the entries that give way to limits: first those that have ended, then routine ones, and
// then the oldest of the user who has most.
func surplus(entries []coord.UndoEntry, count, bytes int) (ids []string) {
	entries = slices.Clone(entries)
	slices.SortStableFunc(entries, func(a, b coord.UndoEntry) int { return cmp.Compare(a.AtMs, b.AtMs) })
	count -= len(entries)
	var routine []coord.UndoEntry
	byUser := map[string][]coord.UndoEntry{}
	for _, e := range entries {
		switch {
		case !e.HasEnded() && e.Routine:
			routine, bytes = append(routine, e), bytes-e.Bytes
		case !e.HasEnded():
			byUser[e.By], bytes = append(byUser[e.By], e), bytes-e.Bytes
		case count < 0:
			ids, count = append(ids, e.ID), count+1
		}
	}
	for _, e := range routine {
		if count < 0 || bytes < 0 {
			ids, count, bytes = append(ids, e.ID), count+1, bytes+e.Bytes
		}
	}
	for users := slices.Sorted(maps.Keys(byUser)); count < 0 || bytes < 0; {
		most := slices.MaxFunc(users, func(a, b string) int { return len(byUser[a]) - len(byUser[b]) })
		e := byUser[most][0]
		byUser[most], ids, count, bytes = byUser[most][1:], append(ids, e.ID), count+1, bytes+e.Bytes
	}
	return ids
}

// view has all subjects at one time. It is immutable.
type view struct {
	stamp    string // the data of coord.UndoPath before the subjects were read
	subjects map[string]*subject
	defaults []*subject
}

// entry is an entry with its subject.
type entry struct {
	coord.UndoEntry
	of *subject
}

// start returns the first hidden offset that the entry keeps in a partition.
func (e entry) start(p partition) (offset int64, ok bool) {
	offset, ok = e.of.starts[e.ID][p]
	return max(offset, e.givenUpBelow(p)), ok
}

// later returns the entries of the subject after this one.
func (e entry) later() []entry { return e.of.entries()[e.of.index(e.ID)+1:] }

func (s *subject) entries() []entry {
	out := make([]entry, len(s.Entries))
	for i, e := range s.Entries {
		out[i] = entry{e, s}
	}
	return out
}

// topicState is what the entries say about the records of one topic.
type topicState struct {
	entries []entry // those that have not ended
	erases  bool    // one has ended
	unknown bool    // a node is damaged
}

// topic returns the state of a topic. A purge of its records also takes it out of earlier changes of the defaults.
func (v view) topic(id cluster.TopicID) (t topicState) {
	if len(v.subjects)+len(v.defaults) == 0 || id.IsZero() {
		return t
	}
	var purgedMs int64
	if own := v.subjects[topicSubject(id).name]; own != nil {
		t.unknown = own.damage != nil
		for _, e := range own.entries() {
			if e.State == coord.UndoPurged {
				purgedMs = max(purgedMs, e.LastMs)
			}
			if t.erases = t.erases || e.HasEnded(); !e.HasEnded() {
				t.entries = append(t.entries, e)
			}
		}
	}
	for _, s := range v.defaults {
		t.unknown = t.unknown || s.damage != nil
		for _, e := range s.entries() {
			if !e.HasEnded() && e.AtMs > purgedMs {
				t.entries = append(t.entries, e)
			}
		}
	}
	return t
}

// former returns the retention that a topic had before the change, if that keeps more than the present one.
func (e entry) former(cfg *config.LogConfig) (r config.Retention, ok bool) {
	if e.Former == nil || !e.IsPending() {
		return r, false
	}
	if r = *e.Former; e.of.Broker != "" {
		r = r.AsDefaultOf(cfg)
	}
	return r, cfg.Retention().KeepsLess(r)
}

// hasEffect reports whether the cluster keeps less of a topic than before the change. A shorter default of this broker
// has no effect while those of others keep as much as before.
func (e entry) hasEffect(cfg *config.LogConfig) bool {
	former, keeps := e.former(cfg)
	return keeps && (cfg.Others == nil || cfg.Others.KeepsLess(former))
}

// terms returns what a partition has to keep, with one hold for each entry that concerns it.
func (t topicState) terms(p partition, cfg *config.LogConfig) commitlog.Terms {
	terms := commitlog.Terms{Erases: t.erases}
	for _, e := range t.entries {
		h := retention.Hold{Reason: retention.Undo, From: math.MaxInt64, Retention: cfg.Retention(),
			Rank: retention.Rank{SinceMs: e.AtMs}}
		from, hides := e.start(p)
		if hides {
			h.From = from
		}
		former, keeps := e.former(cfg)
		if keeps {
			h.Retention = former
		}
		if e.holdsCompaction(cfg) {
			h.ChangedMs = e.LastMs
		}
		if hides || keeps {
			terms.Holds = append(terms.Holds, h)
		}
		terms.Erases = terms.Erases || e.givenUpBelow(p) > 0
	}
	return terms
}

// targets returns the starts to which an undo lowers its partitions. It includes what later entries have hidden.
func (v view) targets(e entry) map[partition]int64 {
	out, topics := map[partition]int64{}, map[cluster.TopicID][]entry{}
	for _, x := range append(e.later(), e) {
		for p := range e.of.starts[x.ID] {
			from, _ := x.start(p)
			if _, known := topics[p.topic]; !known {
				topics[p.topic] = v.topic(p.topic).entries
			}
			inForce := slices.ContainsFunc(topics[p.topic], func(o entry) bool { return o.ID == x.ID })
			if lowest, has := out[p]; inForce && (!has || from < lowest) {
				out[p] = from
			}
		}
	}
	return out
}

// hiddenRange returns the offsets that this change alone hides, in a partition with a start.
func (e entry) hiddenRange(p partition, start int64) (from, to int64) {
	from, ok := e.start(p)
	if !ok {
		return start, start
	}
	for _, later := range e.of.Entries[e.of.index(e.ID)+1:] {
		if next, ok := e.of.starts[later.ID][p]; ok && later.IsPending() && next > from {
			start = min(start, next)
		}
	}
	return min(from, start), start
}

// restored returns the stored settings after an undo of entries, the oldest first. A setting that has changed since
// stays, unless keepsLess says that the records would be hidden again.
func restored(present map[string]string, entries []entry,
	keepsLess func(map[string]string, config.Retention) bool) map[string]string {
	out := overlay(present, nil)
	putBack := func(e entry, selected func(key string) bool) {
		for key, before := range e.Before {
			if !selected(key) {
				continue
			}
			if delete(out, key); before != nil {
				out[key] = *before
			}
		}
	}
	for _, e := range slices.Backward(entries) {
		putBack(e, func(key string) bool {
			value, has := out[key]
			return has == (e.After[key] != nil) && (!has || value == *e.After[key])
		})
		if e.Former != nil && keepsLess(out, *e.Former) {
			putBack(e, config.IsRetentionKey)
		}
	}
	return out
}
