package mover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/coord/relay"
	"klamm/internal/protocol/cluster"
)

// record is the record of a store with the version of its node, which is coord.AnyVersion if there is none.
type record struct {
	move.Record
	version int32
}

func recordOf(f *coord.Found[move.Record]) (record, error) {
	switch {
	case !f.Exists():
		return record{version: coord.AnyVersion}, nil
	case f.Err != nil:
		return record{}, fmt.Errorf("read %s, which says whether the store is in use: %w", f.Path, f.Err)
	}
	return record{f.Value, f.Stat.Version}, nil
}

func readRecord(ctx context.Context, s coord.Store) (record, error) {
	var reads coord.Reads
	found := coord.Read(&reads, coord.EnginePath, move.Decode)
	if err := reads.Do(ctx, s); err != nil {
		return record{}, err
	}
	return recordOf(found)
}

// replace returns the operation that replaces the record, unless it has changed.
func (r record) replace(next move.Record) coord.Op {
	if r.version == coord.AnyVersion {
		return coord.Create(coord.EnginePath, next.Encode())
	}
	return coord.Set(coord.EnginePath, next.Encode(), r.version)
}

// fence returns the fence of a store that counts in a generation. It is the version of /cluster/id, which every cluster
// has, and which nothing but a move writes.
func fence(generation int) relay.Fence {
	return func(ctx context.Context, s coord.Store) (*coord.Guard, bool, error) {
		var reads coord.Reads
		// The version is read first. If the store is frozen after the record was read, the guard fails.
		id, found := reads.Presence(coord.ClusterIDPath), coord.Read(&reads, coord.EnginePath, move.Decode)
		if err := reads.Do(ctx, s); err != nil {
			return nil, false, err
		}
		r, err := recordOf(found)
		if open := r.TakesWrites() && r.Generation == generation; err != nil || !open || !id.Exists() {
			return nil, open, err
		}
		return &coord.Guard{Path: id.Path, Version: id.Stat.Version}, true, id.Err
	}
}

// freeze ends all writes to the source, and the controller's term.
func freeze(ctx context.Context, s coord.Store, r record) error {
	var reads coord.Reads
	id, epoch := reads.Presence(coord.ClusterIDPath), reads.Presence(coord.ControllerEpochPath)
	if err := reads.Do(ctx, s); err != nil {
		return err
	}
	_, err := s.Multi(ctx, r.replace(r.In(move.Leaving)), coord.Set(id.Path, id.Data, id.Stat.Version),
		coord.Set(epoch.Path, epoch.Data, epoch.Stat.Version), coord.Delete(coord.ControllerPath, coord.AnyVersion))
	return err
}

// leave decides the move. It fails if one of Kafka's brokers has become the controller since the freeze.
func leave(ctx context.Context, s coord.Store, r record) error {
	_, err := s.Multi(ctx, r.replace(r.In(move.Gone)), coord.Set(coord.ClusterIDPath, migrate.ClosedID(r.Cluster), coord.AnyVersion),
		coord.Create(coord.ControllerPath, migrate.ClosedController()))
	return err
}

// arrive opens a filled target whose source has said that it is gone.
func arrive(ctx context.Context, s coord.Store, r record) error {
	var reads coord.Reads
	door := reads.Presence(coord.ControllerPath)
	if err := reads.Do(ctx, s); err != nil {
		return err
	}
	ops := []coord.Op{r.replace(r.Arrived()), coord.Set(coord.ClusterIDPath, coord.EncodeClusterID(r.Cluster), coord.AnyVersion)}
	if door.Exists() {
		ops = append(ops, coord.Delete(door.Path, coord.AnyVersion))
	}
	if _, err := s.Multi(ctx, ops...); !errors.Is(err, coord.ErrBadVersion) {
		return err
	}
	return nil // another broker was faster
}

