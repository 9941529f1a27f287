package restore

import (
	"slices"
	"testing"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/recovery/bucket"
	"klamm/internal/storage/archive"
)

// restoreCluster fills the store like `klamm cluster restore`. Partition n of topic t is on broker n+1.
func (r *rig) restoreCluster(options coord.Rebuild, partitions ...archive.Partition) {
	p := r.put(r.newPoint(partitions...))
	topic := coord.Topic{ID: topicID, Partitions: map[int32]cluster.ReplicaAssignment{}}
	for n := range int32(len(partitions)) {
		topic.Partitions[n] = cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{cluster.BrokerID(n + 1)}}
	}
	r.write(coord.TopicPath("t"), coord.EncodeTopic(topic))
	r.must(coord.UpdateBucket(r.Context(), r.store, func(b *coord.Bucket) error {
		*b = coord.Bucket{URL: r.url, Point: string(p.Key), Rebuild: &options}
		return nil
	}))
}

func (r *rig) rebuild() error {
	access, err := bucket.Open(r.Context(), bucket.AccessOptions{Config: r.config, Store: r.store,
		AddHolds: r.logs.Retainer().AddHolds, OpenBucket: objstore.Open})
	r.must(err)
	return Rebuild(r.Context(), RebuildOptions{Log: noLog, Broker: 1, Config: r.config, Store: r.store, Logs: r.logs,
		Dirs: r.dirs(), Backup: access, Show: func(string) {}})
}

// wantLog checks that the broker has only the first partition, with some records.
func (r *rig) wantLog(want string) {
	r.Helper()
	log, ok := r.logs.Get(first)
	if !ok || len(r.logs.Logs()) != 1 {
		r.Fatalf("the broker has %d logs, and %s: %v", len(r.logs.Logs()), first, ok)
	}
	if got := r.words(log); got != want {
		r.Errorf("the log is %q, want %q", got, want)
	}
}

func TestARebuildDownloadsTheReplicasOfItsBrokerFromTheirStarts(t *testing.T) {
	r := newRig(t)
	own := r.newCopy("a0 b0 c1")
	own.Start, own.Extents = 1, own.Extents[1:]
	r.restoreCluster(coord.Rebuild{}, own, r.newCopy("x0"))
	r.must(r.rebuild())
	r.wantLog("b0 c1")
	if _, found := ReadAttempt(r.disk); found {
		t.Error("the log dir still counts as one with nothing but downloads")
	}
}

func TestARebuildAbortsOpenTransactionsOnce(t *testing.T) {
	r := newRig(t)
	b := record.NewBuilder(record.BuilderOptions{Transactional: true, ProducerID: 7})
	b.Append(0, nil, []byte("c"))
	batch, err := b.Build()
	r.must(err)
	record.Assign(batch, 1, 0, -1)
	saved := r.newCopy("c0")
	r.upload(&saved, batch)
	r.restoreCluster(coord.Rebuild{}, saved)
	for range 2 { // the broker is killed before it has registered
		r.must(r.rebuild())
		r.wantLog("c0 c0 abort")
		r.restart()
	}
}

// Such a log may have records that the bucket lacks, and the restored cluster would truncate or remove it.
func TestARebuildRefusesLogsThatAreNotFromItsPoint(t *testing.T) {
	const refusal = "is not from this restore point"
	for name, c := range map[string]struct {
		id      cluster.TopicID
		words   string
		inTrash bool
		want    string
	}{
		"a finished download":   {id: topicID, words: "c0 c0"},
		"one that is held":      {id: topicID, words: "c0 c0", inTrash: true},
		"later records":         {id: topicID, words: "o0 o0 o0", want: refusal},
		"later ones, held":      {id: topicID, words: "o0 o0 o0", inTrash: true, want: refusal},
		"fewer records":         {id: topicID, words: "o0", want: refusal},
		"a topic with the name": {id: cluster.TopicID{2}, words: "o0 o0", want: refusal},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.restoreCluster(coord.Rebuild{}, r.newCopy("c0 c0"))
			r.newLog(first, c.id, c.words)
			if c.inTrash {
				r.must(r.logs.DeleteForTopic([]cluster.TopicPartition{first})[first])
			}
			wantError(t, r.rebuild(), c.want)
			if _, found := ReadAttempt(r.disk); found {
				t.Error("a log dir with other records counts as one with nothing but downloads")
			}
			if !c.inTrash || c.want == "" {
				r.wantLog(c.words)
			}
		})
	}
}

