// Package commitlogtest completes the logs of other packages' tests.
package commitlogtest

import (
	"context"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// NoUndo is the commitlog.Keeper of a broker that has no change to undo. So the next retention check gives hidden
// records up.
type NoUndo struct {
	// Leads reports whether the broker leads a partition.
	Leads func(cluster.TopicPartition) bool
}

// Terms implements commitlog.Keeper.
func (k NoUndo) Terms(context.Context, []*commitlog.Log) (func(*commitlog.Log) commitlog.Terms, error) {
	return func(l *commitlog.Log) commitlog.Terms { return commitlog.Terms{Leads: k.Leads(l.TopicPartition())} }, nil
}

// Hide implements commitlog.Keeper.
func (NoUndo) Hide(_ context.Context, logs []commitlog.Expired) error {
	for _, e := range logs {
		e.Hide()
	}
	return nil
}

// GaveWay implements commitlog.Keeper.
func (NoUndo) GaveWay(commitlog.EarlyRemoval) {}
