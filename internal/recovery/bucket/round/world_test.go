package round

import (
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/logfile"
)

// entry is a record. Its key is "txn N", "commit N", "offset", or any other.
type entry struct {
	offset     int64
	key, value string
}

func (e entry) batch() []byte {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: e.offset})
	b.Append(0, []byte(e.key), []byte(e.value))
	batch, _ := b.Build() // without compression it cannot fail
	return batch
}

// modelLog is a partition. all has every record at its offset, also those that compaction has removed.
type modelLog struct {
	Leader
	all              []entry
	removed          map[int64]bool
	epochs           []logfile.EpochStart
	floor, start     int64
	expires          map[int64]time.Time // of tombstones
	tombstonesBelow  int64               // of the removed ones
	compacted        int64
	uncleanElections int
	startMoves       int
	lostIn           cluster.LeaderEpoch
	damaged          []int64 // on the disk
}

func (l *modelLog) end() int64 { return int64(len(l.all)) }

func (l *modelLog) add(key, value string) { l.all = append(l.all, entry{l.end(), key, value}) }

func (l *modelLog) elect(broker cluster.BrokerID) {
	l.Leader = Leader{broker, l.Epoch + 1}
	l.epochs = slices.DeleteFunc(slices.Clone(l.epochs), func(e logfile.EpochStart) bool { return e.Start >= l.end() })
	l.epochs = append(l.epochs, logfile.EpochStart{Epoch: l.Epoch, Start: l.end()})
}

func (l *modelLog) compact(now time.Time, deleteRetention time.Duration) {
	if l.compacted == l.end() {
		return
	}
	seen := map[string]bool{}
	for _, e := range slices.Backward(l.all) {
		if e.value == "" && e.offset >= l.compacted {
			l.expires[e.offset] = now.Add(deleteRetention)
		}
		isExpired := !seen[e.key] && e.value == "" && now.After(l.expires[e.offset])
		if isExpired {
			l.tombstonesBelow = max(l.tombstonesBelow, e.offset+1)
		}
		l.removed[e.offset], seen[e.key] = seen[e.key] || isExpired, true
	}
	l.compacted = l.end()
}

type modelTopic struct {
	id   cluster.TopicID
	logs []*modelLog
}

// world is a cluster of two brokers, which goes on between any two effects of a writer.
type world struct {
	rand   *rand.Rand
	now    time.Time
	topics map[string]*modelTopic
	serial int

	deleteRetention time.Duration
	recordBytes     int64 // the size that a mark claims for a record

	txn      int
	unmarked []*modelLog // of the transaction that is being committed
	paused   bool
	quietIn  cluster.LeaderEpoch // the coordinator's epoch if it has written no marker since the pause; otherwise -1
	marks    map[cluster.BrokerID][]Mark
	cuts     map[cluster.BrokerID]uint64
}

func newWorld(seed uint64) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 0)), now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC),
		topics: map[string]*modelTopic{}, marks: map[cluster.BrokerID][]Mark{}, cuts: map[cluster.BrokerID]uint64{}}
	for _, name := range []string{"events", "table", "brief", cluster.GroupOffsetsTopic, cluster.TransactionStateTopic} {
		w.create(name, 1)
	}
	w.create("accounts", 2)
	w.deleteRetention = 15 * time.Millisecond // it ends within a round, since each effect takes a millisecond
	w.recordBytes = pieceBytes / 8
	return w
}

func (w *world) create(name string, partitions int) {
	w.serial++
	t := &modelTopic{id: cluster.TopicID{1, byte(w.serial), byte(w.serial >> 8)}}
	for n := range partitions {
		t.logs = append(t.logs, &modelLog{removed: map[int64]bool{}, expires: map[int64]time.Time{}})
		t.logs[n].elect(cluster.BrokerID((w.serial + n) % 2))
	}
	w.topics[name] = t
}

func (w *world) log(topic string) *modelLog { return w.topics[topic].logs[0] }

func (w *world) step() {
	w.serial++
	value, events := fmt.Sprint(w.serial), w.log("events")
	switch n := w.rand.IntN(100); {
	case n < 20:
		events.add("event", value)
		w.log("brief").add("event", value)
	case n < 35:
		w.log("table").add(fmt.Sprint(w.rand.IntN(4)), []string{value, value, ""}[w.rand.IntN(3)])
	case n < 50:
		w.log("accounts").add("plain", value)
		w.log(cluster.GroupOffsetsTopic).add("offset", fmt.Sprint(w.log("accounts").end()))
	case n < 85:
		w.stepTransaction()
	case n < 87:
		w.paused = false // its second is over
	case n < 91:
		w.log("table").compact(w.now, w.deleteRetention)
	case n < 94: // DeleteRecords, or its undo
		events.start = events.floor + w.rand.Int64N(events.end()-events.floor+1)
		events.startMoves++
	case n < 95:
		events.floor = events.start
	case n < 97:
		events.all = slices.Clone(events.all[:events.start+w.rand.Int64N(events.end()-events.start+1)])
		events.uncleanElections++
		events.elect(1 - events.Broker)
	case n < 99:
		l := w.log(slices.Sorted(maps.Keys(w.topics))[w.rand.IntN(len(w.topics))])
		l.elect(1 - l.Broker)
	default:
		w.create("brief", 1+w.rand.IntN(2))
	}
}

