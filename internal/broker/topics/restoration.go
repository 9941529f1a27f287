package topics

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
)

// A creation with the setting trash.restore brings a deleted topic back under the requested name, with its id, records
// and settings. The value is "latest", for the last deleted topic of that name, or a topic id. So every admin client
// can undo a deletion. Other settings of the creation replace those that the topic had.
//
// One write restores the whole topic. The controller sees either nothing or a topic with all its states, and treats it
// as after a failover. The brokers find the directories that they kept. If the topic is too large for that, the write
// has all states in one node, and the controller creates the state nodes from it.
//
// With trash.restore.swap=true, a request that only validates is checked as if the name were free. The value "begin"
// also reserves the name for the restoration. With trash.restore.merge=true, the topic takes the place of an
// auto-created one, and gets its records. To do that with a topic that was created on purpose, the value must be its
// id. See replacement.go.
const (
	restoreKey    = "trash.restore"
	restoreLatest = "latest"
	swapKey       = "trash.restore.swap"
	swapBegins    = "begin"
	mergeKey      = "trash.restore.merge"
)

// Rights report whether a client may do an operation on a topic.
type Rights struct {
	Read, Write, Delete, AlterConfigs func(topic string) bool
	DescribeGroup                     func(group string) bool

	Principal string
}

// Restoration returns the creation that takes a topic out of the trash under the name that it has there.
func Restoration(name string, id cluster.TopicID) *Creation {
	settings := []Setting{{Name: restoreKey, Value: new(id.String())}}
	return &Creation{NewTopic: NewTopic{Name: name, Partitions: -1, ReplicationFactor: -1, Settings: settings}}
}

// MayPass reports whether Err may pass by itself.
func (c *Creation) MayPass() bool { return c.marked || c.awaitsGroups }

// restores returns the value of trash.restore, if the client set it.
func (c *Creation) restores() (value string, wanted bool) {
	for _, s := range c.Settings {
		if s.Name == restoreKey && s.Value != nil {
			return *s.Value, true
		}
	}
	return "", false
}

// swaps reports whether the client asks about a swap, or begins one.
func (c *Creation) swaps() bool { return c.has(swapKey, "true") || c.has(swapKey, swapBegins) }

func (c *Creation) has(key, value string) bool {
	return slices.ContainsFunc(c.Settings, func(s Setting) bool { return s.Name == key && s.Value != nil && *s.Value == value })
}

// merges reports whether the client asks for a merge with the topic that has the name. present may be nil.
func (c *Creation) merges(present *Stored) bool {
	if c.swaps() || present == nil || !present.Exists || present.Marked {
		return false
	}
	return c.has(mergeKey, "true") || c.names(present)
}

// names reports whether the client has named the topic to merge by its id.
func (c *Creation) names(present *Stored) bool {
	return !present.Topic.ID.IsZero() && c.has(mergeKey, present.Topic.ID.String())
}

// otherSettings returns the settings that are not about the restoration itself.
func (c *Creation) otherSettings() []Setting {
	return slices.DeleteFunc(slices.Clone(c.Settings), func(s Setting) bool {
		return s.Name == restoreKey || s.Name == swapKey || s.Name == mergeKey
	})
}

// checkRestoredName checks that the name is free, or that the client may free it for a swap or a merge.
func (v *creationValidator) checkRestoredName(c *Creation) cluster.APIError {
	_, cached := v.image.Topic(c.Name)
	switch {
	case c.swaps() && !v.validateOnly:
		return cluster.Errorf(cluster.InvalidRequest, "%s is only for requests that validate. Delete topic '%s', and restore the other one without this setting.", swapKey, c.Name)
	case c.swaps() && !c.Rights.Delete(c.Name):
		return cluster.Errorf(cluster.TopicAuthorizationFailed, "To swap topic '%s' with a deleted one, you need the right to delete it.", c.Name)
	case c.swaps() && v.found[c.Name] != nil && v.found[c.Name].Exists:
		return cluster.APIError{}
	case c.merges(v.found[c.Name]):
		return v.manager.checkMerge(c, v.found[c.Name])
	case cached:
		return topicExists(c.Name)
	}
	return v.checkName(c)
}

