package undo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/storage/commitlog"
)

// Apply undoes a change of offsets, ACLs or schemas. For records it puts the settings back. The client then calls Show
// at all brokers until klammapi.UndoPending is 0, and then Finish. Each step may be repeated.
func (s *Service) Apply(ctx context.Context, c Caller, q klammapi.UndoRequest) (r klammapi.UndoResult, err error) {
	v, e, err := s.find(ctx, c, q.ID)
	if err != nil {
		return r, err
	}
	r.UndoEntry = s.describe(c, e)
	if err := cmp.Or(s.authorize(c, e), checkLasts(e.UndoEntry, s.earliest())); err != nil || e.State == coord.UndoApplied {
		return r, err
	}
	switch {
	case e.Kind.OfRecords():
		err = s.applyRecords(ctx, c, v, e, q.DryRun, &r)
		return r, err
	case e.Kind == coord.UndoACLs:
		err = s.applyACLs(ctx, e, q.DryRun, &r)
	case e.Kind == coord.UndoSchemas:
		err = s.applySchemas(ctx, e, q.DryRun, &r)
	default:
		err = s.applyOffsets(ctx, c, e, q.DryRun, &r)
	}
	if err != nil || q.DryRun {
		return r, err
	}
	return r, s.journal.updateOne(ctx, e.of, func(d *draft) error {
		if at := d.index(e.ID); at >= 0 && d.Entries[at].IsPending() {
			d.Entries[at].State = coord.UndoApplied
		}
		return nil
	})
}

// withLater returns the pending entries that an undo takes back, the oldest first.
func (e entry) withLater() []entry {
	return slices.DeleteFunc(append([]entry{e}, e.later()...), func(x entry) bool { return !x.IsPending() })
}

// topicsOf returns the existing topics whose records an entry concerns.
func (s *Service) topicsOf(v view, e entry) map[string]cluster.TopicID {
	topics := map[string]cluster.TopicID{}
	if name, exists := s.topicOf(e); exists {
		topics[name] = e.of.topicID()
	}
	for p := range v.targets(e) {
		if name, exists := s.o.Topics.Image().TopicName(p.topic); exists {
			topics[name] = p.topic
		}
	}
	return topics
}

// mayShow checks that records can return now, and that the client may read them.
func (s *Service) mayShow(c Caller, v view, e entry) error {
	if reason := s.whyOff(); reason != "" {
		return refusal("%s", reason)
	}
	if name, exists := s.topicOf(e); !exists && e.of.Broker == "" {
		return refusal("topic %s was deleted. Restore it first: %s", name, shell.Command("klamm undo apply", e.of.TopicID))
	}
	for topic := range s.topicsOf(v, e) {
		if err := c.require(acl.Read, acl.Topic, topic); err != nil {
			return err
		}
	}
	return cmp.Or(s.authorize(c, e), s.authorize(c, e.withLater()...), checkLasts(e.UndoEntry, s.earliest()))
}

var errChangedAgain = refusal("another change was made during the undo. Look at klamm undo list, and repeat the command")