func TestARebuildRefusesTheDownloadsOfAnotherPoint(t *testing.T) {
	r := newRig(t)
	r.must(RebuildAttempt{URL: r.url, Point: r.newPoint().Key}.Write(r.disk))
	r.restoreCluster(coord.Rebuild{}, r.newCopy("c0"))
	wantError(t, r.rebuild(), "has downloads from another restore point")
}

func TestARebuildDownloadsNothingWhereTheClusterMayHaveLaterRecords(t *testing.T) {
	stateOnly, registered := newRig(t), newRig(t)
	stateOnly.restoreCluster(coord.Rebuild{StateOnly: true}, stateOnly.newCopy("c0"))
	registered.restoreCluster(coord.Rebuild{}, registered.newCopy("c0"))
	registered.write(coord.KlammBrokerPath(1), coord.EncodeKlammBroker(coord.KlammBroker{LogDirs: []string{"a"}}))
	for name, r := range map[string]*rig{"--state-only": stateOnly, "a broker that has registered": registered} {
		r.must(r.rebuild())
		if len(r.logs.Logs())+len(r.logs.Held()) > 0 {
			t.Errorf("%s: the broker has downloaded a replica", name)
		}
	}
}

func TestARebuildStopsAtAMissingObjectUntilThatIsBackOrSkipped(t *testing.T) {
	for want, skips := range map[string]bool{"a0 b0 c0": false, "a0 - c0": true} {
		r := newRig(t)
		saved := r.newCopy("a0 b0 c0")
		r.restoreCluster(coord.Rebuild{}, saved)
		putBack := r.lose(saved.Extents[1])
		wantError(t, r.rebuild(), "Put the object back")
		attempt, found := ReadAttempt(r.disk)
		if !found || len(r.logs.Logs())+len(r.logs.Held()) > 0 {
			t.Fatalf("the attempt is noted: %v, and the broker has %v and %v", found, r.logs.Logs(), r.logs.Held())
		}

		r.lose(saved.Extents[0]) // the next start continues, so it does not need this one
		if skips {
			attempt.SkipDamaged = true
			r.must(attempt.Write(r.disk))
		} else {
			putBack()
		}
		r.restart()
		r.must(r.rebuild())
		r.wantLog(want)
	}
}

func TestTheRebuiltStateFitsEmptyDisksOnOtherBrokers(t *testing.T) {
	r := newRig(t)
	saved := r.newCopy("c0 c3")
	topic := coord.Topic{ID: topicID,
		Partitions: map[int32]cluster.ReplicaAssignment{0: {Replicas: []cluster.BrokerID{1, 2}}}}
	state := cluster.LeaderAndISR{Leader: 2, LeaderEpoch: 3, ISR: []cluster.BrokerID{2}}
	dropped := []string{coord.SecretPath, coord.KlammBrokerPath(1), coord.TrashedTopicPath(topicID), coord.TopicPath("new")}
	var before migrate.Tree
	before.Add(coord.Node{Path: coord.TopicPath("t"), Data: coord.EncodeTopic(topic)})
	before.Add(coord.Node{Path: coord.PartitionStatePath(first), Data: coord.EncodePartitionState(state)})
	for _, path := range dropped {
		before.Add(coord.Node{Path: path})
	}

	after, err := rebuiltState(before, r.newPoint(saved), []cluster.BrokerID{2, 5})
	r.must(err)
	nodes := bucket.NodesOf(after)
	for _, path := range dropped {
		if _, has := nodes[path]; has {
			t.Errorf("the state has %s", path)
		}
	}
	state, err = coord.DecodePartitionState(nodes[coord.PartitionStatePath(first)], 0)
	r.must(err)
	isFresh := state.Leader == cluster.NoBroker && state.LeaderEpoch > closingEpoch(saved) && closingEpoch(saved) > 3
	if !isFresh || !slices.Equal(state.ISR, []cluster.BrokerID{5, 2}) {
		t.Errorf("the partition has the state %+v, and downloads end with epoch %d", state, closingEpoch(saved))
	}
}
