// Package upset lists the operations and faults that a topic must survive in any order. The simulator and the chaos
// test with real processes both draw from it, so that neither can leave one out.
package upset

import (
	"fmt"
	"math/rand/v2"
)

// Kind is an operation or a fault.
type Kind string

// The kinds.
const (
	Create        Kind = "create a topic"
	Delete        Kind = "delete a topic"
	Restore       Kind = "restore a topic"
	RestoreAs     Kind = "restore a topic under another name"
	Swap          Kind = "swap a topic with a deleted one"
	Purge         Kind = "purge a topic"
	Move          Kind = "move a partition"
	AddPartitions Kind = "add partitions"
	LoseDisk      Kind = "lose a disk"
	Kill          Kind = "kill a broker"
	Backup        Kind = "take a backup"
	RestoreBackup Kind = "restore a backup"
	Forget        Kind = "forget a broker"
)

// all repeats the kinds that others need as their first step.
var all = []Kind{Create, Create, Delete, Delete, Delete, Restore, Restore, RestoreAs, Swap, Purge, Move, AddPartitions, LoseDisk, Kill, Kill, Backup, RestoreBackup, Forget}

// Draw returns a random kind with its function in a driver's table. It panics if the table lacks any kind.
func Draw[F any](r *rand.Rand, table map[Kind]F) (Kind, F) {
	for _, k := range all {
		if _, ok := table[k]; !ok {
			panic(fmt.Sprintf("upset: the driver cannot %s", k))
		}
	}
	k := all[r.IntN(len(all))]
	return k, table[k]
}

// Copies returns a random number of replicas for a cluster, and a min.insync.replicas that fits it.
func Copies(r *rand.Rand, brokers int) (replicas, minISR int) {
	replicas = 1 + r.IntN(brokers)
	return replicas, 1 + r.IntN(min(replicas, 2))
}
