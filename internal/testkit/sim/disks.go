package sim

import (
	"maps"

	"klamm/internal/protocol/cluster"
)

// LoseDisk replaces the disks of a stopped broker by empty ones.
func (w *World) LoseDisk(id cluster.BrokerID) {
	w.tracef(nil, "the disks of broker %d are replaced by empty ones", id)
	w.nodes[id].logs, w.nodes[id].lostDisk = map[cluster.TopicPartition]diskLog{}, true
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
	n.lostDisk = true
	for tp, log := range n.logs {
		if log.missing != cluster.SegmentsMissing {
			log.missing = cluster.EndMissing
		}
		n.logs[tp] = log
		w.checks.restored[stray{id, tp, log.id}] = true
	}
}
