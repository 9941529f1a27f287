package lostend

import (
	"context"
	"slices"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// reportedFor is the time for which a loss is a finding.
const reportedFor = 7 * 24 * time.Hour

func (r *Register) isReported(l *loss) bool { return !l.Dismissed && r.age(l) < reportedFor }

// List returns the partitions of the losses, the most serious first. It leaves out the topics and groups that do not
// pass the filters. A partition whose log is whole is listed if it has lost a transaction with its coordinator.
func (r *Register) List(sees, seesGroup func(string) bool) []klammapi.Loss {
	all := []klammapi.Loss{}
	for _, l := range withCutsJoined(r.view.Load().losses) {
		for _, row := range l.rows(seesGroup) {
			if sees(row.Topic) {
				row.At, row.Dismissed = time.UnixMilli(l.AtMs).UTC(), !r.isReported(l)
				row.Reconciled = !l.ReportOnly
				row.Internal = cluster.IsInternalTopic(row.Topic)
				all = append(all, row)
			}
		}
	}
	slices.SortFunc(all, klammapi.Loss.Compare)
	return all
}

func (l *loss) rows(seesGroup func(string) bool) (rows []klammapi.Loss) {
	places := map[cluster.TopicPartition]int{}
	for i, e := range l.ends {
		places[e.TopicPartition] = i
		rows = append(rows, klammapi.Loss{Topic: e.Topic, Partition: e.Partition, Cause: string(e.Cause), Offset: e.End,
			Offsets: max(e.FormerEnd-e.End, 0)})
	}
	for _, repair := range l.Repairs {
		tp := cluster.TopicPartition{Topic: repair.Topic, Partition: repair.Partition}
		if _, ok := places[tp]; !ok {
			places[tp] = len(rows)
			rows = append(rows, klammapi.Loss{Topic: tp.Topic, Partition: tp.Partition, Cause: klammapi.LostByCoordinator, Offset: -1})
		}
		row := &rows[places[tp]]
		if repair.ProducerID != nil {
			row.Aborted = append(row.Aborted, klammapi.AbortedTransaction{ProducerID: *repair.ProducerID, FirstOffset: repair.Offset})
			continue
		}
		row.Offsets = max(row.Offsets, repair.Offset-row.Offset)
		if seesGroup(repair.Group) {
			row.Groups = append(row.Groups, repair.Group)
		}
	}
	return rows
}

// Dismiss ends the finding about the losses so far.
func (r *Register) Dismiss(ctx context.Context) error {
	for _, l := range r.view.Load().losses {
		if l.Dismissed {
			continue
		}
		if err := r.change(ctx, l.name, func(l *coord.Loss) { l.Dismissed = true }); err != nil {
			return err
		}
	}
	return r.read(ctx)
}
