package round

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

func (l *modelLog) addMany(n int, value string) {
	for range n {
		l.add(fmt.Sprint("key ", l.end()), value)
	}
}

func (l *modelLog) loseFrom(offset int) {
	l.all = slices.Clone(l.all[:offset])
	l.uncleanElections++
	l.elect(l.Broker)
}

// newSlow returns a simulation whose topic "events" takes many rounds to upload. "brief" has the same leader.
func newSlow(t *testing.T) (*sim, *Writer) {
	s, w, _ := newCalm(t)
	s.log("brief").elect(s.log("events").Broker)
	s.log("events").addMany(600, "old")
	s.room = 10
	s.whole(w)
	s.recordTime, s.uploaded = time.Second, 0
	return s, w
}

// busyRound writes ten records and a point, which must come in time and have all of "brief".
func (s *sim) busyRound() *archive.Point {
	s.t.Helper()
	s.log("events").addMany(9, "new")
	s.log("brief").add("event", "new")
	p := s.round(s.newWriter())
	if took := s.now.Sub(p.Key.Time()); took > 2*time.Minute || p.Topics["brief"].IsBehind() || p.Key.Number() > 50 {
		s.t.Fatalf("%s took %v, and has %+v", p.Key, took, p.Totals())
	}
	_, err := s.newWriter().Collect(s.t.Context(), p)
	s.must(err)
	s.must(s.checkPoint(p.Key))
	return p
}

func TestALongPruneUploadsEachRecordOnceBesideWholePoints(t *testing.T) {
	s, _ := newSlow(t)
	s.prune("events")
	rounds := int64(0)
	for ; s.node().Prune != nil; rounds++ {
		if p := s.busyRound(); !p.Key.IsWhole() {
			t.Fatalf("%s is behind", p.Totals().FirstBehind)
		}
	}
	if want := 606 + 10*rounds; rounds < 10 || s.uploaded != want {
		t.Errorf("%d offsets in %d rounds, want %d", s.uploaded, rounds, want)
	}
}

func TestTheTailsOfALongPruneAreCleanUnlessATopicWasDeletedMeanwhile(t *testing.T) {
	for _, deletes := range []bool{false, true} {
		t.Run(fmt.Sprint(deletes), func(t *testing.T) {
			s, w := newSlow(t)
			s.prune("events", "accounts")
			s.log("accounts").add("plain", "few")
			s.busyRound()
			if deletes {
				s.create("table", 1)
			}
			for s.node().Prune != nil {
				s.busyRound()
			}
			for name, isSuspect := range map[string]bool{"events": deletes, "purged": deletes, "brief": true} {
				in, err := archive.TakeInventory(t.Context(), w.Bucket, name, cmp.Or(s.topics[name], &modelTopic{}).id)
				s.must(err)
				if (len(in.Unaccounted) > 0) != isSuspect {
					t.Errorf("%s may be in %v", name, in.Unaccounted)
				}
			}
			if e := s.whole(w).Topics["accounts"].Partitions[0].Extents[0]; e.Object.In(archive.Tails) {
				t.Errorf("a pruned topic is in %s", e.Object)
			}
		})
	}
}

func TestACancelledPruneEndsItsUploadsAndKeepsThePoints(t *testing.T) {
	s, _ := newSlow(t)
	s.prune("events")
	s.busyRound()
	s.change(func(b *coord.Bucket) { b.Prune = nil })
	s.uploaded = 0
	if p := s.busyRound(); s.uploaded != 10 || p.PrunedBelow != 0 || len(p.Topics["events"].Partitions[0].Recopy.Extents) > 0 {
		t.Errorf("%d offsets were uploaded, and the point has %+v", s.uploaded, p.Head)
	}
}

func TestALongUploadOnlyDelaysItsPartition(t *testing.T) {
	s, _ := newSlow(t)
	whole := archive.Key(s.node().Whole).Time().UnixMilli()
	s.log("events").addMany(500, "burst")
	for p := s.busyRound(); !p.Key.IsWhole(); p = s.busyRound() {
		if got := p.Topics["events"].Partitions[0].AsOfMs; got != whole {
			t.Fatalf("the copy is as of %d, want %d", got, whole)
		}
	}
}

func TestNewRecordsHaveABackupWhileThoseOfAnUndoAreUploaded(t *testing.T) {
	s, w := newSlow(t)
	l := s.log("events")
	l.start = 595
	s.whole(w)
	l.start = 0
	for p := s.busyRound(); !p.Key.IsWhole(); p = s.busyRound() {
		if got := p.Topics["events"].Partitions[0].End; got != l.end() {
			t.Fatalf("the copy ends at %d, and the log at %d", got, l.end())
		}
	}
}

func TestAnOfflinePartitionDoesNotPreventAPrune(t *testing.T) {
	s, w, _ := newCalm(t) // "events" shares its tails with "brief"
	s.log("table").addMany(20, "value")
	s.whole(w)
	s.log("events").elect(cluster.NoBroker)
	s.log("table").elect(cluster.NoBroker)
	s.create("brief", 1)
	s.prune("table")
	s.round(w)
	p := s.round(w)
	_, err := w.Collect(t.Context(), p)
	s.must(err)
	if node := s.node(); node.Prune != nil || node.Unpruned.First != "table-0" || s.has("secret") {
		t.Errorf("the node is %+v, and the records are there: %v", node, s.has("secret"))
	}
	s.log("events").elect(0)
	s.must(s.checkPoint(s.round(w).Key))
}

