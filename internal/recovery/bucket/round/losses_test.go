package round

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// wantKept checks the losses of the kept points, as "TOPIC FROM-TO DOUBT".
func (s *sim) wantKept(p *archive.Point, want ...string) {
	s.t.Helper()
	var got []string
	for _, k := range p.Kept {
		for _, l := range k.Losses {
			got = append(got, fmt.Sprintf("%s %d-%d %s", l.Topic, l.From, l.To, l.Doubt))
		}
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("it keeps %q, want %q", got, want)
	}
}

// outlastHistory writes a point after the history, and collects.
func (s *sim) outlastHistory() {
	s.now = s.now.Add(2 * s.history)
	s.cycle(s.newWriter())
}

func TestAnAdoptionKeepsWhatOnlyTheBucketHas(t *testing.T) {
	shorten := func(s *sim) { s.log("events").all = slices.Clone(s.log("events").all[:20]) }
	for name, c := range map[string]struct {
		setBack func(*sim)
		rebuild *coord.Rebuild
		want    []string
	}{
		"only the store": {setBack: func(*sim) {}},
		"a shorter log":  {setBack: shorten, want: []string{"events 20-100 "}},
		"other records in the same epoch": {want: []string{"events 20-100 "},
			setBack: func(s *sim) { shorten(s); s.log("events").addMany(200, "other") }},
		"no leader": {want: []string{"events 3-100 not-compared"},
			setBack: func(s *sim) { s.log("events").elect(cluster.NoBroker) }},
		"missing topics": {want: []string{"late 0-5 ", "empty 0-0 "},
			setBack: func(s *sim) { delete(s.topics, "late"); delete(s.topics, "empty") }},
		"an expired base":   {setBack: func(s *sim) { s.outlastHistory(); shorten(s) }, want: []string{"events 20-100 "}},
		"a restore":         {setBack: shorten, rebuild: &coord.Rebuild{}, want: []string{"events 20-100 "}},
		"a restore with at": {setBack: shorten, rebuild: &coord.Rebuild{Earlier: true}},
	} {
		t.Run(name, func(t *testing.T) {
			s, w, _ := newCalm(t)
			snapshot := s.node()
			s.log("events").addMany(97, "precious")
			s.create("late", 1)
			s.create("empty", 1)
			s.log("late").addMany(5, "precious")
			s.whole(w)
			topics := maps.Clone(s.topics)
			c.setBack(s)
			last := archive.Key(s.node().Point)
			s.change(func(b *coord.Bucket) { *b, b.Rebuild = snapshot, c.rebuild })
			s.must(w.Adopt(t.Context(), allow))
			s.outlastHistory()
			s.wantKept(s.round(w), c.want...)
			if c.want != nil {
				s.topics = topics
				s.must(s.checkPoint(last))
			}
		})
	}
}

func TestAnUnreadablePointLeavesTheEarlierCopies(t *testing.T) {
	for name, c := range map[string]struct {
		isLost, returns bool
		want            []string
	}{
		"the log is complete":  {},
		"the log is lost":      {isLost: true, want: []string{"events 3-3 unreadable-point"}},
		"the file is put back": {isLost: true, returns: true, want: []string{"events 3-23 "}},
	} {
		t.Run(name, func(t *testing.T) {
			s, w, _ := newCalm(t)
			l := s.log("events")
			l.addMany(20, "precious")
			link := string(s.whole(w).Key)
			newest, file := s.whole(w).Key, s.bucket[link]
			delete(s.bucket, link)
			l.elect(cluster.NoBroker)
			s.outlastHistory()
			if got := s.round(w).Topics["events"].Partitions[0]; got.End != 3 || got.Unread != newest || !s.has("precious") {
				t.Fatalf("the copy is %+v", got)
			}
			if c.returns {
				s.bucket[link] = file
			}
			l.elect(0)
			if c.isLost {
				l.loseFrom(3)
				l.lostIn = l.Epoch
			}
			s.outlastHistory()
			s.wantKept(s.whole(w), c.want...)
			if !s.has("precious") {
				t.Error("the records are gone")
			}
		})
	}
}

