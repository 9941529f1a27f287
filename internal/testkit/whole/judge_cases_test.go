package whole

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
)

// mergedLedger has four records of partition 0. Two producers have written two each to a stand-in, one after the other.
// Those of the first were on their way at the same time.
func mergedLedger() (*ledger, []*kgo.Record) {
	l, began := &ledger{clock: time.Time.String}, time.Now().Add(-time.Hour)
	var records []*kgo.Record
	for i, second := range []time.Duration{0, 0, 2, 4} {
		r := l.newRecord(i / 2)
		r.Offset = int64(i)
		l.acknowledge(r)
		l.change(func(e *entry) {
			e.sentAt, e.answeredAt, e.mayBeMerged = began.Add(second*time.Second), began.Add((second+1)*time.Second), true
		}, r)
		records = append(records, r)
	}
	return l, records
}

// viewOf has the records with the numbers in partition 0, from an offset on.
func viewOf(records []*kgo.Record, start int64, numbers ...int) view {
	v := view{began: time.Now().Add(time.Second), partitions: make([][]*kgo.Record, 1)}
	for i, number := range numbers {
		r := *records[number]
		r.Offset = start + int64(i)
		v.partitions[0] = append(v.partitions[0], &r)
	}
	return v
}

func TestTheLedgerJudgesMergedRecords(t *testing.T) {
	isTwice := func(e *entry) { e.mayBeTwice = true }
	isDeleted := func(e *entry) { e.mayBeTwice, e.fate = true, deleted }
	for name, c := range map[string]struct {
		isPlaced bool         // a view has had the records from offset 10 on
		first    func(*entry) // changes record 0 after that
		start    int64
		numbers  []int
		want     violationKind
	}{
		"in order":                       {start: 10, numbers: []int{0, 1, 2, 3}},
		"against its producer's order":   {start: 10, numbers: []int{1, 0, 2, 3}, want: misplaced},
		"against the order of producers": {start: 10, numbers: []int{0, 2, 1, 3}, want: misplaced},
		"at other offsets than before":   {isPlaced: true, start: 11, numbers: []int{0, 1, 2, 3}, want: misplaced},
		"twice":                          {start: 10, numbers: []int{0, 0, 1, 2, 3}, want: doubled},
		"repeated":                       {first: isTwice, start: 10, numbers: []int{0, 0, 1, 2, 3}},
		"repeated too late":              {first: isTwice, start: 10, numbers: []int{0, 1, 2, 0, 3}, want: misplaced},
		"repeated and revived":           {isPlaced: true, first: isDeleted, start: 10, numbers: []int{0, 1, 2, 3}, want: revived},
	} {
		t.Run(name, func(t *testing.T) {
			l, records := mergedLedger()
			if c.isPlaced {
				if broken := l.judge(viewOf(records, 10, 0, 1, 2, 3)); broken != nil {
					t.Fatal(broken)
				}
			}
			if c.first != nil {
				l.change(c.first, records[0])
			}
			broken := l.judge(viewOf(records, c.start, c.numbers...))
			if broken == nil && c.want != "" || broken != nil && broken.kind != c.want {
				t.Errorf("got %v, want %q", broken, c.want)
			}
		})
	}
}

func TestAReportOnlyExcusesTheRecordsThatItNames(t *testing.T) {
	now := time.Now()
	e := &entry{sentAt: now.Add(-time.Minute), at: position{1, 40}, readAt: nowhere, transaction: []int{0}, producerID: 7}
	aborts := func(producer int64) klammapi.Loss {
		return klammapi.Loss{At: now, Partition: 1, Cause: klammapi.LostByCoordinator, Offset: -1,
			Aborted: []klammapi.AbortedTransaction{{ProducerID: producer, FirstOffset: 39}}}
	}
	for name, c := range map[string]struct {
		loss klammapi.Loss
		want bool
	}{
		"from its offset on":     {klammapi.Loss{At: now, Partition: 1, Offset: 40}, true},
		"from a later offset on": {klammapi.Loss{At: now, Partition: 1, Offset: 41}, false},
		"of another partition":   {klammapi.Loss{At: now, Partition: 0, Offset: 40}, false},
		"from before its write":  {klammapi.Loss{At: now.Add(-time.Hour), Partition: 1, Offset: 40}, false},
		"of its transaction":     {aborts(7), true},
		"of another transaction": {aborts(8), false},
	} {
		if got := e.isNamedBy(c.loss); got != c.want {
			t.Errorf("a loss %s names the record: %t", name, got)
		}
	}
}
