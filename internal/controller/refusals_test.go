package controller

import (
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

// If the answer to a write is lost, the content of the node decides whether it was applied. The write is not repeated.
func TestALostAnswerToAnAssignmentIsResolvedByComparing(t *testing.T) {
	wanted := cluster.ReplicaAssignment{Replicas: ids(2, 3)}
	for _, c := range []struct {
		name   string
		node   func(TopicWrite) TopicRead
		landed bool
	}{
		{"it was applied", func(w TopicWrite) TopicRead {
			return TopicRead{Name: w.Name, Exists: true, Czxid: w.Czxid, Version: w.Version + 1, ID: w.ID, Partitions: w.Partitions}
		}, true},
		{"it was not applied", func(w TopicWrite) TopicRead {
			return TopicRead{Name: w.Name, Exists: true, Czxid: w.Czxid, Version: w.Version, ID: w.ID}
		}, false},
		{"somebody else wrote", func(w TopicWrite) TopicRead {
			return TopicRead{Name: w.Name, Exists: true, Czxid: w.Czxid, Version: w.Version + 1, ID: w.ID,
				Partitions: []PartitionAssignment{{0, cluster.ReplicaAssignment{Replicas: ids(1)}}}}
		}, false},
		{"it is another topic of the name", func(w TopicWrite) TopicRead {
			return TopicRead{Name: w.Name, Exists: true, Czxid: w.Czxid + 1, Version: w.Version + 1, ID: w.ID, Partitions: w.Partitions}
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, 1, 2, 3)
			p := r.topic("t", ids(1, 2), nil)
			w := TopicWrite{p.topic.TopicRef, p.topic.czxid, 7, []PartitionAssignment{{0, wanted}}}
			writes := 0
			r.answer = func(s Store) StoreResult {
				if _, ok := s.Op.(SetTopics); ok {
					writes++
					return StoreResult{Token: s.Token, Outcome: UnknownOutcome}
				}
				return StoreResult{Token: s.Token, Outcome: Applied, Value: TopicsRead{[]TopicRead{c.node(w)}}}
			}
			var conflicts []int
			version := int32(-1)
			err := r.do(func() (err error) {
				conflicts, err = r.c.writeTopics([]TopicWrite{w}, func(_ int, v int32) { version = v })
				return err
			})
			if landed := version == 8 && conflicts == nil; err != nil || writes != 1 || landed != c.landed || !c.landed && !slices.Equal(conflicts, []int{0}) {
				t.Errorf("version %d, conflicts %v after %d writes, %v; want landed: %v", version, conflicts, writes, err, c.landed)
			}
		})
	}
}

// drive feeds an event to a core and answers its store operations.
func drive(c *Core, now Time, ev Event, answer func(StoreOp) (Outcome, StoreValue)) []Effect {
	var all []Effect
	effects := c.Step(now, ev)
	for {
		all = append(all, effects...)
		if !c.AwaitsStore() {
			return all
		}
		s := effects[len(effects)-1].(Store)
		outcome, value := answer(s.Op)
		effects = c.Step(now, StoreResult{Token: s.Token, Outcome: outcome, Value: value, Err: "no permission"})
	}
}

func timerOf(effects []Effect, id TimerID) bool {
	return slices.ContainsFunc(effects, func(e Effect) bool { t, ok := e.(StartTimer); return ok && t.Timer == id })
}

func TestARefusedReadEndsItsEventAndIsRetried(t *testing.T) {
	c := newRig(t, 1).c
	refused := func(StoreOp) (Outcome, StoreValue) { return Refused, nil }
	effects := drive(c, 1, BrokerChange{}, refused)
	if !c.IsActive() || !timerOf(effects, TimerPartitionRetry) || len(c.Problems()) != 1 {
		t.Fatalf("active %v, problems %v, effects %+v", c.IsActive(), c.Problems(), effects)
	}
	effects = drive(c, 1000, TimerFired{TimerPartitionRetry}, refused)
	if !timerOf(effects, TimerPartitionRetry) || len(c.Problems()) != 1 {
		t.Errorf("after a second refusal: problems %v, effects %+v", c.Problems(), effects)
	}
	added := cluster.Broker{ID: 2, Epoch: 102}
	drive(c, 2000, TimerFired{TimerPartitionRetry}, func(StoreOp) (Outcome, StoreValue) {
		return Applied, BrokersRead{Brokers: []cluster.Broker{c.ctx.brokers[1], added}}
	})
	if _, known := c.ctx.brokers[2]; !known || len(c.Problems()) != 0 {
		t.Errorf("the change was not looked at again: brokers %v, problems %v", c.ctx.brokers, c.Problems())
	}
}

func TestARefusedElectionIsRetried(t *testing.T) {
	c := New(Config{Broker: 1})
	effects := drive(c, 1, Startup{}, func(StoreOp) (Outcome, StoreValue) { return Refused, nil })
	if !timerOf(effects, TimerElection) {
		t.Errorf("no further election: %+v", effects)
	}
}

