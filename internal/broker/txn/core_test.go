package txn

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/protocol/cluster"
)

// script drives a core. Its records are committed at once, and its markers are held until the test responds to them.
type script struct {
	t       *testing.T
	core    *Core
	now     Time
	tokens  Token
	answers map[Token]any
	markers []Marker
	asked   []Effect // questions to the store and to leaders
	appends []Append // of the last step
	refuse  bool     // state records
	hold    bool     // state records, in held
	held    []AppendID
	lastID  int64
}

func newScript(t *testing.T) *script {
	s := &script{t: t, now: 1000, answers: map[Token]any{}, core: New(Config{MaxTimeoutMs: 100_000, ExpirationMs: 500_000})}
	s.step(Loaded{Epoch: 5})
	return s
}

func (s *script) step(ev Event) {
	events := []Event{ev}
	for len(events) > 0 {
		ev, events = events[0], events[1:]
		for _, e := range s.core.Step(s.now, ev) {
			switch e := e.(type) {
			case Reply:
				s.answers[e.Token] = e.Value
			case Append:
				s.appends = append(s.appends, e)
				switch {
				case s.hold:
					s.held = append(s.held, e.ID)
				case s.refuse:
					events = append(events, Appended{e.ID, cluster.NotEnoughReplicas})
				default:
					events = append(events, Appended{Append: e.ID})
				}
			case TakeProducerID:
				s.lastID++
				events = append(events, ProducerIDTaken{ID: e.ID, ProducerID: s.lastID})
			case SendMarker:
				s.markers = append(s.markers, e.Marker)
			case AskTopic, AskCreations, AskProducer:
				s.asked = append(s.asked, e)
			}
		}
	}
}

// release commits the records that were held.
func (s *script) release() {
	held := s.held
	s.hold, s.held = false, nil
	for _, id := range held {
		s.step(Appended{Append: id})
	}
}

// ask returns the reply, or nil while the request waits.
func (s *script) ask(r Request) any {
	s.tokens++
	token := s.tokens
	s.step(r.WithToken(token))
	return s.answers[token]
}

func (s *script) init(id int64, epoch int16) any {
	return s.ask(InitProducer{ID: "x", TimeoutMs: 60_000, ProducerID: id, Epoch: epoch})
}

func (s *script) add(id int64, epoch int16, partitions ...int32) any {
	r := AddPartitions{ID: "x", ProducerID: id, Epoch: epoch}
	for _, p := range partitions {
		r.Partitions = append(r.Partitions, topicT(p))
	}
	return s.ask(r)
}

func (s *script) end(id int64, epoch int16, commit bool) any {
	return s.ask(End{ID: "x", ProducerID: id, Epoch: epoch, Commit: commit})
}

// complete responds to the markers that were sent.
func (s *script) complete(code cluster.ErrorCode) {
	sent := s.markers
	s.markers = nil
	for _, m := range sent {
		s.step(MarkerDone{m, code})
	}
}

