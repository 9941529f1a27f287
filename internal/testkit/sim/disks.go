package sim

import (
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
)

// The faults in this file only change logs and leave evidence. At a broker's start, integrity.Judge decides which
// records its logs may lack, as in a real broker.

// diskState is what a broker's machine keeps between two processes, beside the logs.
type diskState struct {
	// dir has the evidence of the faults since the last start.
	dir integrity.Dir
	// untraced has the facts of this start about replicas without a log.
	untraced integrity.Facts
	// earlierRelease is set for a broker that keeps no ends of its logs, and does not report how far they are complete.
	earlierRelease bool
	minISRInFile   int // 0 for Options.MinISR
}

// PowerCut ends a broker's process and removes the last half of each of its logs, which was not on disk yet.
func (w *World) PowerCut(id cluster.BrokerID) {
	n := w.nodes[id]
	if n.up {
		w.Kill(id)
	}
	w.tracef(nil, "broker %d had a power cut", id)
	n.disk.dir.Stop, n.closed = integrity.PowerCut, false
	n.halveLogs()
}

// CrashContainer ends a broker's process, and its shared memory with the ends of the logs is gone.
func (w *World) CrashContainer(id cluster.BrokerID) {
	w.Kill(id)
	w.tracef(nil, "broker %d lost its shared memory", id)
	w.nodes[id].disk.dir.Ends = integrity.EndsLost
}

// RollBack removes the last half of each log of a killed broker, as the rollback of its volume to a recent snapshot
// does. Only the ends in shared memory show it.
func (w *World) RollBack(id cluster.BrokerID) {
	w.tracef(nil, "the volume of broker %d was rolled back", id)
	w.nodes[id].halveLogs()
}

func (n *Node) halveLogs() {
	for tp, log := range n.logs {
		log.records, log.shortened = slices.Clone(log.records[:len(log.records)/2]), log.shortened || len(log.records) > 0
		n.logs[tp] = log
	}
	for at, log := range n.held {
		log.records, log.shortened = slices.Clone(log.records[:len(log.records)/2]), log.shortened || len(log.records) > 0
		n.held[at] = log
	}
	n.w.checks.damaged()
}

// lostRecord takes the place of a record in a lost segment.
const lostRecord cluster.LeaderEpoch = -2

// LoseSegments removes the first record from each longer log of a stopped broker. The logs keep their ends.
func (w *World) LoseSegments(id cluster.BrokerID) {
	n := w.nodes[id]
	w.tracef(nil, "broker %d lost segments", id)
	for tp, log := range n.logs {
		if len(log.records) > 1 {
			log.records = append([]cluster.LeaderEpoch{lostRecord}, log.records[1:]...)
			log.missing = cluster.SegmentsMissing // the segment list shows it
			n.logs[tp] = log
		}
	}
	w.checks.damaged()
}

// LoseDisk replaces the disks of a stopped broker by empty ones.
func (w *World) LoseDisk(id cluster.BrokerID) {
	w.tracef(nil, "the disks of broker %d are replaced by empty ones", id)
	w.nodes[id].logs, w.nodes[id].lostDisk = map[cluster.TopicPartition]diskLog{}, true
	w.nodes[id].held = nil
	w.checks.damaged()
}

// Disk is the content of a broker's disks at one moment.
type Disk map[cluster.TopicPartition]diskLog

// CopyDisk returns a copy of a broker's disks.
func (w *World) CopyDisk(id cluster.BrokerID) Disk { return maps.Clone(w.nodes[id].logs) }

// RestoreDisk replaces the disks of a stopped broker by an earlier copy, such as a backup or the snapshot of a machine.
// Logs that were deleted since then exist again. They must never be served, or used for a later topic of the same name.
func (w *World) RestoreDisk(id cluster.BrokerID, d Disk) {
	w.tracef(nil, "the disks of broker %d are as they were before", id)
	n := w.nodes[id]
	n.logs = maps.Clone(d)
	w.checks.damaged()
	n.lostDisk, n.disk.dir.OlderCopy = true, true
	for tp, log := range n.logs {
		w.checks.restored[stray{id, tp, log.id}] = true
	}
}

// facts returns what a log shows by itself.
func (l diskLog) facts() integrity.Facts {
	f := integrity.Facts{Noted: min(l.missing, cluster.AllMissing), Hole: l.missing == cluster.SegmentsMissing, HasRecords: len(l.records) > 0}
	if f.HasRecords {
		f.Reached.Leader = max(l.records[len(l.records)-1], 0)
	} else {
		f.Files = integrity.NeverWritten
	}
	if f.Reached.Before(l.led) && hasAll(l.records, l.ledWith) {
		f.Reached = l.led
	}
	return f
}

// checkLogs judges the logs at a start.
func (n *Node) checkLogs() {
	dir := n.disk.dir
	if dir.Stop == integrity.Clean && !n.closed {
		dir.Stop = integrity.Killed
	}
	if n.disk.earlierRelease {
		dir.Ends = integrity.EndsNotKept
	} else if dir.Stop == integrity.PowerCut {
		dir.Ends = integrity.EndsLost
	} else if dir.Ends != integrity.EndsLost {
		dir.Ends = integrity.EndsKnown
	}
	judge := func(log diskLog) diskLog {
		f := log.facts()
		f.Dir, f.Short = dir, log.shortened && dir.Ends == integrity.EndsKnown
		log.missing, log.shortened = integrity.Judge(f).Missing, false
		return log
	}
	for tp, log := range n.logs {
		n.logs[tp] = judge(log)
	}
	for at, log := range n.held {
		n.held[at] = judge(log)
	}
	n.disk.untraced = integrity.Facts{Dir: dir, Files: integrity.NoTrace}
	if n.lostDisk {
		n.disk.untraced.Dirs = integrity.DirsMissing
	}
	n.disk.dir, n.closed = integrity.Dir{}, false
}

// hasAssigned reports whether the broker has a log for each of its assigned replicas. Until then it remembers that a
// disk is gone.
func (n *Node) hasAssigned() bool {
	for name, t := range n.w.store.topics {
		for p, a := range t.partitions {
			if _, ok := n.logs[cluster.TopicPartition{Topic: name, Partition: p}]; !ok && slices.Contains(a.Replicas, n.id) {
				return false
			}
		}
	}
	return true
}
