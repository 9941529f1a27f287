package admin

import (
	"context"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// explainTimeout is half of what the tools wait. A store that takes longer shows as a hold.
const explainTimeout = 500 * time.Millisecond

// standingTexts leaves out the standings that need no explanation.
var standingTexts = map[retention.Standing]string{
	retention.Small:        "Without the oldest segment, the log would be smaller than retention.bytes.",
	retention.Young:        "The oldest segment is deleted when its newest record expires.",
	retention.Unreplicated: "The oldest segment has expired, but has records above the high watermark.",
	retention.Due:          "The oldest segment has expired, and waits for the next retention check.",
}

// retentionReasons says why this broker's replicas of a topic still have their records.
func (s *Server) retentionReasons(r *request) (any, error) {
	ctx, cancel := context.WithTimeout(r, explainTimeout)
	defer cancel()
	logs := slices.DeleteFunc(slices.Clone(s.Logs.Logs()), func(l *commitlog.Log) bool {
		return l.TopicPartition().Topic != r.args["topic"] || l.Volume().Hangs() // its writes hold the locks of their logs
	})
	explanations, err := s.Logs.Retainer().Explain(ctx, logs)
	all := klammapi.RetentionReasons{}
	for i, x := range explanations {
		tp := logs[i].TopicPartition()
		for _, reason := range reasonsOf(x, s.Replicas.Leads(tp)) {
			reason.Partitions, reason.Brokers = []int32{tp.Partition}, []int32{int32(s.Broker.ID)}
			all.Add(reason)
		}
	}
	all.Sort()
	return all, err
}

// reasonsOf leaves out the segments of followers, which roll at other times than those that clients see.
func reasonsOf(x retention.Explanation, leads bool) (out []klammapi.RetentionReason) {
	for _, e := range x.Holds {
		out = append(out, reasonOfHold(e))
	}
	isHeld := x.Oldest == retention.Due && slices.ContainsFunc(x.Holds, func(e retention.Effect) bool { return e.Records })
	if text := standingTexts[x.Oldest]; text != "" && leads && !isHeld {
		out = append(out, klammapi.RetentionReason{Code: string(x.Oldest), Text: text, Expires: recordTime(x.ExpiresMs)})
	}
	return out
}

func reasonOfHold(e retention.Effect) klammapi.RetentionReason {
	r := klammapi.RetentionReason{Code: string(e.Reason), Held: true, Bytes: klammapi.Bytes(e.Bytes), Next: "klamm doctor"}
	switch {
	case e.Records && e.Compaction:
		r.Text = "Retention and compaction are paused"
	case e.Records:
		r.Text = "Deleted or expired records stay on the disk"
	case e.Compaction:
		r.Text = "Compaction is paused"
	default:
		r.Text = "Tombstones and transaction markers are not removed"
	}
	r.Text += ", because " + e.Reason.Why()
	if e.Reason == retention.Undo {
		r.Next = "klamm undo list"
	}
	if e.Detail != "" {
		r.Text += ": " + e.Detail
	}
	r.Text += "."
	return r
}

// recordTime returns a time that derives from the timestamp of a record, or the zero time if it is unknown or beyond
// the year 9999. A producer that sends microseconds gets there, and JSON would refuse the whole response for it.
func recordTime(ms int64) time.Time {
	if at := time.UnixMilli(ms).UTC(); ms > 0 && at.Year() <= 9999 {
		return at
	}
	return time.Time{}
}
