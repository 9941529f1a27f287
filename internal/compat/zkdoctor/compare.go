package zkdoctor

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
)

// compare compares the brokers' answers with the store.
func (v *view) compare() []finding.Finding {
	if f, other := v.otherCluster(); other {
		return []finding.Finding{f}
	}
	var out []finding.Finding
	for _, id := range v.live {
		if v.answers.of(id) == nil {
			out = append(out, v.silent(id))
		}
	}
	var registered []BrokerAnswer
	for _, b := range v.answers.Brokers {
		switch {
		case b.Err != "":
		case v.isLive(b.ID):
			registered = append(registered, b)
		default:
			out = append(out, v.cutOff(b))
		}
	}
	out = append(out, v.compareControllers(registered)...)
	for _, name := range v.order {
		if t := v.topics[name]; v.exists(name) && t.decoded {
			out = append(out, v.compareTopic(t, registered)...)
		}
	}
	for _, b := range registered {
		out = append(out, v.forgotten(b)...)
		out = append(out, v.logDirs(b)...)
	}
	return out
}

// otherCluster reports whether the brokers belong to another cluster than the store.
func (v *view) otherCluster() (finding.Finding, bool) {
	n := v.node(coord.ClusterIDPath)
	if n == nil {
		return finding.Finding{}, false
	}
	id, err := coord.DecodeClusterID(n.Data)
	if err != nil {
		return finding.Finding{}, false
	}
	seen := []finding.Evidence{v.see(n.Path)}
	for _, b := range v.answers.Brokers {
		if b.ClusterID != "" && b.ClusterID != id {
			seen = append(seen, finding.Evidence{Where: brokerName(b.ID) + " at " + b.Addr, Value: "cluster id " + b.ClusterID})
		}
	}
	if len(seen) == 1 {
		return finding.Finding{}, false
	}
	return finding.Finding{
		Code: "brokers-of-another-cluster", Severity: finding.Error, Subject: "examination",
		What: fmt.Sprintf("%s a different cluster than ZooKeeper.",
			either(len(seen)-1, "A broker that was asked belongs to", count(len(seen)-1, "broker")+" that were asked belong to")),
		Evidence: seen,
		Means:    "Their answers do not concern this cluster. This report does not use them.",
		Next:     "Compare --bootstrap-server with --zookeeper and its chroot.",
	}, true
}

// silentAmong returns the registered brokers in list that did not answer. The result is empty if no broker was asked.
func (v *view) silentAmong(list []cluster.BrokerID) []cluster.BrokerID {
	if v.answers == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(list), func(id cluster.BrokerID) bool { return !v.isLive(id) || v.answers.of(id) != nil })
}

// controllerID returns the broker in /controller, or NoBroker.
func (v *view) controllerID() cluster.BrokerID {
	if n := v.node(coord.ControllerPath); n != nil {
		if c, err := coord.DecodeController(n.Data); err == nil {
			return c.BrokerID
		}
	}
	return cluster.NoBroker
}

func (v *view) silent(id cluster.BrokerID) finding.Finding {
	f := finding.Finding{
		Code: "broker-silent", Severity: finding.Error, Subject: brokerName(id),
		What:     fmt.Sprintf("Broker %d is registered and does not answer.", id),
		Evidence: v.seeAll(coord.BrokerPath(id)),
		Means:    "The cluster treats it as alive, so it keeps its leaderships. But it cannot be reached at its advertised address, at least from here, or it is missing in the metadata of the bootstrap servers.",
		Next:     "Check its advertised address from a client's machine, and its server.log.",
	}
	for _, b := range v.answers.Brokers {
		if b.ID == id {
			f.Evidence = append(f.Evidence, finding.Evidence{Where: brokerName(id) + " at " + b.Addr, Value: b.Err})
		}
	}
	if id != v.controllerID() {
		return f
	}
	f.Code, f.Subject = "controller-silent", "controller"
	f.What = fmt.Sprintf("Broker %d is the controller and does not answer.", id)
	f.Evidence = append(v.seeAll(coord.ControllerPath), f.Evidence...)
	f.Means = "If it hangs (a stopped process, a long garbage collection, a disk that does not respond), no leader is elected and no topic is created or deleted until its session expires. It may also be unreachable only from here."
	f.Next = fmt.Sprintf("Check the process of broker %d and the network to it. If it hangs, kill it: another broker takes over when its session has expired. If it continues after that, its writes are fenced.", id)
	return f
}

