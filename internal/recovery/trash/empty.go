package trash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// emptyMax is the number of deleted topics without records that can be restored. Programs such as test suites create
// and delete thousands of topics, and the store has a node for each.
const emptyMax = 100

// emptyAge is the minimum age of a deletion before the topic counts as empty. Until then, brokers may still report
// records, and coordinators may still save group offsets.
const emptyAge = time.Minute

// emptyTopics remembers which deleted topics have no records, because the brokers' reports about them do not change.
type emptyTopics struct {
	checked int64 // by clock.Nanos
	known   map[cluster.TopicID]isEmpty
}

type isEmpty struct {
	marker int64
	empty  bool
}

// purgeEmpty removes topics of which no broker has a record, the oldest first, until emptyMax are left. Topics with a
// replica on a broker that has not reported stay.
func (t *Trash) purgeEmpty(ctx context.Context, topics []coord.TrashNode) error {
	e := &t.empty
	if len(topics) <= emptyMax || !t.o.IsController() || e.checked > 0 && clock.Nanos()-e.checked < int64(checkEvery) {
		return nil
	}
	e.checked = clock.Nanos()
	known := make(map[cluster.TopicID]isEmpty, len(topics))
	var empty []coord.TrashNode
	for _, topic := range topics {
		if topic.RestoredAs != "" || t.o.Logs.AgeMillis()-topic.DeletedMs < emptyAge.Milliseconds() {
			continue
		}
		is, checked := e.known[topic.TopicID]
		if !checked || is.marker != topic.Marker {
			all, hasNone, err := readReports(ctx, t.o.Store, topic.TrashedTopic)
			if err != nil {
				return err
			}
			is = isEmpty{topic.Marker, hasNone}
			checked = all
		}
		if checked {
			known[topic.TopicID] = is
		}
		if checked && is.empty {
			empty = append(empty, topic)
		}
	}
	e.known = known
	if len(empty) <= emptyMax {
		return nil
	}
	slices.SortFunc(empty, func(a, b coord.TrashNode) int { return cmp.Compare(a.DeletedMs, b.DeletedMs) })
	var errs []error
	for _, topic := range empty[:len(empty)-emptyMax] {
		_, err := coord.PurgeTrash(ctx, t.o.Store, topic)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// readReports reads the reports of all brokers with a replica of a deleted topic. all is false if a report is missing
// or incomplete. none is true if no broker has records and no group had offsets.
func readReports(ctx context.Context, s coord.Store, t coord.TrashedTopic) (all, none bool, err error) {
	names, err := coord.List(ctx, s, coord.TrashedTopicPath(t.TopicID))
	if err != nil {
		return false, false, fmt.Errorf("list the reports about a deleted topic: %w", err)
	}
	for _, name := range names {
		if _, offsets := coord.ParseTrashOffsetsName(name); offsets {
			return true, false, nil
		}
	}
	var reads coord.Reads
	var reports []*coord.Found[coord.TrashReport]
	for _, id := range t.Brokers() {
		reports = append(reports, reads.TrashReport(t.TopicID, id))
	}
	if err := reads.Do(ctx, s); err != nil {
		return false, false, fmt.Errorf("read the reports about a deleted topic: %w", err)
	}
	all = true
	for _, r := range reports {
		if r.Err != nil || r.Value.Marker != t.Marker {
			all = false
			continue
		}
		if len(r.Value.Partitions) > 0 {
			return true, false, nil
		}
		all = all && r.Value.Whole
	}
	return all, all, nil
}
