package driver

import (
	"flag"
	"math/rand/v2"
	"reflect"
	"slices"
	"sort"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"klamm/internal/cluster"
	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/sim"
)

var (
	storeSeed  = flag.Int64("driver.store-seed", -1, "the only seed of the comparison with the simulator's store")
	storeSeeds = flag.Int64("driver.store-seeds", 5, "how many seeds that comparison runs")
)

// The simulator has a store of its own, which is fast and can fail in the middle of a write. What it finds about the
// controller holds for brokers only if both stores answer alike.
func TestTheSimulatedStoreAnswersLikeTheRealOne(t *testing.T) {
	t.Parallel()
	first, end := int64(0), *storeSeeds
	if *storeSeed >= 0 {
		first, end = *storeSeed, *storeSeed+1
	}
	for seed := first; seed < end; seed++ {
		x := newTwins(t, uint64(seed))
		for step := range 200 {
			x.disturb()
			op := x.randomOp()
			for _, op := range append([]controller.StoreOp{op}, x.reads()...) {
				if d := x.compare(op); d != "" {
					t.Fatalf("step %d: %T%+v after %T%+v: the simulator's answer (-) and the driver's (+) differ; repeat with -driver.store-seed=%d\n%s",
						step, op, op, x.last, x.last, seed, d)
				}
			}
		}
	}
}

// twins are a tree in memory, behind the driver's operations, and the simulator's store, with the same content.
type twins struct {
	*storeHarness
	sim      *sim.World
	rng      *rand.Rand
	sessions map[cluster.BrokerID]coord.Session
	// ids are change ids of the tree, ascending. The simulator numbers the same changes from 1 on.
	ids  []int64
	last controller.StoreOp // the last write
}

var (
	twinTopics  = []string{"a", "b", "c"}
	twinBrokers = []cluster.BrokerID{1, 2, 3}
)

func newTwins(t *testing.T, seed uint64) *twins {
	x := &twins{storeHarness: newStoreHarness(t, "3.9"), sim: sim.New(sim.Options{}), rng: rand.New(rand.NewPCG(seed, 0)),
		sessions: map[cluster.BrokerID]coord.Session{}}
	t.Cleanup(x.sim.Close)
	for _, path := range coord.OwnPaths() {
		x.put(path, nil)
	}
	x.sim.StartAll()
	for _, id := range twinBrokers {
		x.register(id)
	}
	return x
}

// compare runs an operation on both stores and returns the difference of the results.
func (x *twins) compare(op controller.StoreOp) string {
	simulated := x.sim.RunStore(op)
	if w, ok := simulated.(controller.Written); ok {
		x.last = op
		if create, ok := op.(controller.CreatePartitionStates); ok {
			x.readFound(create, w.Items)
		}
	}
	shipped := x.numbered(op, x.run(x.inTree(op)))
	if reflect.DeepEqual(simulated, shipped) { // much faster than cmp
		return ""
	}
	return cmp.Diff(simulated, shipped, cmpopts.EquateEmpty())
}

// readFound reads the states that were found instead of created. The simulator leaves some of them out, as the driver
// does if it cannot read them.
func (x *twins) readFound(op controller.CreatePartitionStates, items []controller.ItemResult) {
	for i, item := range items {
		if item.Status == controller.ItemExists && !item.HasState {
			read := x.sim.RunStore(controller.ReadPartitionStates{Partitions: []cluster.TopicPartition{op.States[i].TopicPartition}})
			items[i].State, items[i].HasState = read.(controller.StatesRead).States[0].State, true
		}
	}
}

// inTree replaces the simulator's creation ids in an operation by those of the tree.
func (x *twins) inTree(op controller.StoreOp) controller.StoreOp {
	refs := func(refs []controller.NodeRef) []controller.NodeRef {
		refs = slices.Clone(refs)
		for i := range refs {
			refs[i].Czxid = x.idInTree(refs[i].Czxid)
		}
		return refs
	}
	switch op := op.(type) {
	case controller.SetTopics:
		op.Topics = slices.Clone(op.Topics)
		for i := range op.Topics {
			op.Topics[i].Czxid = x.idInTree(op.Topics[i].Czxid)
		}
		return op
	case controller.DeleteTopicTrees:
		return controller.DeleteTopicTrees{Topics: refs(op.Topics)}
	case controller.DeleteMarkers:
		return controller.DeleteMarkers{Markers: refs(op.Markers)}
	}
	return op
}

func (x *twins) idInTree(id int64) int64 {
	if id == controller.AnyCzxid || id == 0 {
		return id
	}
	return x.ids[id-1]
}

