package topics

import (
	"context"
	"errors"
	"slices"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/broker/metadata"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
)

// Deletion is one topic to delete, and the outcome.
type Deletion struct {
	Name string
	// ID is set if the client named the topic by its id. Another topic of the same name is then not deleted.
	ID cluster.TopicID
	By string // the principal of the client

	Err     cluster.APIError
	current cluster.TopicID // the id of the topic that is being deleted; zero if it has none
	marker  int64           // creation id of its deletion marker
}

// Delete writes a deletion marker for each topic, and the controller then deletes the topic (Kafka:
// ZkAdminManager.deleteTopics). Items that already have an error are skipped. Afterwards each item without an error is
// marked. An existing marker is a success, so that repeated and concurrent requests all succeed.
//
// The marker has no data, as in Kafka, so it cannot contain a topic's id. Instead the write requires that the topic's
// node is still the one whose id was compared.
func (m *Manager) Delete(ctx context.Context, items []*Deletion, charge Charge) {
	pending := items
	for try := 0; len(pending) > 0; try++ {
		unchanged, found, err := m.readForDeletion(ctx, pending)
		if err != nil {
			return
		}
		var groups []*coord.AtomicGroup
		var writing []*Deletion
		for _, d := range pending {
			if d.Err.Failed() {
				continue
			}
			t := found[d.Name]
			if d.Err = m.deletable(d, t); d.Err.Failed() {
				continue
			}
			if t.Marked {
				d.marker = t.marker
				continue
			}
			if d.Err = m.protected(d.Name, t); d.Err.Failed() {
				continue
			}
			if charge != nil && try == 0 {
				if d.Err = charge(len(t.Topic.Partitions)); d.Err.Failed() {
					continue
				}
			}
			m.Controller.DeletionAskedBy(d.Name, d.By) // before the write, because the controller may act at once
			groups = append(groups, &coord.AtomicGroup{Ops: append([]coord.Op{
				{Kind: coord.OpCreate, Path: coord.DeleteTopicPath(d.Name), Timed: true},
				coord.CheckSame(coord.TopicPath(d.Name), t.stat),
			}, unchanged...)})
			writing = append(writing, d)
		}
		coord.WriteGroups(ctx, m.Store, groups)
		pending = m.settleDeletions(writing, groups, try)
	}
}

// readForDeletion reads the topics of the items without an error. unchanged is a condition for the write: it fails if a
// topic has been protected since.
func (m *Manager) readForDeletion(ctx context.Context, items []*Deletion) (unchanged []coord.Op, found map[string]*Stored, err error) {
	names := make([]string, 0, len(items))
	for _, d := range items {
		if !d.Err.Failed() {
			names = append(names, d.Name)
		}
	}
	settings, err := m.Store.Get(ctx, coord.OwnTopicConfigsPath)
	if err == nil {
		unchanged = []coord.Op{coord.Check(coord.OwnTopicConfigsPath, settings.Stat.Version)}
	}
	if err == nil || errors.Is(err, coord.ErrNoNode) {
		found, err = m.readExisting(ctx, names)
	}
	if err != nil {
		m.Log.Error("cannot delete topics: the metadata store did not return them", "err", err)
		for _, d := range items {
			if !d.Err.Failed() {
				d.Err = coord.APIError(err)
			}
		}
	}
	return unchanged, found, err
}

// readExisting is like Read, but may leave out topics that do not exist. With more names than topics, one list is
// cheaper than five nodes for each name.
func (m *Manager) readExisting(ctx context.Context, names []string) (map[string]*Stored, error) {
	if len(names) <= max(coord.NamesPerRead, m.Cache.Image().TopicCount()) {
		return Read(ctx, m.Store, names)
	}
	all, err := coord.List(ctx, m.Store, coord.TopicsPath)
	if err != nil {
		return nil, err
	}
	return Read(ctx, m.Store, slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, exists := slices.BinarySearch(all, name)
		return !exists
	}))
}

