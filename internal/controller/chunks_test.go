package controller

import (
	"fmt"
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

// Writes are split into chunks. With chunks of one item, every result but the first is in a later chunk.
func TestResultsBehindTheEdgeOfAChunkCountForTheirOwnTopics(t *testing.T) {
	r := newRig(t, 1)
	r.c.cfg.StoreBatchMax = 1
	versions := map[string]int32{"a": 11, "b": 12, "c": 13}
	r.answer = func(s Store) StoreResult {
		w := s.Op.(SetTopics).Topics
		item := ItemResult{Status: ItemOK, Version: versions[w[0].Name]}
		if w[0].Name == "b" {
			item = ItemResult{Status: ItemConflict}
		}
		return StoreResult{Token: s.Token, Outcome: Applied, Value: Written{[]ItemResult{item}}}
	}
	writes := []TopicWrite{{TopicRef: TopicRef{Name: "a"}}, {TopicRef: TopicRef{Name: "b"}}, {TopicRef: TopicRef{Name: "c"}}}
	var written []string
	var conflicts []int
	err := r.do(func() (err error) {
		conflicts, err = r.c.writeTopics(writes, func(i int, version int32) { written = append(written, fmt.Sprint(writes[i].Name, version)) })
		return err
	})
	if err != nil || !slices.Equal(written, []string{"a11", "c13"}) || !slices.Equal(conflicts, []int{1}) {
		t.Errorf("written %v, conflicts %v, %v", written, conflicts, err)
	}
}

func TestARecordThatIsRefusedBehindTheEdgeOfAChunkHoldsItsOwnTopicBack(t *testing.T) {
	r := newRig(t, 1)
	r.c.cfg.StoreBatchMax = 1
	var ds []*topicDeletion
	for _, name := range []string{"a", "b", "c"} {
		p := r.topic(name, ids(2), nil)
		p.setReplicaState(2, OfflineReplica, 0)
		r.queue(p)
		ds = append(ds, p.topic.deletion)
	}
	r.answer = func(s Store) StoreResult {
		item := ItemResult{Status: ItemOK}
		if s.Op.(RecordLeftovers).Leftovers[0].Name == "b" {
			item = ItemResult{Status: ItemFailed, Err: "no permission"}
		}
		return StoreResult{Token: s.Token, Outcome: Applied, Value: Written{[]ItemResult{item}}}
	}
	var goOn []*topicDeletion
	err := r.do(func() (err error) {
		goOn, err = r.c.tdm().leaveBehind(ds)
		return err
	})
	if err != nil || !slices.Equal(goOn, []*topicDeletion{ds[0], ds[2]}) || ds[1].retryAt == 0 || ds[0].retryAt != 0 || ds[2].retryAt != 0 {
		t.Errorf("%d deletions go on, %v", len(goOn), err)
	}
}

func TestSettingsThatCannotBeReadAllowNoUncleanElection(t *testing.T) {
	r := newRig(t, 1)
	r.c.cfg.UncleanLeaderElectionEnable = true
	r.answer = func(s Store) StoreResult {
		return StoreResult{Token: s.Token, Outcome: Applied, Value: TopicConfigsRead{Topics: []TopicConfigRead{{Topic: "t", Err: "no permission"}}}}
	}
	var allowed map[string]string
	err := r.do(func() (err error) {
		allowed, err = r.c.uncleanAllowed([]string{"t"})
		return err
	})
	if err != nil || allowed["t"] == uncleanYes {
		t.Errorf("unclean elections: %v, %v", allowed, err)
	}
}

func TestAReplicaThatWasMovedAwayAndBackIsNotDeletedWhenItsBrokerStarts(t *testing.T) {
	r := newRig(t, 1, 2)
	back, away := r.topic("back", ids(1, 2), nil), r.topic("away", ids(1), nil)
	back.removedFrom, away.removedFrom = ids(2), ids(2)
	if err := r.do(func() error { r.c.deleteAgain(ids(2)); return nil }); err != nil {
		t.Fatal(err)
	}
	stops := effectsOf[SendStopReplica](r)
	if len(stops) != 1 || len(stops[0].Topics) != 1 || stops[0].Topics[0].Name != "away" {
		t.Errorf("asked to delete: %+v, want the replica that is away alone", stops)
	}
}

func TestABrokerThatForgotAnEarlierTopicOfTheNameHasNotForgottenThisOne(t *testing.T) {
	r := newRig(t, 1, 2)
	p := r.topic("t", ids(1), nil)
	r.queue(p)
	d := p.topic.deletion
	reply := func(id cluster.TopicID) UpdateMetadataReply {
		return UpdateMetadataReply{Request: SendUpdateMetadata{Target: Target{Broker: 2, BrokerEpoch: 102, Controller: 1, ControllerEpoch: 5},
			Update: &MetadataUpdate{Topics: []UpdateMetadataTopic{{TopicRef{"t", id}, []UpdateMetadataPartition{{State: cluster.LeaderAndISR{Leader: cluster.LeaderDuringDelete}}}}}}}}
	}
	for id, left := range map[cluster.TopicID]int{{9}: 2, p.topic.ID: 1} {
		d.toForget = map[cluster.BrokerID]bool{1: true, 2: true}
		if err := r.do(func() error { return r.c.handleUpdateMetadataReply(reply(id)) }); err != nil || len(d.toForget) != left {
			t.Errorf("after the answer for id %s the topic waits for %v, %v; want %d", id, d.toForget, err, left)
		}
	}
}

func TestAChangedAddressOfALiveBrokerIsAnnounced(t *testing.T) {
	r := newRig(t, 1, 2)
	moved := cluster.Broker{ID: 2, Epoch: 102, Endpoints: []cluster.Endpoint{{Listener: "PLAINTEXT", Host: "new", Port: 9092}}}
	r.answer = func(s Store) StoreResult {
		return StoreResult{Token: s.Token, Outcome: Applied, Value: BrokersRead{Brokers: []cluster.Broker{r.c.ctx.brokers[1], moved}}}
	}
	if err := r.do(func() error { return r.c.handleBrokerModifications(BrokerModifications{2}) }); err != nil {
		t.Fatal(err)
	}
	told := effectsOf[SendUpdateMetadata](r)
	if len(told) != 2 || told[0].Update.LiveBrokers[1].Endpoints[0].Host != "new" {
		t.Errorf("announced: %+v", told)
	}
}

func TestTheWaitForAnOfflineReplicaStartsAgainWhenItWasBackMeanwhile(t *testing.T) {
	r := newRig(t, 1, 2)
	p := r.topic("t", ids(2), nil)
	p.setReplicaState(2, OfflineReplica, 0)
	r.queue(p)
	p.replica(2).offlineSince = 100
	if err := r.do(func() error { return r.c.tdm().resumeFor([]*topicContext{p.topic}) }); err != nil {
		t.Fatal(err)
	}
	if since := p.replica(2).offlineSince; since != 0 {
		t.Errorf("its broker is back, and it counts as offline since %d", since)
	}
}

func TestAStoppingBrokerServesEachBatchUntilItsTurn(t *testing.T) {
	r := newRig(t, 1, 2)
	r.c.cfg.StoreBatchMax = 2
	for i, leader := range ids(2, 2, 2, 1, 1, 1) {
		p := r.topic(fmt.Sprint("t", i), ids(1, 2), &cluster.LeaderAndISR{Leader: leader, ISR: ids(1, 2)})
		p.state = OnlinePartition
		p.setReplicaState(1, OnlineReplica, 0)
		p.setReplicaState(2, OnlineReplica, 0)
	}
	r.c.unanswered = &Answer{}
	request := ControlledShutdown{Broker: 2, BrokerEpoch: cluster.NoBrokerEpoch}
	if err := r.do(func() error { return r.c.handleControlledShutdown(request) }); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range r.effects {
		switch e := e.(type) {
		case Store:
			if set, ok := e.Op.(SetPartitionStates); ok {
				got = append(got, fmt.Sprint("write ", len(set.States)))
			}
		case SendLeaderAndISR:
			if e.Target.Broker == 1 {
				got = append(got, fmt.Sprint("tell ", len(e.Topics)))
			}
		case SendStopReplica:
			got = append(got, fmt.Sprint("stop ", len(e.Topics)))
		case Answer:
			got = append(got, "answer")
		}
	}
	want := []string{
		"write 2", "tell 2", "write 1", "tell 1", // its leaderships
		"write 2", "tell 2", "stop 2", "stop 1", "answer", "write 1", "tell 1", "stop 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
