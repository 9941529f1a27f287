package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// These tests change the coordinator between the deletion of a topic and the moment at which its offsets are saved.

// createTopic creates topic t in the metadata and in the store.
func (b *testBroker) createTopic(id byte) {
	state := topicState("t", 1, 2)
	state.TopicID = cluster.TopicID{id}
	b.announce(state)
	b.ids = storedID(id)
}

// storedID is the response of a store in which topic t has this id.
func storedID(id byte) func() (map[string]cluster.TopicID, error) {
	return func() (map[string]cluster.TopicID, error) { return map[string]cluster.TopicID{"t": {id}}, nil }
}

// failOver starts the next coordinator. The offsets that the last one has dropped are lost.
func (b *testBroker) failOver() {
	synctest.Wait()
	b.follow()
	b.dropped = make(chan []group.DroppedOffset, 10)
	b.lead([]int32{1})
}

// wantDropped checks the offsets that the coordinator has dropped, each as "group topic-id offset".
func (b *testBroker) wantDropped(want ...string) {
	b.t.Helper()
	var got []string
	for synctest.Wait(); len(b.dropped) > 0; {
		for _, o := range <-b.dropped {
			got = append(got, fmt.Sprint(o.Group, " ", o.TopicID[0], " ", o.Offset))
		}
	}
	if !slices.Equal(got, want) {
		b.t.Errorf("dropped %q, want %q", got, want)
	}
}

// withOffset runs a test in which group g has offset 7 in topic t with id 1.
func withOffset(t *testing.T, test func(b *testBroker)) {
	inBubble(t, nil, func(b *testBroker) {
		b.createTopic(1)
		b.lead([]int32{1})
		b.wantCode("commit", b.commit("g", 7), cluster.None)
		test(b)
	})
}

func TestOffsetsKnowTheirTopicIfItsNameIsUsedAgainAtOnce(t *testing.T) {
	withOffset(t, func(b *testBroker) {
		b.follow()
		for _, id := range []byte{2, 3} {
			b.deleteTopic()
			b.createTopic(id)
		}
		b.lead([]int32{1})
		b.wantCommitted("g", -1)
		b.wantDropped("g 1 7")
	})
}

func TestOffsetsKnowTheirTopicIfItsNameIsFree(t *testing.T) {
	withOffset(t, func(b *testBroker) {
		b.follow()
		b.deleteTopic()
		b.gone = func(topics []string) ([]string, error) { return topics, nil }
		b.lead([]int32{1})
		b.wantDropped("g 1 7")
	})
}

// The load asked the store twice. The first response had no topic with another id, and the second no missing topic. So
// the new topic got the offsets, and the group skipped its first records.
func TestOffsetsKnowTheirTopicIfItsNameIsUsedAgainDuringTheLoad(t *testing.T) {
	withOffset(t, func(b *testBroker) {
		b.follow()
		b.deleteTopic()
		b.ids, b.gone = nil, func(topics []string) ([]string, error) { return topics, nil }
		b.afterRead = func() { b.gone, b.ids = nil, storedID(2) }
		b.lead([]int32{1})
		b.createTopic(2)
		b.wantCommitted("g", -1)
		b.wantDropped("g 1 7")
	})
}

// The controller's clock is an hour ahead.
func TestOffsetsOfThePresentTopicStayWhateverTheClocksSay(t *testing.T) {
	withOffset(t, func(b *testBroker) {
		b.replaced = map[string]int64{"t": time.Now().Add(time.Hour).UnixMilli()}
		b.failOver()
		b.wantCommitted("g", 7)
	})
}

// The next coordinator leads before it learns that the name has a new topic.
func TestOffsetsOfThePresentTopicStayIfTheMetadataIsOld(t *testing.T) {
	withOffset(t, func(b *testBroker) {
		b.follow()
		b.createTopic(9)
		b.ids = storedID(1)
		b.lead([]int32{1})
		b.wantCommitted("g", 7)
		b.createTopic(1)
		b.wantCommitted("g", 7)
	})
}