// restoration is a deleted topic with the data that was read for its restoration.
type restoration struct {
	topic       coord.TrashNode
	states      map[int32]cluster.LeaderAndISR
	assignments map[int32]cluster.ReplicaAssignment
	// incomplete are the partitions that may lack records, ascending.
	incomplete []int32
	leftovers  map[cluster.BrokerID]coord.Leftover // they ask absent brokers to remove their replicas
	// forMerge accepts a topic that has lost all records, because producers wait until a running merge has ended.
	forMerge bool
	// inPieces leaves the state nodes to the controller.
	inPieces bool
	// isSameTopic is that of coord.Rejoin.
	isSameTopic bool
	// awaitsLeaders refuses an election without the report of the last leader, if that is live.
	awaitsLeaders bool
	// holder has the leaders of the partitions with records.
	holder map[int32]Holder
	// starts has the highest log start offset that a replica has reported, unless that is 0.
	starts map[int32]int64
}

// restore validates the restoration of a topic and returns the writes for it. It marks an item if its error may pass by
// itself.
func (m *Manager) restore(ctx context.Context, v *creationValidator, c *Creation, wanted string) []coord.Op {
	if c.Err = v.checkRestoredName(c); c.Err.Failed() {
		return nil
	}
	switch {
	case len(c.otherSettings()) > 0 && !c.ForMerge && !c.Rights.AlterConfigs(c.Name):
		c.Err = cluster.Errorf(cluster.TopicAuthorizationFailed, "To restore topic '%s' with other settings, you need the right to change its settings.", c.Name)
	case len(c.Assignment) > 0 || c.Partitions != -1 || c.ReplicationFactor != -1:
		c.Err = cluster.Errorf(cluster.InvalidRequest, "A restored topic has the partitions and replicas that it had: ask for -1 partitions and replication factor -1.")
	}
	if c.Err.Failed() {
		return nil
	}
	r, e := v.findDeleted(c.Name, wanted)
	if c.Err = e; e.Failed() {
		return nil
	}
	if r.topic.Topic != c.Name && !(c.Rights.Read(r.topic.Topic) && c.Rights.Delete(r.topic.Topic) && c.Rights.Write(c.Name)) {
		c.Err = cluster.Errorf(cluster.TopicAuthorizationFailed, "To restore the topic with id %s under another name, you need the rights to read and to delete it, and to write to '%s'.",
			r.topic.TopicID, c.Name)
		return nil // without the name, which the client may not be allowed to see (KIP-516)
	}
	if r.topic.RestoredAs != "" {
		c.Err = cluster.Errorf(cluster.InvalidConfig, "The topic with id %s was restored already, as '%s'.", r.topic.TopicID, r.topic.RestoredAs)
		return nil
	}
	if c.Err = internaltopic.Check(c.Name, internaltopic.Restoration{Of: r.topic.Topic}, m.HasRegistry); c.Err.Failed() {
		return nil
	}
	present := v.found[c.Name]
	if c.merges(present) && (r.topic.Topic != c.Name || r.topic.Merged != nil) {
		c.Err = topicExists(c.Name)
		return nil
	}
	if c.Err = m.checkUnreserved(ctx, c, r.topic, present); c.Err.Failed() {
		return nil
	}
	if c.merges(present) && !present.isAutoCreated() {
		if c.Err = m.checkSuccessor(ctx, c.Name, r.topic, present); c.Err.Failed() {
			return nil
		}
	}
	if c.Err = v.checkRestoredSize(c, len(r.topic.Partitions)); c.Err.Failed() {
		return nil
	}
	if c.Own, c.Err = m.restoredSettings(r.topic.Config, c.otherSettings()); c.Err.Failed() {
		return nil
	}
	edit := config.Edit{Author: c.Author, Changes: asChanges(c.otherSettings())}
	c.Own = m.Config.Broker().Declare(c.Name, r.topic.Config, c.Own, edit)
	if c.Err = internaltopic.Check(c.Name, internaltopic.Settings{Before: r.topic.Config, After: c.Own}, m.HasRegistry); c.Err.Failed() {
		return nil
	}
	gate := coord.VersionGate{Store: m.Store}
	if c.Err = RequireValidation(ctx, &gate, c.Name, c.Author, r.topic.Config, c.Own); c.Err.Failed() {
		return nil
	}
	r.forMerge = c.ForMerge
	if c.Err, c.marked = r.findReplicas(ctx, m.Log, m.Store, v.image, c.Name); c.Err.Failed() {
		return nil
	}
	if len(r.states) > coord.StatesAtOnce {
		var err error
		if r.inPieces, err = m.onlyKlamm(ctx); err != nil {
			m.Log.Error("cannot read from the metadata store which brokers run klamm", "err", err)
			c.Err = coord.APIError(err)
			return nil
		}
	}
	c.ID, c.Replicas, c.Note = r.topic.TopicID, map[int32][]cluster.BrokerID{}, cluster.IncompleteNote(r.incomplete)
	for n, a := range r.assignments {
		c.Replicas[n] = a.Replicas[:len(a.Replicas)-len(a.Removing)] // the target is first
	}
	if c.merges(present) {
		restored := coord.Topic{ID: c.ID, Partitions: r.assignments}
		c.Err = m.Recovery.CheckCopy(ctx, Copy{Name: c.Name, From: present.Topic, To: restored})
	}
	// Nobody has a position of it under a new name. The original of a topic from the bucket may have had more records.
	r.isSameTopic = !present.reservation.WasRead() &&
		(c.Name != r.topic.Topic || r.topic.Source == nil && m.Recovery.IsLastOfName(c.Name, c.ID))
	if !c.Err.Failed() && c.takesName(present, v.validateOnly) {
		c.Err = m.awaitRevocation(ctx, c, present)
	}
	if !c.Err.Failed() && c.has(swapKey, swapBegins) {
		c.Err = m.beginSwap(ctx, c, present)
	}
	switch {
	case v.validateOnly, c.Err.Failed():
		return nil
	case c.merges(present):
		return m.beginMerge(ctx, c, r.topic, present)
	case len(r.incomplete) > 0:
		m.Log.Warn("restoring a deleted topic from the best replicas that are left; some partitions may lack records", "topic", c.Name, "partitions", len(r.incomplete), "first", r.incomplete[0])
	}
	c.origin.AutoCreated = r.topic.AutoCreated && r.topic.Topic == c.Name && r.topic.Merged == nil
	c.origin.DefaultPartitions = r.topic.DefaultPartitions
	return append(r.writes(c, present), m.resetWrites(v, r, present)...)
}