// protected returns the refusal for a topic that is protected against deletion.
func (m *Manager) protected(name string, t *Stored) cluster.APIError {
	if t.own.Exists() && t.own.Err != nil {
		m.Log.Error("refused to delete a topic: its settings cannot be decoded and may protect it. Repair the node", "topic", name,
			"path", t.own.Path, "err", t.own.Err)
		return cluster.APIError{Code: cluster.UnknownServerError}
	}
	if m.Config.DefaultsHeld() {
		return cluster.Errorf(cluster.PolicyViolation, "Topic '%s' may be protected against deletion by stored settings of brokers that the controller cannot use. "+
			"Repair them first. The controller's log has the reason.", name)
	}
	key := m.Config.Broker().Protection(name, t.own.Value.For(t.Topic.ID), time.Now())
	if e := internaltopic.Check(name, internaltopic.Deletion{Protected: key != ""}, m.HasRegistry); e.Failed() || key == "" {
		return e
	}
	return cluster.Errorf(cluster.PolicyViolation, "Topic '%s' is protected against deletion by %s. To delete it, run \"%s\" first, or set %s=false for the topic.",
		name, key, shell.Command("klamm topic unprotect", name, shell.Option("--for", "10m")), config.DeletionProtectionKey)
}

// deletable checks that the topic exists and is the one that the client means. A marked topic that has left this
// broker's metadata does not exist for clients. Kafka answers the same while such a deletion waits for a broker.
func (m *Manager) deletable(d *Deletion, t *Stored) cluster.APIError {
	if t == nil { // an illegal or unknown name
		t = absent
	}
	_, cached := m.Cache.Image().Topic(d.Name)
	switch {
	case !d.ID.IsZero() && (!t.Exists || t.Topic.ID != d.ID):
		return cluster.APIError{Code: cluster.UnknownTopicID}
	case !t.Exists, t.Marked && !cached:
		return cluster.APIError{Code: cluster.UnknownTopicOrPartition}
	case !t.Marked && t.reservation.Value.Needs(t.Topic.ID):
		return beingMerged(cluster.PolicyViolation, d.Name)
	}
	d.current = t.Topic.ID
	return cluster.APIError{}
}

// settleDeletions turns the outcomes of the writes into answers. It returns the items to retry, because their topic or
// marker changed between reading and writing.
func (m *Manager) settleDeletions(items []*Deletion, groups []*coord.AtomicGroup, try int) (again []*Deletion) {
	for i, d := range items {
		switch err := groups[i].Err; {
		case err == nil:
			d.marker = groups[i].Results[0].Stat.Czxid
		case coord.IsConflict(err) && try < coord.ConflictTriesMax, errors.Is(err, coord.ErrUnknownOutcome) && try == 0:
			again = append(again, d)
		default:
			m.Log.Error("cannot write the deletion of a topic to the metadata store", "topic", d.Name, "err", err)
			d.Err = coord.APIError(err)
		}
	}
	return again
}

// AwaitGone calls done once the topics of the items without an error have left this broker's metadata or their deletion
// was refused, or at the deadline (Kafka: DelayedDeleteTopics). If the controller refused a deletion, its item gets the
// error refusal. Unfinished deletions get REQUEST_TIMED_OUT and continue. A topic is also gone if its name exists again
// with another id.
func (m *Manager) AwaitGone(items []*Deletion, timeout time.Duration, refused *RefusedDeletions, refusal cluster.APIError, done func()) {
	var names []string
	var waiting []*Deletion
	for _, d := range items {
		if !d.Err.Failed() {
			names = append(names, d.Name)
			waiting = append(waiting, d)
		}
	}
	m.Cache.Await(names, time.Now().Add(timeout),
		func(im *metadata.Image) bool {
			for _, d := range waiting {
				if !refused.has(d) && !isGone(im, d) {
					return false
				}
			}
			return true
		},
		func(bool) {
			im := m.Cache.Image()
			for _, d := range waiting {
				switch {
				case refused.has(d):
					d.Err = refusal
				case isGone(im, d):
				default:
					d.Err = cluster.APIError{Code: cluster.RequestTimedOut}
				}
			}
			done()
		})
}

func isGone(im *metadata.Image, d *Deletion) bool {
	t, ok := im.Topic(d.Name)
	return !ok || !d.current.IsZero() && !t.ID.IsZero() && t.ID != d.current
}
