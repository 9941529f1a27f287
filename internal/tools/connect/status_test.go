package connect

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// replay applies lines of "SECOND KEY [STATE WORKER GENERATION]". A line without a state is a tombstone.
func replay(lines ...string) *statuses {
	s := new(statuses)
	for _, line := range lines {
		var second, generation int64
		var key, state, worker string
		var value []byte
		if n, _ := fmt.Sscan(line, &second, &key, &state, &worker, &generation); n > 2 {
			value, _ = json.Marshal(map[string]any{"state": state, "trace": nil, "worker_id": worker, "generation": generation})
		}
		s.add("status-"+key, value, time.Unix(second, 0))
	}
	return s
}

func summary(all []klammapi.Connector) string {
	var lines []string
	for _, c := range all {
		lines = append(lines, fmt.Sprintf("%s %s: %s %v", c.Name, c.Shown(), c.TaskStates(), c.Topics))
	}
	return strings.Join(lines, "; ")
}

func TestRecordsLeadToTheStateThatWorkersShow(t *testing.T) {
	const running = "1 connector-a RUNNING w:1 2"
	for name, c := range map[string]struct {
		records []string
		want    string
	}{
		"names with dashes, digits and colons": {[]string{"1 connector-a-1:b RUNNING w:1 2", "1 task-a-1:b-10 FAILED w:1 2",
			"1 task-a-1:b-2 RUNNING w:1 2", "1 topic-t:connector-a-1:b used"}, "a-1:b running: 1 running, 1 failed [t]"},
		"a late stop of the former worker": {[]string{running, "1 task-a-0 RUNNING w:2 3", "2 task-a-0 UNASSIGNED w:1 3"},
			"a running: 1 running []"},
		"a stop in a later generation": {[]string{running, "1 task-a-0 RUNNING w:2 3", "2 task-a-0 UNASSIGNED w:2 4"},
			"a running: 1 unassigned []"},
		"a group that began again": {[]string{running, "1 task-a-0 RUNNING w:1 30", "2 task-a-0 FAILED w:1 1"},
			"a running: 1 failed []"},
		"a restart": {[]string{running, "1 task-a-0 FAILED w:1 2", "2 task-a-0 RESTARTING w:1 2"},
			"a running: 1 restarting []"},
		"a stopped connector": {[]string{running, "1 task-a-0 RUNNING w:1 2", "2 connector-a STOPPED w:1 2", "2 task-a-0"},
			"a stopped: none []"},
		"a deleted connector": {[]string{running, "2 connector-a", "1 task-a-0 FAILED w:1 2"}, ""},
		"the same name again": {[]string{running, "2 connector-a", "3 connector-a PAUSED w:1 3", "1 task-a-1 FAILED w:1 2",
			"3 task-a-0 PAUSED w:1 3", "1 topic-old:connector-a used"}, "a paused: 1 paused []"},
		"a reset of its topics": {[]string{running, "1 topic-t:connector-a used", "2 topic-t:connector-a"}, "a running: none []"},
		"keys without a name": {[]string{"1 connector- RUNNING w:1 1", "1 task-0 FAILED w:1 1", "1 task-a-x FAILED w:1 1",
			"1 topic-t used", running}, "a running: none []"},
	} {
		if got := summary(replay(c.records...).connectors()); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMemoryFollowsTheStateAndNotTheLog(t *testing.T) {
	once := []string{"1 connector-a RUNNING w:1 2", "1 task-a-0 FAILED w:1 2", "1 topic-t:connector-a used"}
	if one, many := replay(once...).bytes, replay(slices.Repeat(once, 100)...).bytes; one != many {
		t.Errorf("%d bytes after one round, and %d after a hundred", one, many)
	}
}

func TestTheCauseIsTheInnermostException(t *testing.T) {
	for trace, want := range map[string]string{
		"":                              "",
		"a.Outer: only\r\n\tat a.B.c\n": "a.Outer: only",
		"a.Outer: x\n\tat a\nCaused by: a.Mid\n\tat b\nCaused by: a.Root: why\n\tSuppressed: c\n\tCaused by: d": "a.Root: why",
		"x" + strings.Repeat("é", causeBytes): "x" + strings.Repeat("é", causeBytes/2-1) + "…",
	} {
		if got := causeOf(trace); got != want {
			t.Errorf("causeOf(%q) = %q, want %q", trace, got, want)
		}
	}
}

func workersGroup(name string, urls ...string) klammapi.Group {
	return klammapi.Group{Name: name, State: "stable", Connect: true, Members: len(urls), Workers: urls}
}

func TestAWorkerIsOnlyGoneIfItsGroupWouldShowIt(t *testing.T) {
	plain := []string{"1 connector-a RUNNING w:1 2", "1 task-a-0 RUNNING w:2 2"}
	mirror := []string{"1 connector-a RUNNING host/old->new-17 2"}
	rebalancing := klammapi.Group{Name: "g", State: "preparingrebalance", Connect: true, Members: 2}
	for name, c := range map[string]struct {
		records  []string
		groups   []klammapi.Group
		noOthers bool
		want     string
	}{
		"one has died, one is idle": {plain, []klammapi.Group{workersGroup("x", "http://x:1/"),
			workersGroup("g", "http://w:1/", "http://w:3/")}, false, "g: w:1 up, w:2 gone, w:3 up"},
		"all have died":           {plain, []klammapi.Group{workersGroup("x", "http://x:1/")}, true, ": w:1 gone, w:2 gone"},
		"the group may be hidden": {plain, nil, false, ": w:1 unknown, w:2 unknown"},
		"a rebalance":             {plain, []klammapi.Group{rebalancing}, true, ": w:1 unknown, w:2 unknown"},
		"a group without answer":  {plain, []klammapi.Group{{Name: "g"}}, true, ": w:1 unknown, w:2 unknown"},
		"MirrorMaker": {mirror, []klammapi.Group{workersGroup("old-mm2", "NOTUSED")}, true,
			"old-mm2: host/old->new-17 up"},
		"two of MirrorMaker": {mirror, []klammapi.Group{workersGroup("old-mm2", "NOTUSED", "NOTUSED")}, true,
			"old-mm2: host/old->new-17 unknown"},
		"MirrorMaker has stopped": {mirror, []klammapi.Group{workersGroup("old-mm2")}, true, "old-mm2: host/old->new-17 gone"},
		"MirrorMaker with a group.id": {mirror, []klammapi.Group{workersGroup("own", "NOTUSED")}, true,
			": host/old->new-17 unknown"},
	} {
		cluster := clusterOf("s", replay(c.records...).connectors(), c.groups, func() bool { return c.noOthers })
		var workers []string
		for _, w := range cluster.Workers {
			workers = append(workers, fmt.Sprint(w.ID, " ", w.State))
		}
		if got := cluster.Group + ": " + strings.Join(workers, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTheLagIsThatOfTheGroupWhichTheTasksUse(t *testing.T) {
	s := replay("1 connector-plain RUNNING w:1 1", "1 connector-moved RUNNING w:1 1", "1 connector-cluster RUNNING w:1 1",
		"1 connector-new RUNNING w:1 1", "1 connector-source RUNNING w:1 1", "1 topic-out:connector-source used")
	in := []string{"in"}
	groups := []klammapi.Group{workersGroup("connect-cluster", "http://w:1/"), {Name: "connect-plain", Topics: in, Behind: 1},
		{Name: "connect-moved", Topics: in, Behind: 2}, {Name: "own", Connector: "moved", Topics: in, Behind: 3},
		{Name: "connect-source", Topics: in, Behind: 4}, {Name: "connect-new"}}
	var got []string
	for _, c := range clusterOf("s", s.connectors(), groups, nil).Connectors {
		got = append(got, fmt.Sprintf("%s %s %d", c.Name, c.Group, c.Behind))
	}
	want := []string{"cluster  -1", "moved own 3", "new connect-new -1", "plain connect-plain 1", "source  -1"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheRestartGoesToALiveWorkerWhateverTheNames(t *testing.T) {
	const name, query = `a b/'$(c)'?#`, "/restart?includeTasks=true&onlyFailed=true"
	const path = "/connectors/a%20b%2F%27$%28c%29%27%3F%23" + query
	for _, c := range []struct {
		worker string
		live   []string
		want   string
	}{
		{"w:2", []string{"https://w:1/", "https://w:2/", "https://w:3/"}, "https://w:2" + path},
		{"w:2", []string{"https://w:1/"}, "https://w:1" + path},
		{"[::1]:8083", nil, "http://[::1]:8083" + path},
		{"w:1/admin?", nil, ""},
		{"user@w:1", nil, ""},
		{"old->new", nil, ""},
	} {
		connector := klammapi.Connector{Name: name, ConnectStatus: klammapi.ConnectStatus{State: "RUNNING", Worker: "w:1"},
			Tasks: []klammapi.ConnectTask{{ConnectStatus: klammapi.ConnectStatus{State: "FAILED", Worker: c.worker}}}}
		cluster := clusterOf("s", []klammapi.Connector{connector}, []klammapi.Group{workersGroup("g", c.live...)},
			func() bool { return false })
		want := []string{"curl", "-X", "POST", c.want}
		if c.want == "" {
			want = nil
		}
		if got := shell.Words(cluster.Connectors[0].Restart); !slices.Equal(got, want) {
			t.Errorf("worker %s: got %q, want %q", c.worker, got, want)
		}
	}
}
