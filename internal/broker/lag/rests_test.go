package lag

import (
	"slices"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
)

// sampleOf adds a group to a history as Sample does. One member has all partitions, and unless ahead is given, each
// offset has a record. It returns the codes of the findings.
func sampleOf(h *History, g Group, ahead *klammapi.Ahead) (codes []string) {
	g.Name, g.ahead = "g", map[klammapi.Position]*klammapi.Ahead{}
	for _, p := range h.resting([]Group{g})[0] {
		if g.ahead[p] = ahead; ahead == nil {
			g.ahead[p] = &klammapi.Ahead{Record: &p.Offset}
		}
	}
	if g.Members > 0 && g.owners == nil {
		g.owners = map[cluster.TopicPartition]string{}
		for _, o := range g.Offsets {
			g.owners[o.TopicPartition] = "m"
		}
	}
	h.add([]Group{g}, true)
	state := finding.State{Brokers: []klammapi.Broker{{Controller: true}}, Groups: h.Behind(all, all)}
	for _, f := range state.Findings() {
		codes = append(codes, f.Code)
	}
	return codes
}

func running(offsets ...Offset) Group { return Group{Members: 1, Offsets: offsets} }

// An hour has 120 samples.
func TestHealthyGroupsRaiseNoAlarm(t *testing.T) {
	commitsEvery := func(n int) func(int) Group {
		return func(i int) Group { return running(at("t", 0, 10*(i-i%n), 10*i), at("t", 1, 10*(i-i%n), 10*i)) }
	}
	for name, groupAt := range map[string]func(i int) Group{
		"an hourly job": func(i int) Group {
			next := 10 * (i - i%120)
			if i%120 >= 116 {
				return running(at("t", 0, next, 10*i))
			}
			return Group{Offsets: []Offset{at("t", 0, next, 10*i)}}
		},
		"an hourly job with assign()": func(i int) Group {
			g := Group{Offsets: commitsEvery(120)(i).Offsets}
			if i%120 < runningFor {
				g.Committed = ageOf(i%120) + 1
			}
			return g
		},
		"a commit every three minutes": commitsEvery(6),
		"a commit every four minutes":  commitsEvery(8),
		"a commit every five minutes":  commitsEvery(10),
		"a record every hour":          func(i int) Group { return running(at("t", 0, max(i-1, 0)/120, i/120)) },
		"one partition after another": func(i int) Group {
			return running(at("t", 0, min(10*i, 2000), 2000), at("t", 1, max(10*i-2000, 0), 9000))
		},
		"an old offset of another topic": func(i int) Group {
			g := running(at("t", 0, 100*i, 100*i), at("old", 0, 0, 500))
			g.owners = map[cluster.TopicPartition]string{{Topic: "t"}: "m"}
			return g
		},
	} {
		h := &History{}
		for i := range 400 {
			if got := sampleOf(h, groupAt(i), nil); len(got) > 0 {
				t.Errorf("%s: sample %d has the findings %q", name, i, got)
				break
			}
		}
	}
}

// samplesUntil returns the number of samples until a finding appears, or -1.
func samplesUntil(code string, sample func(i int) []string) int {
	for i := range 200 {
		if slices.Contains(sample(i), code) {
			return i
		}
	}
	return -1
}

func TestAPoisonRecordIsFoundAsSoonAfterASkipAndAFailover(t *testing.T) {
	h, now := &History{}, 0
	standAt := func(offset int, generation int32) int {
		return samplesUntil("group-stuck", func(int) []string {
			now++
			g := running(at("t", 0, 100*now, 100*now), at("t", 1, offset, 500+now))
			g.Generation = generation
			return sampleOf(h, g, nil)
		})
	}
	first, skipped, reset := standAt(104, 1), standAt(105, 1), standAt(300, 2)
	h = &History{}
	if failover := standAt(300, 2); first != 10 || skipped != 10 || reset != 10 || failover != 10 {
		t.Errorf("found after %d, %d, %d and %d samples, want 10", first, skipped, reset, failover)
	}
}

func TestAMemberThatKeepsCrashingAtARecordIsFound(t *testing.T) {
	h := &History{}
	got := samplesUntil("group-stuck", func(i int) []string {
		return sampleOf(h, Group{Members: 1 - i%2, Generation: int32(i), Offsets: []Offset{at("t", 0, 104, 200)}}, nil)
	})
	if got != 40 {
		t.Errorf("found after %d samples, want 40: ten minutes with a member", got)
	}
}

func TestAJobWithLongRestsIsOnlyReportedUntilItHasCommittedOnce(t *testing.T) {
	h := &History{}
	for i := range 400 {
		if got := sampleOf(h, running(at("t", 0, 10*(i-i%40), 10*i)), nil); len(got) > 0 && i >= 40 {
			t.Fatalf("sample %d has the findings %q", i, got)
		}
	}
}

func TestTheTimeBeforeARecordIsReadableDoesNotCount(t *testing.T) {
	for name, before := range map[string]*klammapi.Ahead{
		"a marker":      {},
		"a transaction": {Transaction: &klammapi.OpenTransaction{Offset: 104, Age: 1}},
	} {
		h := &History{}
		got := samplesUntil("group-stuck", func(i int) []string {
			if i < 100 {
				return sampleOf(h, running(at("t", 0, 104, 105)), before)
			}
			return sampleOf(h, running(at("t", 0, 104, 106)), nil)
		})
		if got != 119 {
			t.Errorf("%s: found after %d samples, want 119", name, got)
		}
	}
}

func TestAConsumerThatKeepsSeekingBackToARecordIsFound(t *testing.T) {
	h := &History{}
	got := samplesUntil("group-stuck", func(i int) []string {
		next := 104
		if i%2 == 1 { // an auto-commit between the poll and the seek
			next = 500 + i
		}
		return sampleOf(h, running(at("t", 0, 100*i, 100*i), at("t", 1, next, 500+i)), nil)
	})
	if got != 12 {
		t.Errorf("found after %d samples, want 12", got)
	}
	sampleOf(h, running(at("t", 0, 1300, 1300), at("t", 1, 513, 513)), nil)
	rests := h.Trends(klammapi.TrendQuery{Groups: []string{"g"}, Rates: true}, all, all)["g"].Rests
	isStuck := func(r klammapi.Rest) bool {
		return klammapi.Judge(klammapi.Reading{Position: r.Position, End: 513, Consumer: klammapi.MemberConsumer,
			Ahead: &klammapi.Ahead{Record: &r.Offset}, Rest: &r}).IsStuck()
	}
	if !slices.ContainsFunc(rests, func(r klammapi.Rest) bool { return r.Offset == 104 && isStuck(r) }) {
		t.Errorf("while it is away, the rests are %+v", rests)
	}
}

func TestAPartitionThatStaysPausedAfterASkipAsksForARestart(t *testing.T) {
	h := &History{}
	for i := range 30 {
		sampleOf(h, running(at("t", 0, 100*i, 100*i), at("t", 1, 104+i/15, 500+i)), nil)
		if i != 14 && i != 29 {
			continue
		}
		if stuck := h.Behind(all, all)[0].Stuck; len(stuck) != 1 || stuck[0].FollowsSkip != (i == 29) {
			t.Errorf("sample %d: %+v", i, stuck)
		}
	}
}
