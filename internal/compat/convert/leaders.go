package convert

import (
	"slices"

	"klamm/internal/compat/kraft"
	"klamm/internal/protocol/cluster"
)

// replicaKey identifies a replica of an existing topic.
type replicaKey struct {
	broker cluster.BrokerID
	cluster.TopicPartition
}

// settlePartitions decides which replicas may lead first.
func (d *decision) settlePartitions() {
	found := d.judgeReplicas()
	for name, t := range d.Image.Topics {
		for n, p := range t.Partitions {
			tp := cluster.TopicPartition{Topic: name, Partition: n}
			d.settle(tp, p, func(id cluster.BrokerID) cluster.MissingRecords {
				missing, isFound := found[replicaKey{id, tp}]
				switch {
				case !isFound && d.Direction == FromKRaft: // unlike klamm, Kafka creates the directory at once
					return cluster.AllMissing
				case !d.reports[id].Clean:
					return max(missing, cluster.EndMissing)
				}
				return missing
			})
		}
	}
}

// judgeReplicas returns which records the replicas in the reports may lack.
func (d *decision) judgeReplicas() map[replicaKey]cluster.MissingRecords {
	names := map[cluster.TopicID]string{}
	for name, t := range d.Image.Topics {
		names[t.ID] = name
	}
	found, lost := map[replicaKey]cluster.MissingRecords{}, map[replicaKey]cluster.MissingRecords{}
	for id, report := range d.reports {
		for _, r := range report.Replicas {
			key, isAssigned := replicaKey{id, r.TopicPartition}, d.Assigns(id, r.TopicPartition, r.ID)
			switch {
			case r.Place == InUse && isAssigned:
				found[key] = r.Missing
				if r.Epoch > d.Image.Topics[r.Topic].Partitions[r.Partition].LeaderEpoch {
					d.refusals.add("logs have later leader epochs than the state, so that is not the newest one. Check the configuration, run the cluster, and write all reports again", "%s on broker %d", r.TopicPartition, id)
				}
				continue
			case r.Place == Nowhere && isAssigned:
				lost[key] = max(lost[key], r.Missing)
			case r.Place == InUse:
				lost[key] = cluster.AllMissing // it has the place of the replica, if there is one
				d.notes.add("logs that the metadata does not assign to their broker are set aside", "%s on broker %d", r.TopicPartition, id)
			case r.Place == Moving:
				d.notes.add("moves between log dirs are cancelled, and their copies are set aside", "%s on broker %d", r.TopicPartition, id)
			}
			// The records of a topic may still be in the trash, or under its former name.
			if name, exists := names[r.ID]; exists && r.Place != Nowhere {
				lost[replicaKey{id, cluster.TopicPartition{Topic: name, Partition: r.Partition}}] = cluster.AllMissing
			}
		}
	}
	for key, missing := range lost {
		if _, isFound := found[key]; !isFound {
			found[key] = missing
		}
	}
	return found
}

// settle ends the leadership of a partition, and leaves those replicas in its ISR that may lead next. Neither program
// compares logs that were closed in order, and Kafka never does. The others join the ISR when they have caught up.
func (d *decision) settle(tp cluster.TopicPartition, p *kraft.Partition, missing func(cluster.BrokerID) cluster.MissingRecords) {
	upTo := func(worst cluster.MissingRecords) []cluster.BrokerID {
		return slices.DeleteFunc(slices.Clone(p.ISR), func(id cluster.BrokerID) bool { return !slices.Contains(p.Replicas, id) || missing(id) > worst })
	}
	complete, present := upTo(cluster.NothingMissing), upTo(cluster.EndMissing)
	switch {
	case len(p.Adding)+len(p.Removing) > 0:
		d.refusals.add(reassigning, "%s", tp)
	case d.undecided[tp] && d.Direction == FromKRaft:
	case slices.Contains(complete, p.Leader) && !d.undecided[tp]: // it also has the records that no follower has copied yet
		p.ISR = []cluster.BrokerID{p.Leader}
	case len(complete) > 0 && !d.undecided[tp]:
		p.ISR = complete
	case d.Direction == FromKRaft && len(present) > 0: // klamm finds no mark of a clean stop, and compares the logs
		p.ISR = present
	case d.Direction == FromKRaft:
		d.undecided[tp] = true
		d.notes.add("no in-sync replica has a directory, so the longest log leads, or the partition begins empty", "%s", tp)
	case len(p.Replicas) == 1 && len(present) == 1:
		if len(complete) == 0 {
			d.notes.add("the only replica of some partitions was not closed cleanly, or may lack its last records. Kafka continues with what is there", "broker %d", p.Replicas[0])
		}
	default:
		d.refusals.add("no in-sync replica is known to have all records. Start the cluster, wait until these partitions have leaders, and stop it cleanly", "%s", tp)
	}
	p.Leader, p.LeaderEpoch = cluster.NoBroker, p.LeaderEpoch+1
}
