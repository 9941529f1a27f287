package zkdoctor

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"klamm/internal/coord"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
)

// missing checks every broker with assigned replicas: whether it is registered, and whether its replicas are in sync.
func (v *view) missing() []finding.Finding {
	var out []finding.Finding
	for _, id := range slices.Sorted(maps.Keys(v.assigned)) {
		var all, behind []*partition
		topics, everInSync := map[string]bool{}, false
		for _, tp := range v.assigned[id] {
			t := v.topics[tp.Topic]
			p := t.partitions[tp.Partition]
			all, topics[tp.Topic] = append(all, p), true
			if p.state == nil {
				continue
			}
			in := slices.Contains(p.state.ISR, id)
			everInSync = everInSync || in || p.state.PartitionEpoch > 0
			if !in && p.state.Leader >= 0 && t.marker == nil && !slices.Contains(p.assignment.Adding, id) {
				behind = append(behind, p)
			}
		}
		sortPartitions(all)
		sortPartitions(behind)
		switch {
		case !v.isLive(id) && everInSync:
			out = append(out, v.brokerDown(id, all, behind, len(topics)))
		case !v.isLive(id):
			out = append(out, v.brokerUnknown(id, all, len(topics)))
		case len(behind) > 0:
			out = append(out, v.replicasBehind(id, behind))
		}
	}
	return out
}

func sortPartitions(ps []*partition) {
	slices.SortFunc(ps, func(a, b *partition) int { return a.tp.Compare(b.tp) })
}

func (v *view) brokerDown(id cluster.BrokerID, all, behind []*partition, topics int) finding.Finding {
	what := fmt.Sprintf("Broker %d is not registered. It has replicas of %s of %s", id, count(len(all), "partition"), count(topics, "topic"))
	if len(behind) > 0 {
		what += fmt.Sprintf("; %s under-replicated", either(len(behind), "one is", fmt.Sprintf("%d are", len(behind))))
	}
	return finding.Finding{
		Code: "broker-down", Severity: finding.Warning, Subject: "broker " + strconv.Itoa(int(id)),
		What:     what + ".",
		Evidence: append(v.seeAll(coord.BrokerPath(id)), v.states(behind)...),
		Means: "Partitions whose ISR is smaller than min.insync.replicas refuse records with acks=all, and the loss of " +
			"one more broker may leave them without a leader. Deletions of topics with replicas there do not complete.",
		Next: fmt.Sprintf("Start broker %d. If its disks are lost, start it empty under the same id: replicas are copied to it. If it will not return, move its replicas with kafka-reassign-partitions.", id),
	}
}

func (v *view) brokerUnknown(id cluster.BrokerID, all []*partition, topics int) finding.Finding {
	return finding.Finding{
		Code: "broker-unknown", Severity: finding.Warning, Subject: "broker " + strconv.Itoa(int(id)),
		What:     fmt.Sprintf("Broker %d is not registered, and there is no sign that it ever was. Replicas of %s of %s are assigned to it.", id, count(len(all), "partition"), count(topics, "topic")),
		Evidence: append(v.seeAll(coord.BrokerPath(id)), v.assignments(all)...),
		Means:    "An assignment by hand may name a broker that does not exist, which Kafka does not refuse. Topics with such replicas are never fully replicated, and their deletion never completes.",
		Next:     fmt.Sprintf("Move the replicas to a broker that exists (kafka-reassign-partitions), or start a broker with id %d.", id),
	}
}

func (v *view) replicasBehind(id cluster.BrokerID, behind []*partition) finding.Finding {
	f := finding.Finding{
		Code: "replicas-behind", Severity: finding.Warning, Subject: "broker " + strconv.Itoa(int(id)),
		What:     fmt.Sprintf("Broker %d is registered, and %s not in sync.", id, either(len(behind), "one replica on it is", fmt.Sprintf("%d replicas on it are", len(behind)))),
		Evidence: v.states(behind),
		Means:    "It may still be catching up after a restart, be too slow, have a failed log dir, or not reach the leaders.",
		Next:     fmt.Sprintf("Check again in a minute. If it remains, see server.log of broker %d (fetcher errors, offline log dirs: kafka-log-dirs), and check its network to the leaders.", id),
	}
	if dirs := v.answers.of(id).failedDirs(); dirs != nil {
		f.What += " It has failed log dirs."
		f.Evidence = append(dirs, f.Evidence...)
		f.Next = fmt.Sprintf("Repair the disk, or remove the dir from log.dirs. Then restart broker %d: it copies the missing records.", id)
	}
	return f
}