// claim marks a target as being filled and closes its door. It returns the guard for the writes of the copy, which
// fences those of earlier movers.
func claim(ctx context.Context, s coord.Store, r record, source move.Record) (coord.Guard, error) {
	needed := []coord.Op{coord.Create(coord.KlammPath, nil), coord.Create("/brokers", nil), coord.Create(coord.BrokerIDsPath, nil),
		coord.Create("/cluster", nil), coord.Create(coord.ClusterIDPath, migrate.ClosedID(source.Cluster)), coord.Create(coord.ControllerPath, migrate.ClosedController())}
	var reads coord.Reads
	var found []*coord.Found[struct{}]
	for _, op := range needed {
		found = append(found, reads.Presence(op.Path))
	}
	if err := reads.Do(ctx, s); err != nil {
		return coord.Guard{}, err
	}
	var ops []coord.Op
	for i, op := range needed {
		if !found[i].Exists() {
			ops = append(ops, op)
		}
	}
	results, err := s.Multi(ctx, append(ops, r.replace(r.Claimed(source)))...)
	if err != nil {
		return coord.Guard{}, err
	}
	return coord.Guard{Path: coord.EnginePath, Version: results[len(ops)].Stat.Version}, nil
}

// empty removes the copy of a move that was taken back, unless the target had a state of the cluster before. The record
// and the door are removed last, so that a later move can use what an interruption leaves.
func empty(ctx context.Context, s coord.Store, id string) error {
	r, err := readRecord(ctx, s)
	if err != nil || r.Used || !r.Is(move.Filling, id) && !r.Is(move.Filled, id) {
		return err
	}
	own, err := s.Children(ctx, coord.KlammPath)
	if err != nil {
		return err
	}
	trees := migrate.Roots()
	for _, name := range own {
		trees = append(trees, coord.KlammPath+"/"+name)
	}
	last := []string{coord.ControllerPath, coord.ClusterIDPath, "/cluster", coord.EnginePath, coord.KlammPath}
	for _, path := range trees {
		if !slices.Contains(last, path) {
			if err := s.DeleteTree(ctx, &coord.Guard{Path: coord.EnginePath, Version: r.version}, path); err != nil {
				return err
			}
		}
	}
	ops := []coord.Op{coord.Check(coord.EnginePath, r.version)}
	for _, path := range last {
		ops = append(ops, coord.Delete(path, coord.AnyVersion))
	}
	_, err = s.Multi(ctx, ops...)
	return err
}

// takeBack ends a move in its source, and reports whether this call did.
func takeBack(ctx context.Context, s coord.Store, id, reason string, f move.Figures) (bool, error) {
	for {
		r, err := readRecord(ctx, s)
		if err != nil || !r.IsUndecided() || r.Move.ID != id {
			return false, err
		}
		if _, err = s.Multi(ctx, r.replace(r.TakenBack(reason, f))); !errors.Is(err, coord.ErrBadVersion) {
			return err == nil, err
		}
	}
}

// guarded is a store whose writes need a guard. They return coord.ErrFenced if it does not hold.
type guarded struct {
	coord.Store
	guard coord.Guard
}

func (g guarded) Multi(ctx context.Context, ops ...coord.Op) ([]coord.OpResult, error) {
	results, _, err := relay.GuardedMulti(ctx, g.Store, &g.guard, ops)
	return results, err
}

func (g guarded) Batch(ctx context.Context, _ *coord.Guard, ops []coord.Op) ([]coord.OpResult, error) {
	return g.Store.Batch(ctx, &g.guard, ops)
}

func reportPath(id cluster.BrokerID) string { return coord.EnginePath + "/" + strconv.Itoa(int(id)) }

func decodeReport(data []byte) (r move.Report, err error) {
	err = json.Unmarshal(data, &r)
	return r, err
}

