package zkdoctor

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/coord"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
)

// obstacle is a reason why a deletion does not complete.
type obstacle struct {
	what, next string
	seen       []finding.Evidence
}

// deletion checks a topic that is marked for deletion.
func (v *view) deletion(t *topic) []finding.Finding {
	hosts := t.hosts()
	obstacles := v.obstacles(t, hosts)
	age := v.age(t.marker)
	if len(obstacles) == 0 && age > 0 && age < v.grace {
		return []finding.Finding{{
			Code: "deletion-running", Severity: finding.Info, Subject: "topic " + t.name,
			What:     fmt.Sprintf("Topic %s has been in deletion for %v.", t.name, age),
			Evidence: v.seeAll(t.marker.Path),
			Means:    "Large topics and slow disks take a while.",
			Next:     "Check again in a minute.",
		}}
	}
	if len(obstacles) == 0 {
		obstacles = append(obstacles, v.invisibleObstacle(t, hosts))
	}
	f := finding.Finding{
		Code: "deletion-stuck", Severity: finding.Error, Subject: "topic " + t.name,
		Evidence: v.seeAll(t.marker.Path, t.node.Path),
		Means:    "Clients no longer see the topic, but its name cannot be used again (TOPIC_ALREADY_EXISTS, \"marked for deletion\"). The data of the remaining replicas stays on disk, and Kafka's tools do not show it.",
	}
	var whats, nexts []string
	for _, o := range obstacles {
		whats, nexts = append(whats, o.what), append(nexts, o.next)
	}
	waits := "is stuck"
	if age > 0 {
		waits = fmt.Sprintf("has been stuck for %v", age)
	}
	f.What = fmt.Sprintf("The deletion of topic %s %s: %s.", t.name, waits, strings.Join(whats, "; "))
	f.Next = strings.Join(nexts, " ") + " Do not remove nodes by hand: the controller and the brokers would not notice."
	for _, o := range obstacles {
		f.Evidence = append(f.Evidence, o.seen...)
	}
	f.Evidence = append(f.Evidence, v.states(t.sorted())...)
	_, there := v.answers.withReplicas(hosts, t.name)
	f.Evidence = append(f.Evidence, there...)
	return []finding.Finding{f}
}