func (s *script) want(what string, got, want any) {
	s.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func (s *script) state() State { return s.core.describe("x").State }

var (
	fine       = ErrorResult{}
	asProducer = func(id int64, epoch int16) ProducerResult { return ProducerResult{ProducerID: id, Epoch: epoch} }
	refused    = func(code cluster.ErrorCode) ProducerResult { return ProducerResult{code, NoProducerID, NoEpoch} }
)

// open begins a transaction of producer 1 with epoch 0 in partition 0.
func (s *script) open() {
	s.want("InitProducer", s.init(-1, -1), asProducer(1, 0))
	s.want("AddPartitions", s.add(1, 0, 0), fine)
}

func TestRequestsAfterADecisionWaitForItsMarkers(t *testing.T) {
	s := newScript(t)
	s.open()
	s.want("commit", s.end(1, 0, true), asProducer(1, 0))
	s.want("the next transaction", s.add(1, 0, 1), nil)
	s.want("its end", s.end(1, 0, true), nil) // not taken for the last one's, repeated
	s.complete(cluster.None)
	s.want("answers after the markers", []any{s.answers[s.tokens-1], s.answers[s.tokens]}, []any{fine, asProducer(1, 0)})
	s.want("state", s.state(), PrepareCommit)
	s.want("markers", len(s.markers), 1)
}

// Each record of the coordinator costs a transaction the time of its replication.
func TestTheNextTransactionNeedsNoRecordOfTheLastOnesCompletion(t *testing.T) {
	s := newScript(t)
	s.open()
	s.end(1, 0, true)
	s.want("the next transaction", s.add(1, 0, 1), nil)
	s.appends = nil
	s.complete(cluster.None)
	s.want("the next transaction after the markers", s.answers[s.tokens], fine)
	s.want("records", len(s.appends), 1)
	s.want("the next coordinator's state", s.again().state(), Ongoing)

	s.end(1, 0, true)
	s.complete(cluster.None)
	s.appends, s.refuse = nil, true
	s.fire(TimerRetry, completionDelayMs)
	s.want("records without another transaction", len(s.appends), 1)
	s.refuse = false
	s.fire(TimerRetry, retryMinMs)
	s.want("records after a refused one", len(s.appends), 2)
	s.want("the next coordinator's state", s.again().state(), CompleteCommit)
	s.fire(TimerRetry, completionDelayMs)
	s.want("records after that", len(s.appends), 2)
}

func TestRequestsWaitForHalfASecond(t *testing.T) {
	s := newScript(t)
	s.open()
	s.end(1, 0, true)
	s.want("the next transaction", s.add(1, 0, 1), nil)
	s.now += waitMs
	s.step(TimerFired{Timer{TimerWait, "x"}})
	s.want("afterwards", s.answers[s.tokens], ErrorResult{cluster.ConcurrentTransactions})
	s.want("an abort of it", s.end(1, 0, false), asProducer(1, 0)) // nothing was written
	for range queueMax {
		s.want("a request in the queue", s.add(1, 0, 1), nil)
	}
	s.want("one more", s.add(1, 0, 1), ErrorResult{cluster.ConcurrentTransactions})
}

// Without a timer, requests would wait for ever.
func TestAWaitHasATimer(t *testing.T) {
	c := New(Config{MaxTimeoutMs: 1000, ExpirationMs: 1000})
	c.Step(1, Loaded{})
	effects := c.Step(1, InitProducer{Token: 1, ID: "x", TimeoutMs: 5, ProducerID: -1, Epoch: -1})
	if !slices.Contains(effects, Effect(StartTimer{Timer{TimerWait, "x"}, 1 + waitMs})) {
		t.Errorf("no timer for a request that waits for a producer id: %+v", effects)
	}
}

func TestRequestsWithoutAnOwnTransitionAreServedAfterTheOneUnderWay(t *testing.T) {
	s := newScript(t)
	s.open()
	s.hold = true
	s.want("a second partition", s.add(1, 0, 1), nil)
	s.want("a partition that is in", s.add(1, 0, 0), nil)
	s.release()
	s.want("afterwards", []any{s.answers[s.tokens-1], s.answers[s.tokens]}, []any{fine, fine})
}

// With transaction.version 2 the leaders of a transaction's partitions add them at the same time.
func TestPartitionsThatAreAddedAtTheSameTimeNeedOneRecord(t *testing.T) {
	s := newScript(t)
	s.open()
	s.hold = true
	s.want("the first", s.add(1, 0, 1), nil)
	s.want("the second", s.add(1, 0, 2), nil)
	s.want("the third", s.add(1, 0, 3), nil)
	s.want("one of another producer", s.add(2, 0, 4), nil)
	before := len(s.appends)
	s.release()
	s.want("records after the first", len(s.appends)-before, 1)
	s.want("answers", []any{s.answers[s.tokens-3], s.answers[s.tokens-2], s.answers[s.tokens-1], s.answers[s.tokens]},
		[]any{fine, fine, fine, ErrorResult{cluster.InvalidProducerIDMapping}})
	s.want("partitions", len(s.core.describe("x").Partitions), 4)
}

func TestARefusedMarkerIsHandledByItsError(t *testing.T) {
	for _, tc := range []struct {
		name   string
		code   cluster.ErrorCode
		answer func(m Marker) Event
		want   State
		asks   bool
	}{
		{"a topic that exists", cluster.UnknownTopicOrPartition, func(m Marker) Event { return TopicAnswer{Marker: m} }, PrepareCommit, true},
		{"a topic that is gone", cluster.UnknownTopicOrPartition, func(m Marker) Event { return TopicAnswer{Marker: m, Gone: true} }, CompleteCommit, true},
		{"a later epoch, nothing open", cluster.InvalidProducerEpoch, func(m Marker) Event { return ProducerAnswer{Marker: m, CoordinatorEpoch: 5} }, CompleteCommit, true},
		{"a later epoch, a transaction open", cluster.InvalidProducerEpoch, func(m Marker) Event { return ProducerAnswer{Marker: m, Open: true, CoordinatorEpoch: 5} }, PrepareCommit, true},
		{"a later coordinator, nothing open", cluster.TransactionCoordinatorFenced, func(m Marker) Event { return ProducerAnswer{Marker: m, CoordinatorEpoch: 99} }, CompleteCommit, true},
		{"an old message format", cluster.UnsupportedForMessageFormat, nil, CompleteCommit, false},
		{"a code that nobody expects", cluster.MessageTooLarge, nil, PrepareCommit, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newScript(t)
			s.open()
			s.end(1, 0, true)
			m := s.markers[0]
			s.complete(tc.code)
			s.want("questions", len(s.asked), map[bool]int{true: 1}[tc.asks])
			if tc.answer != nil {
				s.step(tc.answer(m))
			}
			s.want("state", s.state(), tc.want)
			if tc.want == PrepareCommit {
				s.now += retryMaxMs
				s.step(TimerFired{Timer{TimerRetry, "x"}})
				s.want("markers sent again", len(s.markers), 1)
			}
		})
	}
}

