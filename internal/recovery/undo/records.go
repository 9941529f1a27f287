package undo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"klamm/internal/broker/replica"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// The entries for changes that remove records.

const topicRetentionKey = "trash.retention.ms"

// keptFor returns how long a change of a topic with these settings can be undone.
func (s *Service) keptFor(topic string, settings map[string]string) time.Duration {
	if !s.isOn() || cluster.IsInternalTopic(topic) {
		return 0
	}
	ms, err := strconv.ParseInt(settings[topicRetentionKey], 10, 64)
	if err != nil {
		return s.o.Retention()
	}
	own := time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	if s.o.Locked || s.isProtected(topic, settings) {
		return max(own, s.o.Retention())
	}
	return own
}

func (s *Service) isProtected(topic string, settings map[string]string) bool {
	return s.o.Config.Broker().Protection(topic, settings, time.Now()) != ""
}

// ownSettings reads the settings of topics that only klamm knows, which brokers do not cache.
func (s *Service) ownSettings(ctx context.Context, ids map[string]cluster.TopicID) (map[string]map[string]string, error) {
	var reads coord.Reads
	found := map[string]*coord.Found[coord.TopicSettings]{}
	for name := range ids {
		found[name] = reads.TopicSettings(name)
	}
	if err := reads.Do(ctx, s.o.Store); err != nil {
		return nil, fmt.Errorf("read the settings of topics: %w", err)
	}
	out := map[string]map[string]string{}
	for name, f := range found {
		if out[name] = f.Value.For(ids[name]); f.Exists() && f.Err != nil {
			out[name] = map[string]string{config.DeletionProtectionKey: "true"} // unknown is not unprotected
		}
	}
	return out, nil
}

// BeforeSettings implements settings.Recovery.BeforeWrites.
func (s *Service) BeforeSettings(ctx context.Context, writes []*settings.Write) {
	if !s.isOn() {
		return
	}
	readDefaults := sync.OnceValues(func() (view, error) { return s.readDefaults(ctx) })
	isOfRetention := func(c config.Change) bool { return config.IsRetentionKey(c.Name) }
	var changes []*change
	var of []*settings.Write
	for _, w := range writes {
		if !slices.ContainsFunc(differences(w.Before, w.After), isOfRetention) {
			continue
		}
		var defaults view
		if defaults, w.Err = readDefaults(); w.Err != nil {
			continue
		}
		if c := s.settingsChange(ctx, w, defaults); c != nil {
			changes, of = append(changes, c), append(of, w)
		}
	}
	s.save(ctx, changes...)
	for i, c := range changes {
		of[i].Conditions, of[i].Err = []coord.Op{c.check}, c.err
	}
}

// readDefaults reads the entries for the defaults of this broker, and then these defaults.
func (s *Service) readDefaults(ctx context.Context) (view, error) {
	found, err := s.journal.load(ctx, defaultsSubject(coord.DefaultEntity), defaultsSubject(fmt.Sprint(s.o.Broker)))
	return view{defaults: found}, cmp.Or(err, s.o.Settings.ReadBroker(ctx))
}

// retentionWith returns the retention that stored settings put in force.
func (s *Service) retentionWith(e settings.Entity, stored map[string]string) config.Retention {
	if e.Kind == coord.TopicConfigs {
		return s.o.Config.Broker().RetentionOf(stored)
	}
	return s.o.Config.DefaultRetentionWith(stored, e.Name != coord.DefaultEntity)
}

func (s *Service) keepsLess(e settings.Entity, stored map[string]string, than config.Retention) bool {
	if e.Kind == coord.TopicConfigs {
		return s.retentionWith(e, stored).KeepsLess(than)
	}
	return s.retentionWith(e, stored).KeepsLessAsDefault(than)
}

