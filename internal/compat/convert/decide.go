package convert

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/compat/kraft"
	"klamm/internal/protocol/cluster"
)

// Plan is the state with which the other program starts.
type Plan struct {
	Direction Direction
	ClusterID string
	// ID is a checksum of the state. It must be the same on all nodes.
	ID string
	// From is the node whose copy of the state is the newest.
	From  cluster.BrokerID
	Image *kraft.Image
	// Epoch is above that of every controller so far.
	Epoch int32
	// Notes name what does not come along, or changes.
	Notes []string

	undecided map[cluster.TopicPartition]bool
}

// MissingReportsError reports that a decision needs the reports of more nodes. Nodes is empty if none of the present
// reports has the state, which names them.
type MissingReportsError struct{ Nodes []cluster.BrokerID }

// Error names the nodes.
func (e *MissingReportsError) Error() string {
	if len(e.Nodes) == 0 {
		return "the reports of the nodes that keep the cluster metadata are missing"
	}
	return fmt.Sprintf("the reports of the nodes %v are missing", e.Nodes)
}

// decision has what Decide works with.
type decision struct {
	*Plan
	state           *State
	reports         map[cluster.BrokerID]*Report
	notes, refusals remarks
}

// Decide returns the plan for the reports of a cluster's nodes. It needs those of all brokers that have replicas, and
// of all nodes that keep the state. Others do not change the state of the plan. The error is a *MissingReportsError or
// a *RefusedError.
func Decide(direction Direction, reports []Report) (*Plan, error) {
	d := &decision{Plan: &Plan{Direction: direction, undecided: map[cluster.TopicPartition]bool{}}, reports: map[cluster.BrokerID]*Report{}, notes: remarks{}, refusals: remarks{}}
	if err := d.chooseState(reports); err != nil {
		return nil, err
	}
	if err := d.checkNodes(); err != nil {
		return nil, err
	}
	d.settlePartitions()
	if direction == ToKRaft {
		d.adaptToKafka()
	} else {
		d.adaptToKlamm()
	}
	if reasons := slices.Concat(d.state.Refusals, d.refusals.lines()); len(reasons) > 0 {
		return nil, &RefusedError{reasons}
	}
	d.Epoch, d.Notes = d.state.Epoch+1, slices.Concat(d.state.Notes, d.Notes, d.notes.lines())
	sum := sha256.Sum256(append(d.Image.Snapshot(d.Epoch), d.ClusterID...))
	d.ID = fmt.Sprintf("%x", sum[:8])
	return d.Plan, nil
}

// chooseState takes the newest copy. Among all voters that is the one which an election prefers, so it has every change
// that was committed.
func (d *decision) chooseState(reports []Report) error {
	reports = slices.SortedFunc(slices.Values(reports), func(a, b Report) int { return int(a.Node) - int(b.Node) })
	for i := range reports {
		r := &reports[i]
		switch {
		case r.Direction != d.Direction:
			return Refuse("the report of node %d is one for %s. Use an empty directory for the reports", r.Node, r.Direction)
		case d.reports[r.Node] != nil:
			return Refuse("there are two reports of node %d", r.Node)
		case r.ClusterID != reports[0].ClusterID:
			return Refuse("node %d belongs to cluster %s, and node %d to cluster %s", reports[0].Node, reports[0].ClusterID, r.Node, r.ClusterID)
		}
		d.reports[r.Node], d.ClusterID = r, r.ClusterID
		switch {
		case r.State == nil:
		case d.state == nil || r.State.Position.After(d.state.Position):
			d.state, d.From = r.State, r.Node
		case r.State.Position == d.state.Position && !bytes.Equal(r.State.Snapshot, d.state.Snapshot) && len(r.State.Refusals)+len(d.state.Refusals) == 0:
			return Refuse("nodes %d and %d have read different states. Stop all nodes, and write all reports again", d.From, r.Node)
		}
	}
	if d.state == nil {
		return &MissingReportsError{}
	}
	replay := kraft.NewReplay()
	if err := replay.Snapshot(bytes.NewReader(d.state.Snapshot), kraft.Position{Offset: 1}); err != nil {
		return Refuse("the report of node %d is damaged: %v", d.From, err)
	}
	d.Image = replay.Image
	for _, tp := range d.state.Undecided {
		d.undecided[tp] = true
	}
	return nil
}

