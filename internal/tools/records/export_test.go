package records

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/record"
	"klamm/internal/tools/recordfile"
)

func TestAnEmptyAnswerEndsOnlyACompactedPartition(t *testing.T) {
	for _, c := range []struct {
		compacted bool
		stable    int64
		throttle  int32
		ends      bool
	}{{true, 9, 0, true}, {false, 9, 0, false}, {true, 8, 0, false}, {true, 9, 1, false}} {
		resp := &kmsg.FetchResponse{ThrottleMillis: c.throttle, Topics: []kmsg.FetchResponseTopic{
			{Partitions: []kmsg.FetchResponseTopicPartition{{LastStableOffset: c.stable}}}}}
		p, err := fetchedPartition(resp, 9, c.compacted)
		if !c.ends {
			if err == nil || !isTransient(err) {
				t.Errorf("%+v: %v, want another attempt", c, err)
			}
		} else if next, _ := eachCommitted(p, 5, 9, nil); next != 9 {
			t.Errorf("%+v: goes on at offset %d", c, next)
		}
	}
}

func TestAnExportPassesGapsAndRefusesDamage(t *testing.T) {
	b := record.NewBuilder(record.BuilderOptions{})
	for _, offset := range []int64{0, 3, 5, 12} {
		b.AppendAt(offset, 1, nil, []byte("v"))
	}
	raw, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	var got []int64
	use := func(r *recordfile.Record) error { got = append(got, r.Offset); return nil }
	p := &kmsg.FetchResponseTopicPartition{RecordBatches: raw}
	if next, err := eachCommitted(p, 1, 9, use); next != 9 || err != nil || !slices.Equal(got, []int64{3, 5}) {
		t.Errorf("offsets %v, then %d, %v", got, next, err)
	}
	raw[len(raw)-2]++
	if _, err := eachCommitted(p, 1, 9, use); err == nil {
		t.Error("a batch with a wrong checksum was accepted")
	}
}