func (s *Service) applyRecords(ctx context.Context, c Caller, v view, e entry, dry bool, r *klammapi.UndoResult) error {
	if err := s.mayShow(c, v, e); err != nil {
		return err
	}
	entries, entity := e.withLater(), s.entityOf(e)
	var reads coord.Reads
	stored := reads.Config(entity.Kind, entity.Name)
	if err := reads.Do(ctx, s.o.Store); err != nil || stored.Exists() && stored.Err != nil {
		return fmt.Errorf("read the current settings: %w", cmp.Or(err, stored.Err))
	}
	keepsLess := func(settings map[string]string, than config.Retention) bool {
		return s.keepsLess(entity, settings, than)
	}
	after := restored(stored.Value, entries, keepsLess)
	back := &settings.Alteration{Entity: entity, IsUndo: true,
		Edit: config.Edit{Changes: differences(stored.Value, after)}}
	for _, change := range back.Changes {
		r.Effects = append(r.Effects, describe(change))
	}
	r.Notes = s.limitsOf(v, e, after)
	if len(r.Lost) > 0 {
		r.Notes = append(r.Notes, r.LossNote())
	}
	if final := s.finalTopics(c, v, e); len(final) > 0 {
		r.Notes = append(r.Notes, "A purge or a full disk has made the change final for "+klammapi.Some(final)+".")
	}
	for _, later := range entries[1:] {
		r.Also = append(r.Also, s.describe(c, later))
	}
	manager := settings.Manager{Log: s.o.Log, Config: s.o.Config, Store: s.o.Store}
	alter := func(validateOnly bool) error {
		if len(back.Changes) > 0 {
			manager.Alter(ctx, []*settings.Alteration{back}, validateOnly)
		}
		if back.Err.Failed() {
			return refusal("cannot put the settings back: %s", cmp.Or(back.Err.Message, back.Err.Code.String()))
		}
		return nil
	}
	if err := cmp.Or(s.addSeeks(ctx, c, entries, r), alter(true)); err != nil || dry {
		return err
	}
	begin := func(d *draft) error { return d.begin(entries, s.now(), s.earliest()) }
	if err := s.journal.updateOne(ctx, e.of, begin); err != nil {
		return err
	}
	if err := alter(false); err != nil {
		return err
	}
	return s.journal.updateOne(ctx, e.of, func(d *draft) error {
		for _, x := range entries {
			if at := d.index(x.ID); at >= 0 {
				d.Entries[at].Before, d.Entries[at].After = nil, nil
			}
		}
		return nil
	})
}