func (w *world) stepTransaction() {
	switch {
	case len(w.unmarked) > 0:
		w.unmarked[0].add(fmt.Sprint("commit ", w.txn), "x")
		w.unmarked, w.quietIn = w.unmarked[1:], -1
	case !w.paused:
		w.txn++
		w.unmarked = w.topics["accounts"].logs
		for _, l := range w.unmarked {
			l.add(fmt.Sprint("txn ", w.txn), "x")
		}
	}
}

func (w *world) cut(broker cluster.BrokerID, req CutRequest) ([]Mark, error) {
	coordinator := w.log(cluster.TransactionStateTopic)
	if req.Step == PauseCommits {
		w.marks[broker], w.cuts[broker] = nil, req.Cut
		if coordinator.Broker == broker {
			for w.paused = true; len(w.unmarked) > 0; {
				w.stepTransaction()
			}
			w.quietIn = coordinator.Epoch
		}
	}
	if w.cuts[broker] != req.Cut {
		return nil, errFault
	}
	for name, t := range w.topics {
		for n, l := range t.logs {
			if l.Broker == broker && StepOf(name) == req.Step && (l != coordinator || w.quietIn == l.Epoch) {
				id := Leadership{cluster.TopicPartition{Topic: name, Partition: int32(n)}, t.id.String(), l.Epoch}
				m := Mark{Leadership: id, Start: l.start, Stable: l.end(), End: l.end(), Base: l.start,
					Bytes: (l.end() - l.start) * w.recordBytes, Epochs: l.epochs, CompactedBelow: l.compacted}
				if name == "table" {
					m.MaxCompactionLag, m.DeleteRetention = math.MaxInt64, w.deleteRetention
				}
				w.marks[broker] = append(w.marks[broker], m)
			}
		}
	}
	w.paused = w.paused && req.Step != ResumeCommits
	return w.marks[broker], nil
}

// fill returns an object of at most room offsets.
func (w *world) fill(req CopyRequest, room int64) (object []byte, copied []Copied) {
	// Version 1 has the values in clear, so tests can search for them. Without a key file there is no error.
	o, _ := archive.Plain(nil).NewObject(req.Object, archive.Format{}, nil)
	for _, r := range req.Ranges {
		if room == 0 {
			break
		}
		t := w.topics[r.Topic]
		if t.id.String() != r.TopicID || t.logs[r.Partition].Epoch != r.Epoch {
			copied = append(copied, Copied{Failed: "its leadership has changed"})
			continue
		}
		l, gaps := t.logs[r.Partition], false
		from := min(max(r.From, l.floor), r.To)
		to := min(r.To, from+room)
		if slices.ContainsFunc(l.damaged, func(offset int64) bool { return offset >= from && offset < to }) {
			copied = append(copied, Copied{Failed: "a batch is damaged"})
			continue
		}
		for _, e := range l.all[from:to] {
			if l.removed[e.offset] {
				gaps = true
				continue
			}
			o.Add(e.batch())
		}
		c := Copied{Extent: o.Extent(from, to), CompactedBelow: l.compacted}
		o.EndExtent()
		c.Gaps = gaps
		if from >= l.epochs[len(l.epochs)-1].Start {
			c.Tombstones = map[bool]Tombstones{true: SomeRemoved, false: AllKept}[l.tombstonesBelow > from]
		}
		copied, room = append(copied, c), room-(to-from)
	}
	return o.Seal(), copied
}

func (w *world) state() (s State) {
	for _, name := range slices.Sorted(maps.Keys(w.topics)) {
		t := Topic{Name: name, ID: w.topics[name].id, LostIn: map[int32]cluster.LeaderEpoch{}}
		for n, l := range w.topics[name].logs {
			t.Leaders, t.LostIn[int32(n)] = append(t.Leaders, l.Leader), l.lostIn
		}
		s.Topics = append(s.Topics, t)
	}
	s.Sum = fmt.Sprint(s.Topics)
	s.Write = func(to io.Writer) error { _, err := io.WriteString(to, s.Sum); return err }
	return s
}

// snapshot copies the logs, by the ids of their topics.
func (w *world) snapshot() map[cluster.TopicID][]modelLog {
	logs := map[cluster.TopicID][]modelLog{}
	for _, t := range w.topics {
		for _, l := range t.logs {
			logs[t.id] = append(logs[t.id], *l)
		}
	}
	return logs
}
