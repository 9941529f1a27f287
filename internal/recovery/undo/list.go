package undo

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/broker/registry"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/storage/commitlog"
)

// Caller reports whether the ACLs allow an operation to the client of a request.
type Caller func(acl.Operation, acl.ResourceType, string) bool

func (c Caller) require(op acl.Operation, t acl.ResourceType, name string) error {
	if c(op, t, name) {
		return nil
	}
	return forbidden("this needs an ACL that allows %v on %v %s", op, t, name)
}

func forbidden(format string, args ...any) error {
	return &klammapi.Refusal{Status: http.StatusForbidden, Text: fmt.Sprintf(format, args...)}
}

func refusal(format string, args ...any) error {
	return &klammapi.Refusal{Status: http.StatusUnprocessableEntity, Text: fmt.Sprintf(format, args...)}
}

func notFound(format string, args ...any) error {
	return &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf(format, args...)}
}

// resourceOf returns what a change was made to, and the operations that make and show it.
func (s *Service) resourceOf(e entry) (t acl.ResourceType, name string, makes, shows acl.Operation) {
	topic, _ := s.topicOf(e)
	switch {
	case e.Kind == coord.UndoRecords:
		return acl.Topic, topic, acl.Delete, acl.Describe
	case e.Kind == coord.UndoSettings && e.of.Broker == "":
		return acl.Topic, topic, acl.AlterConfigs, acl.DescribeConfigs
	case e.Kind == coord.UndoSettings:
		return acl.Cluster, acl.ClusterName, acl.AlterConfigs, acl.DescribeConfigs
	case e.Kind == coord.UndoOffsets:
		return acl.Group, e.of.Group, acl.Delete, acl.Describe
	case e.Kind == coord.UndoSchemas:
		return acl.Topic, registry.TopicOf(e.of.Schemas), acl.Delete, acl.Describe
	case e.Kind == coord.UndoReset:
		return acl.Group, e.of.Group, acl.Read, acl.Describe
	}
	return acl.Cluster, acl.ClusterName, acl.Alter, acl.Describe
}

func (s *Service) sees(c Caller, e entry) bool {
	t, name, _, shows := s.resourceOf(e)
	return c(shows, t, name)
}

// authorize requires the ACLs of the original changes.
func (s *Service) authorize(c Caller, entries ...entry) (err error) {
	for _, e := range entries {
		t, name, makes, _ := s.resourceOf(e)
		err = cmp.Or(err, c.require(makes, t, name))
	}
	return err
}

// find returns an entry in any state, if the client may see it.
func (s *Service) find(ctx context.Context, c Caller, id string) (view, entry, error) {
	v, err := s.journal.read(ctx)
	for e := range v.all {
		if e.ID == id && s.sees(c, e) {
			return v, e, e.of.err()
		}
	}
	return v, entry{}, cmp.Or(err, notFound("no undo entry that you may see has the id %q; it may have expired. "+
		"See the others: klamm undo list", id))
}

// checkLasts refuses an entry that has ended, or whose time is over.
func checkLasts(e coord.UndoEntry, now time.Time) error {
	end := time.UnixMilli(e.UntilMs).UTC()
	switch {
	case e.State == coord.UndoPurged:
		return notFound("undo entry %s was purged at %s, so its change is final. klamm audit says by whom", e.ID,
			end.Format(time.RFC3339))
	case e.HasEnded() || !now.Before(end):
		return notFound("undo entry %s expired at %s, so its change is final", e.ID, end.Format(time.RFC3339))
	}
	return nil
}

// List returns the pending entries: all, those of a topic, or the one with an id, which may also be applied or
// routine.
func (s *Service) List(ctx context.Context, c Caller, q klammapi.UndoRequest) (klammapi.UndoList, error) {
	list := klammapi.UndoList{Entries: []klammapi.UndoEntry{}, Off: s.whyOff(), KeptMs: s.keptFor("", nil).Milliseconds()}
	var entries []entry
	switch id := s.o.Topics.Image().TopicID(q.Topic); {
	case q.ID != "":
		_, e, err := s.find(ctx, c, q.ID)
		if err != nil {
			return list, err
		}
		list.Entries = append(list.Entries, s.describe(c, e))
		return list, checkLasts(e.UndoEntry, s.earliest())
	case q.Topic == "":
		v, err := s.journal.read(ctx)
		if err == nil {
			entries, err = s.withoutPurgedTopics(ctx, slices.Collect(v.all))
		}
		if err != nil {
			return list, err
		}
	case !id.IsZero() && c(acl.Describe, acl.Topic, q.Topic):
		own, ownErr := s.ownSettings(ctx, map[string]cluster.TopicID{q.Topic: id})
		found, err := s.journal.load(ctx, topicSubject(id))
		if err := cmp.Or(ownErr, err); err != nil {
			return list, err
		}
		entries, list.KeptMs = found[0].entries(), s.keptFor(q.Topic, own[q.Topic]).Milliseconds()
	}
	entries = slices.DeleteFunc(slices.Clone(entries), func(e entry) bool {
		return !e.IsPending() || e.Routine || checkLasts(e.UndoEntry, s.earliest()) != nil || !s.sees(c, e)
	})
	concerns, err := s.concernsOf(ctx, entries, q.Concerning)
	if err != nil {
		return list, err
	}
	for _, e := range slices.Backward(entries) {
		described := s.describe(c, e)
		described.Concerns = concerns[e.ID]
		list.Entries = append(list.Entries, described)
	}
	slices.SortStableFunc(list.Entries, func(a, b klammapi.UndoEntry) int { return b.At.Compare(a.At) })
	return list, nil
}