// checkNodes checks that all nodes have reported, with the disks that they have last used, and will form one cluster.
func (d *decision) checkNodes() error {
	needed := map[cluster.BrokerID]bool{}
	for _, id := range d.state.Holders {
		needed[id] = true
	}
	for _, t := range d.Image.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				needed[id] = true
			}
		}
	}
	if missing := slices.DeleteFunc(slices.Sorted(maps.Keys(needed)), func(id cluster.BrokerID) bool { return d.reports[id] != nil }); len(missing) > 0 {
		return &MissingReportsError{missing}
	}
	var first *Report
	for _, id := range slices.Sorted(maps.Keys(d.reports)) {
		r := d.reports[id]
		if !r.IsBroker {
			continue
		}
		if slices.ContainsFunc(d.state.LogDirs[id], func(name string) bool { return !slices.Contains(r.LogDirs, name) }) {
			d.refusals.add("a log dir of the last start is missing, or is an older copy. Mount it and name it in log.dirs, or run the cluster until all replicas are in sync", "broker %d", id)
		}
		if first == nil {
			first = r
		}
		if !slices.Equal(r.Quorum, first.Quorum) {
			return Refuse("the brokers would not form one cluster: by the new configurations, the nodes %v keep the state of broker %d, and the nodes %v that of broker %d. Set the same %s on all",
				first.Quorum, first.Node, r.Quorum, id, map[Direction]string{ToKRaft: "controller.quorum.voters", FromKRaft: "etcd.cluster"}[d.Direction])
		}
		for _, member := range r.Quorum {
			if d.Direction == FromKRaft && (d.reports[member] == nil || !d.reports[member].IsBroker) {
				d.refusals.add("members of klamm's etcd must be brokers with a report. Name one or three of the brokers in etcd.cluster", "node %d", member)
			}
		}
	}
	return nil
}

// Assigns reports whether a directory of a partition is a replica of the broker. id may be unknown.
func (p *Plan) Assigns(broker cluster.BrokerID, tp cluster.TopicPartition, id cluster.TopicID) bool {
	t := p.Image.Topics[tp.Topic]
	if t == nil || t.Partitions[tp.Partition] == nil || !slices.Contains(t.Partitions[tp.Partition].Replicas, broker) {
		return false
	}
	return id == t.ID || id.IsZero()
}

// Snapshot returns the name and the content of the file with which Kafka's metadata log begins.
//
// Raft takes two logs with the same end for equal. So the offset depends on the state: nodes that were converted with
// different reports by mistake do not go on with different states.
func (p *Plan) Snapshot() (name string, data []byte) {
	const spread = 1 << 20
	data = p.Image.Snapshot(p.Epoch)
	sum := sha256.Sum256(data)
	return kraft.Position{Epoch: p.Epoch, Offset: spread + int64(binary.BigEndian.Uint32(sum[:])%spread)}.SnapshotName(), data
}

// Count is the number of things of one kind in a plan.
type Count struct {
	Kind  string `json:"kind"`
	Count int    `json:"count"`
}

// Counts describes the size of the state.
func (p *Plan) Counts() []Count {
	im, partitions, settings, quotas := p.Image, 0, 0, 0
	for _, t := range im.Topics {
		partitions += len(t.Partitions)
	}
	for _, values := range im.Configs {
		settings += len(values)
	}
	for _, values := range im.Quotas {
		quotas += len(values)
	}
	return []Count{{"topics", len(im.Topics)}, {"partitions", partitions}, {"settings", settings}, {"SCRAM credentials", len(im.Credentials)},
		{"delegation tokens", len(im.Tokens)}, {"ACLs", len(im.ACLs)}, {"quotas", quotas}}
}