// A marker of an epoch that no coordinator has had must not keep a transaction open for ever.
func TestATransactionEndsAlsoWhereALaterCoordinatorIsKnown(t *testing.T) {
	s := newScript(t)
	s.open()
	s.end(1, 0, true)
	m := s.markers[0]
	s.complete(cluster.TransactionCoordinatorFenced)
	s.step(ProducerAnswer{Marker: m, Open: true, CoordinatorEpoch: 99})
	s.want("epoch of the marker", s.markers[0].CoordinatorEpoch, int32(99))
	s.complete(cluster.None)
	s.want("state", s.state(), CompleteCommit)
}

func TestEveryLateRequestIsRefusedOnce(t *testing.T) {
	s := newScript(t)
	s.open()
	on := func(conn uint64) any {
		return s.ask(AddPartitions{ID: "x", Conn: conn, ProducerID: 1, Partitions: []Partition{topicT(0)}})
	}
	late := ErrorResult{cluster.ConcurrentTransactions}
	s.want("on the latest connection", on(9), fine)
	s.want("on an earlier one", on(3), late)
	s.want("on another earlier one", on(5), late)
	s.want("on the latest again", on(9), fine)
	s.want("on an earlier one", on(5), late)
	s.want("repeated: the client lives", on(5), fine)
}

func TestOnlyUnusedIDsExpire(t *testing.T) {
	for _, state := range []State{Empty, Ongoing, PrepareCommit, CompleteCommit} {
		s := newScript(t)
		s.want("InitProducer", s.init(-1, -1), asProducer(1, 0))
		if state != Empty {
			s.add(1, 0, 0)
		}
		if state > Ongoing {
			s.end(1, 0, true)
		}
		if state > PrepareCommit {
			s.complete(cluster.None)
		}
		s.now += 499_999
		s.step(Expire{})
		s.want(fmt.Sprint(state, " before its time"), s.state(), state)
		s.now += 1
		s.step(Expire{})
		_, kept := s.core.entries["x"]
		s.want(fmt.Sprint(state, " is kept"), kept, state == Ongoing || state == PrepareCommit)
	}
}

// Applications that use a new transactional id at each start would exhaust the memory (KIP-936).
func TestTooManyTransactionalIDsAreRefused(t *testing.T) {
	s := newScript(t)
	s.core.cfg.MaxIDs = 3
	begin := func(id string) cluster.ErrorCode {
		return s.ask(InitProducer{ID: id, TimeoutMs: 1000, ProducerID: NoProducerID, Epoch: NoEpoch}).(ProducerResult).Err
	}
	for _, id := range []string{"a", "b", "c", "a"} {
		s.want(id, begin(id), cluster.None)
	}
	s.want("a fourth one", begin("d"), cluster.PolicyViolation)
	s.want("one that is there", begin("b"), cluster.None)
	s.now += 500_000
	s.step(Expire{})
	s.want("after the others have expired", begin("d"), cluster.None)
}

func TestAProducerThatComesWhileItsIDExpiresGetsAFreshOne(t *testing.T) {
	s := newScript(t)
	s.want("InitProducer", s.init(-1, -1), asProducer(1, 0))
	s.now += 500_000
	s.hold = true
	s.step(Expire{})
	s.want("while the tombstone is written", s.init(-1, -1), nil)
	s.release()
	s.want("afterwards", s.answers[s.tokens], asProducer(2, 0))
}

// The log refused the batch with the tombstones of long ids in every round, so none of its ids expired.
func TestTombstonesOfLongIDsFitIntoBatches(t *testing.T) {
	const ids, maxMessageBytes = 40, 1 << 20
	s := newScript(t)
	for i := range ids {
		s.ask(InitProducer{ID: fmt.Sprint(i, strings.Repeat("x", 32_000)), TimeoutMs: 60_000, ProducerID: -1, Epoch: -1})
	}
	s.now, s.appends = s.now+500_000, nil
	s.step(Expire{})
	accepted := 0
	for _, batch := range s.appends {
		if len(batch.Records)*len(batch.Records[0].Key) < maxMessageBytes {
			accepted += len(batch.Records)
		}
	}
	if accepted != ids {
		t.Errorf("a log accepts %d of %d tombstones", accepted, ids)
	}
}

