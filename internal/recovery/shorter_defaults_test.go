package recovery_test

import (
	"slices"
	"strings"
	"testing"
)

// keeping returns a cluster whose files have one more line, with a topic t of three records on all brokers.
func keeping(t *testing.T, line string, ids ...int32) *site {
	s := newSite(t)
	s.useFile(line)
	s.Start(ids...)
	s.Create("t", ids)
	return s
}

// useFile gives later starts these lines.
func (s *site) useFile(lines ...string) {
	s.Settings = map[string]string{"log.retention.check.interval.ms": "20", "log.cleaner.backoff.ms": "20"}
	for _, line := range lines {
		key, value, _ := strings.Cut(line, "=")
		s.Settings[key] = value
	}
}

func (s *site) restartWith(id int32, lines ...string) {
	s.Helper()
	s.Stop(id)
	s.useFile(lines...)
	s.Start(id)
}

// undoDefaults waits until the records of t are hidden, and brings them back.
func (s *site) undoDefaults(cause string) (said string) {
	s.Helper()
	s.awaitStart("t", 3)
	s.AwaitFinding("retention-shortened", true)
	s.First().AwaitOutput(s, "audit", cause+", which changes")
	said, _ = s.First().Command(s, "", "undo brokers --yes", 0)
	s.AwaitFinding("retention-shortened", false)
	s.First().Command(s, "", "topic create probe retention.ms=1 cleanup.policy=delete", 0) // its expiry shows a later retention check
	s.Produce("probe", 0)
	s.awaitStart("probe", 3)
	s.First().ReadValues(s, "t", 3)
	return said
}

func TestAStartThatKeepsLessCanBeUndone(t *testing.T) {
	for former, now := range map[string]string{
		"log.retention.hours=-1":    "log.retention.ms=1",
		"log.retention.bytes=-1":    "log.retention.bytes=0",
		"log.retention.minutes=600": "log.retention.ms=1",
	} {
		t.Run(former, func(t *testing.T) {
			s := keeping(t, former, 1)
			s.restartWith(1, now)
			s.awaitStart("t", 3)
			s.restartWith(1, now)
			key, _, _ := strings.Cut(now, "=")
			if said := s.undoDefaults("start broker 1"); !strings.Contains(said, "set "+key+"=") {
				t.Errorf("the undo does not say what it has set:\n%s", said)
			}
		})
	}
}

func TestCompactionWaitsForTheUndoOfAStart(t *testing.T) {
	s := keeping(t, "log.cleanup.policy=delete", 1)
	s.restartWith(1, "log.cleanup.policy=compact")
	s.AwaitFinding("retention-shortened", true)
	s.First().AwaitOutput(t, "topic describe t", "because a change can still be undone")
}

func TestAStartWithoutCompactionCanBeUndone(t *testing.T) {
	s := newSite(t)
	s.useFile("log.cleanup.policy=compact", "log.retention.ms=1")
	s.Start(1)
	s.First().Command(t, "", "topic create t", 0)
	s.First().Command(t, "a:1\nb:2\nc:3\n", "produce t --key-separator :", 0)
	s.restartWith(1, "log.retention.ms=1")
	s.undoDefaults("start broker 1")
}

func TestAnUndoStoresNothingIfTheFileIsRightAgain(t *testing.T) {
	s := keeping(t, "log.retention.ms=-1", 1)
	s.restartWith(1, "log.retention.ms=1")
	s.awaitStart("t", 3)
	s.restartWith(1, "log.retention.ms=-1")
	s.undoDefaults("start broker 1")
	if stored := s.Tool("configs --describe --entity-type brokers --entity-default"); strings.Contains(stored, "retention") {
		t.Errorf("the undo has stored %s", stored)
	}
}

func TestAStartMakesNoEntryUnlessItKeepsLess(t *testing.T) {
	s := keeping(t, "log.retention.hours=1", 1)
	s.restartWith(1, "log.retention.minutes=60")
	s.restartWith(1, "log.retention.hours=2")
	s.setBrokers("log.retention.ms", "-1")
	s.restartWith(1, "log.retention.ms=1")
	if list, _ := s.First().Command(t, "", "undo list -o name", 0); list != "" {
		t.Fatalf("the entries are %s", list)
	}
	s.First().Command(t, "", "config unset brokers log.retention.ms --yes", 0)
	s.awaitStart("t", 3)
	s.First().Command(t, "", "undo brokers --yes", 0)
	s.First().ReadValues(t, "t", 3)
}

func TestARollingRestartThatKeepsLessCanBeUndone(t *testing.T) {
	s := keeping(t, "log.retention.ms=-1", 1, 2, 3)
	for _, id := range []int32{3, 2, 1} {
		s.restartWith(id, "log.retention.ms=1")
		s.WantEnds("t", 3)
	}
	s.undoDefaults("start broker 1")
}

func TestTheRemovalOfABrokerThatKeptMoreCanBeUndone(t *testing.T) {
	for name, remove := range map[string]func(*site){
		"forget":     func(s *site) { s.Stop(2); s.First().Command(s, "", "broker forget 2 --yes", 0) },
		"unregister": func(s *site) { s.Stop(2); s.Tool("cluster unregister --id 2") },
		"decommission": func(s *site) {
			s.First().Command(s, "", "broker decommission 2 --yes", 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.useFile("log.retention.ms=1")
			s.Start(1)
			s.useFile("log.retention.ms=-1")
			s.Start(2)
			s.AwaitFinding("defaults-differ", true)
			s.Create("t", []int32{1})
			remove(s)
			s.undoDefaults("forget broker 2")
		})
	}
}

func TestAStartWithAShorterHistoryKeepsTheRestorePoints(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	old := s.point()
	s.Stop(1)
	s.Settings["bucket.history.ms"] = "0"
	s.Start(1)
	s.AwaitFinding("retention-shortened", true)
	isThere := func() bool { return slices.Contains(s.allObjects(), old.Key) }
	for range 5 { // a collection follows each
		s.point()
	}
	if !isThere() {
		t.Fatal("the point is gone")
	}
	id := s.awaitEntries("start broker 1, which changes bucket.history.ms from 172800000 to 0: the settings")[0]
	s.klamm("undo apply "+id+" --dry-run", 0, "Put bucket.history.ms=172800000 back")
	s.klamm("undo purge "+id+" --yes", 0, "")
	s.Await("the point expires", func() bool { return !isThere() })
}
