package replica

import (
	"context"
	"errors"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// resolveHiddenGap prepares a log that has lost hidden records for its first fetch. If the leader still has some of
// them, the log is truncated at the gap, so it is only in sync again when it has copied them. Kafka's leaders respond
// with their start. resolved is false if the partition has to wait. An error is one of the connection.
func (f *fetcher) resolveHiddenGap(ctx context.Context, part *followed) (resolved bool, _ error) {
	if err := f.connect(ctx); err != nil {
		return false, err
	}
	floor, code, err := f.leaderOffset(ctx, part, EarliestTimestamp)
	if err != nil {
		return false, err
	}
	if code != cluster.None { // it may refuse to lead, and then this log may be the best one
		f.refused(part)
		return false, nil
	}
	err = part.p.asFollower(part, func(log *commitlog.Log) error {
		if floor < log.HiddenGapEnd() {
			return log.TruncateAtLostSegment()
		}
		return log.GiveUpHiddenGap()
	})
	if err != nil && !errors.Is(err, errNotFollowing) {
		f.failed(part, "cannot truncate a log, retrying", err)
	}
	return err == nil, nil
}