// numbered replaces the tree's change ids in a result by the simulator's, and drops fields that only the tree has.
func (x *twins) numbered(op controller.StoreOp, v controller.StoreValue) controller.StoreValue {
	number := func(id int64) int64 {
		return int64(sort.Search(len(x.ids), func(i int) bool { return x.ids[i] > id }))
	}
	switch v := v.(type) {
	case controller.BrokersRead:
		for i, b := range v.Brokers {
			v.Brokers[i].Epoch = cluster.BrokerEpoch(number(int64(b.Epoch)))
		}
	case controller.TopicsRead:
		for i, t := range v.Topics {
			v.Topics[i].Czxid = number(t.Czxid)
		}
	case controller.MarkersRead:
		for i, k := range v.Markers {
			v.Markers[i].Czxid = number(k.Czxid)
		}
	case controller.StatesRead:
		for i, s := range v.States {
			v.States[i].ChangeID = number(s.ChangeID)
		}
	case controller.Written:
		_, leftovers := op.(controller.RecordLeftovers)
		_, deleted := op.(controller.RecordDeletedTopics)
		for i := range v.Items {
			v.Items[i].Err = "" // the reason of a status
			if leftovers || deleted {
				v.Items[i].Version = 0 // of records that no controller reads
			}
		}
	}
	return v
}

// reads are all operations that read, for everything that there can be.
func (x *twins) reads() []controller.StoreOp {
	return []controller.StoreOp{
		controller.ReadController{}, controller.ReadControllerEpoch{}, controller.ReadBrokers{}, controller.ReadTopicNames{},
		controller.ReadTopics{Names: twinTopics}, controller.ReadPartitionStates{Partitions: allPartitions()},
		controller.ReadDeletionMarkers{}, controller.ReadTopicConfigs{Topics: twinTopics}, controller.ReadLogDirEvents{},
		controller.ReadISRChanges{}, controller.ReadFeatures{}, controller.ReadProducerIDBlock{}, controller.ReadReassignments{},
		controller.ReadPreferredElection{},
	}
}

func allPartitions() (all []cluster.TopicPartition) {
	for _, t := range twinTopics {
		for p := range int32(3) {
			all = append(all, cluster.TopicPartition{Topic: t, Partition: p})
		}
	}
	return all
}

// some returns random elements, in order.
func some[T any](x *twins, from []T) []T {
	out := []T{}
	for _, v := range from {
		if x.rng.IntN(2) == 0 {
			out = append(out, v)
		}
	}
	return out
}

func (x *twins) coin() bool { return x.rng.IntN(2) == 0 }

// near returns a version that is mostly the present one.
func (x *twins) near(version int32) int32 {
	if x.rng.IntN(4) == 0 {
		return max(0, version+int32(x.rng.IntN(3))-1)
	}
	return version
}

// randomOp draws a write. Its versions and creation ids are mostly the present ones.
func (x *twins) randomOp() controller.StoreOp {
	switch x.rng.IntN(21) {
	case 0:
		return controller.CreateControllerEpoch{}
	case 1:
		e := x.sim.RunStore(controller.ReadControllerEpoch{}).(controller.ControllerEpochRead)
		return controller.Elect{Broker: 1, Epoch: e.Epoch + 1, Version: x.near(e.Version)}
	case 2:
		return controller.DeleteController{}
	case 3:
		return controller.EnsureFeatures{}
	case 4:
		at := x.sim.RunStore(controller.ReadFeatures{}).(controller.FeaturesRead).Version
		return controller.SetFeatures{Levels: map[string]int16{"f": int16(1 + x.rng.IntN(3))}, Version: x.near(at)}
	case 5, 6, 7:
		return controller.CreatePartitionStates{States: x.randomStates(false)}
	case 8, 9, 10:
		return controller.SetPartitionStates{States: x.randomStates(true)}
	case 11, 12:
		return controller.SetTopics{Topics: x.randomTopics()}
	case 13:
		return controller.DeleteTopicTrees{Topics: x.randomRefs(controller.ReadTopics{Names: twinTopics})}
	case 14:
		return controller.DeleteTopicConfigs{Topics: some(x, twinTopics)}
	case 15:
		return controller.DeleteMarkers{Markers: x.randomRefs(controller.ReadDeletionMarkers{})}
	case 16:
		return x.randomRecord()
	case 17:
		return controller.ForgetKlammBrokers{Brokers: some(x, twinBrokers)}
	case 18:
		return x.randomNotifications()
	case 19:
		r := x.sim.RunStore(controller.ReadReassignments{}).(controller.ReassignmentsRead)
		return controller.SetReassignments{Targets: some(x, r.Targets), Version: x.near(r.Version)}
	default:
		if x.coin() {
			p := x.sim.RunStore(controller.ReadPreferredElection{}).(controller.PreferredElectionRead)
			return controller.DeletePreferredElection{Version: x.near(p.Version)}
		}
		b := x.sim.RunStore(controller.ReadProducerIDBlock{}).(controller.ProducerIDBlockRead)
		return controller.SetProducerIDBlock{Block: controller.ProducerIDBlock{Broker: 2, Start: b.Block.End + 1, End: b.Block.End + 1000}, Version: x.near(b.Version)}
	}
}

