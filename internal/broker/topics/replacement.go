package topics

import (
	"cmp"
	"context"
	"maps"
	"math"
	"strconv"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// A restored topic can replace the one that has its name. Producers would create the name again between the deletion
// and the restoration, on any broker. So it is first reserved in the store, which each creation reads.
//
// In a swap, the client then deletes one topic and restores the other. In a merge, one write reserves the name and
// deletes the stand-in, and package merge does the rest.

// SwapTime is the longest time for which a swap reserves a name.
const SwapTime = 15 * time.Second

// standInRetention is the time in the trash for a stand-in whose deletion would be final.
const standInRetention = time.Hour

// checkReservation returns the error for a topic that would take a reserved name. id is zero for a new topic.
func (t *Stored) checkReservation(name string, id cluster.TopicID) cluster.APIError {
	r := t.reservation
	switch {
	case !r.Exists():
	case r.Err != nil:
		return cluster.Errorf(cluster.TopicAlreadyExists, "The name '%s' may be reserved: %s cannot be read. Repair or delete "+
			"that node.", name, r.Path)
	case r.Value.Merge != nil:
		return beingMerged(cluster.TopicAlreadyExists, name)
	case r.Value.Holds(time.Now().UnixMilli()) && id.IsZero():
		return cluster.Errorf(cluster.TopicAlreadyExists, "Topic '%s' is being swapped with a deleted one.", name)
	}
	return cluster.APIError{}
}

func beingMerged(code cluster.ErrorCode, name string) cluster.APIError {
	return cluster.Errorf(code, "Topic '%s' is being restored. To wait for that, run \"%s\".", name,
		shell.Command("klamm trash restore", name))
}

// checkUnreserved checks that a restoration takes neither the name nor a topic of another one.
func (m *Manager) checkUnreserved(ctx context.Context, c *Creation, topic coord.TrashNode, present *Stored) cluster.APIError {
	if c.ForMerge {
		if !present.reservation.Value.Needs(topic.TopicID) {
			return cluster.Errorf(cluster.InvalidRequest, "The restore of topic '%s' was stopped.", c.Name)
		}
		return cluster.APIError{}
	}
	if topic.Topic != c.Name {
		former, err := coord.ReadReservation(ctx, m.Store, topic.Topic)
		if err != nil {
			return coord.APIError(err)
		}
		if former.Value.Needs(topic.TopicID) {
			return beingMerged(cluster.InvalidConfig, topic.Topic)
		}
	}
	return present.checkReservation(c.Name, topic.TopicID)
}

// reserve returns the writes that reserve the name of a topic, as long as the topic is unchanged.
func (m *Manager) reserve(ctx context.Context, name string, t *Stored, r coord.Reservation) ([]coord.Op, error) {
	r.Replaces = t.Topic.ID
	write := coord.Create(coord.ReservationPath(name), coord.EncodeReservation(r))
	if t.reservation.WasRead() {
		write = coord.Set(write.Path, write.Data, t.reservation.Stat.Version)
	}
	ops := []coord.Op{write, coord.AnnounceTrash()}
	if t.Exists {
		ops = append(ops, coord.CheckSame(coord.TopicPath(name), t.stat))
	}
	return ops, coord.EnsurePath(ctx, m.Store, coord.ReservationsPath, nil)
}

// beginSwap reserves a name for a deleted topic.
func (m *Manager) beginSwap(ctx context.Context, c *Creation, present *Stored) cluster.APIError {
	ops, err := m.reserve(ctx, c.Name, present, coord.Reservation{TopicID: c.ID, UntilMs: time.Now().Add(SwapTime).UnixMilli()})
	if err == nil {
		_, err = m.Store.Multi(ctx, ops...)
	}
	if err != nil {
		return coord.APIError(err)
	}
	return cluster.APIError{}
}

// Copy is the work of a merge.
type Copy struct {
	Name     string
	From, To coord.Topic
}

func (t *Stored) isAutoCreated() bool { return t.own.Value.IsAutoCreated(t.Topic.ID) }

// checkMerge checks that the client may merge the topic with a name into a restored one.
func (m *Manager) checkMerge(c *Creation, present *Stored) cluster.APIError {
	switch {
	case !present.isAutoCreated() && !c.names(present), cluster.IsInternalTopic(c.Name):
		return topicExists(c.Name)
	case !c.Rights.Delete(c.Name):
		return cluster.Errorf(cluster.TopicAuthorizationFailed, "To restore topic '%s' in place of the present one, you "+
			"need the right to delete it.", c.Name)
	case !m.Recovery.Merges():
		return cluster.Errorf(cluster.PolicyViolation, "Topic '%s' was created again. To append its records, the cluster "+
			"needs klamm on all brokers.", c.Name)
	case !m.Config.Broker().DeleteTopicEnable:
		return cluster.Errorf(cluster.PolicyViolation, "Topic '%s' was created again, and cannot be replaced while "+
			"delete.topic.enable is false. Set it to true for the restore.", c.Name)
	case len(present.Topic.Partitions) > math.MaxInt16: // see merge.position
		return cluster.Errorf(cluster.PolicyViolation, "The present topic '%s' has more than %d partitions. Restore the "+
			"deleted one under another name.", c.Name, math.MaxInt16)
	}
	return cluster.APIError{}
}

// checkSuccessor has the further rules for the merge of a topic that was created on purpose. The protection of an
// auto-created one does not count, because a pattern may have given it, and the merge loses no record.
func (m *Manager) checkSuccessor(ctx context.Context, name string, deleted coord.TrashNode, present *Stored) cluster.APIError {
	if now, before := len(present.Topic.Partitions), len(deleted.Partitions); now != before {
		return cluster.Errorf(cluster.TopicAlreadyExists, "Topic '%s' already exists. Its records cannot be appended, "+
			"because its number of partitions is %d instead of %d.", name, now, before)
	}
	var reads coord.Reads
	restored := reads.TrashedTopic(present.Topic.ID)
	if err := reads.Do(ctx, m.Store); err != nil {
		return coord.APIError(err)
	}
	if restored.Exists() { // as after a swap, or from the backup
		return cluster.Errorf(cluster.TopicAlreadyExists, "Topic '%s' already exists. Its records cannot be appended, "+
			"because it was restored itself, so they may be older or the same.", name)
	}
	return m.protected(name, present)
}

// beginMerge returns the writes that reserve a name and delete its stand-in.
func (m *Manager) beginMerge(ctx context.Context, c *Creation, topic coord.TrashNode, standIn *Stored) []coord.Op {
	merge := &coord.Merge{Settings: map[string]string{}}
	for _, s := range c.otherSettings() {
		merge.Settings[s.Name] = *s.Value
	}
	ops, err := m.reserve(ctx, c.Name, standIn, coord.Reservation{TopicID: topic.TopicID, Merge: merge})
	if err != nil {
		c.Err = coord.APIError(err)
		return nil
	}
	// The stand-in must reach the trash, whatever the brokers' setting is when the controller deletes it.
	own := map[string]string{}
	maps.Copy(own, standIn.own.Value.For(standIn.Topic.ID))
	if cmp.Or(own[trashRetentionKey], "0") == "0" {
		retention := cmp.Or(m.Config.Broker().TrashRetention, standInRetention)
		own[trashRetentionKey] = strconv.FormatInt(retention.Milliseconds(), 10)
	}
	if standIn.own.WasRead() { // otherwise the next write creates the node, and fails if it exists
		ops = append(ops, coord.CheckSame(standIn.own.Path, standIn.own.Stat))
	}
	ops = append(ops, OwnSettingsWrites(c.Name, standIn.Topic.ID, own, standIn.own)...)
	m.Controller.DeletionAskedBy(c.Name, c.Rights.Principal)
	return append(ops,
		// A purge that has not seen the reservation fails at this new version.
		coord.Set(coord.TrashedTopicPath(topic.TopicID), coord.EncodeTrashedTopic(topic.TrashedTopic), topic.Version),
		coord.Op{Kind: coord.OpCreate, Path: coord.DeleteTopicPath(c.Name), Timed: true})
}

const trashRetentionKey = "trash.retention.ms"

// resetWrites returns the writes with which a restoration resets the positions of groups, and ends a swap.
func (m *Manager) resetWrites(v *creationValidator, r *restoration, present *Stored) (ops []coord.Op) {
	rejoin := coord.Rejoin{AtMs: time.Now().UnixMilli(), IsSameTopic: r.isSameTopic, Starts: r.starts}
	reservation := present.reservation
	switch merge := reservation.Value.Merge; {
	case merge != nil:
		rejoin.StandIn, rejoin.Starts, rejoin.StandInEnds = reservation.Value.Replaces, merge.Plan.Starts, merge.Plan.StandInEnds
		ops = append(ops, coord.CheckSame(reservation.Path, reservation.Stat))
	case reservation.WasRead():
		rejoin.IsSwap = true
		ops = append(ops, coord.Delete(reservation.Path, reservation.Stat.Version))
	}
	offsets, hasGroups := v.image.Topic(cluster.GroupOffsetsTopic)
	if !hasGroups || !m.Recovery.Merges() {
		return ops
	}
	for _, p := range offsets.Partitions {
		rejoin.Partitions = append(rejoin.Partitions, p.Index)
	}
	return append(ops, coord.CreateSequential(coord.RejoinPrefix(r.topic.TopicID), coord.EncodeRejoin(rejoin)))
}
