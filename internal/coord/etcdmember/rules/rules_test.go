package rules

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// listOf makes a member of each letter: v is a voter, l a learner, n an added entry that has never run, and f a founder
// that has never run. The first has the id 1, the name "1" and the address h1, and so on. A dash leaves a number out.
func listOf(letters string) (l List) {
	for i, c := range letters {
		m := Member{ID: uint64(i + 1), Name: fmt.Sprint(i + 1), URL: fmt.Sprint("http://h", i+1),
			Learner: c == 'l' || c == 'n', HasRun: c == 'v' || c == 'l'}
		if c == 'n' {
			m.Name = ""
		}
		if c != '-' {
			l = append(l, m)
		}
	}
	return l
}

// allLists returns the letters of all lists of n brokers.
func allLists(n int) (all []string) {
	if n == 0 {
		return []string{""}
	}
	for _, rest := range allLists(n - 1) {
		for _, c := range "vlnf-" {
			all = append(all, string(c)+rest)
		}
	}
	return all
}

func votes(letters string) int { return strings.Count(letters, "v") + strings.Count(letters, "f") }

func TestTheStepsOfAMemberWithoutData(t *testing.T) {
	for _, c := range []struct {
		list  string
		n     Newcomer
		empty int
		want  Step
	}{
		{"", Newcomer{Peers: 3}, 0, Found},
		{"", Newcomer{Peers: 1, Replace: true}, 0, Found},
		{"", Newcomer{Peers: 3, Replace: true}, 1, AwaitFounders},
		{"", Newcomer{Peers: 3, Replace: true}, 2, Found},
		{"", Newcomer{Peers: 3, Replace: true, Founders: 2}, 0, AwaitFounders},
		{"", Newcomer{Peers: 3, Replace: true, Founders: 2}, 1, Found},
		{"", Newcomer{Peers: 2, Former: true}, 1, AwaitCluster},
		{"", Newcomer{Peers: 3, Former: true, Replace: true}, 2, AwaitCluster},
		{"", Newcomer{Peers: 1, Former: true}, 0, RefuseLostCluster},
		{"fvv", Newcomer{FoundingID: 1, Former: true, Replace: true}, 0, Found},
		{"nvv", Newcomer{}, 0, Join},
		{"nvv", Newcomer{Replace: true}, 0, Join},
		{"vvv", Newcomer{FoundingID: 1}, 0, RefuseLostVotes},
		{"lvv", Newcomer{}, 0, RefuseLostVotes},
		{"vvv", Newcomer{Replace: true}, 0, Replace},
		{"-vv", Newcomer{}, 0, RefuseUnlisted},
		{"-vv", Newcomer{Replace: true}, 0, Replace},
	} {
		c.n.Name, c.n.URL = "1", "http://h1"
		if got := c.n.Next(listOf(c.list), c.empty); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestAReplacementLeavesOneEntryThatHasNeverRun(t *testing.T) {
	for _, letters := range allLists(4) {
		for _, url := range []string{"http://h1", "http://h2", "http://new"} {
			n, l := Newcomer{Name: "1", URL: url, Replace: true}, listOf(letters+"v")
			remove, add := n.Replacement(l)
			for _, m := range remove {
				if n.Next(l, 0) != Replace || m.Name != n.Name && m.URL != url {
					t.Fatalf("%s at %s: removes %v in the step %q", letters, url, m, n.Next(l, 0))
				}
				l = l.Others(m.ID)
			}
			if add {
				if err := l.MayAdd(n.Name, url); err != nil {
					t.Fatalf("%s at %s: %v", letters, url, err)
				}
				l = append(l, Member{ID: 9, URL: url, Learner: true})
			}
			own, _ := l.ByURL(url)
			if _, hasTwo := l.Others(own.ID).ByName(n.Name); hasTwo || own.HasRun || n.Next(l, 0) != Join {
				t.Fatalf("%s at %s: %s with %v", letters, url, n.Next(l, 0), l)
			}
		}
	}
}

func TestPeersOnlyAgreeIfTheyHaveTheSameEntry(t *testing.T) {
	n := Newcomer{URL: "http://h1"}
	lists := []List{listOf("-v"), listOf("fv"), listOf("vv"), {{ID: 9, URL: n.URL}}}
	for i, a := range lists {
		for j, b := range lists {
			got, ok := n.Agreed([]List{nil, a, nil, slices.Concat(b, listOf("--v"))})
			if ok != (i == j) || ok && !slices.Equal(got, a) {
				t.Errorf("lists %d and %d: %v, %v", i, j, got, ok)
			}
		}
	}
}

func TestWhoseDataADirectoryHas(t *testing.T) {
	l := listOf("vvn")
	for id, want := range map[uint64]Data{1: Own, 2: Foreign, 3: Own, 4: Removed} {
		if got, lone := l.DataOf("1", id, false), l.DataOf("1", id, true); got != want || lone != Foreign {
			t.Errorf("the data with id %d is %s; if it is lone, %s", id, got, lone)
		}
	}
}

func TestAWithdrawalKeepsAVoterAndItsData(t *testing.T) {
	for letters, want := range map[string][2]bool{"vv": {}, "lv": {true, true}, "nv": {true, true}, "-v": {false, true}} {
		if entry, data := listOf(letters).Withdrawal("http://h1"); [2]bool{entry, data} != want {
			t.Errorf("%s: removes the entry: %v, the data: %v", letters, entry, data)
		}
	}
}

func TestWhichBrokerBecomesAClient(t *testing.T) {
	for err, want := range map[error][2]bool{nil: {}, errors.New("full"): {}, ErrRemoved: {true, true}, ErrNotAdded: {true, false}} {
		if got := [2]bool{BecomesClient(err, false), BecomesClient(err, true)}; got != want {
			t.Errorf("%v: %v without and with its member in the file", err, got)
		}
	}
}

func TestABrokerAndAnAddressHaveOneMember(t *testing.T) {
	l := listOf("vn")
	if l.MayAdd("1", "http://h3") == nil || l.MayAdd("3", "http://h2") == nil || l.MayAdd("3", "http://h3") != nil {
		t.Error("only a new broker at a new address may be added")
	}
}

func TestTheLastVoterStays(t *testing.T) {
	for _, rest := range allLists(3) {
		for _, who := range []string{"1", "h1"} {
			if m, err := listOf("v" + rest).Leaving(who); m.ID != 1 || (err == nil) != (votes(rest) > 0) {
				t.Fatalf("%s of v%s: %v, %v", who, rest, m, err)
			}
			if m, err := listOf("-" + rest).Leaving(who); err == nil {
				t.Fatalf("%s of -%s: %v", who, rest, m)
			}
		}
	}
}

func TestWhichBrokersDependOnTheFirstMember(t *testing.T) {
	for _, c := range []struct {
		list   string
		broker Broker
		want   bool
	}{
		{"vv", Broker{"1", []string{"1"}}, true},
		{"vv", Broker{"2", []string{"1"}}, true},
		{"vv", Broker{"9", []string{"1"}}, true},
		{"vv", Broker{"9", []string{"1", "2"}}, false},
		{"vvl", Broker{"9", []string{"1", "3"}}, true},
		{"vvv", Broker{"9", []string{"1", "4"}}, true},
		{"lv", Broker{"9", []string{"1"}}, false},
		{"vv", Broker{"9", nil}, true},
		{"vv", Broker{"1", nil}, false},
		{"vvv", Broker{"9", nil}, false},
	} {
		l := listOf(c.list)
		if got := l.Dependents(l[0], []Broker{c.broker}); slices.Contains(got, c.broker.Name) != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestEachVoterCampaignsInATurnOfItsOwn(t *testing.T) {
	for _, rest := range allLists(4) {
		l := listOf("v" + rest)
		for i, m := range l.Voters()[1:] {
			if place, of := l.CampaignTurn(m.ID, 1); place != i || of != votes(rest) {
				t.Fatalf("v%s: %v has place %d of %d", rest, m, place, of)
			}
		}
	}
}

func TestOnlyVotersMakeAQuorum(t *testing.T) {
	for _, c := range []struct {
		list    string
		counted uint64 // the members up to this id
		want    bool
	}{
		{"v", 1, true}, {"vl", 1, true}, {"vv", 1, false}, {"vvv", 1, false}, {"vvv", 2, true}, {"vlvv", 2, false},
		{"vvvv", 2, false}, {"vvvvv", 3, true},
	} {
		if got := listOf(c.list).IsQuorum(func(id uint64) bool { return id <= c.counted }); got != c.want {
			t.Errorf("the first %d of %s: IsQuorum = %v, want %v", c.counted, c.list, got, c.want)
		}
	}
}

func TestTheAddressOfAPeer(t *testing.T) {
	for name, c := range map[string]struct {
		configured   Addresses
		failed, want string
	}{
		"not configured":               {nil, "h1", "h1"},
		"the listed one first":         {Addresses{"1": "new"}, "", "h1"},
		"then the configured one":      {Addresses{"1": "new"}, "h1", "new"},
		"then the listed one again":    {Addresses{"1": "new"}, "new", "h1"},
		"the file has that of another": {Addresses{"1": "h2"}, "h1", "h1"},
		"two have swapped":             {Addresses{"1": "h2", "2": "h1"}, "h2", "h2"},
	} {
		if got := c.configured.Choose(listOf("vv"), "h1", c.failed); got != c.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestTheRemedyForEachStateOfADisk(t *testing.T) {
	for s, want := range map[Space][2]Remedy{
		{}:                            {GiveWay, Continue},
		{AtQuota: true}:               {GiveWay, Continue},
		{IsFull: true}:                {Continue, ClearAlarm},
		{IsFull: true, AtQuota: true}: {Continue, Continue},
		{IsFull: true, IsAside: true}: {Continue, AskForRestart},
		{IsAside: true}:               {Continue, Continue},
	} {
		byFree := map[int64]Remedy{SpaceMin - 1: want[0], SpaceMin: Continue, SpaceEnough - 1: Continue, SpaceEnough: want[1]}
		for s.Free = range byFree {
			if got := s.Remedy(); got != byFree[s.Free] {
				t.Errorf("%+v: %s", s, got)
			}
		}
	}
}

func TestAMemberOnlyStepsAsideIfTheOthersCanContinue(t *testing.T) {
	for _, rest := range allLists(4) {
		l := listOf("v" + rest)
		sound := slices.Repeat([]Report{{HasSpace: true}}, len(l)-1)
		if err := l.MayStepAside(1, sound); (err == nil) != (votes(rest) >= 2) {
			t.Fatalf("v%s: %v", rest, err)
		}
		if listOf("l"+rest).MayStepAside(1, sound) == nil {
			t.Fatalf("l%s: the learner steps aside", rest)
		}
		for i := range sound {
			for _, r := range []Report{{}, {HasSpace: true, Err: errors.New("cut off")}} {
				if l.MayStepAside(1, slices.Replace(slices.Clone(sound), i, i+1, r)) == nil {
					t.Fatalf("v%s: steps aside with report %d of %+v", rest, i, r)
				}
			}
		}
	}
}

func TestOneMemberStepsAsideAtATime(t *testing.T) {
	for last, want := range map[string]bool{"": true, "1": true, "2": false, "9": true} {
		if err := listOf("vvvn").MayTakeTurn(1, last); (err == nil) != want {
			t.Errorf("after broker %q: %v", last, err)
		}
	}
}

func TestWhichDatabaseIsDefragmentedNext(t *testing.T) {
	for _, c := range []struct {
		leaderWants bool
		reports     []Report
		want        uint64
	}{
		{false, []Report{{}, {}}, 0},
		{true, []Report{{}, {}}, 2},
		{true, []Report{{}, {Wants: true}}, 3},
		{true, []Report{{Wants: true}, {Busy: true}}, 0},
		{true, []Report{{Wants: true}, {Err: errors.New("down")}}, 0},
	} {
		if m, ok := listOf("vvv").Defragments(2, c.leaderWants, c.reports); m.ID != c.want || ok != (c.want > 0) {
			t.Errorf("%+v: %v, %v", c, m, ok)
		}
	}
}
