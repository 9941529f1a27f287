package retention

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"klamm/internal/config"
)

// sample has ten segments with ten offsets and 100 bytes each. Two are hidden, and four more have expired.
func sample() Log {
	l := Log{Start: 20, HighWatermark: 100, End: 100, NowMs: 1000, FirstMs: 1, Settings: keeping(450)}
	for i := range int64(10) {
		l.Segments = append(l.Segments, Segment{Base: 10 * i, Bytes: 100, NewestMs: 100 * i})
	}
	return l
}

func keeping(ms int64) config.Retention {
	return config.Retention{Delete: true, Compact: true, Ms: ms, Bytes: -1}
}

// examples has a hold for each row, and the verdict about the sample on a short volume.
var examples = []struct {
	hold                             Hold
	floor, start, withoutUndo, yield int64
	compacts, tombstones             bool
}{
	{Hold{Reason: Trash}, 0, 20, 60, 0, false, false},
	{Hold{Reason: Undo, From: 15, Retention: keeping(-1), ChangedMs: 900}, 15, 60, 60, 15, false, false},
	{Hold{Reason: UndoUnwritable, From: 10, Retention: keeping(-1)}, 10, 60, 10, 60, true, true},
	{Hold{Reason: UndoUnreadable}, 0, 20, 0, 60, true, true},
	{Hold{Reason: BackupNotAdopted}, 20, 20, 20, 60, true, true},
	{Hold{Reason: BackupRunning}, 60, 60, 60, 60, true, true},
	{Hold{Reason: StartUnconfirmed}, 60, 60, 60, 60, true, true}, // an undo would not bring expired records back
	{Hold{Reason: UnknownLog}, 0, 20, 0, 0, false, false},
	{Hold{Reason: LostSegments}, 0, 20, 0, 0, false, false},
	{Hold{Reason: UnknownSettings}, 20, 20, 20, 20, false, false},
	{Hold{Reason: OtherDefaults, Retention: keeping(650)}, 40, 40, 40, 40, true, true},
	{Hold{Reason: Clock, AheadMs: 300}, 30, 30, 30, 30, true, true},
	{Hold{Reason: ReplicaBehind}, 60, 60, 60, 60, true, false},
}

func TestEachRowOfTheTable(t *testing.T) {
	l := sample()
	l.Pressure = Short
	for i, r := range rules {
		want := examples[i]
		v := Judge(l, []Hold{want.hold})
		got := want
		got.hold.Reason, got.floor, got.start = r.reason, v.Floor, v.Start
		got.withoutUndo, got.yield = v.FloorWithoutUndo, v.Yield
		got.compacts, got.tombstones = v.Compaction.Allowed, v.Compaction.RemovesTombstones
		if got != want {
			t.Errorf("%s: the verdict is %+v", r.reason, v)
		}
	}
}

func TestAllCombinationsOfHolds(t *testing.T) {
	for name, change := range map[string]func(*Log){
		"by time":      func(*Log) {},
		"by size":      func(l *Log) { l.Settings.Ms, l.Settings.Bytes = -1, 300 },
		"unreplicated": func(l *Log) { l.HighWatermark = 35 },
		"all expired":  func(l *Log) { l.NowMs = 5000 },
		"all hidden":   func(l *Log) { l.Start, l.Settings.Ms, l.Erases = 100, -1, true },
	} {
		for _, pressure := range []Pressure{Roomy, Crowded, Short} {
			l := sample()
			l.Pressure = pressure
			change(&l)
			t.Run(fmt.Sprint(name, " at pressure ", pressure), func(t *testing.T) { checkCombinations(t, l) })
		}
	}
}

