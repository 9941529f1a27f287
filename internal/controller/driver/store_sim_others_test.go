package driver

import (
	"fmt"

	"klamm/internal/cluster"
	"klamm/internal/controller"
	"klamm/internal/coord"
)

// This file applies the writes of brokers, users and tools to both stores of a comparison.

// disturb makes one random change.
func (x *twins) disturb() {
	name := twinTopics[x.rng.IntN(3)]
	t := x.sim.RunStore(controller.ReadTopics{Names: []string{name}}).(controller.TopicsRead).Topics[0]
	switch x.rng.IntN(12) {
	case 0, 1, 2:
		if !t.Exists {
			x.sim.CreateByHand(name, twinBrokers, twinBrokers[:2])
			x.number(x.create(coord.TopicPath(name), x.topicNode(name)))
			x.put(coord.ConfigEntityPath(coord.TopicConfigs, name), coord.EncodeConfig(nil))
		}
	case 3:
		if t.Exists {
			x.sim.AddPartition(name, twinBrokers[1:])
			x.put(coord.TopicPath(name), []byte(x.topicNode(name)))
		}
	case 4:
		if t.Exists && x.coin() {
			x.sim.RemoveByHand(name)
			if err := x.store.DeleteTree(x.Context(), nil, coord.TopicPath(name)); err != nil {
				x.Fatal(err)
			}
		}
	case 5:
		if x.data(coord.DeleteTopicPath(name)) == "absent" {
			x.sim.MarkForDeletion(name)
			x.number(x.create(coord.DeleteTopicPath(name), ""))
		}
	case 6:
		on := x.coin()
		x.sim.SetUnclean(name, on)
		x.put(coord.ConfigEntityPath(coord.TopicConfigs, name), coord.EncodeConfig(map[string]string{uncleanElectionKey: fmt.Sprint(on)}))
	case 7:
		ms := int64(x.rng.IntN(9))
		x.sim.SetTopicTrash(name, ms)
		x.put(coord.TopicSettingsPath(name), coord.EncodeTopicSettings(coord.TopicSettings{TopicID: t.ID, Config: map[string]string{topicTrashKey: fmt.Sprint(ms)}}))
	case 8:
		id := twinBrokers[x.rng.IntN(3)]
		x.sim.Reregister(id)
		x.register(id)
	case 9:
		x.notify()
	case 10:
		var targets []controller.ReassignmentTarget
		asTree := map[cluster.TopicPartition][]cluster.BrokerID{}
		for _, tp := range some(x, allPartitions()) {
			asTree[tp] = some(x, twinBrokers)
			targets = append(targets, controller.ReassignmentTarget{TopicPartition: tp, Replicas: asTree[tp]})
		}
		if x.sim.RequestReassignment(targets...) {
			x.create(coord.ReassignPartitionsPath, string(coord.EncodeReassignment(asTree)))
		}
	case 11:
		tps := some(x, allPartitions())
		if x.sim.RequestPreferredElection(tps...) {
			x.create(coord.PreferredElectionPath, string(coord.EncodePreferredElection(tps)))
		}
	}
}

// number notes the creation of a node that the simulator numbers.
func (x *twins) number(s coord.Stat) { x.ids = append(x.ids, s.Czxid) }

// put writes a node, and creates it if it is absent.
func (x *twins) put(path string, data []byte) {
	x.Helper()
	if x.data(path) == "absent" {
		x.create(path, string(data))
		return
	}
	if _, err := x.store.Multi(x.Context(), coord.Set(path, data, coord.AnyVersion)); err != nil {
		x.Fatal(err)
	}
}

// topicNode encodes a topic as it is in the simulator.
func (x *twins) topicNode(name string) string {
	t := x.sim.RunStore(controller.ReadTopics{Names: []string{name}}).(controller.TopicsRead).Topics[0]
	node := coord.Topic{ID: t.ID, Partitions: map[int32]cluster.ReplicaAssignment{}}
	for _, p := range t.Partitions {
		node.Partitions[p.Partition] = p.Assignment
	}
	return string(coord.EncodeTopic(node))
}

// register registers a broker in the tree, in a new session. The operations run in the session of broker 1.
func (x *twins) register(id cluster.BrokerID) {
	if old := x.sessions[id]; old != nil {
		if err := old.Close(x.Context()); err != nil {
			x.Fatal(err)
		}
	}
	s, err := x.store.OpenSession(x.Context(), testTTL)
	if err != nil {
		x.Fatal(err)
	}
	x.sessions[id] = s
	x.op.session = x.sessions[1]
	n := coord.BrokerNode{Klamm: &coord.KlammRegistration{Version: 1}, Features: map[string]cluster.VersionRange{"f": {Min: 1, Max: 3}}}
	r, err := x.store.Multi(x.Context(), coord.CreateEphemeral(coord.BrokerPath(id), coord.EncodeBroker(n), s))
	if err != nil {
		x.Fatal(err)
	}
	x.number(r[0].Stat)
	x.put(coord.KlammBrokerPath(id), nil)
}

// notify writes a notification for the controller, under the name that it has in the simulator.
func (x *twins) notify() {
	if x.coin() {
		x.sim.NotifyLogDirFailure(2)
		events := x.sim.RunStore(controller.ReadLogDirEvents{}).(controller.LogDirEventsRead).Events
		x.number(x.create(coord.LogDirEventPath+"/"+events[len(events)-1].Name, string(coord.EncodeLogDirEvent(2))))
		return
	}
	tps := append(some(x, allPartitions()), cluster.TopicPartition{Topic: "d"})
	x.sim.NotifyISRChange(tps)
	changes := x.sim.RunStore(controller.ReadISRChanges{}).(controller.ISRChangesRead).Changes
	x.number(x.create(coord.ISRChangePath+"/"+changes[len(changes)-1].Name, string(coord.EncodeISRChange(tps))))
}