// formerRetention returns what a write's topics have kept so far, and whether they now keep less. A key of its own
// takes a topic out of an entry of the defaults, so it may need one even for a longer retention.
func (s *Service) formerRetention(w *settings.Write, defaults view) (former config.Retention, loses bool) {
	former = s.retentionWith(w.Entity, w.Before)
	loses = s.keepsLess(w.Entity, w.After, former)
	for _, e := range defaults.topic(w.TopicID).entries {
		if before, keeps := e.former(s.o.Config.Broker().LogConfig(w.Before)); keeps {
			after, _ := e.former(s.o.Config.Broker().LogConfig(w.After))
			former, loses = former.Union(before), loses || after.KeepsLess(before)
		}
	}
	return former, loses
}

// raisesLimit reports whether a write keeps more by one key. An undo leaves that alone, or it would delete records.
func (s *Service) raisesLimit(w *settings.Write, key string) bool {
	value, had := w.Before[key]
	return had && !strings.HasSuffix(key, "cleanup.policy") &&
		s.keepsLess(w.Entity, overlay(w.After, map[string]string{key: value}), s.retentionWith(w.Entity, w.After))
}

// settingsChange returns nil if a write needs no entry. It compares the values in force, since a request can reset a
// key without naming it.
func (s *Service) settingsChange(ctx context.Context, w *settings.Write, defaults view) *change {
	isTopic := w.Kind == coord.TopicConfigs
	if isTopic && w.TopicID.IsZero() {
		return nil
	}
	former, loses := s.formerRetention(w, defaults)
	if !loses {
		return nil
	}
	c, thing, kept := &change{subject: defaultsSubject(w.Name)}, "broker "+w.Name, s.o.Retention()
	switch {
	case isTopic:
		c.subject, c.target.Topic, thing, kept = topicSubject(w.TopicID), w.Name, "topic "+w.Name, s.keptFor(w.Name, w.After)
		if s.isProtected(w.Name, w.Before) {
			kept = max(kept, s.keptFor(w.Name, w.Before))
		}
	case w.Name == coord.DefaultEntity:
		thing = "all brokers"
	}
	if kept <= 0 {
		return nil
	}
	before, after := map[string]*string{}, map[string]*string{}
	var words []string
	for _, change := range differences(w.Before, w.After) {
		key := change.Name
		// A request that replaces all settings removes the others by accident, too. Throttles belong to a reassignment.
		isDropped := isTopic && change.Value == nil && !config.IsOwnTopicKey(key) && !config.IsThrottleKey(key)
		if config.IsRetentionKey(key) {
			if s.raisesLimit(w, key) {
				continue
			}
			words = append(words, describe(change))
		} else if !isDropped {
			continue
		}
		before[key], after[key] = lookup(w.Before, key), change.Value
	}
	c.entry = s.newEntry(ctx, coord.UndoSettings, strings.Join(words, ", ")+" of "+thing, kept)
	c.entry.Topic, c.entry.Before, c.entry.After, c.entry.Former = c.target.Topic, before, after, &former
	return c
}

func lookup(settings map[string]string, key string) *string {
	if value, ok := settings[key]; ok {
		return &value
	}
	return nil
}

// differences returns the changes that turn one set of settings into another.
func differences(from, to map[string]string) (changes []config.Change) {
	for _, key := range slices.Sorted(maps.Keys(overlay(from, to))) {
		switch before, after := lookup(from, key), lookup(to, key); {
		case after == nil:
			changes = append(changes, config.Change{Name: key, Op: config.Delete})
		case before == nil || *before != *after:
			changes = append(changes, config.Change{Name: key, Op: config.Set, Value: after})
		}
	}
	return changes
}

func describe(c config.Change) string {
	if c.Value == nil {
		return "remove " + c.Name
	}
	return "set " + c.Name + "=" + *c.Value
}

func startOf(l *commitlog.Log) coord.UndoItem {
	return coord.UndoItem{TopicID: l.TopicID().String(), Partition: l.TopicPartition().Partition, Offset: l.LogStartOffset()}
}