// cutOff returns the finding about a broker that serves clients but is not registered.
func (v *view) cutOff(b BrokerAnswer) finding.Finding {
	led := 0
	for _, t := range b.Topics {
		for _, leader := range t.Leaders {
			if leader == b.ID {
				led++
			}
		}
	}
	f := finding.Finding{
		Code: "broker-cut-off", Severity: finding.Error, Subject: brokerName(b.ID),
		What: fmt.Sprintf("Broker %d answers clients and is not registered.", b.ID),
		Evidence: append(v.seeAll(coord.BrokerPath(b.ID), coord.ControllerPath),
			finding.Evidence{Where: brokerName(b.ID) + " at " + b.Addr, Value: fmt.Sprintf("reports controller %d, and itself as the leader of %s", b.Controller, count(led, "partition"))}),
		Means: "Its ZooKeeper session has expired, and it has not noticed, or cannot reach ZooKeeper to register again. " +
			"The other brokers treat it as dead, but it continues with its old state. " +
			"Records that it accepts as a former leader with acks=0 or 1 can be lost when it returns.",
		Next: fmt.Sprintf("Check the server.log of broker %d, and its connection to ZooKeeper (zookeeper.connect, the network). It registers by itself when it reaches ZooKeeper. If that takes longer, stop it, so that clients use other brokers.", b.ID),
	}
	if b.Controller == b.ID {
		f.Code = "controller-zombie"
		f.What = fmt.Sprintf("Broker %d still acts as the controller, but is not registered.", b.ID)
		if now := v.controllerID(); now != cluster.NoBroker {
			f.What += fmt.Sprintf(" The controller is broker %d.", now)
		}
		f.Means += " Its writes as a controller are fenced, but it still answers clients that request topic changes."
	}
	return f
}

// compareControllers finds brokers that name another controller than the store.
func (v *view) compareControllers(answered []BrokerAnswer) []finding.Finding {
	id := v.controllerID()
	if id == cluster.NoBroker {
		return nil
	}
	seen := v.seeAll(coord.ControllerPath)
	for _, b := range answered {
		if b.Controller != id {
			seen = append(seen, finding.Evidence{Where: brokerName(b.ID), Value: fmt.Sprintf("reports controller %d", b.Controller)})
		}
	}
	if len(seen) == 1 {
		return nil
	}
	return []finding.Finding{{
		Code: "controllers-differ", Severity: finding.Warning, Subject: "controller",
		What:     fmt.Sprintf("Broker %d is the controller, and %s.", id, either(len(seen)-1, "one broker reports another", count(len(seen)-1, "broker")+" report another")),
		Evidence: seen,
		Means:    "The controller has not informed them: it cannot reach them, or is blocked at the start of its term. Clients send topic changes to the wrong broker.",
		Next:     "Check again in a minute. If it remains, see controller.log of the controller, and check the network between it and these brokers.",
	}}
}

// compareTopic finds leaders and topic ids that differ between the brokers and the store.
func (v *view) compareTopic(t *topic, answered []BrokerAnswer) []finding.Finding {
	var ids, differ []finding.Evidence
	var unheard []*partition
	for _, b := range answered {
		known, ok := b.Topics[t.name]
		if ok && !known.ID.IsZero() && !t.id.IsZero() && known.ID != t.id {
			ids = append(ids, finding.Evidence{Where: brokerName(b.ID), Value: "topic id " + known.ID.String()})
		}
	}
	for _, p := range t.sorted() {
		if p.state == nil || p.assignment == nil || p.state.Leader < 0 {
			continue
		}
		aware := 0
		var other []finding.Evidence
		for _, b := range answered {
			leader, ok := b.Topics[t.name].Leaders[p.tp.Partition]
			switch {
			case !ok:
				other = append(other, finding.Evidence{Where: brokerName(b.ID), Value: fmt.Sprintf("does not know partition %d", p.tp.Partition)})
			case leader != p.state.Leader:
				aware++
				other = append(other, finding.Evidence{Where: brokerName(b.ID), Value: fmt.Sprintf("reports leader %d of partition %d", leader, p.tp.Partition)})
			default:
				aware++
			}
		}
		if aware == 0 && len(answered) > 0 {
			unheard = append(unheard, p)
		} else if len(other) > 0 {
			differ = append(append(differ, v.see(p.stateNode.Path)), other...)
		}
	}
	return v.topicDifferences(t, ids, differ, unheard)
}

func (v *view) topicDifferences(t *topic, ids, differ []finding.Evidence, unheard []*partition) []finding.Finding {
	var out []finding.Finding
	change := "Restart the broker that is the controller: the next controller reads all states and informs all brokers."
	if len(ids) > 0 {
		out = append(out, finding.Finding{
			Code: "topic-id-differs", Severity: finding.Error, Subject: "topic " + t.name,
			What:     fmt.Sprintf("Topic %s: brokers have a different topic id than ZooKeeper.", t.name),
			Evidence: append([]finding.Evidence{{Where: t.node.Path, Value: "topic id " + t.id.String()}}, ids...),
			Means:    "The usual cause is that the topic was removed and created again by hand. Brokers still serve the old one and refuse the new one (INCONSISTENT_TOPIC_ID), and Kafka's controller ignores this.",
			Next:     "If you need the data of the old topic, save it. Restart the broker that is the controller, then delete the topic with kafka-topics: that removes both.",
		})
	}
	if len(unheard) > 0 {
		out = append(out, finding.Finding{
			Code: "leadership-not-announced", Severity: finding.Error, Subject: "topic " + t.name,
			What: fmt.Sprintf("Topic %s: %s a leader in ZooKeeper, but no answering broker reports it.", t.name,
				partitionsText(unheard)+" "+either(len(unheard), "has", "have")),
			Evidence: v.states(unheard),
			Means:    "This user may lack the permission to describe the topic. Otherwise the controller probably does not know the leadership: the state existed when it created the partition, or its answer was lost. It treats the partition as new for its whole term.",
			Next:     change,
		})
	}
	if len(differ) > 0 {
		out = append(out, finding.Finding{
			Code: "metadata-differs", Severity: finding.Warning, Subject: "topic " + t.name,
			What:     fmt.Sprintf("Topic %s: brokers report different leaders than ZooKeeper.", t.name),
			Evidence: differ,
			Means:    "Clients that ask these brokers are sent to the wrong leader. This is normal for a moment while leaders change.",
			Next:     "Check again in a minute. If it remains, see controller.log, and check the network from the controller to these brokers. " + change,
		})
	}
	return out
}