func TestALoadWaitsForTheStoreIfAnotherTopicSeemsToHaveTheName(t *testing.T) {
	withOffset(t, func(b *testBroker) {
		b.follow()
		b.deleteTopic()
		b.createTopic(2)
		answer, back := b.ids, time.Now().Add(time.Minute)
		b.ids = func() (map[string]cluster.TopicID, error) {
			if time.Now().Before(back) {
				return nil, errNoAnswer
			}
			return answer()
		}
		b.lead([]int32{1})
		_, code := b.committed("g")
		b.wantCode("without the store", code, cluster.CoordinatorLoadInProgress)
		time.Sleep(2 * time.Minute) // fake time
		b.wantCommitted("g", -1)
		b.wantDropped("g 1 7")
	})
}

var errNoAnswer = errors.New("no answer")

func TestTheNextCoordinatorSavesOffsetsThatTheLastOneCouldNot(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(b *testBroker)
		at        int64
	}{
		"at once":        {func(*testBroker) {}, -1},
		"an hour later":  {func(*testBroker) { time.Sleep(time.Hour) }, -1}, // fake time
		"new topic":      {func(b *testBroker) { b.createTopic(2) }, -1},
		"its own offset": {func(b *testBroker) { b.createTopic(2); b.commit("g", 3) }, 3},
	} {
		t.Run(name, func(t *testing.T) {
			withOffset(t, func(b *testBroker) {
				b.saving = make(chan func(), 10)
				b.deleteTopic()
				<-b.saving
				c.meanwhile(b)
				for _, isSaved := range []bool{false, true} {
					b.failOver()
					b.wantCommitted("g", c.at)
					if b.wantDropped("g 1 7"); b.t.Failed() {
						return
					}
					if saved := <-b.saving; isSaved {
						saved()
					}
				}
				b.failOver()
				b.wantCommitted("g", c.at)
				b.wantDropped()
			})
		})
	}
}

func TestOffsetsOfAnOpenTransactionAreRestoredAfterAFailover(t *testing.T) {
	for decision, want := range map[record.ControlType]int64{record.Commit: 20, record.Abort: 7} {
		// The steps are the restoration, the failover, and the end of the transaction.
		for _, steps := range []string{"fer", "fre", "rfe", "efr", "frfef"} {
			t.Run(fmt.Sprint(decision, " ", steps), func(t *testing.T) {
				withOffset(t, func(b *testBroker) {
					b.commitInTxn("g", 5, 20)
					b.saving = make(chan func(), 20)
					b.deleteTopic()
					b.play(steps, decision)
					b.restoreDropped()
					b.wantCommitted("g", want)
					for len(b.saving) > 0 {
						(<-b.saving)()
					}
					b.failOver()
					b.wantCommitted("g", want)
					b.wantDropped()
				})
			})
		}
	}
}

func (b *testBroker) play(steps string, decision record.ControlType) {
	for _, step := range steps {
		switch time.Sleep(time.Minute); step { // fake time
		case 'r':
			b.createTopic(1)
			b.restoreDropped()
		case 'f':
			b.failOver()
		case 'e':
			b.endTxn(5, decision)
		}
	}
}

// The other offsets of the topic are saved while the transaction is open.
func TestAnOpenTransactionOutlastsTheReceiptForOtherOffsets(t *testing.T) {
	withOffset(t, func(b *testBroker) {
		b.commitInTxn("h", 5, 20)
		b.deleteTopic()
		b.failOver()
		b.wantDropped("g 1 7")
		b.endTxn(5, record.Commit)
		b.wantDropped("h 1 20")
		b.failOver()
		b.wantDropped()
	})
}

func TestACommitThatOnlyFitsWithoutTopicIDsIsAccepted(t *testing.T) {
	inBubble(t, map[string]string{"message.max.bytes": "5000"}, func(b *testBroker) {
		b.createTopic(1)
		b.lead([]int32{1})
		all := group.Commit{Group: "g", Generation: -1}
		for p := range int32(100) { // 45 bytes each
			all.Offsets = append(all.Offsets, b.withID(commit("g", cluster.TopicPartition{Topic: "t", Partition: p}, 7)).Offsets...)
		}
		b.wantCode("commit", ask[group.CommitResult](b, all).Errs[0], cluster.None)
	})
}
