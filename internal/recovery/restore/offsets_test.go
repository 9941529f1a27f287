package restore

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
)

// replayLog replays words: an offset, "-" for a tombstone, either after "txn:", "commit", "abort", "skipped" for a
// lost object, or "other:" before an offset of an earlier topic with the name.
func replayLog(t *testing.T, words string) *offsets {
	o, key := newOffsets("t"), (&kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t"}).AppendTo(nil)
	for at, word := range strings.Fields(words) {
		word, inTxn := strings.CutPrefix(word, "txn:")
		word, isOther := strings.CutPrefix(word, "other:")
		id := map[bool]cluster.TopicID{false: {1}, true: {2}}[isOther]
		var value []byte
		if n, err := strconv.ParseInt(word, 10, 64); err == nil {
			value = (&kmsg.OffsetCommitValue{Version: 3, Offset: n}).AppendTo(nil)
		}
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: int64(at), Transactional: inTxn})
		b.Append(0, key, value, record.Header{Key: idHeader, Value: id[:]})
		batch, err := b.Build()
		if end, ok := map[string]record.ControlType{"commit": record.Commit, "abort": record.Abort}[word]; ok {
			batch = record.EndTxnMarker{Type: end}.Batch()
		}
		if word == "skipped" {
			batch = o.AbortsIn(cluster.OffsetRange{}, 0)
		}
		if err := errors.Join(err, o.replay(batch)); err != nil {
			t.Fatal(err)
		}
	}
	return o
}

func TestTheOffsetsOfAPointAreThoseThatACoordinatorWouldLoad(t *testing.T) {
	partitions := []archive.Partition{{Span: archive.Span{End: 5}}}
	point := &archive.Point{Topics: map[string]archive.Topic{"t": {ID: cluster.TopicID{1}, Partitions: partitions}}}
	for log, want := range map[string]string{
		"1 2": "2", "1 -": "", "9": "5", "other:3": "",
		"1 txn:2": "1", "txn:2 commit": "2", "1 txn:2 abort commit": "1",
		"txn:2 3 commit": "3", "txn:2 - commit": "", "1 txn:2 txn:- commit": "1", "1 txn:2 skipped commit": "1",
	} {
		got := ""
		for _, o := range replayLog(t, log).forTrash(point) {
			got += fmt.Sprint(o.Offset)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", log, got, want)
		}
	}
}
