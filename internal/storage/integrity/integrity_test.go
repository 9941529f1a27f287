package integrity

import (
	"reflect"
	"testing"

	"klamm/internal/protocol/cluster"
)

const (
	none     = cluster.NothingMissing
	unproven = cluster.EndUnproven
	end      = cluster.EndMissing
	all      = cluster.AllMissing
	segments = cluster.SegmentsMissing
)

var reached = cluster.StateEpochs{Leader: 7, Partition: 3}

func everyCombination(t *testing.T) []Facts {
	if reflect.TypeFor[Facts]().NumField() != 10 || reflect.TypeFor[Dir]().NumField() != 3 {
		t.Fatal("a fact was added or removed: list it here")
	}
	out := []Facts{{Reached: reached}}
	vary := func(values int, set func(*Facts, int)) {
		for _, f := range out {
			for v := 1; v < values; v++ {
				set(&f, v)
				out = append(out, f)
			}
		}
	}
	vary(int(PowerCut)+1, func(f *Facts, v int) { f.Dir.Stop = Stop(v) })
	vary(int(EndsLost)+1, func(f *Facts, v int) { f.Dir.Ends = Ends(v) })
	vary(int(NoTrace)+1, func(f *Facts, v int) { f.Files = Files(v) })
	vary(int(DirsMissing)+1, func(f *Facts, v int) { f.Dirs = Dirs(v) })
	vary(3, func(f *Facts, v int) { f.Noted = []cluster.MissingRecords{none, end, all}[v] })
	vary(2, func(f *Facts, _ int) { f.Dir.OlderCopy = true })
	vary(2, func(f *Facts, _ int) { f.Short, f.FormerEnd = true, 7 })
	vary(2, func(f *Facts, _ int) { f.Hole = true })
	vary(2, func(f *Facts, _ int) { f.HasRecords = true })
	vary(2, func(f *Facts, _ int) { f.PartialRegister = true })
	return out
}

// isProven states the proof of a complete log positively, whereas Judge lists the doubts.
func isProven(f Facts) bool {
	stop := f.Dir.Stop == Clean && f.Dir.Ends != EndsLost || f.Dir.Stop == Killed && f.Dir.Ends == EndsKnown || f.Dir.Stop == Unknown && f.Files != Present
	files := f.Files == Present || f.Files == NeverWritten ||
		f.Files == NoTrace && (f.Dirs == AllDirsHere || f.Dirs == DirsNotCompared && f.PartialRegister)
	return stop && files && !f.Dir.OlderCopy && !f.Short && !f.Hole && f.Noted == none
}

func TestEveryCombinationOfFacts(t *testing.T) {
	rules := map[string]func(Facts, Verdict) bool{
		"a log is complete if and only if that is proven": func(f Facts, v Verdict) bool { return (v.Missing == none) == isProven(f) },
		"every doubt has a reason":                        func(_ Facts, v Verdict) bool { return (v.Missing == none) == (v.Reason == "") },
		"only a hole makes the end meaningless":           func(f Facts, v Verdict) bool { return (v.Missing == segments) == f.Hole },
		"a lost log has no files or records":              func(f Facts, v Verdict) bool { return v.Missing != all || f.Files != Present && !f.HasRecords },
		"an unproven log only lacks a clean stop": func(f Facts, v Verdict) bool {
			f.Dir.Stop, f.Dir.Ends = Clean, EndsNotKept
			return v.Missing != unproven || isProven(f)
		},
		"a log is complete as far as it reaches, unless files are lost": func(_ Facts, v Verdict) bool {
			return v.Missing <= end && v.CompleteTo == reached || v.Missing > end && v.CompleteTo == cluster.StateEpochs{}
		},
		"more evidence does not lessen a doubt": func(f Facts, v Verdict) bool {
			short, older, noted, missing := f, f, f, f
			short.Short, older.Dir.OlderCopy, noted.Noted, missing.Dirs = true, true, max(f.Noted, end), DirsMissing
			return min(Judge(short).Missing, Judge(older).Missing, Judge(noted).Missing, Judge(missing).Missing) >= v.Missing
		},
		"a clean restart neither ends nor adds a doubt about missing records": func(f Facts, v Verdict) bool {
			next := Facts{Noted: Lasting(f), Hole: f.Hole, HasRecords: f.HasRecords}
			if f.Files != Present && !f.HasRecords {
				next.Files = NeverWritten
			}
			after := Judge(next).Missing
			return after == v.Missing || v.Missing == unproven && after == none
		},
		"a hole is remembered after the log was cut there": func(f Facts, _ Verdict) bool { return !f.Hole || Lasting(f) >= end },
	}
	facts := everyCombination(t)
	for name, holds := range rules {
		for _, f := range facts {
			if v := Judge(f); !holds(f, v) {
				t.Errorf("%s, but %+v gives %+v", name, f, v)
				break
			}
		}
	}
}

func TestVerdictsAboutMissingFiles(t *testing.T) {
	for name, c := range map[string]struct {
		facts Facts
		want  cluster.MissingRecords
	}{
		"the directory was removed":                   {Facts{Files: Vanished}, all},
		"a power cut may have removed it":             {Facts{Files: Vanished, Dir: Dir{Stop: PowerCut}}, end},
		"it was lost before the power cut":            {Facts{Files: Vanished, Dir: Dir{Stop: PowerCut}, Noted: all}, all},
		"the log dir was emptied":                     {Facts{Files: Removed}, all},
		"the checkpoints are gone":                    {Facts{Files: Unrecorded}, end},
		"a new disk":                                  {Facts{Files: NoTrace, Dirs: DirsMissing}, all},
		"a new disk, and some records are copied":     {Facts{Files: NoTrace, Dirs: DirsMissing, HasRecords: true}, end},
		"a new disk beside a dir of Kafka":            {Facts{Files: NoTrace, Dirs: DirsMissing, PartialRegister: true}, end},
		"the lost directory was put back":             {Facts{Noted: all}, end},
		"a kill, and the ends show that it was empty": {Facts{Files: NoTrace, Dir: Dir{Stop: Killed, Ends: EndsKnown}}, none},
		"one of the dirs has lost its ends":           {Facts{Files: NoTrace, Dir: Worst(Dir{Stop: Killed}, Dir{Stop: Killed, Ends: EndsLost}, Dir{})}, end},
	} {
		if got := Judge(c.facts).Missing; got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