// finalTopics returns the topics that a purge has taken out of a change of the defaults.
func (s *Service) finalTopics(c Caller, v view, e entry) (topics []string) {
	for x := range v.all {
		if e.of.Broker == "" || x.State != coord.UndoPurged || x.LastMs < e.AtMs {
			continue
		}
		if topic, exists := s.topicOf(x); exists && c(acl.Describe, acl.Topic, topic) {
			topics = append(topics, topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// limitsOf says which records an undo that leads to some settings does not bring back.
func (s *Service) limitsOf(v view, e entry, after map[string]string) (notes []string) {
	entity := s.entityOf(e)
	if e.Former != nil && s.keepsLess(entity, after, *e.Former) {
		notes = append(notes, "The brokers' default retention is shorter than it was, and still applies to these records.")
	}
	if e.FormerHistoryMs > s.o.Config.Broker().Bucket.History.Milliseconds() {
		notes = append(notes, fmt.Sprintf("Older restore points are only kept until this undo entry expires. "+
			"Put %s=%d back into the brokers' configuration files.", config.HistoryKey, e.FormerHistoryMs))
	}
	cfg := s.o.Config.LogConfig(entity.Name)
	if e.Former != nil && cfg.Retention().CompactsMore(*e.Former) &&
		cfg.MaxCompactionLag.Milliseconds() < e.UntilMs {
		notes = append(notes, "Records older than max.compaction.lag.ms may have been compacted already. "+
			"Those cannot be restored.")
	}
	for p := range v.targets(e) {
		if _, exists := s.o.Topics.Image().TopicName(p.topic); !exists {
			notes = append(notes, "Some of its topics have since been deleted. If you restore them, repeat this undo.")
			break
		}
	}
	return notes
}

// begin marks entries as applying, and gives them their time once more.
func (d *draft) begin(entries []entry, now, earliest time.Time) error {
	first, nowMs := d.index(entries[0].ID), now.UnixMilli()
	if first < 0 {
		return errChangedAgain
	}
	if err := checkLasts(d.Entries[first], earliest); err != nil {
		return err
	}
	same := func(a, b entry) bool { return a.ID == b.ID && a.LastMs == b.LastMs }
	if !slices.EqualFunc(d.entries()[first].withLater(), entries, same) {
		return errChangedAgain
	}
	for _, x := range entries {
		e := &d.Entries[d.index(x.ID)]
		e.State, e.LastMs, e.UntilMs = coord.UndoApplying, nowMs, nowMs+max(e.UntilMs-e.LastMs, applyingFor.Milliseconds())
	}
	return nil
}

func (s *Service) addSeeks(ctx context.Context, c Caller, entries []entry, r *klammapi.UndoResult) error {
	byGroup := map[string]klammapi.Offsets{}
	for _, e := range slices.Backward(entries) { // the oldest offset of a partition counts
		if len(e.Unread) == 0 {
			continue
		}
		items, err := s.journal.items(ctx, e)
		if err != nil {
			return err
		}
		for _, x := range items {
			topic, exists := s.o.Topics.Image().TopicName(parseID(x.TopicID))
			if !exists || x.Commit == nil || !c(acl.Describe, acl.Group, x.Commit.Group) {
				continue
			}
			if byGroup[x.Commit.Group] == nil {
				byGroup[x.Commit.Group] = klammapi.Offsets{}
			}
			byGroup[x.Commit.Group].Add(topic, x.Partition, x.Offset)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(byGroup)) {
		r.Seeks = append(r.Seeks, klammapi.SeekCommand(group, byGroup[group].String()))
	}
	return nil
}

// findBegun returns an entry for records whose settings are back.
func (s *Service) findBegun(ctx context.Context, c Caller, id string) (view, entry, error) {
	v, e, err := s.find(ctx, c, id)
	if err != nil {
		return v, e, err
	}
	if !e.Kind.OfRecords() || e.State == coord.UndoOpen {
		return v, e, refusal("the undo of %s has not begun", id)
	}
	for _, x := range append(e.later(), e) {
		isSince := x.State == coord.UndoOpen || x.State == coord.UndoExpired && x.AtMs >= e.LastMs
		if isSince && e.State == coord.UndoApplied {
			return v, e, refusal("%s was undone already. A later change has its own entry: klamm undo list", id)
		}
		if x.IsPending() && (isSince || x.Before != nil) {
			return v, e, errChangedAgain
		}
	}
	return v, e, s.mayShow(c, v, e)
}

// Show lowers the starts of the partitions that this broker leads, and reports all its replicas.
func (s *Service) Show(ctx context.Context, c Caller, q klammapi.UndoRequest) (progress klammapi.UndoProgress, _ error) {
	s.starts.Lock()
	defer s.starts.Unlock()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	v, e, err := s.findBegun(ctx, c, q.ID)
	if err == nil {
		err = s.reloadSettings(ctx, e.of)
	}
	if err != nil {
		return progress, err
	}
	var logs []*commitlog.Log
	targets := v.targets(e)
	inSync, err := s.storeUndoneStarts(ctx, v, targets)
	if err != nil {
		return progress, err
	}
	for p, target := range targets {
		if _, exists := s.o.Topics.Image().TopicName(p.topic); exists {
			progress.Partitions++
		}
		l := s.logOf(p)
		if l == nil {
			continue
		}
		tp, before := l.TopicPartition(), l.LogStartOffset()
		isr, leads := inSync[l]
		r := klammapi.UndoReplica{Partition: tp.String(), Leads: leads && l.Show(target) == nil}
		if r.Leads {
			s.o.Replicas.StartMoved(tp)
			for _, id := range isr {
				r.ISR = append(r.ISR, int32(id))
			}
		}
		r.Start, r.Floor = l.LogStartOffset(), l.Floor()
		r.Lacks, r.Fell = r.Floor > target, r.Start < before
		logs, progress.Replicas = append(logs, l), append(progress.Replicas, r)
	}
	return progress, s.o.Logs.SaveLogStarts(logs)
}

// Finish marks an entry for records as applied.
func (s *Service) Finish(ctx context.Context, c Caller, q klammapi.UndoRequest) (struct{}, error) {
	_, e, err := s.findBegun(ctx, c, q.ID)
	if err != nil {
		return struct{}{}, err
	}
	return struct{}{}, s.journal.updateOne(ctx, e.of, func(d *draft) error {
		for _, x := range e.withLater() {
			if at := d.index(x.ID); at >= 0 && d.Entries[at].State == coord.UndoApplying {
				d.Entries[at].State = coord.UndoApplied
			}
		}
		return nil
	})
}
