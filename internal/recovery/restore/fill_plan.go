package restore

import (
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// offlineReplica is a replica without a leader, with what a fill has to do for it.
type offlineReplica struct {
	log    *commitlog.Log
	guard  func(step func() error) error // runs a step during which the replica gets no other role
	copied archive.Span                  // of the whole copy

	// If it lacks records, the log becomes saved, followed by rest unless that is nil.
	lacksRecords bool
	saved        replicaCopy
	rest         *commitlog.Rest
}

// fillState changes if a replica may need another fill.
type fillState struct {
	isSet           bool
	copyEnd, logEnd int64
}

func (r offlineReplica) state() fillState { return fillState{true, r.copied.End, r.log.LogEndOffset()} }

// compare plans the fill from a copy. As in an election, the later of two histories wins. If that is the log's, the
// copy only closes its holes.
func (r *offlineReplica) compare(p archive.Partition) error {
	r.copied, r.saved.Partition = p.Span, p
	var log cluster.ReplicaLog
	log.Epoch, log.End = r.log.LastRecordWithRest()
	if len(p.Extents) == 0 { // as with bucket.copy=false, where the replica's records are better than a later offset
		r.lacksRecords = log.Epoch == cluster.NoLeaderEpoch && log.End < p.End
		return nil
	}
	rest, err := commitlog.SavedRest(r.log)
	switch {
	case err != nil:
		return err
	case !log.Has(cluster.ReplicaLog{Epoch: p.Extents[len(p.Extents)-1].Epoch, End: p.End}):
		r.lacksRecords = true
	case rest != nil: // a fill was interrupted
		r.lacksRecords, r.rest, r.saved.Partition = true, rest, copyBelow(p, rest.From)
	case len(r.log.Holes()) > 0:
		r.closeHolesBelow(p.End)
	}
	return nil
}

// closeHolesBelow plans to take the records before an offset from the copy, as far as the log has the same history.
func (r *offlineReplica) closeHolesBelow(offset int64) {
	c := round.Compare(r.saved.Partition, round.Log{Start: r.log.LogStartOffset(), End: r.log.LogEndOffset(),
		Epochs: r.log.Epochs(), Holes: r.log.Holes()})
	end := min(offset, c.SharedEnd)
	r.lacksRecords = max(c.Lost.From, commitlog.DeletedBelow(r.log)) < end
	r.rest, r.saved.Partition = commitlog.RestFrom(r.log, end), copyBelow(r.saved.Partition, end)
}

// copyBelow returns the part of a copy before an offset. Its last extent may reach further.
func copyBelow(p archive.Partition, offset int64) archive.Partition {
	p.End = min(p.End, offset)
	for n := len(p.Extents); n > 0 && p.Extents[n-1].From >= p.End; n-- {
		p.Extents = p.Extents[:n-1]
	}
	return p
}

// missing returns the part of the copy to download. restarts is set if that replaces the records of the log: the copy
// may lack their tombstones.
func (r offlineReplica) missing() (_ archive.Partition, restarts bool) {
	all := copyFrom(r.saved.Partition, commitlog.DeletedBelow(r.log))
	later := all
	if shared := round.Compare(all, round.Log{End: r.log.IntactEnd(), Epochs: r.log.Epochs()}).Shared; len(shared) > 0 {
		later = copyFrom(all, shared[len(shared)-1].To)
	}
	if r.log.Size() > 0 && slices.ContainsFunc(later.Extents, func(e archive.Extent) bool { return e.Gaps }) {
		return all, true
	}
	return later, false
}