// states returns the state nodes of partitions as evidence.
func (v *view) states(ps []*partition) []finding.Evidence {
	var out []finding.Evidence
	for _, p := range ps {
		out = append(out, v.see(coord.PartitionStatePath(p.tp)))
	}
	return out
}

// assignments returns the assignments of partitions as evidence.
func (v *view) assignments(ps []*partition) []finding.Evidence {
	var out []finding.Evidence
	for _, p := range ps {
		out = append(out, finding.Evidence{Where: coord.TopicPath(p.tp.Topic), Value: fmt.Sprintf("partition %d: replicas %v", p.tp.Partition, p.assignment.Replicas)})
	}
	return out
}

// notLive returns the brokers in list that are not registered.
func (v *view) notLive(list []cluster.BrokerID) []cluster.BrokerID {
	return slices.DeleteFunc(slices.Clone(list), v.isLive)
}

// initialisation finds partitions that never had a state.
func (v *view) initialisation(t *topic) []finding.Finding {
	if len(v.live) == 0 {
		return nil
	}
	var ghosts, forgotten []*partition
	led := 0
	for _, p := range t.sorted() {
		switch {
		case p.assignment == nil:
		case p.stateNode != nil:
			led++
		case len(v.notLive(p.assignment.Replicas)) == len(p.assignment.Replicas):
			ghosts = append(ghosts, p)
		default:
			forgotten = append(forgotten, p)
		}
	}
	var out []finding.Finding
	if len(ghosts) > 0 {
		out = append(out, v.ghost(t, ghosts, led+len(forgotten) == 0))
	}
	if len(forgotten) > 0 {
		out = append(out, finding.Finding{
			Code: "never-initialised", Severity: finding.Error, Subject: "topic " + t.name,
			What:     fmt.Sprintf("Topic %s: %s no state, although brokers with replicas of it are registered.", t.name, partitionsText(forgotten)+" "+either(len(forgotten), "has", "have")),
			Evidence: append(v.seeAll(t.node.Path, coord.PartitionsPath(t.name)), v.states(forgotten)...),
			Means: "The controller creates the state of a new partition at once, but not for a topic that it already " +
				"knows. After a topic was removed and created again by hand in ZooKeeper, brokers continue to serve the old " +
				"one, and no partition counts as offline.",
			Next: "Restart the broker that is the controller: the next controller reads the whole state again. If brokers then report INCONSISTENT_TOPIC_ID, delete the topic with kafka-topics and create it again.",
		})
	}
	return out
}

// ghost is a topic, or partitions of it, without a broker that could lead them.
func (v *view) ghost(t *topic, ps []*partition, whole bool) finding.Finding {
	var hosts []cluster.BrokerID
	for _, p := range ps {
		hosts = append(hosts, p.assignment.Replicas...)
	}
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	f := finding.Finding{
		Code: "ghost-topic", Severity: finding.Error, Subject: "topic " + t.name,
		What: fmt.Sprintf("Topic %s exists, but never had a leader: its replicas are on unregistered %s.", t.name,
			ids(hosts)),
		Evidence: append(v.seeAll(t.node.Path), v.states(ps)...),
		Means:    "Brokers do not list it, and it does not count as offline. Deleting it returns UNKNOWN_TOPIC_OR_PARTITION, and creating it returns TOPIC_ALREADY_EXISTS.",
		Next:     fmt.Sprintf("Start %s (empty log dirs are enough): the topic then appears and can be deleted or moved. A marker written by hand does not help.", ids(hosts)),
	}
	if !whole {
		f.Code = "ghost-partitions"
		f.What = fmt.Sprintf("Topic %s: no broker ever led %s, whose replicas are on unregistered %s.", t.name,
			partitionsText(ps), ids(hosts))
		f.Means = "Brokers do not show these partitions, and they do not count as offline. Producers only use the other partitions."
	}
	return f
}