func TestAControllerResignsIfTheStoreRefusesNecessaryNodes(t *testing.T) {
	c := New(Config{Broker: 1})
	removed := false
	effects := drive(c, 1, Startup{}, func(op StoreOp) (Outcome, StoreValue) {
		switch op.(type) {
		case ReadController:
			return Applied, ControllerRead{Broker: cluster.NoBroker}
		case ReadControllerEpoch:
			return Applied, ControllerEpochRead{Exists: true}
		case Elect:
			return Applied, ElectResult{Status: ItemOK, Version: 1}
		case EnsureFeatures:
			return Applied, FeaturesRead{}
		case ReadBrokers:
			return Applied, BrokersRead{}
		case DeleteController:
			removed = true
		case ReadTopicNames:
			return Refused, nil
		}
		return Applied, Written{itemsOK(1)}
	})
	if c.IsActive() || !removed || !timerOf(effects, TimerElection) {
		t.Errorf("active %v, /controller removed %v, effects %+v", c.IsActive(), removed, effects)
	}
}

// deletion queues a topic whose replicas are deleted already.
func (r *rig) deletion(name string) *topicDeletion {
	p := r.topic(name, ids(1), nil)
	p.setReplicaState(1, ReplicaDeletionSuccessful, 0)
	r.queue(p)
	p.topic.deletion.started = true
	return p.topic.deletion
}

func TestARefusedTopicNodeConcernsItsTopicAlone(t *testing.T) {
	r := newRig(t, 1)
	bad, good := r.deletion("bad"), r.deletion("good")
	r.answer = func(s Store) StoreResult {
		res := StoreResult{Token: s.Token, Outcome: Applied}
		switch op := s.Op.(type) {
		case DeleteTopicTrees:
			items := itemsOK(len(op.Topics))
			items[0] = ItemResult{Status: ItemFailed, Err: "no permission"}
			res.Value = Written{items}
		case DeleteTopicConfigs:
			res.Value = Written{itemsOK(len(op.Topics))}
		case DeleteMarkers:
			res.Value = Written{itemsOK(len(op.Markers))}
		}
		return res
	}
	if err := r.do(func() error { return r.c.tdm().complete([]*topicDeletion{bad, good}) }); err != nil {
		t.Fatal(err)
	}
	if r.c.ctx.topics["good"] != nil || r.c.ctx.topics["bad"] == nil || bad.retryAt == 0 {
		t.Errorf("topics left: %v, the refused one is tried again at %d", r.c.ctx.topics, bad.retryAt)
	}
	if p := r.c.Problems(); len(p) != 1 || p[0].Topic != "bad" {
		t.Errorf("problems: %v", p)
	}
}

func TestAWriteThatIsRefusedAsAWholeHasFailedForEachItem(t *testing.T) {
	r := newRig(t, 1)
	one, two := r.deletion("one"), r.deletion("two")
	asked := 0
	r.answer = func(s Store) StoreResult {
		asked++
		return StoreResult{Token: s.Token, Outcome: Refused, Err: "no permission"}
	}
	if err := r.do(func() error { return r.c.tdm().complete([]*topicDeletion{one, two}) }); err != nil {
		t.Fatal(err)
	}
	if len(r.c.ctx.topics) != 2 || one.retryAt == 0 || two.retryAt == 0 || asked != 1 {
		t.Errorf("%d topics left after %d operations", len(r.c.ctx.topics), asked)
	}
}

func TestABrokerThatDoesNotAnswerIsWaitedForOnce(t *testing.T) {
	r := newRig(t, 1, 2)
	first, second := r.deletion("first"), r.deletion("second")
	target := Target{Broker: 1, BrokerEpoch: 101, Controller: 1, ControllerEpoch: 5}
	steps := []struct {
		what string
		do   func()
		want int // brokers that the deletion waits for
		of   *topicDeletion
	}{
		{"it begins", func() { r.c.tdm().announceDeletions([]*topicDeletion{first}) }, 2, first},
		{"the time is not over", func() { r.c.now = forgetWaitMs - 1; r.c.tdm().waitNoLonger(first) }, 2, first},
		{"the time is over", func() { r.c.now = forgetWaitMs; r.c.tdm().waitNoLonger(first) }, 0, first},
		{"the next deletion begins", func() { r.c.tdm().announceDeletions([]*topicDeletion{second}) }, 0, second},
		{"one broker answers again", func() {
			if err := r.c.handleUpdateMetadataReply(UpdateMetadataReply{Request: SendUpdateMetadata{Target: target, Update: &MetadataUpdate{}}}); err != nil {
				t.Error(err)
			}
			r.c.tdm().announceDeletions([]*topicDeletion{second})
		}, 1, second},
	}
	for _, s := range steps {
		if err := r.do(func() error { s.do(); return nil }); err != nil || len(s.of.toForget) != s.want {
			t.Errorf("%s: waits for %v, want %d", s.what, s.of.toForget, s.want)
		}
	}
}
