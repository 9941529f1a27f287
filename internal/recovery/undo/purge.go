package undo

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
)

// Purge makes a change final, or all changes of a topic's records. For records, the client then calls Free at all
// brokers with the id in the result.
func (s *Service) Purge(ctx context.Context, c Caller, q klammapi.UndoRequest) (r klammapi.UndoResult, err error) {
	var v view
	var e entry
	if q.Topic != "" {
		e, err = s.entryForAll(ctx, c, q.Topic)
	} else if v, e, err = s.find(ctx, c, q.ID); err == nil {
		err = checkLasts(e.UndoEntry, s.earliest())
	}
	if err != nil {
		return r, err
	}
	r.UndoEntry = s.describe(c, e)
	if err := cmp.Or(s.authorize(c, e), s.mayPurge(ctx, v, e)); err != nil {
		return r, err
	}
	if name, exists := s.topicOf(e); !exists && e.of.TopicID != "" {
		r.Notes = append(r.Notes, fmt.Sprintf("The files of %s stay in the trash with the topic. Remove them: %s", name,
			shell.Command("klamm undo purge", e.of.TopicID)))
	}
	defaults, err := s.readDefaults(ctx)
	if err != nil {
		return r, err
	}
	for _, d := range defaults.topic(e.of.topicID()).entries {
		if d.IsPending() && d.AtMs <= e.LastMs {
			r.Notes = append(r.Notes, "For this topic, the change "+d.ID+" of the brokers' defaults becomes final, too.")
		}
	}
	var erased int // partitions
	if e.of.TopicID != "" {
		if erased, err = s.partitionsOf(ctx, e.of.topicID()); err != nil {
			return r, err
		}
	}
	edit := func(d *draft) error {
		if q.Topic != "" { // one such entry is enough
			d.Entries = append(slices.DeleteFunc(d.Entries, coord.UndoEntry.HasEnded), e.UndoEntry)
		}
		at := d.index(e.ID)
		if at < 0 || d.Entries[at].State == coord.UndoApplied {
			return refusal("%s was undone, so there is nothing to purge", e.ID)
		}
		r.Also = nil
		for i, x := range d.entries()[:at+1] {
			if x.State == coord.UndoApplying {
				return refusal("the undo of %s is not finished. Finish it first: %s", x.ID, Command(x.ID))
			}
			if i < at && x.IsPending() && x.Kind.OfRecords() {
				if err := s.authorize(c, x); err != nil {
					return err
				}
				r.Also = append(r.Also, s.describe(c, x))
			}
		}
		d.purge(at, s.now().UnixMilli())
		if erased > 0 {
			d.beginErasure(erased, s.now().UnixMilli())
		}
		return nil
	}
	if q.DryRun {
		err = edit(e.of.draft())
	} else {
		err = s.journal.updateOne(ctx, e.of, edit)
	}
	return r, err
}

// entryForAll returns a new entry whose purge ends all others of a topic.
func (s *Service) entryForAll(ctx context.Context, c Caller, topic string) (entry, error) {
	id := s.o.Topics.Image().TopicID(topic)
	if reason := s.whyOff(); reason != "" {
		return entry{}, refusal("%s", reason)
	}
	if id.IsZero() || !c(acl.Describe, acl.Topic, topic) {
		return entry{}, notFound("there is no topic %q", topic)
	}
	found, err := s.journal.load(ctx, topicSubject(id))
	if err != nil {
		return entry{}, err
	}
	kind := coord.UndoRecords
	if !c(acl.Delete, acl.Topic, topic) {
		kind = coord.UndoSettings
	}
	e := s.newEntry(ctx, kind, "delete records of topic "+topic, 0)
	e.Topic = topic
	return entry{e, found[0]}, nil
}

// purgeEarlier ends the entries of topics before a final deletion, whose records their undo would show, too. It returns
// the errors by topic. unknown is the error if the settings of the topics could not be read.
func (s *Service) purgeEarlier(ctx context.Context, topics map[string]cluster.TopicID, unknown error) map[string]error {
	if len(topics) == 0 {
		return nil
	}
	v, err := s.journal.read(ctx)
	if err != nil {
		v, unknown = s.journal.known(), err // without entries, nothing has to end
	}
	failed := map[string]error{}
	for topic, id := range topics {
		earlier := v.topic(id).entries
		if len(earlier) == 0 {
			continue
		}
		if unknown != nil {
			failed[topic] = unknown
		} else if err := s.purgeTopic(ctx, topic, id, earlier, "a later deletion of records is final"); err != nil {
			failed[topic] = err
		}
	}
	return failed
}

// purgeTopic ends all entries of a topic, unless an undo is still bringing records back.
func (s *Service) purgeTopic(ctx context.Context, topic string, id cluster.TopicID, known []entry, reason string) error {
	last := s.newEntry(ctx, coord.UndoRecords, "delete records of topic "+topic, 0)
	last.Topic = topic
	isApplying := func(e entry) bool { return e.State == coord.UndoApplying }
	var ended []entry
	err := s.journal.updateOne(ctx, topicSubject(id), func(d *draft) error {
		ended = nil
		if !slices.ContainsFunc(append(d.entries(), known...), isApplying) {
			ended = d.entries()
			d.Entries = append(d.Entries, last)
			d.purge(len(d.Entries)-1, last.AtMs)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, e := range ended {
		s.reportFinal(e, reason)
	}
	return nil
}

func (s *Service) mayPurge(ctx context.Context, v view, e entry) error {
	if s.o.Locked {
		return forbidden("log.trash.locked is on, so nobody can purge an undo entry early")
	}
	topics := s.topicsOf(v, e)
	if e.of.Broker != "" { // also those that have hidden nothing yet
		for t := range s.o.Topics.Image().Topics() {
			if _, keeps := e.former(s.o.Config.LogConfig(t.Name)); keeps && !cluster.IsInternalTopic(t.Name) {
				topics[t.Name] = t.ID
			}
		}
	}
	own, err := s.ownSettings(ctx, topics)
	for topic, settings := range own {
		if s.isProtected(topic, settings) {
			return forbidden("topic %s is protected, so its deleted records cannot be purged. Unprotect it first: %s --for 10m",
				topic, shell.Command("klamm topic unprotect", topic))
		}
	}
	return err
}
