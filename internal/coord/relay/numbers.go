package relay

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"klamm/internal/coord"
)

// Data versions and change ids belong to an engine, and begin again in the next one. Callers keep them: a version from
// a read before a switch could match another state of the node after it, and a change id could look old. So the relay
// shifts the numbers that never leave this process:
//
//   - Data versions grow by versionStep with each switch. An earlier one matches nothing.
//   - The ids of the last changes of settings continue above all earlier ones.
//
// Numbers that brokers exchange are left as they are, because each process has seen other switches, and Kafka's brokers
// none: the versions of partition states, of /brokers/seqid and of /feature, and all other change ids, which include
// the broker epochs. Their users compare leader epochs or controller epochs first, which are data and grow with each
// move.
const (
	versionStep  = 1 << 24
	versionSteps = 64 // then the shift begins again, so that it fits an int32
	noVersion    = math.MaxInt32
)

// numbers holds the shifts of one engine. They are zero for the first.
type numbers struct {
	switches     int64
	versionShift int32
	changeShift  int64
	lastSetting  atomic.Int64 // the highest change id of a setting that was shown
}

// changeGap is left between the ids of two engines, for answers of the former one that are still on their way.
const changeGap = 1 << 32

func (n *numbers) follow(before *numbers) {
	n.switches = before.switches + 1
	n.versionShift = int32(n.switches%versionSteps) * versionStep
	n.changeShift = max(before.lastSetting.Load(), before.changeShift) + changeGap
}

func hasSharedVersion(path string) bool {
	return isState(path) || path == coord.BrokerSequencePath || path == coord.FeaturePath
}

func isState(path string) bool {
	return strings.HasSuffix(path, "/state") && strings.HasPrefix(path, coord.TopicsPath+"/") && coord.Depth(path) == 6
}

func isSetting(path string) bool {
	return strings.HasPrefix(path, coord.ConfigPath+"/") || strings.HasPrefix(path, coord.OwnTopicConfigsPath)
}

// show converts the numbers of a node for the caller.
func (n *numbers) show(path string, s *coord.Stat) {
	if n.versionShift != 0 && !hasSharedVersion(path) {
		s.Version += n.versionShift
	}
	if !isSetting(path) {
		return
	}
	s.Mzxid += n.changeShift
	for last := n.lastSetting.Load(); last < s.Mzxid && !n.lastSetting.CompareAndSwap(last, s.Mzxid); last = n.lastSetting.Load() {
	}
}

func (n *numbers) showResults(ops []coord.Op, results []coord.OpResult) {
	for i := range results {
		if kind := ops[i].Kind; results[i].Err == nil && (kind == coord.OpCreate || kind == coord.OpSet) {
			n.show(ops[i].Path, &results[i].Stat)
		}
	}
}

// expected converts a caller's data version for the engine.
func (n *numbers) expected(path string, version int32) int32 {
	switch {
	case version == coord.AnyVersion || hasSharedVersion(path):
		return version
	case version < n.versionShift:
		return noVersion
	}
	return version - n.versionShift
}

func (n *numbers) condition(g *coord.Guard) *coord.Guard {
	return &coord.Guard{Path: g.Path, Version: n.expected(g.Path, g.Version)}
}

// conditions converts the versions of operations. Those of a node that an earlier operation creates count from 0.
func (n *numbers) conditions(ops []coord.Op) []coord.Op {
	if n.versionShift == 0 {
		return ops
	}
	ops = slices.Clone(ops)
	created := map[string]bool{}
	for i, op := range ops {
		if op.Kind == coord.OpCreate {
			created[op.Path] = true
		} else if !created[op.Path] {
			ops[i].Version = n.expected(op.Path, op.Version)
		}
	}
	return ops
}

// withoutEarlierLeaders lets the writes of partition states fail that have an earlier leader epoch than the stored
// state. Below inter.broker.protocol.version 2.7 a leader writes its ISR itself, and its partition epoch from before a
// switch may match the new version by chance. A later change of the state makes the version differ.
func (e *engine) withoutEarlierLeaders(ctx context.Context, ops []coord.Op) ([]coord.Op, error) {
	if e.switches == 0 {
		return ops, nil
	}
	var paths []string
	var at []int
	for i, op := range ops {
		if op.Kind == coord.OpSet && op.Version != coord.AnyVersion && isState(op.Path) {
			paths, at = append(paths, op.Path), append(at, i)
		}
	}
	if len(paths) == 0 {
		return ops, nil
	}
	stored, err := e.GetMany(ctx, paths)
	if err != nil {
		return nil, err
	}
	ops = slices.Clone(ops)
	for k, i := range at {
		now, nowErr := coord.DecodePartitionState(stored[k].Node.Data, 0)
		next, nextErr := coord.DecodePartitionState(ops[i].Data, 0)
		if stored[k].Node.Stat.Version != ops[i].Version || nowErr == nil && nextErr == nil && next.LeaderEpoch < now.LeaderEpoch {
			ops[i].Version = noVersion
		}
	}
	return ops, nil
}