// DeleteRecords stores the entries and the starts for a request, and then calls proceed with a code for each partition.
// That must move the starts of those without an error before it returns. An offset of -1 in parts is replaced.
func (s *Service) DeleteRecords(ctx context.Context, parts []replica.DeleteRecordsPartition,
	proceed func([]cluster.ErrorCode)) {
	codes := make([]cluster.ErrorCode, len(parts))
	if s == nil {
		proceed(codes)
		return
	}
	s.starts.RLock()
	defer s.starts.RUnlock()
	logs, losing := make([]*commitlog.Log, len(parts)), map[string][]newStart{}
	for i, p := range parts {
		if cluster.IsInternalTopic(p.TP.Topic) {
			continue
		}
		RequestOf(ctx).note(Target{Topic: p.TP.Topic}, Outcome{Silent: true})
		var l *commitlog.Log
		l, parts[i].Offset, codes[i] = s.o.Replicas.CheckDeleteRecords(p)
		if codes[i] == cluster.None && parts[i].Offset > l.LogStartOffset() {
			logs[i], losing[p.TP.Topic] = l, append(losing[p.TP.Topic], startAt(l, parts[i].Offset))
		}
	}
	failed := s.saveDeletions(ctx, losing)
	for i, l := range logs {
		if l == nil || !failed[parts[i].TP.Topic] {
			continue
		}
		// A full disk may be why the store takes no write, and this request is the way out.
		if !retention.UndoUnwritable.GivesWay(commitlog.PressureOf(l.Volume().Status().Verdict)) {
			codes[i] = cluster.RequestTimedOut
			RequestOf(ctx).note(Target{Topic: parts[i].TP.Topic}, Outcome{Silent: true})
		}
	}
	proceed(codes)
}

// saveDeletions returns the topics whose entries or starts could not be written.
func (s *Service) saveDeletions(ctx context.Context, losing map[string][]newStart) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout*time.Duration(1+len(losing)/500))
	defer cancel()
	ids, failed := map[string]cluster.TopicID{}, map[string]bool{}
	for topic, starts := range losing {
		if id := starts[0].log.TopicID(); s.isOn() && !id.IsZero() {
			ids[topic] = id
		}
	}
	own, err := s.ownSettings(ctx, ids)
	var changes []*change
	final, moves := map[string]cluster.TopicID{}, map[string]*move{}
	for topic, starts := range losing {
		if isStreamsCleanup(RequestOf(ctx).Client, topic, starts[0].log.Config()) && own[topic][topicRetentionKey] == "" {
			continue
		}
		RequestOf(ctx).note(Target{Topic: topic}, Outcome{})
		kept := s.keptFor(topic, own[topic])
		if ids[topic].IsZero() {
			continue
		}
		moves[topic] = &move{starts: starts}
		if kept <= 0 {
			if !s.o.Locked && !s.isProtected(topic, own[topic]) {
				final[topic] = ids[topic]
			}
			continue
		}
		if failed[topic] = true; err != nil {
			continue
		}
		c := &change{subject: topicSubject(ids[topic]), target: Target{Topic: topic},
			entry: s.newEntry(ctx, coord.UndoRecords, "delete records of topic "+topic, kept)}
		c.entry.Topic = topic
		for _, start := range starts {
			c.items = append(c.items, startOf(start.log))
		}
		changes = append(changes, c)
	}
	for topic, cause := range s.purgeEarlier(ctx, final, err) {
		failed[topic], err = true, cause
	}
	s.save(ctx, changes...)
	for _, c := range changes {
		failed[c.target.Topic], err = c.err != nil, cmp.Or(err, c.err)
		moves[c.target.Topic].entry = c.entry.ID
	}
	maps.DeleteFunc(moves, func(topic string, _ *move) bool { return failed[topic] })
	s.storeStarts(ctx, moves)
	for topic, m := range moves {
		if m.err != nil {
			failed[topic], err = true, m.err
		}
	}
	if err != nil && len(failed) > 0 {
		s.o.Log.Warn("cannot write DeleteRecords to the metadata store; records are only deleted without that "+
			"if the disk is full", "err", err)
	}
	return failed
}