// leadership finds partitions without a working leader.
func (v *view) leadership(t *topic) []finding.Finding {
	if len(v.live) == 0 {
		return nil
	}
	var none, dead []*partition
	for _, p := range t.sorted() {
		switch {
		case p.state == nil || p.assignment == nil:
		case p.state.Leader < 0:
			none = append(none, p)
		case !v.isLive(p.state.Leader):
			dead = append(dead, p)
		}
	}
	var out []finding.Finding
	if len(none) > 0 {
		out = append(out, v.leaderless(t, none))
	}
	if len(dead) > 0 {
		out = append(out, finding.Finding{
			Code: "leader-not-registered", Severity: finding.Error, Subject: "topic " + t.name,
			What:     fmt.Sprintf("Topic %s: the leader of %s is a broker that is not registered.", t.name, partitionsText(dead)),
			Evidence: v.states(dead),
			Means:    "The controller normally removes the leaderships of a broker that is gone. Either there is no controller, or it is blocked, or it does not know the leadership, for example because an answer was lost when the partition was created.",
			Next:     "If there is a controller, restart its broker: the next controller reads all states and elects leaders.",
		})
	}
	return out
}

func (v *view) leaderless(t *topic, none []*partition) finding.Finding {
	var wanted, eligible []cluster.BrokerID
	restored := false
	for _, p := range none {
		if p.state.Restored && p.assignment != nil {
			restored = true
			wanted = append(wanted, v.notLive(p.assignment.Replicas)...)
		}
		wanted = append(wanted, v.notLive(p.state.ISR)...)
		eligible = append(eligible, v.notLive(p.state.Eligible)...)
	}
	slices.Sort(wanted)
	wanted = slices.Compact(wanted)
	f := finding.Finding{
		Code: "no-leader", Severity: finding.Error, Subject: "topic " + t.name,
		What:     fmt.Sprintf("Topic %s: %s no leader.", t.name, partitionsText(none)+" "+either(len(none), "has", "have")),
		Evidence: v.states(none),
		Means:    "These partitions are offline. Only a broker in the last ISR can lead without loss.",
	}
	if len(eligible) > 0 {
		f.Means = "These partitions are offline. A broker in the last ISR can lead without loss. " +
			"So can an eligible replica, as on " + ids(slices.Compact(slices.Sorted(slices.Values(eligible)))) + "."
	}
	if restored {
		f.Means = "These partitions are offline. The cluster metadata was restored from a backup, so their ISR is unknown. " +
			"The most complete replica leads when enough replicas are online that one of them must have every acknowledged " +
			"record. With min.insync.replicas=1, that is all of them."
	}
	if len(wanted) > 0 {
		f.Next = fmt.Sprintf("Start %s: leadership returns by itself. Only if that is impossible, use kafka-leader-election --election-type unclean, which loses the records that the other replicas lack.", ids(wanted))
		return f
	}
	f.Next = "All in-sync replicas are on registered brokers. Their log dirs may have failed (kafka-log-dirs), or the controller is blocked. See its controller.log, and restart the broker that is the controller."
	for _, p := range none {
		wanted = append(wanted, p.state.ISR...)
	}
	slices.Sort(wanted)
	if failed, dirs := v.answers.withFailedDirs(slices.Compact(wanted)); failed != nil {
		f.What += fmt.Sprintf(" Log dirs have failed on %s, with in-sync replicas.", ids(failed))
		f.Evidence = append(dirs, f.Evidence...)
		f.Next = fmt.Sprintf("Repair the disk and restart %s: leadership returns with the data. If the data is lost, remove the dir from log.dirs before the restart: without another replica, the partition then starts empty.", ids(failed))
	}
	return f
}