// forgotten finds topics that a broker has, but the store does not.
func (v *view) forgotten(b BrokerAnswer) []finding.Finding {
	var names []finding.Evidence
	for _, name := range slices.Sorted(maps.Keys(b.Topics)) {
		if t := v.topics[name]; t == nil || t.node == nil {
			names = append(names, finding.Evidence{Where: coord.TopicPath(name), Value: "absent"})
		}
	}
	if names == nil {
		return nil
	}
	return []finding.Finding{{
		Code: "topic-only-at-broker", Severity: finding.Error, Subject: brokerName(b.ID),
		What:     fmt.Sprintf("Broker %d shows %s that ZooKeeper does not have.", b.ID, count(len(names), "topic")),
		Evidence: names,
		Means: "Either they were deleted while this broker was frozen or cut off: if it registers again without a " +
			"restart, the controller does not inform it of deleted topics. Or they were removed from ZooKeeper by hand: " +
			"then all brokers continue to serve them, and a new topic of the same name would not work.",
		Next: "Restart the broker: it then only gets the existing topics. If several brokers show them, restart one " +
			"after the other, the controller last. --bootstrap-server reports remaining directories as stray replicas.",
	}}
}

// logDirs finds failed dirs, and replicas that do not belong to the broker.
func (v *view) logDirs(b BrokerAnswer) []finding.Finding {
	var out []finding.Finding
	failed := b.failedDirs()
	var strays []finding.Evidence
	if b.DirsErr != "" {
		out = append(out, finding.Finding{
			Code: "log-dirs-unknown", Severity: finding.Info, Subject: brokerName(b.ID),
			What:     fmt.Sprintf("Broker %d does not report its log dirs.", b.ID),
			Evidence: []finding.Evidence{{Where: brokerName(b.ID), Value: b.DirsErr}},
			Means:    "This needs DESCRIBE on the cluster. Without it, failed dirs and stray replicas cannot be found.",
			Next:     "If access was denied, give that permission to the user who runs the doctor.",
		})
	}
	var bytes int64
	for _, d := range b.Dirs {
		for _, r := range d.Replicas {
			if v.belongs(r.TopicPartition, b.ID) {
				continue
			}
			bytes += r.Bytes
			strays = append(strays, finding.Evidence{Where: d.Path + "/" + r.String(), Value: fmt.Sprintf("%d bytes", r.Bytes)})
		}
	}
	if failed != nil {
		out = append(out, finding.Finding{
			Code: "log-dir-failed", Severity: finding.Error, Subject: brokerName(b.ID),
			What:     fmt.Sprintf("%s of broker %d failed.", either(len(failed), "A log dir", count(len(failed), "log dir")), b.ID),
			Evidence: failed,
			Means:    "Its replicas are offline, and deletions of topics with replicas there wait. A dir does not come back while the broker runs.",
			Next:     fmt.Sprintf("Repair the disk, or remove the dir from log.dirs. Then restart broker %d.", b.ID),
		})
	}
	if strays != nil {
		out = append(out, finding.Finding{
			Code: "stray-replicas", Severity: finding.Warning, Subject: brokerName(b.ID),
			What:     fmt.Sprintf("Broker %d has %s without an assignment, %d bytes.", b.ID, count(len(strays), "replica"), bytes),
			Evidence: strays,
			Means:    "They use disk space. A reassignment or deletion left them while the broker was down, or the topics' nodes were removed by hand.",
			Next:     fmt.Sprintf("Make sure that the data is not needed. Then stop broker %d, move these directories away, and start it.", b.ID),
		})
	}
	return out
}

// belongs reports whether a replica is assigned to the broker, or its topic is being deleted anyway.
func (v *view) belongs(tp cluster.TopicPartition, id cluster.BrokerID) bool {
	t := v.topics[tp.Topic]
	if t == nil || t.node == nil {
		return false
	}
	p := t.partitions[tp.Partition]
	return t.marker != nil || !t.decoded || p != nil && p.assignment != nil && slices.Contains(p.assignment.Replicas, id)
}