// hosts returns the brokers to which replicas of the topic are assigned, in order.
func (t *topic) hosts() []cluster.BrokerID {
	var out []cluster.BrokerID
	for _, p := range t.partitions {
		if p.assignment != nil {
			out = append(out, p.assignment.Replicas...)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// obstacles returns the visible reasons.
func (v *view) obstacles(t *topic, hosts []cluster.BrokerID) []obstacle {
	var out []obstacle
	controller := v.controllerID()
	switch {
	case v.node(coord.ControllerPath) == nil:
		out = append(out, obstacle{what: "there is no controller", next: "First make sure that there is a controller (see no-controller)."})
	case len(v.silentAmong([]cluster.BrokerID{controller})) > 0:
		out = append(out, obstacle{what: fmt.Sprintf("the controller, broker %d, does not answer", controller), next: "First make sure that the controller works (see controller-silent)."})
	}
	if down := v.notLive(hosts); len(down) > 0 {
		out = append(out, obstacle{
			what: fmt.Sprintf("it has replicas on %s, which %s not registered", ids(down), either(len(down), "is", "are")),
			next: fmt.Sprintf("Start %s: the deletion then continues by itself. If the machine or its disks are lost, start a broker with the same id and empty log dirs. A reassignment is no longer possible. A klamm broker as controller completes deletions without absent klamm brokers, which remove their replicas when they return.", ids(down)),
		})
	}
	if silent := slices.DeleteFunc(v.silentAmong(hosts), func(id cluster.BrokerID) bool { return id == controller }); len(silent) > 0 {
		out = append(out, obstacle{
			what: fmt.Sprintf("it has replicas on %s, which %s registered but %s not answer", ids(silent),
				either(len(silent), "is", "are"), either(len(silent), "does", "do")),
			next: fmt.Sprintf("The controller waits for %s as long as %s registered. If %s (see broker-silent), restart %s: the deletion then continues.", ids(silent), either(len(silent), "it is", "they are"), either(len(silent), "it hangs", "they hang"), either(len(silent), "it", "them")),
		})
	}
	var moving []*partition
	for _, p := range t.sorted() {
		if p.assignment != nil && p.assignment.BeingReassigned() {
			moving = append(moving, p)
		}
	}
	if len(moving) > 0 {
		out = append(out, obstacle{
			what: fmt.Sprintf("%s %s being reassigned", partitionsText(moving), either(len(moving), "is", "are")),
			next: "If the reassignment began first, the deletion waits until its new replicas are in sync. Its record may remain after the topic is deleted, until the controller changes. If it cannot complete, restart the broker that is the controller.",
		})
	}
	if failed, dirs := v.answers.withFailedDirs(hosts); failed != nil {
		out = append(out, obstacle{
			what: fmt.Sprintf("log dirs have failed on %s", ids(failed)),
			next: "Repair the disk or remove it from log.dirs, then restart the broker: the controller retries when it registers.",
			seen: dirs,
		})
	}
	return out
}

// invisibleObstacle returns the likely reason if all brokers are registered and no partition is being moved.
func (v *view) invisibleObstacle(t *topic, hosts []cluster.BrokerID) obstacle {
	begun, missing, total := 0, 0, 0
	for _, p := range t.sorted() {
		switch {
		case p.assignment == nil:
		case p.stateNode == nil:
			missing, total = missing+1, total+1
		case p.state != nil && p.state.Leader < 0:
			begun, total = begun+1, total+1
		default:
			total++
		}
	}
	change := "Restart the broker that is the controller: the next controller starts the deletion again."
	switch {
	case missing > 0:
		return obstacle{what: fmt.Sprintf("it is only partly removed, since %d of %s no state, and the controller does not continue", missing, count(total, "partition")+" "+either(total, "has", "have")), next: change}
	case begun > 0:
		return v.unremoved(t, hosts, change)
	}
	return obstacle{what: "it has not begun, although all brokers are registered and no partition is being moved: probably the controller ignores the name, because an earlier topic of that name was deleted while a broker died, or the controller is blocked", next: change}
}

// unremoved returns the likely reason for a deletion that has begun and has no visible obstacle.
func (v *view) unremoved(t *topic, hosts []cluster.BrokerID, change string) obstacle {
	o := obstacle{what: "it has begun (replicas were removed from the ISR), all brokers are registered, and "}
	retry := " Kafka only retries when a broker of the topic restarts or the controller changes. " + change
	there, _ := v.answers.withReplicas(hosts, t.name)
	switch {
	case slices.ContainsFunc(hosts, func(id cluster.BrokerID) bool { b := v.answers.of(id); return b == nil || b.DirsErr != "" }):
		o.what += "probably some replica could not be deleted, because of a failed log dir or an error of a broker"
		o.next = "kafka-log-dirs shows failed log dirs, server.log the error." + retry
	case there == nil:
		o.what += "no broker has a replica of it: the controller has not noticed this"
		o.next = change
	default:
		o.what += fmt.Sprintf("no log dir has failed, but %s still %s replicas: deleting them has failed, or is slow", ids(there), either(len(there), "has", "have"))
		o.next = fmt.Sprintf("server.log of %s has the error.", ids(there)) + retry
	}
	return o
}

// orphanMarker returns the finding about a marker without a topic.
func (v *view) orphanMarker(t *topic) []finding.Finding {
	f := finding.Finding{
		Code: "orphan-marker", Severity: finding.Warning, Subject: "topic " + t.name,
		What:     fmt.Sprintf("Topic %s is marked for deletion, but does not exist.", t.name),
		Evidence: v.seeAll(t.marker.Path, coord.TopicPath(t.name)),
		Means:    "While the marker exists, no topic of that name can be created (TOPIC_ALREADY_EXISTS, \"marked for deletion\"). Controllers normally remove such markers.",
		Next:     "Run `klamm doctor repair`, or restart the broker that is the controller: the next controller removes it.",
	}
	if t.config != nil {
		f.Code, f.What = "half-removed-topic", fmt.Sprintf("Topic %s is only partly removed: its node is gone, but its configs and its marker remain.", t.name)
		f.Evidence = append(f.Evidence, v.see(t.config.Path))
		f.Means += " A new topic of that name may get the old configs."
		f.Next = "Run `klamm doctor repair`, or restart the broker that is the controller: the next controller removes both."
		f.Repair = append(f.Repair, v.remove(t.config.Path, coord.TopicPath(t.name)))
	}
	f.Repair = append(f.Repair, v.remove(t.marker.Path, coord.TopicPath(t.name)))
	return []finding.Finding{f}
}

// orphanConfig returns the finding about a config node without a topic.
func (v *view) orphanConfig(t *topic) []finding.Finding {
	if t.config == nil {
		return nil
	}
	return []finding.Finding{{
		Code: "config-without-topic", Severity: finding.Warning, Subject: "topic " + t.name,
		What:     fmt.Sprintf("There are configs for topic %s, which does not exist.", t.name),
		Evidence: v.seeAll(t.config.Path, coord.TopicPath(t.name)),
		Means:    "A new topic of that name may get them if it is created without configs. They remain if a topic's nodes were removed by hand, or if its creation was interrupted.",
		Next:     "If they are not needed, remove them with `klamm doctor repair`.",
		Repair:   []finding.Repair{v.remove(t.config.Path, coord.TopicPath(t.name))},
	}}
}