func TestUploadsOfACompactedLogFollowItsNewRecords(t *testing.T) {
	for name, retention := range map[string]time.Duration{"one leader": 0, "many leaders": 24 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			s, w, _ := newCalm(t)
			l := s.log("table")
			l.addMany(1000, "value")
			s.deleteRetention = retention
			s.whole(w)
			s.uploaded, s.recordBytes = 0, 80
			for round := range 100 {
				l.add("hot", "first")
				l.add("hot", fmt.Sprint(round))
				l.compact(s.now, retention)
				if retention > 0 {
					l.elect(1 - l.Broker)
				}
				s.whole(w)
			}
			s.must(s.checkPoint(s.whole(w).Key))
			if s.uploaded > 400 {
				t.Errorf("%d offsets were uploaded for 200", s.uploaded)
			}
		})
	}
}

func TestAPointIsPartialIfRecordsOfItsCutWereDeletedBeforeTheirUpload(t *testing.T) {
	s, w, _ := newCalm(t)
	l := s.log("events")
	l.addMany(30, "unprocessed")
	l.floor = 20 // as if after the cut, which has the start 0
	if p := s.round(w); !p.Topics["events"].IsBehind() {
		t.Errorf("the copy is %+v", p.Topics["events"])
	}
	l.start = 20
	s.whole(w)
}

func TestThePointBeforeALossStaysUntilItIsReleased(t *testing.T) {
	s, w, _ := newCalm(t)
	l := s.log("events")
	l.addMany(20, "precious")
	before := s.whole(w)
	l.loseFrom(5)
	l.addMany(30, "later")
	want := []archive.Loss{{Topic: "events", TopicID: before.Topics["events"].ID.String(), From: 5, To: 23}}
	s.prune()
	for i := range 3 {
		p := s.whole(s.newWriter())
		if len(p.Kept) != 1 || p.Kept[0].Point != before.Key || !slices.Equal(p.Kept[0].Losses, want) {
			t.Fatalf("it keeps %+v", p.Kept)
		}
		if i == 0 {
			s.bucket[string(p.Key)][30]++ // only the node still knows
		}
		s.now = s.now.Add(2 * s.history)
		s.cycle(s.newWriter())
		s.must(s.checkPoint(before.Key))
	}
	s.release()
	head, err := w.Load(t.Context(), archive.Key(s.node().Point))
	s.must(err)
	if _, err := w.Collect(t.Context(), head); err != nil || s.bucket[string(before.Key)] != nil {
		t.Errorf("without a new point, as in a full bucket, the released one stays: %v", err)
	}
	s.verifyAfterCollection(w, s.whole(w))
}

func TestATopicFromTheTrashContinuesItsCopy(t *testing.T) {
	s, w, last := newCalm(t)
	trashed := s.topics["events"]
	delete(s.topics, "events")
	s.whole(w)
	s.topics["renamed"], s.uploaded = trashed, 0
	trashed.logs[0].loseFrom(2)
	p := s.whole(w)
	s.must(s.checkPoint(p.Key))
	if s.uploaded != 0 || len(p.Kept) != 1 || p.Kept[0].Point != last.Key {
		t.Errorf("%d offsets were uploaded, and it keeps %+v", s.uploaded, p.Kept)
	}
}

func TestAPointDoesNotExpireWhileATopicIsRestoredFromIt(t *testing.T) {
	s, w, last := newCalm(t)
	s.create("brief", 1)
	waiting := coord.TrashedTopic{Topic: "back", TopicID: cluster.TopicID{9}, Marker: 1,
		Partitions: map[int32]cluster.DeletedPartition{0: {Replicas: []cluster.BrokerID{0}}},
		Source:     &coord.BucketSource{Point: string(last.Key), Topic: "brief"}}
	path := coord.TrashedTopicPath(waiting.TopicID)
	_, err := s.store.Multi(t.Context(), coord.Create(coord.TrashPath, nil), coord.Create(path, coord.EncodeTrashedTopic(waiting)))
	s.must(err)
	s.now = s.now.Add(2 * s.history)
	_, err = w.Collect(t.Context(), s.whole(w))
	s.must(cmp.Or(err, s.checkPoint(last.Key)))
	s.prune()
	s.verifyAfterCollection(w, s.whole(w))
}

func TestTheWindowFollowsTheLink(t *testing.T) {
	p := paceOf(time.Minute)
	for bytesPerSecond, want := range map[int64]window{10_000: windowMin, 1 << 18: 15 << 18, 100e6: windowMax} {
		took := time.Duration(windowMax) * time.Second / time.Duration(bytesPerSecond)
		if got := p.after(UploadsPerBroker, archive.ObjectBytes, took); got != want {
			t.Errorf("at %d bytes a second it is %d, want %d", bytesPerSecond, got, want)
		}
	}
}