// tell writes the report of a broker under the session of its registration. The fence does not apply to it.
func tell(ctx context.Context, s coord.Store, session coord.Session, id cluster.BrokerID, r move.Report) error {
	data, _ := json.Marshal(r) // it has only values that JSON supports
	node, err := s.Get(ctx, reportPath(id))
	switch {
	case errors.Is(err, coord.ErrNoNode):
		_, err = s.Multi(ctx, coord.CreateEphemeral(reportPath(id), data, session))
	case err != nil:
	case node.Stat.EphemeralOwner == session.ID():
		_, err = s.Multi(ctx, coord.Set(node.Path, data, coord.AnyVersion))
	default: // of a session that has yet to expire; the next call creates it
		_, err = s.Multi(ctx, coord.Delete(node.Path, node.Stat.Version))
	}
	return err
}

// roster is a move.Roster with the facts that are not for the core.
type roster struct {
	move.Roster
	controller int64   // the session of /controller; 0 if there is none
	known      []int32 // the brokers that have ever run klamm
}

// readRoster describes the cluster in the source of a move.
func readRoster(ctx context.Context, s coord.Store, id string) (out roster, _ error) {
	running, err := coord.BrokerIDs(ctx, s)
	if err != nil {
		return out, err
	}
	names, err := coord.List(ctx, s, coord.KlammBrokersPath)
	if err != nil {
		return out, err
	}
	type nodes struct {
		registration *coord.Found[coord.BrokerNode]
		known        *coord.Found[coord.KlammBroker]
		report       *coord.Found[move.Report]
	}
	var reads coord.Reads
	brokers := map[cluster.BrokerID]nodes{}
	for _, name := range names {
		if b, ok := coord.ParseBrokerName(name); ok {
			running, out.known = append(running, b), append(out.known, int32(b))
		}
	}
	for _, b := range running {
		if _, has := brokers[b]; !has {
			brokers[b] = nodes{reads.Broker(b), coord.Read(&reads, coord.KlammBrokerPath(b), coord.DecodeKlammBroker), coord.Read(&reads, reportPath(b), decodeReport)}
		}
	}
	controller, migration := reads.Presence(coord.ControllerPath), reads.Presence(coord.MigrationPath)
	if err := reads.Do(ctx, s); err != nil {
		return out, err
	}
	out.controller = controller.Stat.EphemeralOwner
	if migration.Exists() {
		out.Migration = coord.MigrationPath + " shows that the cluster is migrating to KRaft"
	}
	for _, b := range slices.Sorted(maps.Keys(brokers)) {
		switch n := brokers[b]; {
		case n.registration.Exists():
			out.Brokers = append(out.Brokers, runningBroker(b, n.registration, n.report, id))
		case n.known.Exists() && !n.known.Value.Forgotten:
			out.Brokers = append(out.Brokers, move.Broker{ID: int32(b), Release: olderRelease(n.known.Value.Supports)})
		}
	}
	return out, nil
}

func runningBroker(id cluster.BrokerID, registration *coord.Found[coord.BrokerNode], report *coord.Found[move.Report], of string) move.Broker {
	b := move.Broker{ID: int32(id), Running: true, Epoch: registration.Stat.Czxid, Address: "no address", Release: "Kafka"}
	if endpoints := registration.Value.Endpoints; len(endpoints) > 0 {
		b.Address = endpoints[0].Addr()
	}
	if k := registration.Value.Klamm; k != nil {
		b.Release = olderRelease(k.Version)
	}
	if report.Err == nil && report.Value.Move == of && report.Stat.EphemeralOwner == registration.Stat.EphemeralOwner {
		b.Report = report.Value
	}
	return b
}

// olderRelease names the release of a version that would go on with the former store, because nothing keeps it from
// starting. It returns "" for the others.
func olderRelease(version int32) string {
	if !coord.IgnoresClusterVersion(version) {
		return ""
	}
	return "klamm " + coord.ReleaseOf(version)
}

// readEpochs returns the epochs of the brokers that are registered in a store.
func readEpochs(ctx context.Context, s coord.Store) (map[int32]int64, error) {
	epochs := map[int32]int64{}
	brokers, err := coord.ReadBrokers(ctx, s)
	for id, b := range brokers {
		epochs[int32(id)] = b.Stat.Czxid
	}
	if errors.Is(err, coord.ErrNoNode) {
		err = nil
	}
	return epochs, err
}