// checkRestoredSize limits the work of a request. Its first topic may have any number of partitions.
func (v *creationValidator) checkRestoredSize(c *Creation, partitions int) cluster.APIError {
	if v.assigned > 0 && v.assigned+partitions > maxPartitionsPerRequest {
		return tooManyInRequest
	}
	v.assigned += partitions
	return checkSizes(c.otherSettings(), partitions)
}

// restoredSettings returns the settings that a topic had, with the client's changes. They are written with the topic,
// so no check of the retention sees the old ones.
func (m *Manager) restoredSettings(had map[string]string, given []Setting) (map[string]string, cluster.APIError) {
	had = maps.Clone(had)
	maps.DeleteFunc(had, func(key, value string) bool { // such a list belongs to a reassignment, which has ended
		return strings.HasSuffix(key, ".replication.throttled.replicas") && value != "*"
	})
	if e := nullSettings(given); e.Failed() || len(given) == 0 {
		return had, e
	}
	changes := asChanges(given)
	settings, err := m.Config.AlterTopic(had, changes)
	if err != nil {
		return nil, cluster.APIError{Code: err.Code, Message: err.Message}
	}
	config.DropPassedProtectionEnd(settings, changes, time.Now())
	return settings, cluster.APIError{}
}

// restorable has the deleted topics that a request asks for. The value is nil for one that is not in the trash.
type restorable struct {
	latest map[string]*coord.TrashNode // by name
	byID   map[cluster.TopicID]*coord.TrashNode
}

func newRestorable(items []*Creation) *restorable {
	r := &restorable{map[string]*coord.TrashNode{}, map[cluster.TopicID]*coord.TrashNode{}}
	for _, c := range items {
		r.latest[c.Name] = nil
		wanted, _ := c.restores()
		if id, err := cluster.ParseTopicID(wanted); err == nil {
			r.byID[id] = nil
		}
	}
	return r
}

func (r *restorable) add(topics []coord.TrashNode) error {
	for _, t := range topics {
		if t.Purging {
			continue
		}
		if _, asked := r.byID[t.TopicID]; asked {
			r.byID[t.TopicID] = &t
		}
		if last, asked := r.latest[t.Topic]; asked && t.RestoredAs == "" && t.Merged == nil && (last == nil || t.DeletedMs > last.DeletedMs) {
			r.latest[t.Topic] = &t
		}
	}
	return nil
}

// trashOnce returns a function that reads the deleted topics at its first call.
func (m *Manager) trashOnce(ctx context.Context, items []*Creation) func() (*restorable, error) {
	return sync.OnceValues(func() (*restorable, error) {
		found := newRestorable(items)
		err := coord.ScanTrash(ctx, m.Store, found.add)
		if err != nil {
			m.Log.Error("cannot read deleted topics in the metadata store", "err", err)
		}
		return found, err
	})
}

