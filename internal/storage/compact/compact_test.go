package compact

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

const (
	horizonMs = 5000
	plenty    = 1 << 20 // bytes for keys
)

// parseLog builds a log from words, one for each batch. "a=1,b=" has two records, of which the second is a tombstone,
// and "=1" has no key. The prefix "7:" makes it a batch of producer 7, and "7t:" a transactional one. "7:commit" and
// "7:abort" are markers.
func parseLog(t *testing.T, text string) (log []record.Batch) {
	t.Helper()
	next := int64(0)
	for _, word := range strings.Fields(text) {
		var o record.BuilderOptions
		if prefix, rest, ok := strings.Cut(word, ":"); ok {
			o.Idempotent, o.Transactional, o.ProducerID, word = true, len(prefix) > 1, int64(prefix[0]-'0'), rest
		}
		var raw []byte
		if kind, ok := map[string]record.ControlType{"commit": record.Commit, "abort": record.Abort}[word]; ok {
			raw = (&record.EndTxnMarker{ProducerID: o.ProducerID, Type: kind}).Batch()
		} else {
			raw = buildBatch(t, o, word)
		}
		next = record.Assign(raw, next, 0, -1)
		log = append(log, parse(t, raw))
	}
	return log
}

func buildBatch(t *testing.T, o record.BuilderOptions, records string) []byte {
	t.Helper()
	orNull := func(s string) []byte {
		if s == "" {
			return nil
		}
		return []byte(s)
	}
	b := record.NewBuilder(o)
	for r := range strings.SplitSeq(records, ",") {
		key, value, _ := strings.Cut(r, "=")
		b.Append(0, orNull(key), orNull(value))
	}
	raw, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func parse(t *testing.T, raw []byte) record.Batch {
	t.Helper()
	b, _, err := record.NextBatch(raw)
	if err != nil || b.Validate() != nil {
		t.Fatalf("%x is no valid batch: %v", raw, err)
	}
	return b
}

// format returns a word for each batch: its records, "marker" or "empty", with "!" if it has a delete horizon.
func format(t *testing.T, log []record.Batch) string {
	t.Helper()
	var words []string
	for _, b := range log {
		var records []string
		err := b.ForEach(0, func(r *record.Record) error {
			records = append(records, fmt.Sprintf("%s=%s", r.Key, r.Value))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		word := strings.Join(records, ",")
		switch {
		case b.NumRecords == 0:
			word = "empty"
		case b.IsControl():
			word = "marker"
		}
		if b.Attributes.HasDeleteHorizon() {
			word += "!"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// round is the input of one compaction of a whole log.
type round struct {
	from      int64 // the first dirty offset
	nowMs     int64
	aborts    []producer.Abort
	producers map[int64]producer.Latest
	keyBytes  int64 // 0 for plenty
	holds     bool  // tombstones may not go
	noHorizon bool
}

// outcome sums up the results of a round.
type outcome struct {
	log     []record.Batch
	end     int64
	aborts  []producer.Abort
	removed bool
	held    int64
}

func (r round) run(t *testing.T, log []record.Batch) (o outcome) {
	t.Helper()
	if r.keyBytes == 0 {
		r.keyBytes = plenty
	}
	dirty := NewDirty(r.from, slices.Clone(r.aborts), r.keyBytes, plenty)
	for _, b := range log {
		err := dirty.Add(b)
		if errors.Is(err, ErrFull) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	horizon := int64(horizonMs)
	if r.noHorizon {
		horizon = record.NoDeleteHorizon
	}
	c := NewRound(Config{Dirty: dirty, Aborts: slices.Clone(r.aborts), Upper: log[len(log)-1].NextOffset(),
		NowMs: r.nowMs, RemovesTombstones: !r.holds})
	for _, b := range log {
		res, err := c.Filter(b, r.producers, horizon)
		if err != nil || res.Skipped != nil {
			t.Fatal(err, res.Skipped)
		}
		if res.Batch != nil {
			o.log = append(o.log, parse(t, res.Batch))
		}
		if res.Abort != nil {
			o.aborts = append(o.aborts, *res.Abort)
		}
		o.removed, o.held = o.removed || res.RemovedTombstone, o.held+res.HeldTombstones
	}
	o.end = dirty.End()
	return o
}

func TestWhatStaysAfterOneRound(t *testing.T) {
	type latest = map[int64]producer.Latest
	firstAborted := []producer.Abort{{ProducerID: 7, First: 1, Last: 2}}
	for _, c := range []struct {
		name, log, want string
		round
	}{
		{"the last record of each key", "a=1,b=1 a=2 c=1,a=3", "b=1 c=1,a=3", round{}},
		{"no record without a key", "=1,a=1 =2 b=1", "a=1 b=1", round{}},
		{"the last batch, for its offsets", "a=1 =2", "a=1 empty", round{}},
		{"records that only clean ones replace", "a=1 a=2 b=1 b=2", "a=1 a=2 b=2", round{from: 2}},
		{"records that those beyond the memory replace", "a=1 a=2 b=1 a=3 a=4", "a=2 b=1 a=3 a=4", round{keyBytes: 2 * keyBytes}},
		{"a tombstone, with a delete horizon", "a=1 a=,b=1 c=1", "a=,b=1! c=1", round{}},
		{"a tombstone whose time does not run", "a=1 a= c=1", "a= c=1", round{noHorizon: true}},
		{"a value that an aborted one would replace", "a=1 7t:a=2 7:abort b=1", "a=1 marker b=1", round{aborts: firstAborted}},
		{"a committed transaction", "a=1 7t:a=2 7:commit b=1", "a=2 marker b=1", round{}},
		{"the transaction after an aborted one", "b=1 7t:a=1 7:abort 7t:b=2 7:commit", "marker b=2 marker", round{aborts: firstAborted}},
		{"a producer's latest batch", "7:a=1 7:a=2 a=3", "empty a=3", round{producers: latest{7: {Offset: 1}}}},
		{"no batch of an expired producer", "7:a=1 a=2", "a=2", round{}},
		{"the batch before one that may be truncated", "7:a=1 7:a=2 a=3", "empty a=3", round{producers: latest{7: {Offset: 9}}}},
		{"any batch that may be that one", "7:a=1 7:a=2 a=3", "empty empty a=3", round{from: 2, producers: latest{7: {Offset: 9}}}},
	} {
		if got := format(t, c.run(t, parseLog(t, c.log)).log); got != c.want {
			t.Errorf("%s: %q becomes %q, want %q", c.name, c.log, got, c.want)
		}
	}
}

func TestARoundEndsWhereItsMemoryIsUsedUp(t *testing.T) {
	log := parseLog(t, "a=1,b=1,c=1 d=1 e=1")
	for keys, want := range []int64{1: 3, 2: 3, 3: 3, 4: 4, 5: 5} { // the first batch is always included
		if got := (round{keyBytes: int64(keys) * keyBytes}).run(t, log).end; keys > 0 && got != want {
			t.Errorf("with memory for %d keys the round ends at %d, want %d", keys, got, want)
		}
	}
}

func TestWhenATombstoneGoes(t *testing.T) {
	log := round{}.run(t, parseLog(t, "a=1 a= b=1")).log
	for _, c := range []struct {
		name, want string
		round
		held int64
	}{
		{"before its horizon", "a=! b=1", round{from: 3, nowMs: horizonMs - 1}, 0},
		{"at its horizon", "b=1", round{from: 3, nowMs: horizonMs}, 0},
		{"with the horizon of another log", "a=! b=1", round{from: 1, nowMs: horizonMs}, 0},
		{"under a hold", "a=! b=1", round{from: 3, nowMs: horizonMs, holds: true}, 1},
	} {
		o := c.run(t, log)
		if got := format(t, o.log); got != c.want || o.removed != (c.want == "b=1") || o.held != c.held {
			t.Errorf("%s: %q, removed %v, %d held; want %q, %d held", c.name, got, o.removed, o.held, c.want, c.held)
		}
	}
}

func TestAMarkerGoesTwoRoundsAfterTheRecordsOfItsTransaction(t *testing.T) {
	aborts := []producer.Abort{{ProducerID: 7, First: 0, Last: 1, LastStable: 2}}
	first := round{aborts: aborts, nowMs: horizonMs}.run(t, parseLog(t, "7t:a=1 7:abort b=1"))
	if got := format(t, first.log); got != "marker b=1" || !slices.Equal(first.aborts, aborts) {
		t.Fatalf("the first round leaves %q and the aborts %v", got, first.aborts)
	}
	second := round{from: 3, aborts: first.aborts, nowMs: horizonMs}.run(t, first.log)
	if got := format(t, second.log); got != "marker! b=1" || second.aborts != nil {
		t.Fatalf("the second round leaves %q and the aborts %v", got, second.aborts)
	}
	for want, producers := range map[string]map[int64]producer.Latest{
		"b=1":       nil,
		"empty b=1": {7: {Offset: -1}}, // only the marker has the producer's epoch
	} {
		third := round{from: 3, nowMs: horizonMs, producers: producers}.run(t, second.log)
		if got := format(t, third.log); got != want || !third.removed {
			t.Errorf("the third round leaves %q, want %q; removed: %v", got, want, third.removed)
		}
	}
}

func TestTombstonesStayBehindABatchThatIsTooLargeToCompact(t *testing.T) {
	tooLarge := parse(t, buildBatch(t, record.BuilderOptions{Compression: record.Compression{Codec: record.Gzip}},
		"a="+strings.Repeat("1", 200)))
	log := round{}.run(t, parseLog(t, "a=1 a= b=1")).log // the tombstone has its delete horizon
	r := NewRound(Config{Dirty: NewDirty(3, nil, plenty, 100), Upper: 3, NowMs: horizonMs, RemovesTombstones: true})
	if res, err := r.Filter(tooLarge, nil, horizonMs); err != nil || res.Skipped == nil {
		t.Fatalf("the batch is not skipped: %v", err)
	}
	if res, err := r.Filter(log[0], nil, horizonMs); err != nil || res.RemovedTombstone || res.Batch == nil {
		t.Errorf("the tombstone has gone, so the record that it deletes returns: %v", err)
	}
}