func TestTheCopyOfAPartitionWithoutALeaderNeedsNoEarlierPoint(t *testing.T) {
	s, w, p := newCalm(t)
	delete(s.bucket, string(p.Chain[0]))
	s.log("events").elect(cluster.NoBroker)
	s.must(s.checkPoint(s.round(w).Key))
}

func TestAPointThatWasNeverConfirmedIsKeptForItsRecords(t *testing.T) {
	s, w, _ := newCalm(t)
	node := s.node()
	s.log("events").addMany(20, "precious")
	node.Tried = []string{string(s.whole(w).Key)}
	s.change(func(b *coord.Bucket) { *b = node })
	s.log("events").loseFrom(5)
	s.wantKept(s.whole(w), "events 5-23 ")
}

func TestBothOfTwoPointsThatBecomeUnreadableInTurnAreKept(t *testing.T) {
	s, w, _ := newCalm(t)
	l := s.log("events")
	var want []archive.Key
	for range 2 {
		l.addMany(20, "precious")
		link := s.whole(w).Key
		want = append(want, s.whole(w).Key)
		delete(s.bucket, string(link))
		l.elect(cluster.NoBroker)
		s.round(s.newWriter()) // the second time, the copies fall back to this point
		w = s.newWriter()
		l.elect(0)
		l.loseFrom(3)
		l.lostIn = l.Epoch
	}
	var got []archive.Key
	for _, k := range s.whole(w).Kept {
		got = append(got, k.Point)
	}
	if !slices.Equal(got, want) {
		t.Errorf("it keeps %v, want %v", got, want)
	}
}

func TestALowerEpochInACompactedLog(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*modelLog)
		want []string
	}{
		"an older leader returns": {func(*modelLog) {}, []string{"table 10-40 "}},
		"another one follows it": {func(l *modelLog) { l.lostIn = l.Epoch; l.addMany(1, "v"); l.elect(0) },
			[]string{"table 10-40 "}},
		"compaction has hidden the epoch from a follower": {then: func(l *modelLog) { l.addMany(1, "v"); l.elect(0) }},
	} {
		t.Run(name, func(t *testing.T) {
			s, w, _ := newCalm(t)
			l := s.log("table")
			l.addMany(10, "v")
			s.whole(w)
			l.elect(1)
			l.addMany(30, "v")
			s.whole(w)
			l.epochs = l.epochs[:1]
			l.addMany(70, "v")
			l.elect(0)
			c.then(l)
			s.wantKept(s.whole(w), c.want...)
		})
	}
}

func TestDamageOnTheLeadersDiskDoesNotStopTheCopyAfterIt(t *testing.T) {
	s, w, _ := newCalm(t)
	l := s.log("events")
	l.damaged = []int64{1}
	for range 3 {
		l.addMany(20, "later")
		p := s.whole(w)
		s.must(s.checkPoint(p.Key))
		s.wantKept(p)
		if e := p.Topics["events"].Partitions[0].Extents[0]; e.Object.In(archive.Tails) {
			t.Fatalf("%s stays, with the records of other topics", e.Object)
		}
	}
}

func TestAFormerLeaderReportsItsHole(t *testing.T) {
	topic := Topic{Name: "t", Leaders: []Leader{{1, 5}}}
	present, former := topic.leadership(0), topic.leadership(0)
	former.Epoch = cluster.NoLeaderEpoch
	c := &cut{State: State{Topics: []Topic{topic}}, marks: map[cluster.BrokerID]map[Leadership]*Mark{
		1: {present: {Leadership: present}}, 2: {former: {Leadership: former, HoleMs: 7, Hole: 10}}}}
	c.addLosses()
	if m := c.mark(&topic, 0); m.HoleMs != 7 || m.Hole != 10 {
		t.Errorf("the mark is %+v", m)
	}
}