func (x *twins) randomStates(replace bool) []controller.PartitionStateWrite {
	tps := some(x, allPartitions())
	reads := x.sim.RunStore(controller.ReadPartitionStates{Partitions: tps}).(controller.StatesRead).States
	out := make([]controller.PartitionStateWrite, len(tps))
	for i, tp := range tps {
		out[i] = controller.PartitionStateWrite{TopicPartition: tp, State: cluster.LeaderAndISR{
			Leader: twinBrokers[x.rng.IntN(3)], LeaderEpoch: cluster.LeaderEpoch(x.rng.IntN(9)), ISR: some(x, twinBrokers),
			Recovery: cluster.LeaderRecoveryState(x.rng.IntN(2)), Restored: x.rng.IntN(5) == 0, ControllerEpoch: cluster.ControllerEpoch(x.rng.IntN(9))}}
		if replace {
			out[i].State.PartitionEpoch = cluster.PartitionEpoch(x.near(int32(reads[i].State.PartitionEpoch)))
		}
	}
	return out
}

func (x *twins) randomTopics() (out []controller.TopicWrite) {
	for _, t := range x.sim.RunStore(controller.ReadTopics{Names: some(x, twinTopics)}).(controller.TopicsRead).Topics {
		w := controller.TopicWrite{TopicRef: controller.TopicRef{Name: t.Name, ID: t.ID}, Czxid: t.Czxid, Version: x.near(t.Version)}
		if x.rng.IntN(5) == 0 {
			w.Czxid = 1 // that of a broker's registration
		}
		for p := range int32(1 + x.rng.IntN(3)) {
			a := cluster.ReplicaAssignment{Replicas: twinBrokers}
			if x.coin() {
				a.Adding, a.Removing = twinBrokers[:1], twinBrokers[2:]
			}
			w.Partitions = append(w.Partitions, controller.PartitionAssignment{Partition: p, Assignment: a})
		}
		out = append(out, w)
	}
	return out
}

// randomRefs names nodes that a read returns, and others.
func (x *twins) randomRefs(read controller.StoreOp) []controller.NodeRef {
	present := map[string]int64{}
	switch r := x.sim.RunStore(read).(type) {
	case controller.TopicsRead:
		for _, t := range r.Topics {
			present[t.Name] = t.Czxid
		}
	case controller.MarkersRead:
		for _, k := range r.Markers {
			present[k.Topic] = k.Czxid
		}
	}
	var out []controller.NodeRef
	for _, name := range some(x, twinTopics) {
		ref := controller.NodeRef{Topic: name, Czxid: present[name]}
		switch x.rng.IntN(5) {
		case 0:
			ref.Czxid = controller.AnyCzxid
		case 1:
			ref.Czxid = 1
		}
		out = append(out, ref)
	}
	return out
}

// randomRecord records the leftovers of absent brokers, or deleted topics.
func (x *twins) randomRecord() controller.StoreOp {
	var leftovers []controller.Leftover
	var deleted []controller.DeletedTopic
	for _, t := range x.sim.RunStore(controller.ReadTopics{Names: twinTopics}).(controller.TopicsRead).Topics {
		if t.Exists {
			ref := controller.TopicRef{Name: t.Name, ID: t.ID}
			leftovers = append(leftovers, controller.Leftover{Broker: 2, TopicRef: ref, Partitions: []int32{int32(x.rng.IntN(3))}})
			deleted = append(deleted, controller.DeletedTopic{TopicRef: ref, Marker: int64(x.rng.IntN(3))})
		}
	}
	if x.coin() {
		return controller.RecordLeftovers{Leftovers: leftovers}
	}
	return controller.RecordDeletedTopics{Topics: deleted}
}

// randomNotifications deletes notifications: all, some, or one that does not exist.
func (x *twins) randomNotifications() controller.StoreOp {
	var names []string
	if x.coin() {
		for _, e := range x.sim.RunStore(controller.ReadLogDirEvents{}).(controller.LogDirEventsRead).Events {
			names = append(names, e.Name)
		}
		if names = append(some(x, names), "log_dir_event_absent"); x.rng.IntN(4) == 0 {
			names = nil
		}
		return controller.DeleteLogDirEvents{Names: names}
	}
	for _, c := range x.sim.RunStore(controller.ReadISRChanges{}).(controller.ISRChangesRead).Changes {
		names = append(names, c.Name)
	}
	if names = append(some(x, names), "isr_change_absent"); x.rng.IntN(4) == 0 {
		names = nil
	}
	return controller.DeleteISRChanges{Names: names}
}