func checkCombinations(t *testing.T, l Log) {
	verdicts := make([]Verdict, 1<<len(examples))
	for set := range verdicts {
		var holds []Hold
		for i, e := range examples {
			if set&(1<<i) != 0 {
				holds = append(holds, e.hold)
			}
		}
		v := Judge(l, holds)
		verdicts[set] = v
		want := func(holdsTrue bool, fault string) {
			if !holdsTrue {
				t.Fatalf("%s: %+v with %+v", fault, v, holds)
			}
		}
		want(max(v.Start, v.FloorWithoutUndo, v.Yield) <= l.HighWatermark, "unreplicated records go")
		want(v.Floor <= min(v.Start, v.FloorWithoutUndo, v.Yield) && l.baseOf(v.Segments) <= v.Floor,
			"the offsets are out of order")
		want(l.Pressure == Short || v.Yield == v.Floor && !v.Compaction.Yielded, "a hold gives way too early")
		want(v == verdicts[0] || len(Explain(l, holds).Holds) > 0, "records stay without a reason")
		for i := range examples {
			fewer := verdicts[set&^(1<<i)]
			want(v.Floor <= fewer.Floor && v.Start <= fewer.Start && v.FloorWithoutUndo <= fewer.FloorWithoutUndo &&
				v.Yield <= fewer.Yield,
				"a further hold deletes more")
			want(!v.Compaction.Allowed || fewer.Compaction.Allowed, "a further hold allows compaction")
			want(!v.Compaction.RemovesTombstones || fewer.Compaction.RemovesTombstones, "a further hold removes tombstones")
		}
	}
}

func TestOneEntryKeepsFromTheRetentionWhatAnotherHasHidden(t *testing.T) {
	l := sample()
	holds := []Hold{{Reason: Undo, Retention: l.Settings}, {Reason: Undo, From: 20, Retention: keeping(-1)}}
	if v := Judge(l, holds); v.Floor != 0 {
		t.Errorf("the floor is %d", v.Floor)
	}
	if x := Explain(l, holds); len(x.Holds) != 1 || x.Holds[0].Bytes != 600 {
		t.Errorf("the explanation is %+v", x)
	}
}

func TestCompactionWaitsForAnUndoOnlyWithOlderRecords(t *testing.T) {
	holds := []Hold{{Reason: Undo, ChangedMs: 500}}
	newer, overdue := sample(), sample()
	newer.FirstMs, overdue.Overdue = 501, true
	for i, l := range []Log{sample(), newer, overdue} {
		if v := Judge(l, holds); v.Compaction.Allowed != (i > 0) || v.UndoStopsCompaction != (i == 0) {
			t.Errorf("log %d: %+v", i, v)
		}
	}
}

func TestTheStandingOfTheOldestSegment(t *testing.T) {
	for want, change := range map[Standing]func(*Log){
		Due:          func(*Log) {},
		Empty:        func(l *Log) { l.Start = l.End },
		Unlimited:    func(l *Log) { l.Settings.Ms = -1 },
		Small:        func(l *Log) { l.Settings.Ms, l.Settings.Bytes = -1, 750 },
		Young:        func(l *Log) { l.Settings.Ms = math.MaxInt64 },
		Unreplicated: func(l *Log) { l.HighWatermark = 25 },
	} {
		l := sample()
		change(&l)
		if got, _ := l.Oldest(); got != want {
			t.Errorf("the standing is %s, want %s", got, want)
		}
	}
}

func TestAVolumeTakesTheOldestSegmentsAndProtectedTopicsLast(t *testing.T) {
	unordered := sample()
	unordered.Segments[0].NewestMs = 150
	all := slices.Concat(
		sample().Candidates(10, Candidate{Reason: Undo, Topic: "protected", Rank: Rank{Protected: true}}),
		sample().Candidates(10, Candidate{Reason: Undo, Topic: "later", Rank: Rank{SinceMs: 2}}),
		sample().Candidates(10, Candidate{Reason: UndoUnreadable, Topic: "not yet"}),
		unordered.Candidates(29, Candidate{Reason: Undo, Topic: "a", Rank: Rank{SinceMs: 1}}),
		sample().Candidates(30, Candidate{Reason: Undo, Topic: "b", Rank: Rank{SinceMs: 1}}),
	)
	order := []string{"b10", "b20", "a10", "a20", "b30", "later10", "protected10"}
	for bytes, count := range map[int64]int{0: 0, 1: 1, 100: 1, 101: 2, 600: 6, 10_000: 7} {
		var got []string
		for _, i := range Choose(all, Need{Pressure: Crowded, Bytes: bytes}) {
			got = append(got, fmt.Sprint(all[i].Topic, all[i].End))
		}
		if !slices.Equal(got, order[:count]) {
			t.Errorf("for %d bytes, %v give way", bytes, got)
		}
	}
}