// findDeleted returns the deleted topic that matches the client's request. By its id, that may be a restored one.
func (v *creationValidator) findDeleted(name, wanted string) (*restoration, cluster.APIError) {
	all, err := v.trash()
	if err != nil {
		return nil, coord.APIError(err)
	}
	var t *coord.TrashNode
	if wanted == restoreLatest {
		t = all.latest[name]
	} else if id, err := cluster.ParseTopicID(wanted); err == nil {
		t = all.byID[id]
	}
	if t == nil {
		what := "topic id " + strconv.Quote(wanted)
		if wanted == restoreLatest {
			what = "name '" + name + "'"
		}
		return nil, cluster.Errorf(cluster.InvalidConfig, "No deleted topic with the %s can be restored: its time is over, it was purged, "+
			"a disk needed its space, or log.trash.retention.ms was 0 when it was deleted.", what)
	}
	return &restoration{topic: *t}, cluster.APIError{}
}

// onlyKlamm reports whether all running brokers run klamm. The controller of a Kafka broker would initialise partitions
// without a state node as new ones, and their records would be lost.
func (m *Manager) onlyKlamm(ctx context.Context) (bool, error) {
	ids, err := coord.BrokerIDs(ctx, m.Store)
	if err != nil {
		return false, err
	}
	klamm, err := coord.List(ctx, m.Store, coord.KlammBrokersPath)
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(ids, func(id cluster.BrokerID) bool { return !slices.Contains(klamm, strconv.Itoa(int(id))) }), nil
}

// writes returns the writes that create all nodes of the topic. The states have controller epoch 0, so the active
// controller treats them as written by an earlier controller and keeps them.
func (r *restoration) writes(c *Creation, old *Stored) []coord.Op {
	record := r.topic.TrashedTopic
	record.RestoredAs = c.Name
	record.Partitions = nil // brokers only need the record's existence from now on, and read it often
	ops := append([]coord.Op{coord.Set(coord.TrashedTopicPath(record.TopicID), coord.EncodeTrashedTopic(record), r.topic.Version)}, c.writesWith(r.assignments, old)...)
	separate := r.states
	switch {
	case r.inPieces:
		ops = append(ops, coord.Create(coord.PartitionsPath(c.Name), coord.EncodeFirstStates(coord.FirstStates{TopicID: c.ID, States: r.states})))
		separate = nil
	case len(r.states) > 0:
		ops = append(ops, coord.Create(coord.PartitionsPath(c.Name), nil))
	}
	for _, n := range slices.Sorted(maps.Keys(separate)) {
		tp := cluster.TopicPartition{Topic: c.Name, Partition: n}
		ops = append(ops, coord.Create(coord.PartitionPath(tp), nil), coord.Create(coord.PartitionStatePath(tp), coord.EncodePartitionState(separate[n])))
	}
	ops = append(ops, r.leftoverWrites()...)
	return append(ops, coord.AnnounceTrash()) // notifies the brokers that have offsets to restore
}

// leftoverWrites takes the restored replicas out of the leftovers. Those that a reassignment has moved away stay.
func (r *restoration) leftoverWrites() (ops []coord.Op) {
	for _, id := range slices.Sorted(maps.Keys(r.leftovers)) {
		path, rest := coord.LeftoverPath(id, r.topic.TopicID), r.leftovers[id].Unassigned(id, r.assignments)
		if len(rest.Partitions) == 0 {
			ops = append(ops, coord.Delete(path, coord.AnyVersion))
		} else {
			ops = append(ops, coord.Set(path, coord.EncodeLeftover(rest), coord.AnyVersion))
		}
	}
	return ops
}

// restoreFailed returns the answer if the creation is a restoration whose writes were not applied.
func (c *Creation) restoreFailed(err error) (answer cluster.APIError, failed bool) {
	if _, wanted := c.restores(); !wanted {
		return cluster.APIError{}, false
	}
	switch {
	case errors.Is(err, coord.ErrNoNode), errors.Is(err, coord.ErrBadVersion):
		return cluster.Errorf(cluster.InvalidConfig, "The deleted topic was restored or removed for good in the meantime."), true
	case errors.Is(err, coord.ErrUnknownOutcome), errors.Is(err, coord.ErrUnavailable), errors.Is(err, coord.ErrNodeExists), errors.Is(err, coord.ErrTooManyWrites):
		return cluster.APIError{}, false
	}
	return cluster.Errorf(cluster.UnknownServerError, "The metadata store could not write the topic with its %d partitions in one transaction: %v", len(c.Replicas), err), true
}