// consistency finds states that contradict the assignment.
func (v *view) consistency(t *topic) []finding.Finding {
	var unassigned, foreign []*partition
	for _, p := range t.sorted() {
		switch {
		case p.assignment == nil:
			unassigned = append(unassigned, p)
		case p.state != nil && !subset(append(slices.Clone(p.state.ISR), leaderOf(p)...), p.assignment.Replicas):
			foreign = append(foreign, p)
		}
	}
	var out []finding.Finding
	if len(unassigned) > 0 {
		out = append(out, finding.Finding{
			Code: "partition-not-assigned", Severity: finding.Error, Subject: "topic " + t.name,
			What:     fmt.Sprintf("Topic %s: %s below it without an assignment.", t.name, either(len(unassigned), "there is "+partitionsText(unassigned), "there are "+partitionsText(unassigned))),
			Evidence: append(v.seeAll(t.node.Path), v.states(unassigned)...),
			Means:    "The number of partitions cannot decrease: the topic's node was written by hand, or it lost partitions when it was restored during a deletion. Brokers may still have their data.",
			Next:     "Keep the topic as it is until you know which assignment is right (server.log, the log dirs of the brokers). Then delete the topic with kafka-topics, or restore its node from a backup.",
		})
	}
	if len(foreign) > 0 {
		out = append(out, finding.Finding{
			Code: "isr-not-assigned", Severity: finding.Error, Subject: "topic " + t.name,
			What:     fmt.Sprintf("Topic %s: leader or ISR of %s has brokers without a replica.", t.name, partitionsText(foreign)),
			Evidence: append(v.assignments(foreign), v.states(foreign)...),
			Means:    "State and assignment contradict each other: an assignment was changed by hand instead of by a reassignment, or the topic was removed and created again by hand.",
			Next:     "Correct the assignment with kafka-reassign-partitions, and choose replicas that have the data.",
		})
	}
	return out
}

func leaderOf(p *partition) []cluster.BrokerID {
	if p.state.Leader < 0 {
		return nil
	}
	return []cluster.BrokerID{p.state.Leader}
}

func subset(some, all []cluster.BrokerID) bool {
	return !slices.ContainsFunc(some, func(id cluster.BrokerID) bool { return !slices.Contains(all, id) })
}

// reassignment reports running reassignments, and finds those that cannot complete.
func (v *view) reassignment(t *topic) []finding.Finding {
	var moving []*partition
	var waits []cluster.BrokerID
	for _, p := range t.sorted() {
		if p.assignment != nil && p.assignment.BeingReassigned() {
			moving = append(moving, p)
			waits = append(waits, v.notLive(p.assignment.Adding)...)
		}
	}
	if len(moving) == 0 {
		return nil
	}
	slices.Sort(waits)
	waits = slices.Compact(waits)
	f := finding.Finding{
		Code: "reassignment-running", Severity: finding.Info, Subject: "topic " + t.name,
		What:  fmt.Sprintf("Topic %s: %s being reassigned.", t.name, partitionsText(moving)+" "+either(len(moving), "is", "are")),
		Means: "A reassignment completes when the new replicas are in sync.",
		Next:  "kafka-reassign-partitions --list shows it. You only need to act if it does not complete.",
	}
	for _, p := range moving {
		f.Evidence = append(f.Evidence, finding.Evidence{Where: t.node.Path, Value: fmt.Sprintf("partition %d: replicas %v, adding %v, removing %v", p.tp.Partition, p.assignment.Replicas, p.assignment.Adding, p.assignment.Removing)}, v.see(coord.PartitionStatePath(p.tp)))
	}
	if len(waits) > 0 && len(v.live) > 0 {
		f.Code, f.Severity = "reassignment-stuck", finding.Warning
		f.What = fmt.Sprintf("Topic %s: the reassignment of %s waits for unregistered %s.", t.name, partitionsText(moving),
			ids(waits))
		f.Next = fmt.Sprintf("Start %s, or cancel the reassignment: kafka-reassign-partitions --cancel.", ids(waits))
	}
	return []finding.Finding{f}
}