func TestEndsAreAnsweredByTheirState(t *testing.T) {
	for _, tc := range []struct {
		committed, commit bool
		want              ProducerResult
	}{
		{true, true, asProducer(1, 0)},
		{true, false, refused(cluster.InvalidProducerIDMapping)}, // the client continues with another epoch
		{false, true, refused(cluster.InvalidTxnState)},
		{false, false, asProducer(1, 0)},
	} {
		s := newScript(t)
		s.open()
		s.end(1, 0, tc.committed)
		s.complete(cluster.None)
		s.want(fmt.Sprintf("commit %v after commit %v", tc.commit, tc.committed), s.end(1, 0, tc.commit), tc.want)
	}
}

// The last epoch is for fencing. A producer never owns it, whatever it does when the epochs run out.
func TestNobodyOwnsTheLastEpoch(t *testing.T) {
	for epoch := int16(lastOwnedEpoch - 2); epoch > 0; epoch++ { // up to the overflow
		for _, version := range []int16{0, 2} {
			for name, act := range map[string]func(s *script) any{
				"another producer":    func(s *script) any { return s.init(-1, -1) },
				"the same producer":   func(s *script) any { return s.init(1, epoch) },
				"the answer was lost": func(s *script) any { return s.init(1, epoch-1) },
				"another one, after abort": func(s *script) any {
					s.add(1, epoch, 0)
					s.init(-1, -1)
					s.complete(cluster.None)
					return s.answers[s.tokens]
				},
				"a timeout, and again": func(s *script) any {
					s.add(1, epoch, 0)
					s.now += 60_000
					s.step(TimerFired{Timer{TimerTimeout, "x"}})
					s.complete(cluster.None)
					return s.init(1, epoch)
				},
				"a commit of version 2": func(s *script) any {
					s.add(1, epoch, 0)
					return s.ask(End{ID: "x", ProducerID: 1, Epoch: epoch, Commit: true, Version: 2})
				},
			} {
				if epoch > lastOwnedEpoch && name != "another producer" {
					continue // nobody has this epoch
				}
				s := &script{t: t, now: 1000, lastID: 100, answers: map[Token]any{}, core: New(Config{MaxTimeoutMs: 100_000, ExpirationMs: 500_000, Version: version})}
				st := newStatus()
				st.producerID, st.epoch, st.lastEpoch, st.timeoutMs = 1, epoch, epoch-1, 60_000
				r := stateRecord("x", &st, flexible)
				s.step(LoadRecord(r))
				s.step(Loaded{Epoch: 5})
				got, _ := act(s).(ProducerResult)
				if got.Err != cluster.None || got.Epoch < 0 || got.Epoch > 32766 || got.ProducerID == 1 && got.Epoch < epoch {
					t.Errorf("epoch %d, version %d, %s: %+v", epoch, version, name, got)
				}
			}
		}
	}
}

// A client may describe thousands of large transactions in one request. Their memory is only reserved after that.
func TestADescriptionDoesNotCopyThePartitions(t *testing.T) {
	s := newScript(t)
	p := s.init(NoProducerID, NoEpoch).(ProducerResult)
	describe := func() []cluster.TopicPartition { return s.ask(Describe{ID: "x"}).(Description).Partitions }
	s.add(p.ProducerID, p.Epoch, 1, 3)
	first := describe()
	before := slices.Clone(first)
	if again := describe(); &first[0] != &again[0] {
		t.Error("each description has a copy of the partitions")
	}
	s.add(p.ProducerID, p.Epoch, 0, 2)
	if !slices.Equal(before, first) || len(describe()) != 4 {
		t.Errorf("the description changed from %v to %v; the transaction has %v", before, first, describe())
	}
}

// Kafka lists all ids without a transaction, too, because their start time is -1.
func TestOnlyOpenTransactionsAreListedByDuration(t *testing.T) {
	s := newScript(t)
	listed := func() int {
		s.now += 100
		return len(s.ask(List{LongerThanMs: 10}).(ListResult).Transactions)
	}
	s.init(-1, -1)
	s.want("before the first transaction", listed(), 0)
	s.add(1, 0, 0)
	s.want("while it is open", listed(), 1)
	s.end(1, 0, true)
	s.complete(cluster.None)
	s.want("after its end", listed(), 0)
}