func (s *Service) withoutPurgedTopics(ctx context.Context, entries []entry) ([]entry, error) {
	var reads coord.Reads
	inTrash := map[*subject]*coord.Found[struct{}]{}
	for _, e := range entries {
		if _, exists := s.topicOf(e); !exists && e.of.TopicID != "" && e.IsPending() {
			inTrash[e.of] = reads.Presence(coord.TrashedTopicPath(e.of.topicID()))
		}
	}
	err := reads.Do(ctx, s.o.Store)
	return slices.DeleteFunc(entries, func(e entry) bool { return inTrash[e.of] != nil && !inTrash[e.of].Exists() }), err
}

// Unread returns the changes that have hidden records from groups, as of the last upkeep. The Service may be nil.
func (s *Service) Unread(c Caller) (out []klammapi.UndoEntry) {
	if s == nil || !s.o.IsController() {
		return nil
	}
	for e := range s.journal.known().all {
		if e.State != coord.UndoOpen || len(e.Unread) == 0 || !s.sees(c, e) {
			continue
		}
		if _, exists := s.topicOf(e); exists || e.of.Broker != "" {
			out = append(out, s.describe(c, e))
		}
	}
	return slices.DeleteFunc(out, func(e klammapi.UndoEntry) bool { return len(e.Unread) == 0 })
}

// describe counts the records of the partitions that this broker leads, and the bytes of all its replicas.
func (s *Service) describe(c Caller, e entry) klammapi.UndoEntry {
	out := klammapi.UndoEntry{ID: e.ID, At: time.UnixMilli(e.AtMs), By: e.By, Client: e.Client, Kind: string(e.Kind),
		What: e.What, Group: e.of.Group, Subject: e.of.Schemas, Until: time.UnixMilli(e.UntilMs), State: string(e.State),
		Live: e.Live}
	out.Topic, _ = s.topicOf(e)
	out.Unread = slices.DeleteFunc(slices.Clone(e.Unread), func(g string) bool { return !c(acl.Describe, acl.Group, g) })
	out.Lost = s.givenUp(c, e)
	if s.isCrowded(e) {
		out.CrowdedOn = []int32{int32(s.o.Broker)}
	}
	if !e.Kind.OfRecords() && e.Kind != coord.UndoSchemas {
		out.Count = int64(e.Items)
	}
	for p := range e.of.starts[e.ID] {
		if l := s.logOf(p); l != nil {
			from, to := e.hiddenRange(p, l.LogStartOffset())
			if out.Bytes += klammapi.Bytes(l.SizeBelow(to) - l.SizeBelow(from)); s.o.Replicas.Leads(l.TopicPartition()) {
				out.Count += max(to-max(from, l.Floor()), 0)
			}
		}
	}
	return out
}

// logOf returns nil if this broker has no replica of the partition.
func (s *Service) logOf(p partition) *commitlog.Log {
	name, _ := s.o.Topics.Image().TopicName(p.topic)
	if l, ok := s.o.Logs.Get(cluster.TopicPartition{Topic: name, Partition: p.index}); ok && l.TopicID() == p.topic {
		return l
	}
	return nil
}

// givenUp names the records that an entry has lost to full disks.
func (s *Service) givenUp(c Caller, e entry) (ranges []string) {
	for p, below := range e.givenUp {
		topic, exists := s.o.Topics.Image().TopicName(p.topic)
		if exists && c(acl.Describe, acl.Topic, topic) {
			ranges = append(ranges, fmt.Sprintf("%s-%d below offset %d", topic, p.index, below))
		}
	}
	slices.Sort(ranges)
	return ranges
}

// isCrowded reports whether a volume of this broker needs the space of an entry's records, or will soon. Until a change
// of settings has hidden any, it may concern whole logs.
func (s *Service) isCrowded(e entry) bool {
	isThreatened := func(v *volume.Volume, bytes int64) bool {
		facts := v.Status().Facts
		facts.Trash = max(facts.Trash, bytes)
		return bytes > 0 && volume.Threatens(facts, v.Settings())
	}
	isNearLimit := func(v *volume.Volume) bool { return isThreatened(v, volume.Unlimited) }
	if e.State != coord.UndoOpen || !e.Kind.OfRecords() || !slices.ContainsFunc(s.o.Logs.Volumes(), isNearLimit) {
		return false
	}
	atStake := map[*volume.Volume]int64{}
	for p := range e.of.starts[e.ID] {
		if l := s.logOf(p); l != nil {
			from, _ := e.start(p)
			atStake[l.Volume()] += max(l.SizeBelow(l.LogStartOffset())-l.SizeBelow(from), 0)
		}
	}
	if e.Parts == 0 {
		for _, l := range s.logsOf(e) {
			atStake[l.Volume()] += l.Size()
		}
	}
	for v, bytes := range atStake {
		if isThreatened(v, bytes) {
			return true
		}
	}
	return false
}

// Endangered returns the open entries whose space this broker needs, as of the last upkeep. The controller's broker
// adds those that have lost records. The Service may be nil.
func (s *Service) Endangered(c Caller) (out []klammapi.UndoEntry) {
	if s == nil {
		return nil
	}
	for e := range s.journal.known().all {
		hasLost := e.State == coord.UndoOpen && len(s.givenUp(c, e)) > 0 && s.o.IsController()
		if (hasLost || s.isCrowded(e)) && s.sees(c, e) {
			out = append(out, s.describe(c, e))
		}
	}
	slices.SortFunc(out, func(a, b klammapi.UndoEntry) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.ID, b.ID)) })
	return out
}
